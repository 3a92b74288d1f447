// @tier gate
import { expect, test } from "vitest";
import { copyDisk, restoreDisk } from "../../../../sim/operators/disk-copy.ts";
import { shortOrFull } from "../../../../test/support/harness/iterations.ts";
import { backupClusters, renumberRestores } from "../../../../test/support/simulated/backup-clusters.ts";
import { deletePartitionRecords } from "../../../admin/partitions.ts";
import { LOST_CONFIGS } from "../../../kafka/marks/suspended-retention.ts";

const DAY_MS = 86_400_000;
const BACK_UP = "backup /b --keep 2d --json";
const RELEASE = "backup /b --release --topic t";

/** Topic t has "c". The backup also has "a b", in a file that the last run found gone. All timestamps are of 1970. */
async function withGoneFile({ target = 0, configs = {} } = {}) {
  const clusters = await backupClusters({ target });
  const { source, world, operator } = clusters;
  const deleteBefore = (offset: number) =>
    world.settle(deletePartitionRecords(source.admin.client, [{ topic: "t", partition: 0, offset }], 5000));
  /** Lets each number of days pass and then backs up. Returns how many records each run pruned. */
  const prunedAfter = async (...pauses: number[]) => {
    const counts: number[] = [];
    for (const days of pauses) {
      operator.clock.step(days * DAY_MS);
      counts.push(JSON.parse((await source.succeed(BACK_UP)).stdout).pruned.records);
    }
    return counts;
  };
  const flags = Object.entries({ "retention.ms": "-1", ...configs }).map(([key, value]) => `--config ${key}=${value}`);
  await source.succeed(`topics create t --partitions 1 ${flags.join(" ")}`);
  await source.write("t", "a b", 0, 1);
  expect(await prunedAfter(0, 1, 1)).toEqual([0, 0, 0]);
  await deleteBefore(2);
  await source.write("t", "c", 0, 1);
  expect(await prunedAfter(1)).toEqual([0]);
  const recordFiles = () => copyDisk(operator).filter(({ path }) => /^\/b\/topics\/.*\.log$/.test(path));
  expect(recordFiles()).toHaveLength(2);
  return { ...clusters, deleteBefore, prunedAfter, recordFiles };
}

test("records go when --keep has passed since their deletion", async () => {
  const { source, target, prunedAfter, recordFiles } = await withGoneFile({ target: 1 });
  await source.write("t", "d");
  await source.commit("g", "t", 3);
  expect(await prunedAfter(1)).toEqual([0]);
  expect(await prunedAfter(1, 1, 1)).toEqual([2, 0, 0]);
  expect(recordFiles()).toHaveLength(1);
  const early = await target.succeed("restore /b --until 1970-01-01T00:00:00Z --dry-run");
  expect(early.stderr).toContain("has pruned its oldest 2 records");
  await target.succeed("restore /b");
  expect(await target.values("t")).toBe("c d");
  expect(await target.offsets("g")).toBe("t-0@3");
});

test("a file stays while the cluster has one of its records, and the last file always does", async () => {
  const { source, deleteBefore, prunedAfter } = await withGoneFile();
  await source.succeed("topics create other --partitions 1");
  await source.write("other", "x");
  await source.write("t", "d");
  expect(await prunedAfter(1, 1)).toEqual([0, 2]);
  await deleteBefore(3);
  await source.write("t", "e");
  expect(await prunedAfter(1, 1, 1)).toEqual([0, 0, 0]);
  await deleteBefore(5);
  expect(await prunedAfter(1, 1, 1, 1)).toEqual([0, 0, 2, 0]);
});

test("a clock that jumps by years counts for a day", async () => {
  const { prunedAfter } = await withGoneFile();
  expect(await prunedAfter(4000, 0, -4000, 1)).toEqual([0, 0, 0, 2]);
});

