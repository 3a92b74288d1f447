import type { ClusterAdmin, ConfigResult, DescribedConfig } from "../../kafka/client/admin/cluster-admin.ts";
import { SUSPENDABLE_KEYS } from "../../kafka/marks/suspended-retention.ts";
import { pushAll } from "../../lib/collections/lists.ts";

const TOPICS_PER_REQUEST = 1000;

/** The configs that decide what the topics delete, in the order of `topics`. */
export function describeRetention(
  cluster: ClusterAdmin,
  topics: readonly { readonly name: string }[],
): Promise<ConfigResult[]> {
  return describeTopicKeys(cluster, topics, ["cleanup.policy", ...SUSPENDABLE_KEYS]);
}

/** In the order of `topics`. Without `keys`, all configs. */
export async function describeTopicKeys(
  cluster: ClusterAdmin,
  topics: readonly { readonly name: string }[],
  keys?: readonly string[],
): Promise<ConfigResult[]> {
  const results: ConfigResult[] = [];
  for (let from = 0; from < topics.length; from += TOPICS_PER_REQUEST) {
    const resources = topics
      .slice(from, from + TOPICS_PER_REQUEST)
      .map(({ name }) => ({ type: "topic" as const, name }));
    pushAll(results, await cluster.describeConfigs(resources, { synonyms: false, ...(keys && { keys }) }));
  }
  return results;
}

/** Leaves out what the topic inherits from the brokers. */
export function ownTopicConfigs(entries: readonly DescribedConfig[]): Record<string, string> {
  return configValues(entries.filter(({ source }) => source === "DYNAMIC_TOPIC_CONFIG"));
}

export function configValues(entries: readonly DescribedConfig[]): Record<string, string> {
  return Object.fromEntries(entries.flatMap(({ name, value }) => (value === null ? [] : [[name, value]])));
}
