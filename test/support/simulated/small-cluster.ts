import { STATE_KINDS, type StateKind } from "../../../src/host/state-limits.ts";
import { TransactionCluster } from "./transaction-cluster.ts";

/** Simulated brokers that have `bytes` for one kind of state, and a topic t on all of them. */
export async function smallCluster(
  kind: StateKind,
  bytes: number,
  count = 1,
  settings: readonly string[] = [],
): Promise<TransactionCluster> {
  const memory = { bytes: 2 ** 30, heapBytes: Math.ceil(bytes / STATE_KINDS[kind].share) };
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

export function logOf({ brokers }: TransactionCluster): string {
  return brokers.node(1).log.lines().join("\n");
}
