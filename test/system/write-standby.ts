import { writeFileSync } from "node:fs";
import { caughtUp } from "../support/clusters/standby.ts";
import type { ServerProcess } from "../support/harness/processes.ts";
import { storedSite, type StoredSite } from "./stored-site.ts";
import { pay, startLasting } from "./write-site.ts";

/** It has the path and the ports of the source. */
export const SOURCE_NAME = "standby/standby-source.json";
export const FOLLOWED_RECORDS = "consume jobs payments --to-end --isolation read_committed --json";
export const FOLLOWED_QUERIES = ["users list", "acls list", "groups describe readers"];

export function followCommand(source: StoredSite, directory: string): string {
  const login = `--from-command-config ${source.at("odradek-data/clients/admin.properties")}`;
  return `standby follow ${directory} --interval 1s --from-bootstrap ${source.bootstrap} --from-zookeeper ${source.zookeeper} ${login}`;
}

export function startFollower(source: StoredSite, standby: StoredSite): ServerProcess {
  return standby.spawn(followCommand(source, "standby"));
}

/** Starts a follower, and returns it once the standby has all that the source has now. */
export async function follow(source: StoredSite, standby: StoredSite): Promise<ServerProcess> {
  const follower = startFollower(source, standby);
  const runCommand = (name: string, ...options: string[]) =>
    standby.attempt(["standby", name, "standby", ...options].join(" "));
  await caughtUp({ standby: runCommand }, follower);
  return follower;
}

/** The source has its first records, its user and its group. The standby is empty. */
export async function startSites(release: string): Promise<{ source: StoredSite; standby: StoredSite }> {
  const [source, standby] = [await storedSite(release), await storedSite(release)];
  for (const site of [source, standby]) await startLasting(site);
  for (const topic of ["jobs", "payments"]) await source.odradek(`topics create ${topic} -p 1`);
  await source.odradek("produce jobs", "j0\nj1\nj2\n");
  await pay(source, "commit");
  await pay(source, "abort");
  await source.odradek("users create alice", "alice-secret\n");
  await source.odradek("acls add --principal alice --consumer --topic jobs --group readers");
  await source.odradek("groups reset readers --topic jobs --to-offset 2 --execute");
  return { source, standby };
}

/** Has a release write the two sites of format 8 that released-standby.test.ts describes. */
export async function writeStandby(release: string, fixtures: { source: string; standby: string }): Promise<void> {
  const { source, standby } = await startSites(release);
  const follower = await follow(source, standby);
  await follower.stop();

  const expected = { writtenMs: Date.now(), records: await source.odradek(FOLLOWED_RECORDS) };
  for (const line of FOLLOWED_QUERIES) expected[line] = JSON.parse(await standby.odradek(`${line} --json`));
  await source.odradek("produce jobs", "late\n");
  standby.edit(SOURCE_NAME, source.withPlaceholders);
  for (const [name, site] of Object.entries({ source, standby })) {
    writeFileSync(site.at("expected.json"), JSON.stringify(expected));
    await site.stop();
    await site.pack(fixtures[name]);
  }
}
