import { ZERO_UUID } from "../../../codec/model.ts";
import type { Input } from "../../../codec/schema.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import type { fetchResponse } from "../../protocol/messages/fetch.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import type { SentOffsets } from "../../replication/fetch-session.ts";
import type { Fetched } from "../../replication/fetch.ts";
import type { FetchRequest } from "./fetch-request.ts";

const STORAGE_ERROR_FROM = 6;

export type FetchResponse = Input<typeof fetchResponse>;
export type PartitionResponse = FetchResponse["responses"][number]["partitions"][number] & SentOffsets;

export interface PartitionResult {
  readonly requested: TopicPartition & { readonly topicId?: string };
  readonly fetched: Fetched;
}

interface TopicResponse {
  readonly topic: string;
  readonly topicId: string;
  readonly partitions: PartitionResponse[];
}

export function grouped(results: readonly PartitionResult[], apiVersion: number): TopicResponse[] {
  const responses: TopicResponse[] = [];
  for (const { requested, fetched } of results) {
    const { topic, topicId = ZERO_UUID, partition } = requested;
    listOf(responses, topic, topicId).push(describe(partition, fetched, apiVersion));
  }
  return responses;
}

/** `all` has a response for each partition of the request, in its order. */
export function groupedAs({ topics }: FetchRequest, all: readonly PartitionResponse[]): TopicResponse[] {
  const responses: TopicResponse[] = [];
  let next = 0;
  for (const { topic, topicId, partitions } of topics) {
    if (partitions.length === 0) continue;
    const list = listOf(responses, topic, topicId);
    for (const end = next + partitions.length; next < end; next++) list.push(all[next] as PartitionResponse);
  }
  return responses;
}

/** Consecutive partitions of the same topic share one entry. */
function listOf(responses: TopicResponse[], topic: string, topicId: string): PartitionResponse[] {
  let last = responses.at(-1);
  if (last === undefined || last.topic !== topic || last.topicId !== topicId)
    responses.push((last = { topic, topicId, partitions: [] }));
  return last.partitions;
}

/**
 * `records` is never null, because that breaks 2.7.1 followers. Consumers before STORAGE_ERROR_FROM treat an unknown
 * error code as fatal.
 */
export function describe(partitionIndex: number, fetched: Fetched, apiVersion: number): PartitionResponse {
  const error =
    fetched.error === ErrorCode.KAFKA_STORAGE_ERROR && apiVersion < STORAGE_ERROR_FROM
      ? ErrorCode.NOT_LEADER_OR_FOLLOWER
      : fetched.error;
  const { highWatermark, lastStableOffset, logStartOffset, abortedTransactions, chunks, range, diverging } = fetched;
  const response = {
    partitionIndex,
    errorCode: error,
    highWatermark,
    lastStableOffset,
    logStartOffset,
    abortedTransactions,
    records: range === undefined ? chunks : ([range] as const),
  };
  if (fetched.preferredReplica !== undefined) return { ...response, preferredReadReplica: fetched.preferredReplica };
  return diverging === undefined
    ? response
    : { ...response, divergingEpoch: { epoch: diverging.epoch, endOffset: diverging.endOffset } };
}
