import type { Long } from "../../lib/bytes/long.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import type { EndSample } from "../protocol/extensions.ts";
import { listOffsets } from "../protocol/messages/list-offsets.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import { perTopic } from "./group-offsets.ts";
import { isLeaderMoving, retryCause, type KafkaClient, type SendOptions } from "./kafka-client.ts";

/** A number selects the first record whose timestamp is at or after it, in milliseconds since the epoch. */
export type OffsetSpec = "earliest" | "latest" | "max-timestamp" | Long;

export interface OffsetQuery extends TopicPartition {
  readonly at: OffsetSpec;
}

export interface OffsetResult extends TopicPartition {
  /** NETWORK_EXCEPTION if the leader was unreachable. */
  readonly code: number;
  /** -1 if there is no such record. */
  readonly offset: number;
  readonly timestamp: Long;
  readonly leaderEpoch: number;
  /** Only with `withHistory`. Empty if the broker keeps none. */
  readonly history?: readonly EndSample[];
}

export interface OffsetOptions {
  /** Makes "latest" return the last stable offset. */
  readonly readCommitted?: boolean;
  readonly retryTimeoutMs?: number | undefined;
  /** The caller has just read the metadata, so only a retry reads it again. */
  readonly hasFreshLeaders?: boolean;
  /** Also asks for the leader's history of the partition's end. */
  readonly withHistory?: boolean;
}

export const SPECIAL_TIMESTAMPS = { latest: -1, earliest: -2, "max-timestamp": -3 } as const;
/** The first ListOffsets version that returns a single offset with its timestamp. */
const ONE_OFFSET = 1;
/** The first version that knows "max-timestamp" (KIP-734). Earlier ones would take its value for a time. */
const MAX_TIMESTAMP_FROM = 7;

/**
 * Returns offsets in the order of `queries`, sending one request per leader in each round. Partitions whose leader is
 * moving are retried for up to `retryTimeoutMs`. Rejects if no broker is reachable.
 */
export async function partitionOffsets(
  client: KafkaClient,
  queries: readonly OffsetQuery[],
  { readCommitted = false, retryTimeoutMs, hasFreshLeaders = false, withHistory = false }: OffsetOptions = {},
): Promise<OffsetResult[]> {
  const results = new Map<OffsetQuery, OffsetResult>();
  const codeOf = (query: OffsetQuery): number => results.get(query)?.code ?? ErrorCode.NONE;
  let remaining = queries;
  const round = async (): Promise<void> => {
    const knowsLeaders = hasFreshLeaders && results.size === 0;
    if (remaining.length > 0 && !knowsLeaders) {
      const { topics } = await client.metadata([...new Set(remaining.map(({ topic }) => topic))]);
      const refusals = new Map(
        topics.filter(({ errorCode }) => isFinal(errorCode)).map((one) => [one.name, one.errorCode]),
      );
      for (const query of remaining) {
        const code = refusals.get(query.topic);
        if (code !== undefined) results.set(query, failed(query, code));
      }
      remaining = remaining.filter(({ topic }) => !refusals.has(topic));
    }
    const perLeader = new Map<number | undefined, OffsetQuery[]>();
    for (const query of remaining) {
      const leader = client.partition(query)?.leader;
      const requested = perLeader.get(leader) ?? [];
      perLeader.set(leader, requested);
      requested.push(query);
    }
    await Promise.all(
      [...perLeader].map(async ([leader, requested]) => {
        const reported = await queryLeader(client, leader, requested, { readCommitted, withHistory });
        for (const [index, result] of reported.entries()) results.set(requested[index] as OffsetQuery, result);
      }),
    );
    remaining = remaining.filter((query) => shouldRetry(codeOf(query)));
  };
  await client.retry(
    {
      again: () =>
        retryCause(
          `failed to list the offsets of ${remaining[0]?.topic}-${remaining[0]?.partition}`,
          remaining.map(codeOf),
          shouldRetry,
        ),
      ...(retryTimeoutMs !== undefined && { retryTimeoutMs }),
    },
    round,
  );
  return queries.map((query) => results.get(query) ?? failed(query, ErrorCode.NETWORK_EXCEPTION));
}

async function queryLeader(
  client: KafkaClient,
  leader: number | undefined,
  requested: readonly OffsetQuery[],
  options: OffsetOptions,
): Promise<OffsetResult[]> {
  if (leader === undefined) return requested.map((query) => failed(query, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION));
  if (leader < 0) return requested.map((query) => failed(query, ErrorCode.LEADER_NOT_AVAILABLE));
  const epochOf = (at: TopicPartition): number => client.partition(at)?.leaderEpoch ?? -1;
  try {
    return await offsetsOn(client, leader, requested, { ...options, epochOf });
  } catch (error) {
    if (!client.isRetriable(error)) throw error;
    return requested.map((query) => failed(query, ErrorCode.NETWORK_EXCEPTION));
  }
}

type BrokerOptions = SendOptions & OffsetOptions & { readonly epochOf?: (at: TopicPartition) => number };

/** Asks one broker once. Without `epochOf`, the broker does not check the leader epochs. */
export async function offsetsOn(
  client: KafkaClient,
  broker: number,
  requested: readonly OffsetQuery[],
  { readCommitted = false, withHistory = false, epochOf = () => -1, ...options }: BrokerOptions,
): Promise<OffsetResult[]> {
  const topics = perTopic(requested, ({ topic, partition, at }) => ({
    partitionIndex: partition,
    currentLeaderEpoch: epochOf({ topic, partition }),
    timestamp: typeof at === "string" ? SPECIAL_TIMESTAMPS[at] : at,
  }));
  const first = requested.some(({ at }) => at === "max-timestamp") ? MAX_TIMESTAMP_FROM : ONE_OFFSET;
  const { response } = await client.send(
    broker,
    listOffsets,
    () => ({ replicaId: -1, isolationLevel: readCommitted ? 1 : 0, topics, wantsEndHistory: withHistory }),
    { ...options, versions: { first } },
  );
  const reported = new Map(
    response.topics.flatMap(({ name, partitions }) =>
      partitions.map((partition) => [`${name}-${partition.partitionIndex}`, partition] as const),
    ),
  );
  return requested.map((query) => {
    const result = reported.get(`${query.topic}-${query.partition}`);
    if (result === undefined) return failed(query, ErrorCode.UNKNOWN_SERVER_ERROR);
    const { errorCode: code, offset, timestamp, leaderEpoch } = result;
    const found = { topic: query.topic, partition: query.partition, code, offset, timestamp, leaderEpoch };
    return withHistory ? { ...found, history: result.endHistory } : found;
  });
}

function shouldRetry(code: number): boolean {
  return isLeaderMoving(code) || code === ErrorCode.NETWORK_EXCEPTION;
}

function isFinal(code: number): boolean {
  return code === ErrorCode.TOPIC_AUTHORIZATION_FAILED || code === ErrorCode.INVALID_TOPIC_EXCEPTION;
}

function failed({ topic, partition }: TopicPartition, code: number): OffsetResult {
  return { topic, partition, code, offset: -1, timestamp: -1, leaderEpoch: -1 };
}
