import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { run } from "../support/harness/processes.ts";
import { storedSite, type StoredSite } from "./stored-site.ts";
import { writeHolds } from "./write-holds.ts";
import { pay, QUERIES, startLasting } from "./write-site.ts";

export const QUEUE = "groups describe mailers";
/** Takes the topic's name. */
export const STATE = "consume --to-end --print key,value";
const WAIT = { timeout: 90_000, interval: 500 };

async function writeDeadLetters({ odradek, attempt, at, bootstrap }: StoredSite, release: string): Promise<void> {
  await odradek("topics create mails -p 1");
  await odradek("topics create dlq.mails -p 1 --config errors.deadletterqueue.group.enable=true");
  await odradek("groups reset mailers --share --topic mails --to-earliest --execute");
  for (const config of ["topic.name=dlq.mails", "copy.record.enable=true"])
    await odradek(`groups config mailers --set errors.deadletterqueue.${config}`);
  const fail = async (job: string): Promise<void> => {
    await odradek("produce mails --key ann", job);
    const login = ["--bootstrap-server", bootstrap, "--command-config", at("odradek-data/clients/admin.properties")];
    const args = [...login, ..."--topic mails --group mailers --reject --max-messages 1".split(" ")];
    expect(await run(join(release, "bin/kafka-console-share-consumer.sh"), args)).toMatchObject({ code: 0 });
    await expect.poll(() => odradek("consume dlq.mails --to-end"), WAIT).toContain(job);
  };
  await fail("finished");
  await odradek("groups retry mailers --execute");
  expect(await odradek("consume mails --share-group mailers --max 1")).toBe("finished\n");
  await fail("postponed");
  await odradek("topics alter mails --set max.message.bytes=1");
  expect((await attempt("groups retry mailers --execute")).stderr).toContain("The next run tries it again");
  await odradek("topics alter mails --unset max.message.bytes");
  await fail("new");
}

async function writeSnapshots({ odradek, at }: StoredSite): Promise<void> {
  const configs = ["cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0", "file.delete.delay.ms=0"];
  await odradek(`topics create state -p 1 --config ${configs.join(" --config ")}`);
  const backUp = async (keep: string) => {
    await odradek(`backup backup --keep ${keep} --remote ${at("remote")}`);
    const { topics } = JSON.parse(readFileSync(at("backup/backup.json"), "utf8")).content;
    return topics.find(({ name }) => name === "state").partitions[0];
  };
  /** A snapshot is due once compaction has removed more than 64 KiB of what the backup has. */
  const replaceLargeValue = async (key: string): Promise<void> => {
    await odradek(`produce state --key ${key}`, "x".repeat(80_000));
    await backUp("1d");
    await odradek(`produce state --key ${key}`, "small");
    await odradek(`produce state --key after-${key}`, "rolls the segment");
    await expect.poll(async () => (await odradek(`${STATE} state`)).length, WAIT).toBeLessThan(1000);
  };
  await replaceLargeValue("first");
  await expect.poll(() => backUp("1ms"), WAIT).toHaveProperty("compactedEnd");
  await replaceLargeValue("second");
  await expect.poll(() => backUp("1d"), WAIT).toMatchObject({ snapshots: { length: 1 } });
}

async function writeWholeCut(site: StoredSite): Promise<void> {
  const backUp = `backup backup --keep 1d --remote ${site.at("remote")}`;
  await site.odradek("topics create payments -p 1");
  await pay(site, "commit");
  await site.odradek(`${backUp} --whole-transactions`);
  await pay(site, "commit");
  await expect
    .poll(() => site.odradek("consume payments --to-end --isolation read_committed"), WAIT)
    .toBe("commit\ncommit\n");
  await site.odradek(backUp);
}

/** Has a release write the site of a format from 6 to 9 that released-site.test.ts describes. */
export async function writeQueueSite(release: string, fixture: string, format: 6 | 7 | 8 | 9): Promise<void> {
  const site = await storedSite(release);
  await startLasting(site);
  await writeDeadLetters(site, release);
  await writeSnapshots(site);
  // The holds come last, because the fixture must have no backup run after their release.
  if (format >= 8) await writeWholeCut(site);
  if (format >= 7) await writeHolds(site);
  const expected = { writtenMs: Date.now(), records: await site.odradek(`${STATE} state`) };
  for (const line of [QUEUE, ...QUERIES.backup]) expected[line] = JSON.parse(await site.odradek(`${line} --json`));
  writeFileSync(site.at("expected.json"), JSON.stringify(expected));
  await site.stop();
  await site.pack(fixture);
}
