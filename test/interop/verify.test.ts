import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually, run } from "../support/harness/processes.ts";

const classPath = await apacheKafkaClassPath("2.7.1");
const SETTINGS = {
  "offsets.topic.replication.factor": 2,
  "transaction.state.log.replication.factor": 2,
  "transaction.state.log.num.partitions": 1,
  "log.cleaner.backoff.ms": 500,
};

test.runIf(classPath !== undefined)("verify compares Apache's replicas", { timeout: 200_000 }, async () => {
  const cluster = await KafkaCluster.plan(["apache", "apache"], classPath ?? "", { settings: SETTINGS });
  onTestFinished(() => cluster.close());
  const [first, second] = [cluster.broker(1), cluster.broker(2)];
  await Promise.all([first.start(), second.start()]);
  const odradek = (line: string) =>
    run(join(packageRoot, "bin/odradek"), [...line.split(" "), "--bootstrap", first.bootstrap], { timeoutMs: 60_000 });
  for (const topic of ["t", "c"]) {
    await cluster.createTopic(topic, 1);
    await cluster.inSync(topic);
  }
  const kafka = new Kafka({ brokers: [first.bootstrap], logLevel: logLevel.NOTHING, retry: { retries: 10 } });
  const producer = kafka.producer({ transactionalId: "id", maxInFlightRequests: 1 });
  await producer.connect();
  for (let round = 0; round < 12; round++) {
    const transaction = await producer.transaction();
    const messages = [`own-${round}`, "shared"].map((key) => ({ key, value: "v".repeat(20_000) }));
    for (const topic of ["t", "c"]) await transaction.send({ topic, messages });
    await (round % 3 === 0 ? transaction.abort() : transaction.commit());
  }
  await producer.disconnect();
  const admin = kafka.admin();
  await admin.connect();
  await admin.fetchTopicOffsets("t");
  await admin.deleteTopicRecords({ topic: "t", partitions: [{ partition: 0, offset: "3" }] });
  await admin.disconnect();

  // Only the first broker compacts.
  await odradek("topics alter c --set min.cleanable.dirty.ratio=0.01");
  const script = `--bootstrap-server ${first.bootstrap} --alter --entity-type brokers --entity-name 2 --add-config`;
  const idle = [...script.split(" "), "log.cleaner.backoff.ms=3600000"];
  expect(await run(join(packageRoot, "bin/kafka-configs.sh"), idle)).toMatchObject({ code: 0 });
  const size = (broker) => broker.segments("c", 0).reduce((sum, path) => sum + readFileSync(path).length, 0);
  const written = size(first);
  await odradek("topics alter c --set cleanup.policy=compact");
  await eventually("compaction", () => size(first) < 0.7 * written, 60_000);
  expect(await odradek("verify")).toMatchObject({ code: 0, stdout: expect.stringContaining("3 partitions are equal") });
  expect(size(second)).toBeGreaterThan(size(first));

  const path = second.segments("t", 0)[1];
  const damaged = readFileSync(path);
  damaged[1000] ^= 1;
  writeFileSync(path, damaged, { flag: "r+" });
  expect(await odradek("verify t")).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/^t-0: corrupt batch at offset \d+ on broker 2/),
  });
});
