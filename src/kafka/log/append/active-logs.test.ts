// @tier gate
import { expect, test } from "vitest";
import { diskUse } from "../../../../test/support/simulated/disk-use.ts";
import { produceErrors, STATE, TransactionCluster } from "../../../../test/support/simulated/transaction-cluster.ts";
import { apis } from "../../protocol/apis.ts";
import { buildBatch } from "../../records/build.ts";

const AGE_METRIC = "odradek_oldest_unsynced_write_seconds";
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

/** Cuts the power of all brokers, or only kills them, and starts them again. */
async function outage({ cluster, brokers }, how, topics = ["t"]) {
  for (const id of brokers.ids) {
    if (how === "power") brokers.node(id).powerLoss();
    brokers.kill(id);
  }
  await brokers.world.run({ forMs: 10_000 });
  for (const id of brokers.ids) await brokers.start(id);
  const isWhole = (topic) => brokers.ids.some((id) => cluster.replica(id, topic)?.inSyncCount === brokers.ids.length);
  await cluster.until(() => topics.every(isWhole));
}

test.each([1, 3])(
  "%i replicas keep their records in a power cut a few seconds later, in new segments too",
  async (count) => {
    const set = await scene(count);
    let written = "";
    for (const values of ["ab", "cde", "f"]) {
      await set.write(values);
      written += values;
      await set.wait();
      await outage(set, "power");
      expect((await set.cluster.read("t")).join("")).toBe(written);
    }
  },
);

test("a round syncs a segment's name once, then only its batches, and nothing of an idle log", async () => {
  const { node, write, wait, synced } = await scene();
  const segment = "/kafka/t-0/00000000000000000000.log";
  await write("a");
  expect((await synced()).slice(-2)).toEqual([segment, "/kafka/t-0"]);
  await write("b");
  expect(await synced()).toEqual([segment]);
  expect((await diskUse([node], /\/t-0/, wait)).operations).toBe(0);
});

test("syncs that hang take one thread, delay no write to an active log, and show in the metric", async () => {
  const { cluster, brokers, node, write, wait } = await scene();
  const ageOf = () => brokers.broker(1).families.find(({ name }) => name === AGE_METRIC);
  const topics = ["t", "u", "v", "w", "x", "y"];
  for (const topic of topics.slice(1)) await cluster.createTopic(topic, [1]);
  for (const topic of topics) await write("a", topic);
  await wait();
  expect(valueOf(ageOf())).toBe(0);
  node.disk.hang({ of: ["sync"], under: "/kafka/" });
  for (const topic of topics) await write("b", topic);
  await wait();
  expect([...node.disk.works].filter(({ file }) => file?.path.endsWith(".log"))).toHaveLength(1);
  // Large appends go through the thread pool.
  for (const topic of topics.slice(1)) await write(["c".repeat(900_000)], topic);
  expect(valueOf(ageOf())).toBeGreaterThanOrEqual(3.5);
});

test("a broker with odradek.sync.interval.ms=0 leaves its records to the kernel", async () => {
  const { write, synced } = await scene(1, ["odradek.sync.interval.ms=0"]);
  await write("a");
  expect((await synced()).filter((path) => path.endsWith(".log"))).toEqual([]);
});

test.each([
  { count: 1, how: "power", quietMs: 0, cause: "power-cut" },
  { count: 3, how: "power", quietMs: 0, cause: "power-cut" },
  { count: 1, how: "power", quietMs: 9000 },
  { count: 3, how: "power", quietMs: 9000 },
  { count: 1, how: "kill", quietMs: 0 },
  { count: 3, how: "kill", quietMs: 0 },
  { count: 1, how: "power", quietMs: 0, settings: ["log.flush.interval.messages=1"] },
])("$count replicas, $how after $quietMs ms with $settings: the loss is $cause", async (row) => {
  const set = await scene(row.count, row.settings);
  const { cluster, brokers, write } = set;
  await cluster.createTopic("idle", brokers.ids);
  await write("a", "idle");
  await brokers.world.run({ forMs: 9000 });
  await write("ab");
  await brokers.world.run({ forMs: row.quietMs });
  await outage(set, row.how, ["t", "idle"]);
  const [{ losses, log }, idle] = [cluster.leader("t"), cluster.leader("idle")];
  expect(losses.last?.cause).toBe(row.cause);
  if (row.cause === undefined) expect(log.endOffset).toBe(2);
  else expect(log.endOffset).toBeGreaterThanOrEqual(1_000_000);
  expect([idle.losses.last, idle.log.endOffset]).toEqual([undefined, 1]);
});

test("the first write to a quiet log does not count until the log is listed", async () => {
  const { cluster, brokers, node } = await scene();
  node.disk.hang({ of: ["sync"], under: "/kafka/" });
  const records = [buildBatch([{ key: null, value: Buffer.from("a"), timestamp: 1 }])];
  const topicData = [{ name: "t", partitionData: [{ index: 0, records }] }];
  const connection = await brokers.world.settle(brokers.connect(1));
  let errors;
  const request = { transactionalId: null, acks: 1, timeoutMs: 5000, topicData };
  void connection.send(apis.produce, 9, request).then((response) => (errors = produceErrors(response)));
  await brokers.world.run({ forMs: 500 });
  const { log } = cluster.leader("t");
  expect([errors, log.writtenOffset, log.countedOffset, log.highWatermark]).toEqual([undefined, 1, 0, 0]);
  node.disk.thaw();
  await cluster.until(() => errors !== undefined);
  expect([errors, log.highWatermark]).toEqual(["NONE", 1]);
});

test("a log that is written every 20 s stays listed from its second write on", async () => {
  const { brokers, node, write } = await scene();
  const waits = [];
  for (const value of "abcd") {
    const isListed = /"t-0"/.test(newestList(node));
    waits.push(!isListed);
    await write(value);
    await brokers.world.run({ forMs: 20_000 });
  }
  expect(waits).toEqual([true, true, false, false]);
  await brokers.world.run({ forMs: 45_000 });
  expect(newestList(node)).not.toMatch(/"t-0"/);
});

test("with one replica, each step of a transaction is on the disk once it is acknowledged", async () => {
  const set = await scene();
  const { cluster } = set;
  const producer = await cluster.init();
  await cluster.write(producer, "t", 0, "aborted");
  expect(await cluster.end(producer, false)).toBe("NONE");
  await cluster.write(producer, "t", 1, "committed");
  expect(await cluster.end(producer, true)).toBe("NONE");
  await outage(set, "power", ["t", STATE]);
  await cluster.until(() => cluster.state() === "CompleteCommit");
  expect(await cluster.read("t")).toEqual(["committed"]);
  expect([cluster.leader("t").losses.last, cluster.leader(STATE).losses.last]).toEqual([undefined, undefined]);
});

function newestList(node) {
  const lines = String(node.disk.peek("/kafka/.active-logs") ?? "").split("\n");
  const numberOf = (line) => Number(/"number":(\d+)/.exec(line)?.[1] ?? 0);
  return lines.toSorted((a, b) => numberOf(b) - numberOf(a))[0];
}

function valueOf(family) {
  return Number([...family.lines()].at(-1).split(" ")[1]);
}
