// @tier gate
import { expect, onTestFinished, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { ProducerHistory } from "../support/clusters/producer-history.ts";

/** The short form of mixed-cluster.test.ts. */

const classPath = await apacheKafkaClassPath("2.7.1");

test.runIf(classPath !== undefined)(
  "our brokers and Apache's replicate from each other, through a restart of the controller",
  { timeout: 180_000 },
  async () => {
    const [topic, partitions] = ["smoke", 3];
    const cluster = await KafkaCluster.plan(["odradek", "odradek", "apache"], classPath ?? "");
    onTestFinished(() => cluster.close());
    // The first to start becomes the controller.
    await cluster.broker(1).start();
    await Promise.all([cluster.broker(2).start(), cluster.broker(3).start()]);
    await cluster.createTopic(topic, partitions);
    await cluster.inSync(topic);
    const layout = await cluster.layout(cluster.broker(3), topic);
    expect(new Set(layout.map(({ leader }) => leader))).toEqual(new Set([1, 2, 3]));

    const { bootstrap } = cluster;
    const producer = new ProducerHistory({ bootstrap, topic, partitions, pauseMs: 20, classPath });
    onTestFinished(() => producer.kill());
    await producer.waitForMore(30);
    expect(await cluster.broker(1).stop()).toBe(0);
    await producer.waitForMore(30);
    await cluster.broker(1).start();
    await cluster.inSync(topic);
    await producer.waitForMore(30);
    await producer.finish();
    expect(producer.failures).toEqual([]);

    const [first, ...others] = await Promise.all(
      cluster.brokers.map((broker) => cluster.batches(broker, topic, partitions)),
    );
    expect(first).not.toEqual([]);
    expect(others).toEqual([first, first]);
  },
);
