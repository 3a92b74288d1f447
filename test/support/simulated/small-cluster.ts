import type { StateKind } from "../../../src/host/state-limits.ts";
import { BrokerConnection } from "../../../src/kafka/client/connection/broker-connection.ts";
import { apis } from "../../../src/kafka/protocol/apis.ts";
import { TransactionCluster } from "./transaction-cluster.ts";

/** Simulated brokers whose pool of client state has about 1 MB, and a topic t on all of them. */
export async function smallCluster(count = 1, settings: readonly string[] = []): Promise<TransactionCluster> {
  const memory = { bytes: 2 ** 30, heapBytes: 2_000_000 };
  const cluster = await TransactionCluster.start(count, settings, memory);
  await cluster.createTopic("t", cluster.brokers.ids);
  return cluster;
}

/** Kills broker 1, and starts it with its heap multiplied by `factor`. */
export async function crash(cluster: TransactionCluster, factor = 1): Promise<void> {
  const node = cluster.brokers.node(1);
  cluster.brokers.kill(1);
  node.memory = { ...node.memory, heapBytes: factor * node.memory.heapBytes };
  await cluster.brokers.start(1);
  await cluster.ready();
}

export function stateMetric({ brokers }: TransactionCluster, kind: StateKind, name = "bytes", id = 1): number {
  const family = brokers.broker(id).families.find((one) => one.name === `odradek_state_${name}`);
  return Number([...(family?.lines() ?? [])].find((line) => line.includes(`"${kind}"`))?.split(" ")[1]);
}

/** The same brokers, for a client at another address than the usual one. */
export async function fromElsewhere({ brokers }: TransactionCluster): Promise<TransactionCluster> {
  const options = { host: "kafka1", port: 9092, clientId: "other", connectTimeoutMs: 1000, requestTimeoutMs: 5000 };
  return new TransactionCluster(
    brokers,
    await brokers.world.settle(BrokerConnection.connect(brokers.zookeeperNode.host, options)),
  );
}

/** Sets a dynamic config for all brokers. */
export async function setDefault({ brokers }: TransactionCluster, name: string, value: string): Promise<void> {
  const resources = [{ resourceType: 4, resourceName: "", configs: [{ name, value }] }];
  const { responses } = await brokers.send(1, apis.alterConfigs, 1, { resources, validateOnly: false });
  if (responses[0]?.errorCode !== 0) throw new Error(`${name} was not set: ${responses[0]?.errorMessage}`);
}

export function logOf({ brokers }: TransactionCluster): string {
  return brokers.node(1).log.lines().join("\n");
}
