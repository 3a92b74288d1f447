import { expect, test, vi } from "vitest";
import { backupClusters, renumberRestores } from "../../../test/support/simulated/backup-clusters.ts";
import { deletePartitionRecords } from "../../admin/partitions.ts";
import { CHOSEN_MARGIN_MAX } from "../../kafka/loss/resume-offset.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { offsetForLeaderEpoch } from "../../kafka/protocol/messages/offset-for-leader-epoch.ts";
import { produce } from "../../kafka/protocol/messages/produce.ts";
import { buildBatch } from "../../kafka/records/build.ts";
import { raiseLeaderEpochs } from "../../kafka/znodes/generation.ts";
import { readBounds } from "../backup/cluster-reads.ts";
import { backUp } from "../backup/save/backup.ts";
import { restore } from "./restore.ts";

const AT = { topic: "t", partition: 0 };
const FIRST_MS = Date.parse("2100-01-01T00:00:00Z");
const OTHER = buildBatch([{ key: null, value: Buffer.from("other"), timestamp: 0 }]);
const PRODUCE = {
  transactionalId: null,
  acks: -1,
  timeoutMs: 5000,
  topicData: [{ name: "t", partitionData: [{ index: 0, records: [OTHER] }] }],
};

async function setUp(sizes = {}) {
  const clusters = await backupClusters(sizes);
  const { source, world } = clusters;
  type Cluster = typeof source;
  await source.succeed("topics create t --partitions 1 --replication-factor 1");
  return {
    ...clusters,
    placed: async (cluster: Cluster, topic = "t") =>
      (await cluster.records(topic)).map(({ key, offset }) => `${String(key)}@${offset}`).join(" "),
    bounds: async ({ admin }: Cluster, topic = "t") =>
      (await world.settle(readBounds(admin, [{ topic, partition: 0 }], { readCommitted: false })))[0],
    trim: (offset: number) => world.settle(deletePartitionRecords(source.admin.client, [{ ...AT, offset }], 5000)),
    /** Kills a restore of records that are 900 bytes long, once it has written some. */
    interrupt: async (cluster: Cluster, options = "") => {
      void cluster.begin(`restore /b --throttle 1K ${options}`.trim());
      await world.run({ forMs: 2500 });
      clusters.operator.kill();
    },
    writeLong: async (keys: string) => {
      for (const key of keys.split("")) await source.write("t", key.padEnd(900, "."));
    },
  };
}

test("a deleted topic returns with its offsets, start and groups, and goes on at its old end", async () => {
  const { source, world, placed, bounds, trim } = await setUp({ target: 0 });
  await source.write("t", "a b c d");
  await trim(1);
  await source.commit("behind", "t", 2);
  await source.commit("idle", "t", 4);
  await source.succeed("backup /b");
  await world.settle(source.admin.cluster.deleteTopics(["t"]));
  await world.run({ forMs: 500 });

  const { stdout, stderr } = await source.succeed("restore /b --topic t");
  expect([stdout, stderr]).toEqual([expect.stringContaining("3 records"), expect.not.stringMatching(/skip|margin/)]);
  await source.write("t", "e");
  expect(await placed(source)).toBe("b@1 c@2 d@3 e@4");
  expect(await bounds(source)).toMatchObject({ start: 1 });
  expect([await source.offsets("behind"), await source.offsets("idle")]).toEqual(["t-0@2", "t-0@4"]);
  expect(await source.configs("t")).toEqual({});
  expect((await source.succeed("restore /b")).stdout).toContain("0 records");
});

