import { KafkaCluster, type BrokerKind, type Settings } from "./kafka-cluster.ts";
import { ZooKeeperEnsemble } from "../zookeeper/zookeeper-ensemble.ts";

/**
 * Settings for a local cluster: groups have no initial rebalance delay, and survive the loss of any one
 * broker.
 */
export const GROUP_SETTINGS: Settings = {
  "group.initial.rebalance.delay.ms": 0,
  "offsets.topic.replication.factor": 3,
};

/**
 * Starts three brokers and waits until the controller knows them. Our brokers run on three of our ZooKeeper
 * members. Apache's run on Apache ZooKeeper, which serves to validate the tests themselves. `classPath` is
 * Apache Kafka's, and is also needed for its tools.
 */
export async function startCluster({
  kind = "odradek",
  classPath = "",
  settings = {},
}: {
  readonly kind?: BrokerKind;
  readonly classPath?: string;
  readonly settings?: Settings;
} = {}): Promise<KafkaCluster> {
  const all = { ...GROUP_SETTINGS, ...settings };
  const cluster =
    kind === "odradek"
      ? await onOurEnsemble(classPath, all)
      : await KafkaCluster.plan([kind, kind, kind], classPath, { settings: all });
  try {
    await Promise.all(cluster.brokers.map((broker) => broker.start()));
    await cluster.waitForAllBrokers();
  } catch (error) {
    await cluster.close();
    throw error;
  }
  return cluster;
}

async function onOurEnsemble(classPath: string, settings: Settings): Promise<KafkaCluster> {
  const ensemble = await ZooKeeperEnsemble.plan(["odradek", "odradek", "odradek"]);
  await ensemble.start();
  const zookeeper = { connect: ensemble.connect(), stop: () => ensemble.close() };
  return KafkaCluster.plan(["odradek", "odradek", "odradek"], classPath, { settings, zookeeper });
}
