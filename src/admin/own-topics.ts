import type { TopicDescription } from "../kafka/client/admin/cluster-admin.ts";
import { fetchPartition } from "../kafka/client/fetch/fetch-partition.ts";
import { readFetched } from "../kafka/client/fetch/fetched-batches.ts";
import { isInternalTopic } from "../kafka/protocol/internal-topics.ts";
import { ignoreOperational } from "../lib/error.ts";
import { SCHEMAS_TOPIC } from "../schemas/topic.ts";
import type { Admin } from "./admin.ts";

const REGISTRY_KEY = /"keytype": ?"(?:SCHEMA|CONFIG|MODE|NOOP|CONTEXT|DELETE_SUBJECT|CLEAR_SUBJECT)"/;
const FETCH_BYTES = 4096;

export function isOwnTopic(name: string): boolean {
  return isInternalTopic(name) || name === SCHEMAS_TOPIC;
}

/**
 * The names of the topics in which the cluster or a schema registry keeps its state. A registry's topic can have any
 * name, so a compacted topic with one partition is also judged by its first record, if this user may read that.
 */
export async function ownTopicsAmong(admin: Admin, topics: readonly TopicDescription[]): Promise<Set<string>> {
  const own = new Set(topics.filter(({ name, internal }) => internal || isOwnTopic(name)).map(({ name }) => name));
  const resources = topics
    .filter(({ name, partitions }) => !own.has(name) && partitions.length === 1 && partitions[0]?.leader !== -1)
    .map(({ name }) => ({ type: "topic" as const, name }));
  const described = await admin.cluster.describeConfigs(resources, { synonyms: false, keys: ["cleanup.policy"] });
  for (const { resource, entries } of described) {
    if (!entries.some(({ value }) => value === "compact")) continue;
    const key = await firstKey(admin, resource.name).catch(ignoreOperational);
    if (REGISTRY_KEY.test(key ?? "")) own.add(resource.name);
  }
  return own;
}

/** A topic that is only compacted starts at offset 0. */
async function firstKey({ client }: Admin, topic: string): Promise<string | undefined> {
  const at = { topic, partition: 0 };
  const query = { ...at, offset: 0, bytesMax: FETCH_BYTES, readCommitted: false, channel: "own-topics" };
  const { bytes } = await fetchPartition(client, query);
  return bytes && readFetched({ ...at, bytes, from: 0, aborted: undefined }).records[0]?.key?.toString();
}