test("a half-restored topic tells producers why it is closed, and only the same selection goes on in it", async () => {
  const { source, target, world, placed, interrupt, writeLong } = await setUp({ target: 2 });
  await writeLong("abcdef");
  await source.succeed("backup /b");
  await interrupt(target);
  expect(await placed(target)).toMatch(/^a@0( [b-d]@\d)*$/);

  const { response } = await world.settle(
    target.admin.client.sendToLeader(
      AT,
      produce,
      () => PRODUCE,
      () => 0,
    ),
  );
  expect(response.responses[0].partitionResponses[0]).toMatchObject({
    errorCode: ErrorCode.POLICY_VIOLATION,
    errorMessage: expect.stringContaining("being restored"),
  });
  expect((await target.odradek("restore /b --no-skip-deleted")).stderr).toContain("t is half restored");

  await writeLong("g");
  await source.succeed("backup /b");
  await target.succeed("restore /b");
  expect(await placed(target)).toBe("a@0 b@1 c@2 d@3 e@4 f@5 g@6");
  await writeLong("h");
  await source.succeed("backup /b");
  expect((await target.odradek("restore /b")).code).toBe("ERR_RESTORE");
});

test("a client's epoch from the source is below the new one, and ends behind the gap", async () => {
  const { source, target, world } = await setUp();
  await source.inZooKeeper(raiseLeaderEpochs([{ ...AT, latestEpoch: 0 }], 300_000));
  await world.run({ forMs: 1000 });
  await source.write("t", "a b");
  await source.succeed("backup /b");
  await target.succeed("restore /b --offset-gap 100");

  const [{ leaderEpoch }] = await world.settle(target.admin.cluster.offsets([AT], "latest"));
  expect(leaderEpoch).toBeGreaterThanOrEqual(400_000);
  const topics = [{ topic: "t", partitions: [{ partition: 0, currentLeaderEpoch: -1, leaderEpoch: 300_000 }] }];
  const { response } = await world.settle(
    target.admin.client.sendToLeader(
      AT,
      offsetForLeaderEpoch,
      () => ({ replicaId: -1, topics }),
      () => 0,
    ),
  );
  expect(response.topics[0].partitions[0]).toMatchObject({ leaderEpoch: 300_000, endOffset: 102 });
});

test("without a gap, a partition that ended in a marker ends there again, and the producer's ID is free", async () => {
  const { source, target, world, placed, bounds } = await setUp();
  await world.settle((await source.openTransaction("t", "a", "a")).commit());
  await world.run({ forMs: 500 });
  await source.succeed("backup /b");
  await target.succeed("restore /b --offset-gap 0");
  expect(await bounds(target)).toMatchObject({ end: 2 });
  await world.settle((await target.openTransaction("t", "b", "b")).commit());
  await world.run({ forMs: 500 });
  expect(await placed(target)).toBe("a@0 b@2");
  expect((await target.succeed("restore /b --offset-gap 0")).stdout).toContain("0 records");
});

test("the start and --until-offset cut inside a batch, and the gap begins behind what is left out", async () => {
  const { source, target, placed, bounds, trim } = await setUp();
  const records = ["a", "b", "c", "d"].map((key, n) => ({
    key: Buffer.from(key),
    value: null,
    timestamp: FIRST_MS + 1000 * n,
  }));
  await source.send("t", records);
  await source.succeed("backup /b");
  await trim(1);
  await source.succeed("backup /b");
  await target.succeed("restore /b --until-offset t-0=3 --offset-gap 10");
  expect([await placed(target), await bounds(target)]).toMatchObject(["b@1 c@2", { start: 1, end: 14 }]);
  await target.succeed("restore /b --topic t --as u");
  expect([await placed(target, "u"), await bounds(target, "u")]).toMatchObject(["b@1 c@2 d@3", { end: 4 }]);
});

test("a backup of a topic that was restored twice has gaps wider than a segment's index can count", async () => {
  const { source, target, world, placed } = await setUp({ target: 2 });
  const remove = async ({ admin }) => {
    await world.settle(admin.cluster.deleteTopics(["t"]));
    await world.run({ forMs: 500 });
  };
  for (const [key, from, to] of [
    ["a", source, target],
    ["b", target, source],
  ] as const) {
    await from.write("t", key);
    await from.succeed(`backup /${key}`);
    await remove(from);
    await to.succeed(`restore /${key} --offset-gap ${CHOSEN_MARGIN_MAX}`);
  }
  await source.write("t", "c");
  await source.succeed("backup /c");
  await target.succeed("restore /c");
  expect(await placed(target)).toBe(`a@0 b@${CHOSEN_MARGIN_MAX + 1} c@${2 * CHOSEN_MARGIN_MAX + 2}`);
});

