import type { TopicDescription } from "../kafka/client/admin/cluster-admin.ts";
import { brokerError } from "../kafka/client/kafka-client.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import { must } from "../lib/assert.ts";
import { errorCode, isOperational } from "../lib/error.ts";
import type { Admin } from "./admin.ts";
import { isOwnTopic } from "./own-topics.ts";
import { recordsAt } from "./records-at.ts";

const REGISTRY_KEY = /"keytype": ?"(?:SCHEMA|CONFIG|MODE|NOOP|CONTEXT|DELETE_SUBJECT|CLEAR_SUBJECT)"/;

/**
 * The names of the topics in which the cluster or a schema registry keeps its state. A registry's topic can have any
 * name, so a compacted topic with one partition is also judged by its first record, if this user may read that.
 * `unchecked` has those whose first record is out of reach for now.
 */
export async function ownTopicsAmong(
  admin: Admin,
  topics: readonly TopicDescription[],
): Promise<{ own: Set<string>; unchecked: Set<string> }> {
  const own = new Set(topics.filter(({ name, internal }) => internal || isOwnTopic(name)).map(({ name }) => name));
  const resources = topics
    .filter(({ name, partitions }) => !own.has(name) && partitions.length === 1)
    .map(({ name }) => ({ type: "topic" as const, name }));
  const described = await admin.cluster.describeConfigs(resources, { synonyms: false, keys: ["cleanup.policy"] });
  const offline = new Set(topics.filter(({ partitions }) => partitions[0]?.leader === -1).map(({ name }) => name));
  const unchecked = new Set<string>();
  for (const { resource, entries } of described) {
    if (!entries.some(({ value }) => value === "compact")) continue;
    const { name } = resource;
    try {
      if (offline.has(name)) unchecked.add(name);
      else if (REGISTRY_KEY.test((await firstKey(admin, name)) ?? "")) own.add(name);
    } catch (error) {
      if (!isOperational(error)) throw error;
      if (errorCode(error) !== "TOPIC_AUTHORIZATION_FAILED") unchecked.add(name);
    }
  }
  return { own, unchecked };
}

async function firstKey({ client, cluster }: Admin, topic: string): Promise<string | undefined> {
  const at = { topic, partition: 0 };
  const start = must((await cluster.offsets([at], "earliest"))[0], "the start offset");
  if (start.code !== ErrorCode.NONE) throw brokerError(`failed to read topic ${topic}`, start.code);
  // Compaction can leave batches without records.
  for (let { offset } = start; ;) {
    const { records, next } = await recordsAt(client, { ...at, offset });
    if (records.length > 0 || next === offset) return records[0]?.key?.toString();
    offset = next;
  }
}
