import type { TopicPartition } from "../protocol/topic-partition.ts";
import type { Json, ZnodeObject } from "./json.ts";

/** Some of a broker's partitions, by topic, as its health report lists them. */
export type PartitionSet = "all" | ReadonlyMap<string, ReadonlySet<number>>;

export const NO_PARTITIONS: PartitionSet = new Map();

/** A report has two sets, and a znode holds at most 1 MB. */
const ENCODED_BYTES_MAX = 400_000;

/** Returns "all" if the list would not fit into a report. */
export function partitionSetOf(partitions: readonly TopicPartition[]): PartitionSet {
  const topics = new Map<string, Set<number>>();
  for (const { topic, partition } of partitions)
    topics.set(topic, (topics.get(topic) ?? new Set<number>()).add(partition));
  return JSON.stringify(encodePartitionSet(topics)).length > ENCODED_BYTES_MAX ? "all" : topics;
}

export function hasPartition(set: PartitionSet, { topic, partition }: TopicPartition): boolean {
  return set === "all" || set.get(topic)?.has(partition) === true;
}

export function isEmpty(set: PartitionSet): boolean {
  return set !== "all" && set.size === 0;
}

export function encodePartitionSet(set: PartitionSet): Json {
  return set === "all" ? set : Object.fromEntries([...set].map(([topic, indexes]) => [topic, [...indexes]]));
}

/** Throws ERR_ZNODE. */
export function decodePartitionSet(json: ZnodeObject, key: string): PartitionSet {
  if (json.value[key] === "all") return "all";
  const topics = json.object(key);
  return new Map(topics.keys().map((topic) => [topic, new Set(topics.ints(topic))]));
}