test("an empty topic that a client has created gets the backup's partitions, missing configs and groups", async () => {
  const { source, target, placed } = await setUp();
  await source.succeed("topics alter t --partitions 2 --set cleanup.policy=compact --set segment.ms=1000000");
  await source.write("t", "a b");
  await source.commit("g", "t", 1);
  await source.succeed("backup /b");
  await target.succeed("topics create t --partitions 1 --config segment.ms=2000000");
  await target.commit("g", "t", 0);
  expect((await target.succeed("restore /b")).stderr).toContain("keeps segment.ms=2000000");
  await target.write("t", "c", 1);
  expect([await placed(target), await target.offsets("g")]).toEqual(["a@0 b@1", "t-0@1"]);
  expect(await target.configs("t")).toEqual({ "cleanup.policy": "compact", "segment.ms": "2000000" });
});

test("a record that reaches an empty topic before it is closed stays, and so does its producer's topic", async () => {
  const { source, target, world } = await setUp();
  const options = { directory: "/b", timeoutMs: 5000 };
  await source.write("t", "a b");
  await world.settle(backUp(source.admin, options));
  await target.succeed("topics create t --partitions 1");
  const { client, cluster } = target.admin;
  const alterConfigs = cluster.alterConfigs.bind(cluster);
  vi.spyOn(cluster, "alterConfigs").mockImplementationOnce(async (...request) => {
    await client.sendToLeader(
      AT,
      produce,
      () => PRODUCE,
      () => 0,
    );
    return alterConfigs(...request);
  });
  const restoring = restore(target.admin, options);
  await expect(world.settle(restoring)).rejects.toThrow("another producer wrote to t");
  await target.write("t", "later");
  expect(await target.values("t")).toBe("other later");
});

test("a backup leaves out a topic that is being restored, and goes on with it afterwards", async () => {
  const { source, target, world, placed, interrupt, writeLong } = await setUp();
  await writeLong("abcd");
  await source.succeed("backup /b");
  await world.settle(source.admin.cluster.deleteTopics(["t"]));
  await world.run({ forMs: 500 });
  await interrupt(source);
  expect((await source.succeed("backup /b")).stderr).toContain("Topic t is left out until its restore has finished");
  await source.succeed("restore /b --topic t");
  await source.write("t", "e");
  await source.succeed("backup /b");
  await target.succeed("restore /b");
  expect(await placed(target)).toBe("a@0 b@1 c@2 d@3 e@4");
});

test("a topic with the same number of other records is not taken for a restored one", async () => {
  const { source, target } = await setUp();
  await source.write("t", "a b");
  await source.succeed("backup /b");
  await target.succeed("topics create t --partitions 1");
  await target.write("t", "x y");
  expect((await target.odradek("restore /b --offset-gap 0")).code).toBe("ERR_RESTORE");
});

test("a cluster that cannot keep offsets says so first, and a restore that began there ends with new offsets", async () => {
  const { source, target, placed, trim, interrupt, writeLong } = await setUp();
  await writeLong("abcdef");
  await trim(1);
  await source.succeed("backup /b");
  const end = renumberRestores();
  expect((await target.odradek("restore /b --keep-offsets")).stderr).toContain("would get new offsets");
  expect((await target.succeed("restore /b --dry-run")).stderr).toMatch(/^.*\n.*get new offsets.*Apache/);
  expect(await target.topics()).toEqual([]);
  await interrupt(target);
  end();

  expect((await target.odradek("restore /b --keep-offsets")).stderr).toContain("has begun to renumber t");
  expect((await target.succeed("restore /b")).stderr).toContain("Write records at new offsets");
  expect([await placed(target), await target.configs("t")]).toEqual(["b@0 c@1 d@2 e@3 f@4", {}]);
});
