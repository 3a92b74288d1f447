// @tier release
import { expect, test } from "vitest";
import { standbySites, STATUS, TAKE_OVER } from "../test/support/simulated/standby-sites.ts";
import { checkStandby } from "../src/admin/doctor/check-standby.ts";
import { deletePartitionRecords } from "../src/admin/partitions.ts";

const naming = (text: string) => [expect.stringContaining(text)];
const differing = (kind: string) => ({ ok: false, problems: [], differences: [{ kind, count: 1, topics: ["t"] }] });
const SAME = { ok: true, notices: [], differences: [] };
const WEEK = "604800000";

/** The standby has the records a and b of a compacted topic. */
async function compacted(options = "") {
  const sites = await standbySites({ settings: ["log.retention.check.interval.ms=500"] });
  const { source, target, world, logOf, caughtUp } = sites;
  await source.succeed("topics create t --partitions 1 --config cleanup.policy=compact");
  for (const value of "ab") await source.write("t", value);
  await sites.follow(options);
  return {
    ...sites,
    startPurge: (retentionMs: number) =>
      source.succeed(`topics alter t --set cleanup.policy=delete --set retention.ms=${retentionMs}`),
    purged: async () => {
      const logs = sites.brokers.broker(1).partitions.filter(({ topic }) => topic === "t");
      await world.run({ until: () => logs.every(({ log }) => log.startOffset === log.endOffset), withinMs: 60_000 });
    },
    endPurge: () => source.succeed("topics alter t --set cleanup.policy=compact --unset retention.ms"),
    copyAgain: async () => {
      await world.settle(target.admin.cluster.deleteTopics(["t"]));
      await caughtUp();
      expect(await caughtUp()).toMatchObject(SAME);
      expect(await logOf(target, "t")).toBe(await logOf(source, "t"));
    },
  };
}

test("topics inherit the source's defaults that decide which records they keep, and no others", async () => {
  const { source, target, follow, status } = await standbySites({
    settings: [`log.cleaner.min.compaction.lag.ms=${WEEK}`, "log.cleaner.delete.retention.ms=5000", "log.roll.ms=9000"],
    targetSettings: ["log.cleaner.min.compaction.lag.ms=0", "log.cleaner.delete.retention.ms=1000", "log.roll.ms=7000"],
  });
  await source.succeed("topics create t --partitions 1 --config retention.ms=1000");
  await source.succeed("topics create conflict --partitions 1 --config max.compaction.lag.ms=1000");
  await follow();
  expect(await status()).toMatchObject(SAME);
  expect(await target.configs("t")).toEqual({
    "min.compaction.lag.ms": WEEK,
    "delete.retention.ms": "5000",
    "retention.ms": "1000",
    "odradek.standby": expect.any(String),
  });
  expect(await target.configs("conflict")).toMatchObject({
    "min.compaction.lag.ms": WEEK,
    "max.compaction.lag.ms": WEEK,
  });
});

test("a purge by a change of the policy is followed, and only the directory keeps the records", async () => {
  const { source, target, world, caughtUp, logOf, startPurge, purged, endPurge } = await compacted("--keep 2s");
  await startPurge(1000);
  await purged();
  await caughtUp();
  await endPurge();
  await source.write("t", "c");
  await world.run({ forMs: 8000 });
  expect(await caughtUp()).toMatchObject(SAME);
  await target.succeed(TAKE_OVER);
  expect(await logOf(target, "t")).toBe("2..3 2=c");
  await target.succeed("restore /s --topic t --as held --no-skip-deleted");
  expect(await target.values("held")).toBe("a b c");
});

test("a purge is followed if the policy has changed back before the next cut", async () => {
  const { target, operator, follow, status, caughtUp, logOf, startPurge, purged, endPurge } = await compacted();
  await startPurge(20_000);
  await caughtUp();
  operator.kill();
  expect(await target.values("t")).toBe("a b");
  await purged();
  await endPurge();
  await follow();
  expect([await status(), await logOf(target, "t")]).toMatchObject([SAME, "2..2"]);
});

