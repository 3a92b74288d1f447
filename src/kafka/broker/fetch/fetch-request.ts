import type { Decoded } from "../../../codec/schema.ts";
import type { fetchRequest } from "../../protocol/messages/fetch.ts";
import type { FetchPartition, PartitionKey } from "./consumer-view.ts";

export type FetchRequest = Decoded<typeof fetchRequest>;
export type ListedTopic = FetchRequest["topics"][number];
export type ListedPartition = ListedTopic["partitions"][number];

export function partitionOf({ topic, topicId }: ListedTopic, listed: ListedPartition): FetchPartition {
  const { partition, currentLeaderEpoch, fetchOffset, lastFetchedEpoch, logStartOffset } = listed;
  const maxBytes = listed.partitionMaxBytes;
  return { topic, topicId, partition, currentLeaderEpoch, fetchOffset, lastFetchedEpoch, logStartOffset, maxBytes };
}

export function partitionsOf({ topics }: FetchRequest): FetchPartition[] {
  const all: FetchPartition[] = [];
  for (const topic of topics) for (const listed of topic.partitions) all.push(partitionOf(topic, listed));
  return all;
}

export function forgottenOf({ forgottenTopicsData }: FetchRequest): PartitionKey[] {
  const all: PartitionKey[] = [];
  for (const { topic, topicId, partitions } of forgottenTopicsData)
    for (const partition of partitions) all.push({ topic, topicId, partition });
  return all;
}
