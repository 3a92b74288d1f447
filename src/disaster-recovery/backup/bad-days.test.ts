// @tier gate
import { expect, test } from "vitest";
import { backupClusters } from "../../../test/support/simulated/backup-clusters.ts";
import { adminOf } from "../../admin/admin.ts";
import { deletePartitionRecords } from "../../admin/partitions.ts";
import { encodeJson, requireManifest } from "./format/manifest.ts";

const AUTHORIZER = [
  "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
  "allow.everyone.if.no.acl.found=true",
];
const failure = (pattern: RegExp, output = "stderr") => ({ code: 1, [output]: expect.stringMatching(pattern) });

/** A job that has turned "a" of topic `in` into "A" of topic `out`, and a backup of that. */
async function withJob(options?: Parameters<typeof backupClusters>[0]) {
  const clusters = await backupClusters(options);
  const { source } = clusters;
  for (const topic of ["in", "out"])
    await source.succeed(`topics create ${topic} --replica-assignment 1 --config flush.ms=9999`);
  await source.write("in", "a b c");
  await source.write("out", "A");
  await source.commit("job", "in", 1);
  await source.succeed("backup /b");
  const step = async (result: string, offset: number): Promise<void> => {
    await source.write("out", result);
    await source.commit("job", "in", offset);
  };
  return { ...clusters, step };
}

test("keeps groups that no coordinator serves, and drops one that its coordinator calls deleted", async () => {
  const { source, target, world, brokers } = await withJob();
  await source.commit("old", "in", 2);
  expect((await source.succeed("backup /b")).stdout).toContain("2 groups");
  await world.settle(source.admin.groups.delete(["old"]));
  expect((await source.succeed("backup /b")).stdout).toContain("1 group");
  // As between two leaders: the metadata names one, and its list is empty and has no error.
  await world.settle(brokers.broker(1).groups.close());
  expect(await world.settle(source.admin.groups.list())).toEqual([]);
  for (const directory of ["/b", "/new"])
    expect(await source.odradek(`backup ${directory} --timeout 1000`)).toMatchObject(
      failure(/Some groups were not copied/),
    );
  await target.succeed("restore /b --allow-incomplete");
  expect(await target.offsets("job")).toBe("in-0@1");
});

test("keeps the earlier offsets while results wait behind an open transaction, and waits for its end", async () => {
  const { source, target, world, step } = await withJob();
  const other = await source.openTransaction("out", "open");
  await step("B", 2);
  await source.commit("new", "in", 2);
  const said = /open transaction were not copied from out-0.*earlier offsets of 2 groups.*starts at the beginning/s;
  expect(await source.odradek("backup /b --timeout 1000")).toMatchObject(failure(said));
  expect(await source.odradek("backup /b --check")).toMatchObject(failure(said, "stdout"));
  expect((await target.succeed("restore /b --allow-incomplete")).stderr).toMatch(said);
  expect([await target.values("out"), await target.offsets("job"), await target.offsets("new")]).toEqual([
    "A",
    "in-0@1",
    "in-0@0",
  ]);
  await world.settle(target.admin.groups.delete(["job"]));
  await target.succeed("restore /b --allow-incomplete --newest-offsets");
  expect(await target.offsets("job")).toBe("in-0@2");

  const waiting = source.begin("backup /b");
  await world.run({ forMs: 2000 });
  await step("C", 3);
  await world.settle(other.abort());
  expect(await world.settle(waiting)).toMatchObject({ code: 0 });
  await world.settle(target.admin.cluster.deleteTopics(["in", "out"]));
  await world.run({ forMs: 1000 });
  await target.succeed("restore /b --offset-gap 0");
  expect([await target.values("out"), await target.offsets("job")]).toEqual(["A B C", "in-0@3"]);
});

test("a large open transaction with nothing behind it is no problem", async () => {
  const { source, target, world, step } = await withJob();
  await step("B", 2);
  const producer = await source.openTransaction("out", "open");
  for (let count = 0; count < 100; count++)
    await world.settle(producer.send({ topic: "out", partition: 0, key: null, value: Buffer.alloc(900) }));
  await source.succeed("backup /b --timeout 1000 --throttle 10K");
  await target.succeed("restore /b");
  expect([await target.values("out"), await target.offsets("job")]).toEqual(["A B", "in-0@2"]);
});