test("nothing is pruned without --keep, by an incomplete run, or while the cluster has no records", async () => {
  const { source, world, operator, deleteBefore, prunedAfter, recordFiles } = await withGoneFile();
  await prunedAfter(1);
  operator.clock.step(DAY_MS);
  const { completeMs } = JSON.parse((await source.succeed("backup /b --json")).stdout);
  const producer = await source.openTransaction("t", "open");
  await source.write("t", "behind");
  const incomplete = JSON.parse((await source.odradek(`${BACK_UP} --timeout 1000`)).stdout);
  expect(incomplete).toMatchObject({ ok: false, completeMs });
  expect(recordFiles()).toHaveLength(2);
  await world.settle(producer.abort());
  await deleteBefore(5);
  expect(await prunedAfter(1)).toEqual([0]);
  await source.write("t", "again");
  expect(await prunedAfter(0)).toEqual([2]);
});

const PRUNED = { whileCurrent: 2, afterwards: 1, files: 1 };
const UNPRUNED = { whileCurrent: 0, afterwards: 0, files: 3 };

test.each([
  ["is pruned", {}, PRUNED],
  ["is pruned if it was compacted", { "cleanup.policy": "compact,delete" }, PRUNED],
  ["stays if a recovery has lost its configs", LOST_CONFIGS, UNPRUNED],
])("the earlier copy of a topic %s", async (_, configs, { whileCurrent, afterwards, files }) => {
  const { source, world, prunedAfter, recordFiles } = await withGoneFile({ configs });
  expect(await prunedAfter(1, 1)).toEqual([0, whileCurrent]);
  await source.succeed("topics delete t");
  await world.run({ forMs: 1000 });
  await source.succeed("topics create t --partitions 1");
  await source.write("t", "new");
  expect(await prunedAfter(1, 1, 1)).toEqual([0, 0, afterwards]);
  expect(recordFiles()).toHaveLength(files);
  await source.succeed("backup /b --check");
});

test("a topic that was once compacted is not pruned until it is released", async () => {
  const { source, prunedAfter } = await withGoneFile({ configs: { "cleanup.policy": "compact,delete" } });
  expect((await source.succeed(RELEASE)).stdout).toContain("has no held records");
  await source.succeed("topics alter t --set cleanup.policy=delete");
  expect(await prunedAfter(1, 1, 1, 1)).toEqual([0, 0, 0, 0]);
  expect((await source.succeed(BACK_UP)).stderr).toContain(RELEASE);
  expect((await source.odradek("backup /b --release")).stderr).toContain("needs --topic");
  expect((await source.odradek("backup /b --release --topic u")).stderr).toContain("has no such topic");
  await source.succeed(RELEASE);
  expect(await prunedAfter(1, 1, 1)).toEqual([0, 0, 2]);
  expect((await source.succeed(BACK_UP)).stderr).toBe("");
});

test.each([
  ["compact", "compact,delete"],
  ["compact,delete", "delete"],
])("what a topic with %s deletes under a mistaken %s stays after the correction", async (right, wrong) => {
  const { source, prunedAfter } = await withGoneFile();
  const setPolicy = (policy: string) => source.succeed(`topics alter t --set cleanup.policy=${policy}`);
  await setPolicy(right);
  expect(await prunedAfter(1, 1)).toEqual([0, 2]);
  await setPolicy(wrong);
  await source.succeed(BACK_UP);
  await source.succeed("topics trim t --all");
  await source.write("t", "d");
  expect(await prunedAfter(1, 1, 1)).toEqual([0, 0, 0]);
  expect((await source.succeed(BACK_UP)).stderr).toContain(RELEASE);
  await setPolicy(right);
  expect(await prunedAfter(1, 1, 1)).toEqual([0, 0, 0]);
  await setPolicy("compact,delete");
  await source.succeed(BACK_UP);
  await source.succeed(RELEASE);
  expect(await prunedAfter(1, 1, 1)).toEqual([0, 0, 1]);
  expect((await source.succeed(BACK_UP)).stderr).toBe("");
});

test("what a topic deleted before it became compacted is pruned", async () => {
  const { source, prunedAfter } = await withGoneFile();
  await source.succeed("topics alter t --set cleanup.policy=compact");
  expect(await prunedAfter(1, 1)).toEqual([0, 2]);
});

