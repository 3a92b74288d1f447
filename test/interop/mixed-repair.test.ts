import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { eventually } from "../support/harness/processes.ts";

const classPath = await apacheKafkaClassPath("2.7.1");
const PARTITIONS = [0, 1];

test.runIf(classPath !== undefined)(
  "under Apache's controller, our damaged or vanished replicas are repaired from Apache's",
  { timeout: 180_000 },
  async () => {
    const cluster = await KafkaCluster.plan(["apache", "odradek"], classPath ?? "");
    onTestFinished(() => cluster.close());
    const [apache, ours] = [cluster.broker(1), cluster.broker(2)];
    await apache.start();
    await ours.start();
    await cluster.createTopic("t", PARTITIONS.length);
    await cluster.inSync("t");
    const producer = new Kafka({ brokers: [ours.bootstrap], logLevel: logLevel.NOTHING }).producer();
    await producer.connect();
    for (let batch = 0; batch < 20; batch++)
      await producer.send({ topic: "t", messages: PARTITIONS.map((partition) => ({ partition, value: `${batch}` })) });
    await producer.disconnect();
    const stored = (broker) =>
      PARTITIONS.map((partition) => Buffer.concat(broker.segments("t", partition).map((path) => readFileSync(path))));
    const written = stored(apache);
    const expectRepaired = async () => {
      await eventually("a repair", () => ours.output.includes("Repaired a damaged replica"), 60_000);
      await expect.poll(() => stored(ours), { timeout: 60_000 }).toEqual(written);
      await cluster.inSync("t");
      expect(stored(apache)).toEqual(written);
    };

    await ours.kill();
    for (const partition of PARTITIONS) {
      const damaged = Buffer.from(written[partition]);
      damaged[65] ^= 1;
      writeFileSync(ours.segments("t", partition)[0], damaged);
    }
    await ours.start();
    await expectRepaired();

    // Ours stops last, so it is the only in-sync replica.
    await apache.stop();
    await cluster.until("ours is alone", "t", (layout) => layout.every(({ isr }) => isr.join() === "2"));
    await ours.stop();
    for (const partition of PARTITIONS) rmSync(join(ours.logDir, `t-${partition}`), { recursive: true });
    await apache.start();
    await eventually("Apache is the controller", async () => (await cluster.controller()) === 1);
    await ours.start();
    await expectRepaired();
    expect(ours.output).toContain("handing over to the most complete replica");
  },
);
