import { rmSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { describe, expect, test } from "vitest";
import { earlierRelease } from "../support/harness/earlier-release.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { lines, unpacked, withoutMarks } from "./unpacked-site.ts";
import { HELD_TOPICS, LOST_VALUE } from "./write-holds.ts";
import { QUEUE, STATE, writeQueueSite } from "./write-queue-site.ts";
import { BULK, pay, QUERIES, RECORDS, RETENTION_MS, writeSite } from "./write-site.ts";

/**
 * A working directory that 0.7.0 wrote. Never write it again. Only its certificate authority is the test's, to last longer.
 * - odradek-data: a secure node with the user alice, her ACLs and her quota, and these topics:
 *   - jobs: read by the group "readers", and by the share group "workers", which has a config
 *   - latest: compacted
 *   - payments: a committed, an aborted and an open transaction
 *   - finished, unfinished: the marks of a whole restore, and of one that was killed
 *   - bulk: its retention is suspended
 * - backup, remote: a backup from which the topic "dropped" was pruned, and its upload
 * - config: the profiles alice and admin, which is selected
 *
 * released-volumes.test.ts has what needs several brokers.
 */
const FIXTURE = join(packageRoot, "test/fixtures/format-5.tgz");
/**
 * The same from 0.8.0, with:
 * - mails: the share group "mailers" has rejected three jobs, whose letters are in dlq.mails. `groups retry` has queued
 *   "finished" again, has postponed "postponed", and has not seen "new".
 * - backup, remote: the compacted topic "state", in which one snapshot has replaced files, and a later one has not
 */
const QUEUE_FIXTURE = join(packageRoot, "test/fixtures/format-6.tgz");
/**
 * The site of format 6 from 0.9.0, with four more compacted topics. Each has lost a record that the backup has.
 * - lost-held: a snapshot has found the loss
 * - policy-held: its cleanup.policy has become "delete"
 * - lost-released, policy-released: the same, and `backup --release` has run since the last backup
 */
const HOLDS_FIXTURE = join(packageRoot, "test/fixtures/format-7.tgz");
/**
 * The site of format 7 from 0.10.0, whose backup also has the offsets of the held values. "payments" has a transaction
 * in the last whole cut, and one that only a later run has copied. released-standby.test.ts has the rest of format 8.
 */
const WHOLE_CUT_FIXTURE = join(packageRoot, "test/fixtures/format-8.tgz");
/**
 * The site of format 8 from 0.11.0. Its backup also says where each partition's transactions end.
 * released-standby.test.ts has the rest of format 9.
 */
const TRANSACTIONS_END_FIXTURE = join(packageRoot, "test/fixtures/format-9.tgz");
const TAKE_JOBS = "consume jobs --share-group workers --max 2 --profile alice";

test.runIf(process.env["WRITE_FIXTURE"] === "3b4b217")("writes the site's fixture", { timeout: 600_000 }, async () => {
  await writeSite(await earlierRelease("3b4b217"), FIXTURE);
});

test.runIf(process.env["WRITE_FIXTURE"] === "4f1596c")("writes the queue's fixture", { timeout: 600_000 }, async () => {
  await writeQueueSite(await earlierRelease("4f1596c"), QUEUE_FIXTURE, 6);
});

test.runIf(process.env["WRITE_FIXTURE"] === "c327932")("writes the holds' fixture", { timeout: 600_000 }, async () => {
  await writeQueueSite(await earlierRelease("c327932"), HOLDS_FIXTURE, 7);
});

test.runIf(process.env["WRITE_FIXTURE"] === "b1bd072")("writes the cut's fixture", { timeout: 600_000 }, async () => {
  await writeQueueSite(await earlierRelease("b1bd072"), WHOLE_CUT_FIXTURE, 8);
});

test.runIf(process.env["WRITE_FIXTURE"] === "5cf95a6")(
  "writes the fixture of format 9",
  { timeout: 600_000 },
  async () => {
    await writeQueueSite(await earlierRelease("5cf95a6"), TRANSACTIONS_END_FIXTURE, 9);
  },
);

describe("a site of format 5", { timeout: 180_000 }, () => {
  test("opens with its records, queue, profiles, pruned backup and unfinished restore", async () => {
    const { start, odradek, json, records } = await unpacked(FIXTURE);
    await start();
    expect(lines(withoutMarks(await odradek(`${RECORDS} --isolation read_uncommitted`)))).toEqual(records);
    expect(await odradek(TAKE_JOBS)).toBe("j1\nj2\n");
    const { restored } = await json("restore backup --topic bulk --as unfinished");
    expect(restored.records).toBeGreaterThan(0);
    expect(restored.records).toBeLessThan(lines(BULK).length);
    expect((await odradek("consume unfinished --to-end")) === BULK, "each record is there once").toBe(true);
  });

  test("keeps its access rules, groups, transactions and marks, and its backup goes on", async () => {
    const site = await unpacked(FIXTURE);
    const { odradek, json } = site;
    await site.start();
    await site.expectSame([...QUERIES.cluster, ...QUERIES.backup]);
    expect(await odradek("profile current")).toBe("admin\n");
    expect((await site.attempt("consume bulk --to-end --profile alice")).stderr).toMatch(/authoriz/i);
    expect(await odradek("groups config workers")).toMatch(/share.auto.offset.reset\W+earliest/);
    await pay(site, "commit");
    expect(await odradek("consume payments --from-beginning --max 2 --isolation read_committed")).toBe(
      "commit\ncommit\n",
    );

    expect(await json("restore backup --topic jobs --as finished")).toMatchObject({ restored: { records: 0 } });
    const retention = new RegExp(String.raw`retention\.ms\W+${RETENTION_MS}\b`);
    for (const [topic, command] of [
      ["unfinished", "restore backup --topic bulk --as unfinished"],
      ["bulk", "retention confirm --yes"],
    ]) {
      expect(await odradek(`topics describe ${topic}`)).not.toMatch(retention);
      await odradek(command);
      expect(await odradek(`topics describe ${topic}`)).toMatch(retention);
    }

    await odradek("produce jobs", "j3\n");
    expect(await odradek(`backup backup --topic jobs --remote ${site.at("remote")}`)).toContain("Copied 1 new record");
    await odradek(`backup again --download ${site.at("remote")}`);
    await odradek("restore again --topic jobs --as again");
    expect(await odradek("consume again --to-end")).toBe("j0\nj1\nj2\nj3\n");
  });

  test("comes back from its remote copy alone", async () => {
    const { at, start, odradek, expectSame, records } = await unpacked(FIXTURE);
    for (const lost of ["odradek-data", "backup"]) rmSync(at(lost), { recursive: true });
    await odradek("profile use none");
    await odradek(`backup backup --download ${at("remote")}`);
    await expectSame(QUERIES.backup);
    await start("--secure", "--nodes=1");
    await odradek("restore backup --keep-records --no-whole-transactions");
    await expectSame(QUERIES.cluster.filter((line) => line.endsWith("list")));
    // A backup holds only committed records, and this restore gives them new offsets.
    const withoutOffsets = (printed: string[]) => printed.map((line) => ({ ...JSON.parse(line), offset: undefined }));
    expect(withoutOffsets(lines(await odradek(RECORDS)))).toEqual(
      withoutOffsets(records).filter(({ value }) => value !== "abort" && value !== "open"),
    );
    expect((await odradek("consume bulk --to-end")) === BULK, "each record is there once").toBe(true);
    expect(await odradek("consume jobs --group readers --max 1")).toBe("j2\n");
    expect(await odradek("groups config workers")).toMatch(/share.auto.offset.reset\W+earliest/);
    expect(await odradek(TAKE_JOBS)).toBe("j1\nj2\n");
  });
});

describe.each([
  { format: 6, fixture: QUEUE_FIXTURE },
  { format: 7, fixture: HOLDS_FIXTURE },
  { format: 8, fixture: WHOLE_CUT_FIXTURE },
  { format: 9, fixture: TRANSACTIONS_END_FIXTURE },
])("a site of format $format", { timeout: 180_000 }, ({ fixture }) => {
  test("opens with its dead letters, the position of its retries, and its backup's snapshots", async () => {
    const { start, odradek, expectSame, records } = await unpacked(fixture);
    await start();
    await expectSame([QUEUE]);
    await odradek("groups retry mailers --execute");
    expect(await odradek("consume mails --share-group mailers --max 2")).toBe("postponed\nnew\n");
    await odradek("restore backup --topic state --as again --skip-deleted");
    expect(lines(await odradek(`${STATE} again`))).toEqual(records);
  });

  test("comes back from its remote copy alone", async () => {
    const { at, start, odradek, expectSame, records } = await unpacked(fixture);
    for (const lost of ["odradek-data", "backup"]) rmSync(at(lost), { recursive: true });
    await odradek(`backup backup --download ${at("remote")}`);
    await expectSame(QUERIES.backup);
    await start("--secure", "--nodes=1");
    await odradek("restore backup --keep-records --no-whole-transactions");
    expect(lines(await odradek(`${STATE} state`))).toEqual(records);
    await odradek("groups retry mailers --execute");
    expect(await odradek("consume mails --share-group mailers --max 2")).toBe("postponed\nnew\n");
  });

  test("has a backup that goes on, and keeps every key when it is pruned", async () => {
    const { at, start, odradek, records } = await unpacked(fixture);
    await start();
    await odradek("produce state --key later", "value\n");
    expect(await odradek(`backup backup --keep 1ms --remote ${at("remote")}`)).toContain("Copied 1 new record");
    await odradek("restore backup --topic state --as again --skip-deleted");
    expect(lines(await odradek(`${STATE} again`))).toEqual([...records, "later\tvalue"].toSorted());
  });
});

test.for([
  { format: 7, fixture: HOLDS_FIXTURE },
  { format: 8, fixture: WHOLE_CUT_FIXTURE },
  { format: 9, fixture: TRANSACTIONS_END_FIXTURE },
])(
  "a backup of format $format opens with its held records, and prunes released ones",
  { timeout: 180_000 },
  async ({ fixture }) => {
    const { start, attempt, odradek } = await unpacked(fixture);
    await start();
    // The first run takes the snapshot by which the second prunes.
    for (let run = 0; run < 2; run++) {
      const { code, stdout, stderr } = await attempt("backup backup --keep 1ms");
      expect(code, `run ${run}: ${stderr}`).toBe(0);
      expect((stdout + stderr).match(/(?<=--release --topic )\S+/g)?.toSorted()).toEqual(HELD_TOPICS);
    }
    const restored = async (topic: string): Promise<string> => {
      await odradek(`restore backup --topic ${topic} --as ${topic}-again --no-skip-deleted`);
      return (await odradek(`${STATE} ${topic}-again`)).replace(LOST_VALUE, "LOST_VALUE");
    };
    for (const topic of HELD_TOPICS)
      expect(await restored(topic), `topic ${topic}`).toBe("lost\tLOST_VALUE\nkept\tvalue\n");
    expect(await restored("lost-released")).toBe("kept\tvalue\n");
  },
);

test.for([
  { format: 8, fixture: WHOLE_CUT_FIXTURE },
  { format: 9, fixture: TRANSACTIONS_END_FIXTURE },
])("a backup of format $format opens with its last whole cut", { timeout: 180_000 }, async ({ fixture }) => {
  const { start, odradek } = await unpacked(fixture);
  await start();
  await odradek("restore backup --topic payments --as whole --whole-transactions");
  expect(await odradek("consume whole --to-end")).toBe("commit\n");
  await odradek("restore backup --topic payments --as newest --no-whole-transactions");
  expect(await odradek("consume newest --to-end")).toBe("commit\ncommit\n");
});
