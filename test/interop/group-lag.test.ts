import { expect, onTestFinished, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { parseExposition } from "../support/monitoring/exposition.ts";
import { appendRecords, commitOffsets, valuesOf } from "../support/simulated/group-lag.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { ownClient } from "../support/clusters/own-client.ts";
import { eventually, freePort } from "../support/harness/processes.ts";

const classPath = await apacheKafkaClassPath("2.7.1");

test.runIf(classPath !== undefined)(
  "our coordinator reports the lag on partitions that Apache's broker leads",
  { timeout: 120_000 },
  async () => {
    const port = await freePort();
    const settings = {
      "odradek.metrics.port": port,
      "odradek.metrics.host": "127.0.0.1",
      "offsets.topic.num.partitions": 2,
      "offsets.topic.replication.factor": 2,
    };
    const cluster = await KafkaCluster.plan(["odradek", "apache"], classPath ?? "", { settings });
    onTestFinished(() => cluster.close());
    await Promise.all(cluster.brokers.map((broker) => broker.start()));
    await cluster.createTopic("orders", 2);
    await cluster.inSync("orders");
    const layout = await cluster.layout(cluster.broker(1), "orders");
    expect(new Set(layout.map(({ leader }) => leader))).toEqual(new Set([1, 2]));

    const client = ownClient(cluster.bootstrap);
    onTestFinished(() => client.close());
    await appendRecords(client, "orders", [10, 20]);
    // The ids hash to different partitions, so each broker coordinates one of the groups.
    for (const group of ["a", "b"]) await commitOffsets(client, group, "orders", [1, 2]);
    const lags = await eventually("the lag of both partitions", async () => {
      const families = parseExposition(await (await fetch(`http://127.0.0.1:${port}/metrics`)).text());
      const values = valuesOf(families, "kafka_consumergroup_lag");
      return values.length >= 2 && values;
    });
    expect(lags).toEqual([9, 18]);
  },
);
