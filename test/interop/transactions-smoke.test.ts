// @tier release
import { onTestFinished, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { Driver, javaClient } from "../support/transactions/driver.ts";
import { createInternalTopics, Scenario, TRANSACTION_SETTINGS } from "../support/transactions/scenarios.ts";

/** The short form of transactions.test.ts. */

const classPath = (await apacheKafkaClassPath("2.7.1")) ?? "";

test.runIf(classPath !== "")(
  "the Java client commits, aborts and is fenced, whether our broker or Apache's coordinates",
  { timeout: 180_000 },
  async () => {
    const settings = {
      ...TRANSACTION_SETTINGS,
      "offsets.topic.replication.factor": 2,
      "transaction.state.log.replication.factor": 2,
    };
    const cluster = await KafkaCluster.plan(["odradek", "apache"], classPath, { settings });
    onTestFinished(() => cluster.close());
    const driver = new Driver(javaClient("2.7.1", classPath), cluster.bootstrap);
    onTestFinished(() => driver.kill());
    await Promise.all(cluster.brokers.map((broker) => broker.start()));
    await createInternalTopics(cluster);

    await (await Scenario.create(cluster, driver, "ours", { transaction: 1, group: 2 })).commitAbortAndFence();
    await (await Scenario.create(cluster, driver, "theirs", { transaction: 2, group: 1 })).commitAbortAndFence();
  },
);