test.each([
  ["stays until it is released, if the topic keeps its records for ever", "-1", 0],
  ["is pruned, if the topic has a retention", "9999999999999", 3],
])("the copy from before a lost disk %s", async (_, retention, unasked) => {
  const { source, brokers, prunedAfter } = await withGoneFile({ configs: { "retention.ms": retention } });
  await brokers.stop(1);
  await brokers.startEmpty(1);
  await source.write("t", "new");
  expect(await prunedAfter(1, 1, 1)).toEqual([0, 0, unasked]);
  expect((await source.succeed(BACK_UP)).stderr.includes(RELEASE)).toBe(unasked === 0);
  await source.succeed(RELEASE);
  expect(await prunedAfter(1, 1, 1)).toEqual([0, 0, 3 - unasked]);
});

test("warns of a --keep that looks like months", async () => {
  const { source } = await backupClusters({ target: 0 });
  expect((await source.succeed("backup /b --keep 6m")).stderr).toMatch(/--keep is 6 minutes.* write 180d/);
  for (const keep of ["180d", "1h", "2h", "1s"])
    expect((await source.succeed(`backup /b --keep ${keep}`)).stderr).toBe("");
});

/** Topic t was deleted, and its copy has a day left. A restore of its 6 records was killed. */
async function withKilledRestore(command: string) {
  const clusters = await withGoneFile();
  const { source, world, operator, prunedAfter } = clusters;
  await source.succeed("topics create other --partitions 1");
  await source.write("other", "x");
  for (const letter of "def") await source.write("t", letter.repeat(2000));
  await prunedAfter(0);
  await source.succeed("topics delete t");
  await world.run({ forMs: 1000 });
  expect(await prunedAfter(0, 1)).toEqual([0, 0]);
  void source.begin(`${command} --throttle 1K`);
  await world.run({ forMs: 1500 });
  operator.kill();
  return clusters;
}

test.each([
  // The restored topic is like the deleted one, so its copy is current again.
  ["restore /b --topic t --no-skip-deleted", 0],
  ["restore /b --topic t --as u", 6],
])("a copy does not age until %s has finished", async (command, prunedLater) => {
  const { source, operator, prunedAfter } = await withKilledRestore(command);
  expect(await prunedAfter(1, 1)).toEqual([0, 0]);
  operator.clock.step(DAY_MS);
  await source.succeed(`${BACK_UP} --topic other`);
  await source.succeed(command);
  expect(await prunedAfter(0, 1)).toEqual([0, prunedLater]);
});

test("the copy before a half-restored one stays until the topic has a better one", async () => {
  renumberRestores();
  const { source, world, prunedAfter } = await withKilledRestore("restore /b --topic t");
  await source.write("t", "meanwhile");
  expect((await source.odradek(BACK_UP)).code).toBe(1);
  await source.succeed("topics delete t");
  await world.run({ forMs: 1000 });
  expect(await prunedAfter(1, 1)).toEqual([0, 0]);
  await source.succeed("restore /b --topic t --copy 1");
  expect(await prunedAfter(0, 1)).toEqual([0, 6]);
});

test.each(["kill", "powerLoss"] as const)("pruning survives %s at every disk operation", async (fault) => {
  const { source, world, operator, prunedAfter, recordFiles } = await withGoneFile();
  await prunedAfter(1);
  operator.clock.step(DAY_MS);
  const disk = copyDisk(operator);
  const run = { isOver: false };
  for (let calls = 1; !run.isOver; calls += shortOrFull(5, 1)) {
    restoreDisk(operator, disk);
    const goal = operator.disk.calls + calls;
    void source.begin(BACK_UP).then(() => (run.isOver = true));
    await world.run({ until: () => run.isOver || operator.disk.calls >= goal, withinMs: 60_000 });
    operator[fault]();
    await source.succeed("backup /b --check");
    await source.succeed(BACK_UP);
    expect(recordFiles()).toHaveLength(1);
  }
});
