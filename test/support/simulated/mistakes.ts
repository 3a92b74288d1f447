import { partitionFor } from "../../../src/kafka/client/producer/partitioner.ts";
import { backupClusters } from "./backup-clusters.ts";

/** Topic t has three partitions, a config and a backup. Its records are their own keys, and group g has read one in each partition. */
export async function withMistakes({
  source = 1,
  target = 0,
  seed = 1,
  partitioner = partitionFor,
  settings = [],
} = {}) {
  const clusters = await backupClusters({
    source,
    target,
    seed,
    settings: [
      "auto.create.topics.enable=true",
      "num.partitions=1",
      "log.retention.check.interval.ms=1000",
      ...settings,
    ],
  });
  const { source: cluster, world, brokers } = clusters;
  const nowMs = () => brokers.clientNode.host.clock.wallMs();
  const partitionsOf = async (topic = "t", on = cluster) =>
    (await world.settle(on.admin.cluster.topics({ internal: false }))).find(({ name }) => name === topic)?.partitions ??
    [];
  /** Returns what it has written to each partition. */
  const write = async (prefix: string, count: number): Promise<string[][]> => {
    const { length } = await partitionsOf();
    const keys = Array.from({ length: count }, (_, index) => `${prefix}${index}`);
    const written = Array.from({ length }, (_, at) =>
      keys.filter((key) => partitioner(Buffer.from(key), length) === at),
    );
    for (const [partition, own] of written.entries()) {
      const records = own.map((key) => ({ key: Buffer.from(key), value: Buffer.from(key), timestamp: nowMs() }));
      if (records.length > 0) await cluster.send("t", records, partition);
    }
    return written;
  };
  /** Each partition's values, from where the group goes on. */
  const read = async ({ group = "", topic = "t", on = cluster } = {}): Promise<string[][]> => {
    const offsets = group === "" ? [] : await world.settle(on.admin.groups.offsets(group));
    const values: string[][] = [];
    for (const { index } of await partitionsOf(topic, on)) {
      const from = group === "" ? 0 : offsets.find((one) => one.topic === topic && one.partition === index)?.offset;
      const records = (await on.records(topic, index)).filter(({ offset }) => offset >= (from ?? Infinity));
      values.push(records.map(({ value }) => String(value)));
    }
    return values;
  };
  const ends = async (): Promise<number[]> => {
    const partitions = (await partitionsOf()).map(({ index }) => ({ topic: "t", partition: index }));
    return (await world.settle(cluster.admin.cluster.offsets(partitions, "latest"))).map(({ offset }) => offset);
  };
  const readAll = async (group: string): Promise<void> => {
    for (const [partition, end] of (await ends()).entries()) await cluster.commit(group, "t", end, partition);
  };
  /** What a running producer does. */
  const askForTopic = () => cluster.admin.client.metadata(["t"], { create: true });

  await cluster.succeed(`topics create t --partitions 3 --replication-factor ${source} --config flush.ms=9999`);
  const old = await write("old", 30);
  for (const partition of old.keys()) await cluster.commit("g", "t", 1, partition);
  await cluster.succeed("backup /b");
  await world.run({ forMs: 1000 });

  /** Each returns the options that undo it, and what the topic is to hold then. */
  const mistakes = {
    recreated: async () => {
      await world.settle(cluster.admin.cluster.deleteTopics(["t"]));
      await world.settle(askForTopic());
      await world.run({ forMs: 500 });
      const [newer = []] = await write("new", 9);
      await readAll("g");
      const ofPartition = (at: number) => newer.filter((key) => partitioner(Buffer.from(key), 3) === at);
      return { options: "", expected: old.map((keys, at) => [...keys, ...ofPartition(at)]) };
    },
    emptied: async () => {
      await cluster.succeed("topics alter t --set retention.ms=20000");
      while ((await read()).flat().length > 0) await world.run({ forMs: 10_000 });
      const newer = await write("new", 9);
      await readAll("g");
      return { options: "", expected: old.map((keys, at) => [...keys, ...newer[at]]) };
    },
    junk: async () => {
      const good = await write("good", 6);
      const until = new Date(nowMs()).toISOString();
      await world.run({ forMs: 1000 });
      await write("junk", 9);
      await readAll("g");
      return { options: ` --until ${until}`, expected: old.map((keys, at) => [...keys, ...good[at]]) };
    },
  };
  return { ...clusters, old, mistakes, write, read, readAll, ends, askForTopic, nowMs };
}
