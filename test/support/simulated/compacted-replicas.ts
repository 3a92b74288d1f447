import { apis } from "../../../src/kafka/protocol/apis.ts";
import { buildBatch } from "../../../src/kafka/records/build.ts";
import { damagedCluster } from "./damaged-cluster.ts";
import { produceErrors } from "./transaction-cluster.ts";

const SETTINGS = [
  "odradek.scrubber.period.ms=86400000",
  "replica.lag.time.max.ms=2000",
  "replica.fetch.wait.max.ms=200",
];

/** Two simulated brokers with the compacted topic t, which broker 1 leads, and whose first record is `alice=here`. */
export async function compactedReplicas(deleteRetentionMs = 1000, settings: string[] = []) {
  const configs = { "cleanup.policy": "compact", "delete.retention.ms": String(deleteRetentionMs) };
  const scene = await damagedCluster(2, configs, [...SETTINGS, ...settings]);
  const { cluster, brokers, world } = scene;

  /** Each `KEY=VALUE` is a batch, whose value is the whole text. A key alone is a tombstone. */
  const put = async (...texts: string[]) => {
    for (const text of texts) {
      const [key = "", value] = text.split("=");
      const timestamp = Math.floor(brokers.node(1).host.clock.wallMs());
      const record = { key: Buffer.from(key), value: value === undefined ? null : Buffer.from(text), timestamp };
      const topicData = [{ name: "t", partitionData: [{ index: 0, records: [buildBatch([record])] }] }];
      const request = { transactionalId: null, acks: 1, timeoutMs: 5000, topicData };
      const error = produceErrors(await cluster.send("t", apis.produce, 9, request));
      if (error !== "NONE") throw new Error(`writing ${text} failed with ${error}`);
    }
  };
  /** Fills segments until the leader's cleaner has removed the records at this offset. */
  const compactAway = async (offset: number) => {
    const hasRecords = () => scene.batches(1).some((batch) => batch.offset === offset && batch.bytes.length > 61);
    for (let round = 0; hasRecords(); round++) {
      if (round === 60) throw new Error(`the cleaner keeps offset ${offset}`);
      await put(`busy=${"x".repeat(400)}`);
      await world.run({ forMs: 500 });
    }
  };
  const deleteAlice = async () => {
    await put("alice");
    await compactAway(cluster.leader("t").log.endOffset - 1);
  };
  const inSync = () =>
    cluster.until(() => {
      const follower = cluster.replica(2, "t");
      const { inSync: isr = [], log } = cluster.replica(1, "t") ?? {};
      return follower?.isRunning === true && isr.length === 2 && follower.log.highWatermark === log?.endOffset;
    });
  await put("alice=here");
  await inSync();
  return {
    ...scene,
    put,
    compactAway,
    deleteAlice,
    inSync,
    stop: async (id: number) => {
      await brokers.stop(id);
      brokers.kill(id);
    },
    /** How often broker 2 has begun to copy its log again. */
    copies: () => scene.said("copying its log again", 2).length,
    /** What a read_committed consumer gets from broker 2, without the filler. */
    served: async () => (await cluster.read("t", 2)).filter((value) => !value.startsWith("busy=")),
  };
}
