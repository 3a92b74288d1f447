import type { Decoded } from "../../codec/schema.ts";
import { must } from "../../lib/assert.ts";
import type { Long } from "../../lib/bytes/long.ts";
import { batchesOf } from "../../lib/collections/lists.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { offsetCommit } from "../protocol/messages/offset-commit.ts";
import { offsetFetch } from "../protocol/messages/offset-fetch.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import { brokerError, isCoordinatorMoving, type KafkaClient, type RetryOptions } from "./kafka-client.ts";

export interface OffsetToCommit extends TopicPartition {
  readonly offset: Long;
  /** The leader epoch of the preceding record; -1 if unknown. */
  readonly leaderEpoch?: number;
  readonly metadata?: string;
}

export interface PartitionOffset extends TopicPartition {
  /** -1 if no offset is committed. */
  readonly offset: Long;
  readonly leaderEpoch: number;
  readonly metadata: string;
}

/** The committing member. Generation -1 commits from outside the group, which is allowed only if it has no members. */
export interface Committer {
  readonly memberId: string;
  readonly generation: number;
  readonly instanceId?: string | undefined;
}

/** A group member, as a transaction names it when it commits offsets. */
export interface GroupMetadata extends Committer {
  readonly groupId: string;
}

export interface CommitOptions extends RetryOptions {
  /** Replaces the broker's offsets.retention.minutes. The leader epochs are then not stored. */
  readonly retentionMs?: number | undefined;
}

export interface FetchOffsetsOptions extends RetryOptions {
  /** Rejects with UNSTABLE_OFFSET_COMMIT while a transaction that commits one of the offsets is open (KIP-447). */
  readonly requireStable?: boolean;
}

/** The OffsetCommit versions that have a retention time. Kafka 4 still serves them. */
const WITH_RETENTION = { first: 2, last: 4 };
/** The first OffsetFetch version that has `requireStable`. */
const STABLE_FROM = 7;
/** The first OffsetFetch version that takes a list of groups. */
const SEVERAL_GROUPS = 8;
/** The first OffsetFetch version in which a null topic list means all topics. */
const NULL_IS_ALL = 2;
const GROUPS_PER_REQUEST = 500;

/** Returns error codes in the order of `offsets`. Retries if the coordinator moves. */
export async function commitOffsets(
  client: KafkaClient,
  groupId: string,
  offsets: readonly OffsetToCommit[],
  { memberId, generation, instanceId }: Committer,
  { retentionMs, ...options }: CommitOptions = {},
): Promise<number[]> {
  const { response } = await client.sendToCoordinator(
    groupId,
    offsetCommit,
    () => ({
      groupId,
      generationIdOrMemberEpoch: generation,
      memberId,
      groupInstanceId: instanceId ?? null,
      retentionTimeMs: retentionMs ?? -1,
      topics: offsetsPerTopic(offsets),
    }),
    // Search all partitions, since unknown ones carry their own error instead of the coordinator's.
    ({ topics }) =>
      topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode)).find(isCoordinatorMoving) ??
      ErrorCode.NONE,
    retentionMs === undefined ? options : { ...options, versions: WITH_RETENTION },
  );
  const codes = new Map(
    response.topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, errorCode }) => [`${name}-${partitionIndex}`, errorCode] as const),
    ),
  );
  return offsets.map(({ topic, partition }) =>
    must(codes.get(`${topic}-${partition}`), `the result for ${topic}-${partition}`),
  );
}

/** A null `wanted` fetches all committed offsets. Rejects with the error code's name. */
export async function fetchOffsets(
  client: KafkaClient,
  groupId: string,
  wanted: readonly TopicPartition[] | null,
  { requireStable = false, ...options }: FetchOffsetsOptions = {},
): Promise<PartitionOffset[]> {
  const first = Math.max(options.versions?.first ?? 0, requireStable ? STABLE_FROM : NULL_IS_ALL);
  const topics =
    wanted === null
      ? null
      : perTopic(wanted, ({ partition }) => partition).map(({ name, partitions }) => ({
          name,
          partitionIndexes: partitions,
        }));
  const { version, response } = await client.sendToCoordinator(
    groupId,
    offsetFetch,
    (apiVersion) =>
      apiVersion >= SEVERAL_GROUPS
        ? { groupId: "", topics: [], groups: [{ groupId, topics }], requireStable }
        : { groupId, topics, groups: [], requireStable },
    (body, apiVersion) =>
      apiVersion >= SEVERAL_GROUPS ? (body.groups[0]?.errorCode ?? ErrorCode.NONE) : body.errorCode,
    { ...options, versions: { ...options.versions, first } },
  );
  const result = version >= SEVERAL_GROUPS ? must(response.groups[0], "the result for the group") : response;
  return fetchedOffsets(groupId, result);
}

/** All committed offsets of groups that this broker coordinates. Does not retry, and needs Kafka 3.0 or later. */
export async function fetchAllOffsetsAt(
  client: KafkaClient,
  broker: number,
  groupIds: readonly string[],
): Promise<Map<string, PartitionOffset[]>> {
  const found = new Map<string, PartitionOffset[]>();
  const requests = Array.from(batchesOf(groupIds, GROUPS_PER_REQUEST), async (some) => {
    const groups = some.map((groupId) => ({ groupId, topics: null }));
    const request = { groupId: "", topics: [], groups, requireStable: false };
    const { response } = await client.send(broker, offsetFetch, () => request, { versions: { first: SEVERAL_GROUPS } });
    for (const result of response.groups) found.set(result.groupId, fetchedOffsets(result.groupId, result));
  });
  await Promise.all(requests);
  return found;
}

function fetchedOffsets(
  groupId: string,
  result: Pick<Decoded<typeof offsetFetch.response>, "errorCode" | "topics">,
): PartitionOffset[] {
  if (result.errorCode !== ErrorCode.NONE)
    throw brokerError(`failed to fetch the offsets of group ${groupId}`, result.errorCode);
  const found: PartitionOffset[] = [];
  for (const { name: topic, partitions } of result.topics) {
    for (const {
      partitionIndex: partition,
      committedOffset: offset,
      committedLeaderEpoch: leaderEpoch,
      metadata,
      errorCode,
    } of partitions) {
      if (errorCode !== ErrorCode.NONE)
        throw brokerError(`failed to fetch the offset of group ${groupId} for ${topic}-${partition}`, errorCode);
      found.push({ topic, partition, offset, leaderEpoch, metadata: metadata ?? "" });
    }
  }
  return found;
}

/** The `topics` field of OffsetCommit and TxnOffsetCommit. */
export function offsetsPerTopic(offsets: readonly OffsetToCommit[]): {
  name: string;
  partitions: {
    partitionIndex: number;
    committedOffset: Long;
    committedLeaderEpoch: number;
    committedMetadata: string;
  }[];
}[] {
  return perTopic(offsets, ({ partition, offset, leaderEpoch = -1, metadata = "" }) => ({
    partitionIndex: partition,
    committedOffset: offset,
    committedLeaderEpoch: leaderEpoch,
    committedMetadata: metadata,
  }));
}

export function perTopic<P extends TopicPartition, T>(
  items: readonly P[],
  toValue: (item: P) => T,
): { name: string; partitions: T[] }[] {
  const topics = new Map<string, T[]>();
  for (const item of items) {
    const values = topics.get(item.topic) ?? [];
    topics.set(item.topic, values);
    values.push(toValue(item));
  }
  return [...topics].map(([name, partitions]) => ({ name, partitions }));
}
