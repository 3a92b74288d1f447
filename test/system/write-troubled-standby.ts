import { cpSync, existsSync, renameSync, rmSync, watch, writeFileSync } from "node:fs";
import { expect } from "vitest";
import type { ServerProcess } from "../support/harness/processes.ts";
import type { StoredSite } from "./stored-site.ts";
import { follow, FOLLOWED_QUERIES, FOLLOWED_RECORDS, SOURCE_NAME, startFollower, startSites } from "./write-standby.ts";

export const SMALL_GAP = 1000;
export const WAIT = { timeout: 60_000, interval: 500 };
const PENDING = "standby-pending.json";

const missingFiles = (standby: StoredSite, ...names: string[]): string[] =>
  names.filter((name) => !existsSync(standby.at(`standby/${name}`)));

/** The source returns to a copy of its disks, after the standby has got later changes. */
async function loseChanges(source: StoredSite, standby: StoredSite): Promise<void> {
  const [data, copy] = [source.at("odradek-data"), source.at("copy")];
  await source.odradek("topics create orders -p 1");
  await source.odradek("produce orders", "kept\n");
  await source.stop();
  cpSync(data, copy, { recursive: true });
  await source.start();
  await source.odradek("produce orders", "lost\nlost\n");
  await source.odradek("users create bob", "bob-secret\n");
  await (await follow(source, standby)).stop();
  await source.stop();
  rmSync(data, { recursive: true });
  renameSync(copy, data);
  await source.start();
  await source.odradek("produce orders", "other\n");
}

async function killDuringNextCut(source: StoredSite, standby: StoredSite, follower: ServerProcess): Promise<void> {
  const watcher = watch(standby.at("standby"), (_event, name) => name === PENDING && follower.child.kill("SIGKILL"));
  await source.odradek("produce jobs", "late\n");
  await follower.ended();
  watcher.close();
  expect(missingFiles(standby, PENDING), "the follower has finished its cut: write the fixtures again").toEqual([]);
}

/** Has a release write the three sites of format 9 that released-standby.test.ts describes. */
export async function writeTroubledStandby(
  release: string,
  fixtures: { source: string; standby: string; takenOver: string },
): Promise<void> {
  const { source, standby } = await startSites(release);
  await loseChanges(source, standby);
  for (const name of ["backup.idle.json", "standby-applied.idle.json"])
    rmSync(standby.at(`standby/${name}`), { force: true });
  const follower = startFollower(source, standby);
  await expect
    .poll(() => missingFiles(standby, "standby-kept-users.txt", "backup.idle.json", "standby-applied.idle.json"), WAIT)
    .toEqual([]);
  const expected = { writtenMs: Date.now(), records: await standby.odradek(FOLLOWED_RECORDS) };
  await killDuringNextCut(source, standby, follower);
  for (const line of FOLLOWED_QUERIES) expected[line] = JSON.parse(await standby.odradek(`${line} --json`));
  standby.edit(SOURCE_NAME, source.withPlaceholders);
  for (const [name, site] of Object.entries({ source, standby })) {
    writeFileSync(site.at("expected.json"), JSON.stringify(expected));
    await site.stop();
    await site.pack(fixtures[name]);
  }

  await standby.unpack(fixtures.standby);
  await standby.start();
  await standby.odradek(`standby take-over standby --force --without-source --offset-gap ${SMALL_GAP}`);
  expect(missingFiles(standby, "standby-unfollowed.txt", "standby-offset-gap.txt")).toEqual([]);
  await standby.stop();
  await standby.pack(fixtures.takenOver);
}