test("a purge that no cut has seen is a difference, until the topic is copied again", async () => {
  const { source, target, operator, follow, status, caughtUp, ...steps } = await compacted();
  operator.kill();
  await steps.startPurge(1000);
  await steps.purged();
  await steps.endPurge();
  await follow();
  const lag = await status();
  expect(lag).toMatchObject({ ...differing("extra-first-records"), notices: naming("first records of t-0") });
  expect(checkStandby({ nodes: [], cluster: { standbys: [lag] } })).toMatchObject([{ code: "standby-differs" }]);
  expect(await target.odradek(STATUS)).toMatchObject({
    code: 1,
    stdout: expect.stringContaining("records: differ from the source's in t\n"),
  });

  // A retention that has deleted nothing does not explain an earlier loss.
  await source.succeed("topics alter t --set cleanup.policy=compact,delete");
  expect(await caughtUp()).toMatchObject(differing("extra-first-records"));
  expect(await target.values("t")).toBe("a b");
  await steps.copyAgain();
});

test("a difference does not block a take-over, which names it", async () => {
  const { target, world, caughtUp } = await compacted();
  await world.settle(deletePartitionRecords(target.admin.client, [{ topic: "t", partition: 0, offset: 1 }], 5000));
  expect(await caughtUp()).toMatchObject(differing("missing-first-records"));
  await target.succeed(`${TAKE_OVER} --dry-run`);
  expect((await target.succeed(TAKE_OVER)).stdout).toContain("note: The standby has deleted records of t-0");
  await target.succeed(STATUS);
});

test("a value that a compacted topic loses is a difference, until the topic is copied again", async () => {
  const { source, target, brokers, launch, statusWhen, caughtUp, copyAgain } = await compacted("--keep 2s");
  // Only a loss that makes the log much smaller than its copy brings a snapshot.
  for (const value of ["x".repeat(200_000), "c"]) await source.write("t", value);
  await caughtUp();
  await brokers.stop(1);
  brokers.node(1).disk.corrupt(`/kafka/t-0/${"0".repeat(20)}.log`, 1000);
  launch(1);
  await brokers.whenAllRunning();
  expect(await statusWhen(({ differences }) => differences.length > 0)).toMatchObject(differing("extra-values"));
  expect([await source.values("t"), (await target.records("t")).length]).toEqual(["a b c", 4]);
  await copyAgain();
});

test("a standby's mark at the source affects only its topic, which the status names", async () => {
  const { source, target, world, follow, caughtUp } = await standbySites();
  await source.succeed("topics create t --partitions 1");
  await follow();
  await source.succeed("topics create marked --partitions 1 --config odradek.standby=x");
  await source.write("t", "a");
  const sinceMs = world.nowMs;
  expect(await caughtUp()).toMatchObject({ ok: true, doubt: null, notices: naming("odradek.standby on marked.") });
  expect(world.nowMs - sinceMs).toBeLessThan(5000);
  expect(await target.values("t")).toBe("a");

  await world.settle(source.admin.cluster.deleteTopics(["t"]));
  expect(await caughtUp()).toMatchObject({ ok: true, doubt: "the source is itself a standby" });
});

test.each([
  "segment.bytes=14",
  "segment.index.bytes=0",
  "max.message.bytes=0",
  "min.insync.replicas=9",
  "message.timestamp.difference.max.ms=0",
  "cleanup.policy=compact",
  "odradek.standby=diverged",
])("%s on one topic of the source delays no other", async (config) => {
  const { source, target, follow, caughtUp } = await standbySites();
  for (const topic of ["odd", "t"]) await source.succeed(`topics create ${topic} --partitions 1`);
  for (const topic of ["odd", "odd", "t"])
    await source.send(topic, [{ key: null, value: Buffer.from("a"), timestamp: 1 }]);
  await source.succeed(`topics alter odd --set ${config}`);
  await source.commit("g", "t", 1);
  await follow();
  expect(await caughtUp()).toMatchObject({ ok: true, doubt: null });
  expect([await target.values("odd"), await target.offsets("g")]).toEqual(["a a", "t-0@1"]);
});
