import { apis } from "../../../src/kafka/protocol/apis.ts";
import { batchBaseOffset, wholeBatchSize } from "../../../src/kafka/records/batch.ts";
import { buildBatch } from "../../../src/kafka/records/build.ts";
import { consentToLoss } from "./consent.ts";
import { produceErrors, TransactionCluster } from "./transaction-cluster.ts";

const DIRECTORY = "/kafka/t-0";
const SETTINGS = [
  "min.insync.replicas=1",
  "transaction.state.log.min.isr=1",
  "auto.leader.rebalance.enable=false",
  "odradek.scrubber.period.ms=4000",
  "log.cleaner.backoff.ms=200",
  "log.cleaner.min.cleanable.ratio=0.01",
  "log.index.size.max.bytes=4096",
  "log.segment.delete.delay.ms=100",
  "replica.high.watermark.checkpoint.interval.ms=500",
];

/** Simulated brokers with a replica each of the topic t, which broker 1 leads, and ways to damage its files. */
export async function damagedCluster(count: number, configs: Record<string, string> = {}, settings: string[] = []) {
  const cluster = await TransactionCluster.start(count, [...SETTINGS, ...settings]);
  const { brokers } = cluster;
  const { world, ids } = brokers;
  await cluster.createTopic("t", ids, { "segment.bytes": "1000", ...configs });
  const names = (id: number) => [...brokers.node(id).disk.files.directory(DIRECTORY).entries.keys()].toSorted();
  const segments = (id: number) => names(id).flatMap((name) => (name.endsWith(".log") ? `${DIRECTORY}/${name}` : []));
  const batches = (id: number) =>
    segments(id).flatMap((path) => {
      const file = Buffer.from(brokers.node(id).disk.peek(path) ?? []);
      const found = [];
      for (let at = 0, size; (size = wholeBatchSize(file, at, file.length)) > 0; at += size)
        found.push({ path, at, offset: batchBaseOffset(file, at), bytes: file.subarray(at, at + size) });
      return found;
    });
  const isSettled = () => {
    const replicas = brokers.runningIds.map((id) => cluster.replica(id, "t"));
    const leader = replicas.find((one) => one?.isLeader === true && one.inSync.length === replicas.length);
    return replicas.every((one) => one?.isRunning && one.log.highWatermark === leader?.log.endOffset);
  };

  return {
    cluster,
    brokers,
    world,
    names,
    segments,
    batches,
    stored: (id: number) => Buffer.concat(batches(id).map(({ bytes }) => bytes)),
    said: (text: string, id?: number) =>
      (id === undefined ? ids : [id]).flatMap((one) =>
        brokers
          .node(one)
          .log.lines()
          .filter((line) => line.includes(text)),
      ),
    /** A transactional producer. Each `KEY=VALUE` that it writes is a batch, and the whole text is the value. */
    producer: async (name = "x") => {
      const producer = await cluster.init(name);
      let baseSequence = 0;
      const write = async (...values: string[]) => {
        while ((await cluster.add(producer, ["t"])) === "CONCURRENT_TRANSACTIONS") await world.run({ forMs: 5 });
        for (const value of values) {
          const record = { key: Buffer.from(value.split("=")[0] ?? ""), value: Buffer.from(value), timestamp: -1 };
          const records = [buildBatch([record], { ...producer, baseSequence: baseSequence++, transactional: true })];
          const topicData = [{ name: "t", partitionData: [{ index: 0, records }] }];
          const request = { transactionalId: name, acks: -1, timeoutMs: 5000, topicData };
          const error = produceErrors(await cluster.send("t", apis.produce, 9, request));
          if (error !== "NONE") throw new Error(`writing ${value} failed with ${error}`);
        }
      };
      const end = async (commits: boolean, ...values: string[]) => {
        await write(...values);
        await cluster.end(producer, commits);
        await cluster.until(() => cluster.state(name).startsWith("Complete"));
      };
      return { write, commit: end.bind(null, true), abort: end.bind(null, false) };
    },
    /** Waits until the leader has applied the value, which must be a new one. */
    setConfig: async (name: string, value: string) => {
      const before = cluster.leader("t").log.config;
      await cluster.send("t", apis.incrementalAlterConfigs, 1, {
        resources: [{ resourceType: 2, resourceName: "t", configs: [{ name, value, configOperation: 0 }] }],
        validateOnly: false,
      });
      await cluster.until(() => cluster.leader("t").log.config !== before);
    },
    flip: (id: number, offset: number, byte = 40) => {
      const batch = batches(id).find((one) => one.offset === offset);
      if (batch === undefined) throw new Error(`broker ${id} has no batch at offset ${offset}`);
      brokers.node(id).disk.corrupt(batch.path, batch.at + byte);
    },
    /** Removes all files of the segment with this index. */
    remove: (id: number, index: number) => {
      const { files } = brokers.node(id).disk;
      const base = segments(id)
        .at(index)
        ?.slice(DIRECTORY.length + 1, -"log".length);
      for (const name of names(id)) if (name.startsWith(String(base))) files.remove(`${DIRECTORY}/${name}`);
      files.syncDirectory(DIRECTORY);
    },
    consent: () => world.settle(consentToLoss(brokers.client(), "t")),
    /** Stops the brokers cleanly in this order, runs `harm`, and starts them again. */
    whileStopped: async (stopped: readonly number[], harm: () => void) => {
      for (const id of stopped) await brokers.stop(id);
      for (const id of stopped) brokers.kill(id);
      harm();
      for (const id of stopped) await brokers.start(id);
    },
    /** Gives the scrubber time for its passes, and waits until all running replicas are in sync. */
    settle: async () => {
      await world.run({ forMs: 5000 });
      await cluster.until(isSettled);
    },
  };
}