test("an interrupted run keeps the earlier offsets, and what it has found lost", async () => {
  const { source, target, world, operator, step } = await withJob();
  await source.write("out", "lost");
  await step("B".repeat(5000), 2);
  await world.settle(deletePartitionRecords(source.admin.client, [{ topic: "out", partition: 0, offset: 2 }], 5000));
  void source.begin("backup /b --throttle 1K");
  await world.run({ forMs: 1000 });
  operator.kill();
  await target.succeed("restore /b --allow-incomplete --no-skip-deleted");
  expect([await target.values("out"), await target.offsets("job")]).toEqual(["A", "in-0@1"]);
  await source.succeed("backup /b");
  for (const command of ["backup /b --check", "restore /b --topic out --as again"])
    expect((await target.succeed(command)).stderr).toContain("out-0: offsets 1 to 1 were deleted");
});

test("without ZooKeeper, copies records and offsets in about one timeout, and names what is missing", async () => {
  const { source, target, world, brokers, step } = await withJob({ source: 2 });
  await step("B", 2);
  for (const id of [1, 2]) world.net.partition([brokers.node(id)], [brokers.zookeeperNode]);
  for (const directory of ["/b", "/new"]) {
    const sinceMs = world.nowMs;
    const { code, stdout, stderr } = await source.odradek(`backup ${directory} --timeout 8000`);
    expect(world.nowMs - sinceMs).toBeLessThan(12_000);
    expect([code, stdout]).toEqual([1, expect.stringMatching(/2 topics, 5 records .*, 1 group/)]);
    for (const what of ["configs of 2 topics (in, out)", "quotas", "users"])
      expect(stderr).toContain(`The ${what} were not copied`);
  }
  await target.succeed("restore /b --allow-incomplete");
  expect([await target.values("out"), await target.offsets("job"), await target.configs("out")]).toEqual([
    "A B",
    "in-0@2",
    { "flush.ms": "9999" },
  ]);
});

test("keeps topics and groups that its user may no longer describe, and warns of them in a new backup", async () => {
  const { source, target } = await withJob({ settings: AUTHORIZER });
  for (const resource of ["--topic out", "--group job", "--topic __consumer_offsets"])
    await source.succeed(`acls add --principal other ${resource} --operation Read`);
  const said = /GROUP_AUTHORIZATION_FAILED.*Topic out was not copied.*TOPIC_AUTHORIZATION_FAILED/s;
  expect(await source.odradek("backup /b")).toMatchObject(failure(said));
  await source.odradek("backup /b --topic in");
  expect(await source.odradek("backup /b --check")).toMatchObject(failure(said, "stdout"));
  expect((await target.succeed("restore /b --allow-incomplete")).stdout).toMatch(/2 topics, 4 records .*, 1 group/);
  await source.odradek("backup /new");
  expect((await source.odradek("backup /new --check")).stderr).toMatch(
    /lack groups: .* describe job, __consumer_offsets.*\n.*lack topics: .* describe out/,
  );
});

test("does not take a cut-off broker's word that a topic or partition is gone", async () => {
  const { source, world, brokers, operator } = await withJob({ source: 2 });
  world.net.partition([brokers.node(2)], [brokers.node(1), brokers.zookeeperNode]);
  await world.run({ forMs: 10_000 });
  const { cluster } = adminOf(brokers.client({ bootstrap: [{ host: "kafka1", port: 9092 }] }), 5000);
  await world.settle(cluster.createTopic({ name: "later", assignment: [[1]] }));
  await world.settle(cluster.createPartitions({ topic: "in", count: 2 }));
  const contents = async () => JSON.parse((await source.odradek("backup /b --timeout 1000 --json")).stdout).contents;
  const whole = await contents();
  expect(whole).toMatchObject({ topics: 3, partitions: 4, groups: 1 });
  world.net.partition([operator], [brokers.node(1)]);
  expect(await contents()).toEqual(whole);
});

test("refuses to encode a manifest that it could not read", async () => {
  const { world, operator } = await withJob({ target: 0 });
  const manifest = await world.settle(requireManifest(operator.host.disk, "/b"));
  manifest.topics[0].groups[0].offset = 2 ** 60;
  expect(() => encodeJson(manifest)).toThrow("cannot hold the cluster's value for topics.0.groups.0");
});

test("restores a group whose offsets do not fit into one commit", async () => {
  const { source, target, world } = await backupClusters({ settings: ["message.max.bytes=10000"] });
  await source.succeed("topics create t --partitions 5");
  for (let partition = 0; partition < 5; partition++)
    await world.settle(
      source.admin.groups.resetOffsets("g", [{ topic: "t", partition, offset: 0, metadata: "m".repeat(4000) }]),
    );
  await source.succeed("backup /b");
  await target.succeed("restore /b --offset-gap 0");
  expect(await target.offsets("g")).toBe("t-0@0 t-1@0 t-2@0 t-3@0 t-4@0");
});
