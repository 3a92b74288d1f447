// @tier gate
import { expect, test } from "vitest";
import { diskUse } from "../../../test/support/simulated/disk-use.ts";
import { produceErrors, TransactionCluster } from "../../../test/support/simulated/transaction-cluster.ts";
import { apis } from "../protocol/apis.ts";
import { buildBatch } from "../records/build.ts";

const SETTINGS = ["log.index.size.max.bytes=4096", "odradek.scrubber.enable=false"];

/** Topic t has a replica on each broker, and three batches in a segment. */
async function scene(count = 1, settings = []) {
  const cluster = await TransactionCluster.start(count, [...SETTINGS, ...settings]);
  const { brokers } = cluster;
  await cluster.createTopic("t", brokers.ids, { "segment.bytes": "240" });
  const node = brokers.node(1);
  const write = async (values, name = "t") => {
    for (const value of values) {
      const records = [buildBatch([{ key: null, value: Buffer.from(value), timestamp: 1 }])];
      const topicData = [{ name, partitionData: [{ index: 0, records }] }];
      const request = { transactionalId: null, acks: -1, timeoutMs: 1000, topicData };
      expect(produceErrors(await cluster.send(name, apis.produce, 9, request))).toBe("NONE");
    }
  };
  const wait = () => brokers.world.run({ forMs: 3500 });
  /** The paths in the partition's directory that are synced during the next round. */
  const synced = async () => {
    const paths = [];
    node.disk.inject = ({ operation, path }) => void (operation.startsWith("sync") && paths.push(path));
    await wait();
    return paths.filter((path) => path.startsWith("/kafka/t-0") && !path.includes("epoch"));
  };
  return { cluster, brokers, node, write, wait, synced };
}

test("a single replica keeps its records in a power cut a few seconds later, in new segments too", async () => {
  const { cluster, brokers, node, write, wait } = await scene();
  let written = "";
  for (const values of ["ab", "cde", "f"]) {
    await write(values);
    written += values;
    await wait();
    node.powerLoss();
    brokers.kill(1);
    await brokers.start(1);
    await cluster.until(() => cluster.replica(1, "t")?.isLeader === true);
    expect((await cluster.read("t")).join("")).toBe(written);
  }
});

test("a round syncs a segment's name once, then only its batches, and nothing of an idle log", async () => {
  const { node, write, wait, synced } = await scene();
  const segment = "/kafka/t-0/00000000000000000000.log";
  await write("a");
  expect((await synced()).slice(-2)).toEqual([segment, "/kafka/t-0"]);
  await write("b");
  expect(await synced()).toEqual([segment]);
  expect((await diskUse([node], /\/t-0/, wait)).operations).toBe(0);
});

test("syncs that hang take two threads, and delay no write", async () => {
  const { cluster, node, write, wait } = await scene();
  const topics = ["t", "u", "v", "w", "x", "y"];
  for (const topic of topics.slice(1)) await cluster.createTopic(topic, [1]);
  for (const topic of topics) await write("a", topic);
  await wait();
  node.disk.hang({ of: ["sync"], under: "/kafka/" });
  for (const topic of topics) await write("b", topic);
  await wait();
  expect([...node.disk.works].filter(({ file }) => file?.path.endsWith(".log"))).toHaveLength(2);
  // Large appends go through the thread pool.
  for (const topic of topics.slice(1)) await write(["c".repeat(900_000)], topic);
});

test.each([
  ["a partition with two replicas", 2, []],
  ["a broker with odradek.single.replica.flush.ms=0", 1, ["odradek.single.replica.flush.ms=0"]],
])("%s leaves its records to the kernel", async (_, count, settings) => {
  const { write, synced } = await scene(count, settings);
  await write("a");
  expect((await synced()).filter((path) => path.endsWith(".log"))).toEqual([]);
});
