import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";
import { must } from "../../src/lib/assert.ts";
import { startCluster } from "../support/clusters/odradek-cluster.ts";
import { eventually } from "../support/harness/processes.ts";

const BATCHES = 101;
const RECORDS_PER_BATCH = 1000;

test("a flipped bit in the leader's active segment loses nothing, although that broker starts first", async () => {
  const cluster = await startCluster({ settings: { "log.segment.bytes": 1_073_741_824 } });
  onTestFinished(() => cluster.close());
  await cluster.createTopic("t", 1);
  await cluster.inSync("t");
  const kafka = new Kafka({ brokers: cluster.bootstrap.split(","), logLevel: logLevel.NOTHING });
  const producer = kafka.producer();
  await producer.connect();
  for (let batch = 0; batch < BATCHES; batch++) {
    const messages = Array.from({ length: RECORDS_PER_BATCH }, (_, index) => ({ value: `${batch}-${index}` }));
    await producer.send({ topic: "t", acks: -1, messages });
  }
  await producer.disconnect();
  const leader = cluster.broker(must((await cluster.layout(cluster.broker(1), "t"))[0], "partition").leader);
  await Promise.all(cluster.brokers.map((broker) => broker.kill()));
  const segment = must(leader.segments("t", 0)[0], "segment");
  const written = readFileSync(segment);
  const damaged = Buffer.from(written);
  const at = Math.floor(written.length / 6);
  damaged.writeUInt8(damaged.readUInt8(at) ^ 1, at);
  writeFileSync(segment, damaged);

  await leader.start();
  await eventually("it waits", () => leader.output.includes("Damaged replica is waiting"));
  await Promise.all(cluster.brokers.filter((broker) => broker !== leader).map((broker) => broker.start()));
  await eventually("it is repaired", () => leader.output.includes("Repaired a damaged replica"), 60_000);
  await cluster.inSync("t");

  for (const broker of cluster.brokers)
    expect(Buffer.concat(broker.segments("t", 0).map((path) => readFileSync(path))).equals(written)).toBe(true);
  expect(readdirSync(dirname(segment)).filter((name) => name.endsWith(".damaged"))).toHaveLength(1);
  const admin = kafka.admin();
  await admin.connect();
  onTestFinished(() => admin.disconnect());
  // Metadata can name a leader before it has taken over, and kafkajs does not retry this request.
  const offsets = await eventually("the leader responds", () =>
    admin.fetchTopicOffsets("t").catch((error) => {
      if (!error.retriable) throw error;
    }),
  );
  expect(offsets).toMatchObject([{ low: "0", high: String(BATCHES * RECORDS_PER_BATCH) }]);
});
