import { ClusterAdmin } from "../../kafka/client/admin/cluster-admin.ts";
import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { configValues, describeTopicKeys } from "../retention/topic-configs.ts";

const KEY = "min.insync.replicas";

/** By topic, without those that the user may not read. While ZooKeeper is down, this blocks a connection until it times out. */
export async function readMinIsrs(client: KafkaClient, topics: readonly string[]): Promise<Map<string, number>> {
  const named = topics.map((name) => ({ name }));
  const minIsrs = new Map<string, number>();
  for (const { resource, entries } of await describeTopicKeys(new ClusterAdmin(client), named, [KEY])) {
    const value = configValues(entries)[KEY];
    if (value !== undefined) minIsrs.set(resource.name, Number(value));
  }
  return minIsrs;
}
