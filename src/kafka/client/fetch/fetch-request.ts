import { ZERO_UUID } from "../../../codec/model.ts";
import type { Decoded, Input } from "../../../codec/schema.ts";
import { must } from "../../../lib/assert.ts";
import { OperationalError } from "../../../lib/error.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import type { fetch } from "../../protocol/messages/fetch.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import type { FetchedBytes } from "./fetched-batches.ts";
import { perTopic } from "../group-offsets.ts";

/** Version 4 adds v2 record batches and transactions, and versions after 12 need topic IDs. */
export const FETCH_VERSIONS = { first: 4, last: 12 } as const;

export interface FetchWanted extends TopicPartition {
  /** For `byTopicId`. */
  readonly topicId?: string | undefined;
  readonly offset: number;
  readonly bytesMax: number;
  /** The epoch of the last batch read, by which the leader detects truncation (KIP-595). */
  readonly lastFetchedEpoch?: number;
}

export interface FetchQuery {
  readonly wanted: readonly FetchWanted[];
  readonly readCommitted: boolean;
  /** The first batch of a response is returned whatever its size. */
  readonly responseBytesMax: number;
  /** Without it, the broker responds at once. */
  readonly wait?: { readonly bytesMin: number; readonly msMax: number };
  readonly replicaId?: number;
  /** By name. Version 13 sends these instead of the names. */
  readonly topicIds?: ReadonlyMap<string, string> | undefined;
}

type Response = Decoded<typeof fetch.response>;

/** Its `bytes` are a view of the response. */
export type FetchedPartition = Response["responses"][number]["partitions"][number] & FetchedBytes;

/** Asks by ID if every partition has one, so that a broker does not serve a later topic of the same name instead. */
export function byTopicId(
  wanted: readonly { readonly topic: string; readonly topicId?: string | undefined }[],
): Pick<FetchQuery, "topicIds"> & { versions: { first: number; last: number } } {
  const topicIds = new Map<string, string>();
  for (const { topic, topicId } of wanted) {
    if (topicId === undefined) return { versions: FETCH_VERSIONS };
    topicIds.set(topic, topicId);
  }
  return { topicIds, versions: { ...FETCH_VERSIONS, last: FETCH_VERSIONS.last + 1 } };
}

export function buildFetch(
  { wanted, readCommitted, responseBytesMax, wait, replicaId = -1, topicIds }: FetchQuery,
  leaderEpochOf: (at: TopicPartition) => number = () => -1,
): Input<typeof fetch.request> {
  return {
    replicaId,
    maxWaitMs: wait?.msMax ?? 0,
    minBytes: wait?.bytesMin ?? 0,
    maxBytes: responseBytesMax,
    isolationLevel: readCommitted ? 1 : 0,
    topics: perTopic(wanted, (one) => ({
      partition: one.partition,
      currentLeaderEpoch: leaderEpochOf(one),
      fetchOffset: one.offset,
      lastFetchedEpoch: one.lastFetchedEpoch ?? -1,
      partitionMaxBytes: one.bytesMax,
    })).map(({ name: topic, partitions }) => ({ topic, topicId: topicIds?.get(topic) ?? ZERO_UUID, partitions })),
    forgottenTopicsData: [],
  };
}

/** In the order of `wanted`. Undefined for a partition that the response omits, as a throttled or failed one does. */
export function readFetch(
  { wanted, readCommitted, topicIds }: FetchQuery,
  response: Response,
): (FetchedPartition | undefined)[] {
  const reported = new Map(
    response.responses.flatMap(({ topic, topicId, partitions }) =>
      partitions.map((one) => [`${topic || `#${topicId}`}-${one.partitionIndex}`, one] as const),
    ),
  );
  return wanted.map(({ topic, partition, offset: from }) => {
    const result = reported.get(`${topic}-${partition}`) ?? reported.get(`#${topicIds?.get(topic)}-${partition}`);
    if (result === undefined) return undefined;
    const chunks = result.records ?? [];
    const bytes = chunks.length === 1 ? must(chunks[0], "records") : Buffer.concat(chunks);
    const aborted = readCommitted ? (result.abortedTransactions ?? []) : undefined;
    return { ...result, topic, partition, from, bytes, aborted };
  });
}

/** The error code of a response to a query for one partition. */
export function fetchErrorCode({ errorCode, responses }: Response): number {
  const code = errorCode || (responses[0]?.partitions[0]?.errorCode ?? ErrorCode.NONE);
  const lacksId = code === ErrorCode.UNKNOWN_TOPIC_ID || code === ErrorCode.INCONSISTENT_TOPIC_ID;
  return lacksId ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : code;
}

/** For a reader of a fixed range, whose partition no longer has all of it. */
export function recordsRemovedError(name: string): OperationalError {
  return new OperationalError(
    "OFFSET_OUT_OF_RANGE",
    `cannot read all of ${name}: records were removed before they were read, for example by retention or a deletion`,
  );
}
