import { ZERO_UUID } from "../../../codec/model.ts";
import type { Decoded, Input } from "../../../codec/schema.ts";
import { WAITING_ITEMS_MAX, type Pace } from "../../../host/scheduler/pace.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import type { CommitPartition } from "../../coordinators/group/types.ts";
import { OperationalError } from "../../../lib/error.ts";
import { onGroup, onTopic, permits } from "../../network/authorizer.ts";
import { eachItem, route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { offsetCommit } from "../../protocol/messages/offset-commit.ts";
import { writeConsumerOffset } from "../../znodes/operations.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import { logOffsets, removalsOf, ResetDetector } from "../changes/offsets.ts";

export interface OffsetCommitServices {
  readonly groups: Pick<GroupCoordinator, "commit" | "fetchOffsets" | "describe">;
  readonly metadata: MetadataCache;
  readonly topicIds: Pick<TopicIds, "learn" | "nameOf">;
  readonly zookeeper: Pick<ZooKeeperSession, "run">;
  /** offset.metadata.max.bytes, which Java measures in UTF-16 units. */
  readonly offsetMetadataMax: number;
}

/** Stands for a missing commit timestamp or retention time. */
const UNSET = -1;
/** KIP-848 */
const MEMBER_EPOCHS_FROM = 9;
const TOPIC_IDS_FROM = 10;

/**
 * OffsetCommit, versions 0 to 10; the last names topics by id.
 * An unknown partition gets UNKNOWN_TOPIC_OR_PARTITION without affecting the others. If
 * a partition appears twice, the last offset wins. Version 0 writes to ZooKeeper from any broker, without a
 * coordinator.
 * Source: KafkaApis.handleOffsetCommitRequest, KafkaZkClient.setOrCreateConsumerOffset.
 */
export function offsetCommitRoute(services: OffsetCommitServices): Route {
  const requires = eachItem(offsetCommit, {
    items: "topics",
    results: "topics",
    // The handler authorizes a topic id once it knows the name.
    actionOf: ({ name, topicId }) => (topicId === ZERO_UUID ? onTopic("Read", name) : undefined),
    whole: ({ groupId }) => [onGroup("Read", groupId)],
  });
  const resets = new ResetDetector(services.groups);
  return route(offsetCommit, requires, (request, context) => {
    const { apiVersion, pace } = context;
    if (apiVersion >= TOPIC_IDS_FROM) return commitByIds();
    return commitKnownPartitions(services.metadata, pace, request.topics, (wanted) =>
      apiVersion === 0 ? store(pace, request.groupId, wanted) : commit(wanted),
    );

    async function commitByIds(): Promise<Input<typeof offsetCommit.response>> {
      await services.topicIds.learn(request.topics, services.metadata);
      const named = await pace.map(request.topics, ({ topicId, partitions }): RequestedTopic => {
        const name = services.topicIds.nameOf(topicId);
        if (name === undefined) return { name: "", topicId, partitions, refusal: ErrorCode.UNKNOWN_TOPIC_ID };
        const isAllowed = permits(context, offsetCommit, onTopic("Read", name));
        return { name, topicId, partitions, refusal: isAllowed ? undefined : ErrorCode.TOPIC_AUTHORIZATION_FAILED };
      });
      return commitKnownPartitions(services.metadata, pace, named, commit);
    }

    function commit(wanted: readonly CommitPartition[]): Promise<readonly ErrorCode[]> {
      return request.generationIdOrMemberEpoch < 0 ? commitFromOutside(wanted) : append(wanted);
    }

    async function commitFromOutside(wanted: readonly CommitPartition[]): Promise<readonly ErrorCode[]> {
      const { groupId } = request;
      const former = removalsOf(services.groups, groupId, wanted);
      const errors = await append(wanted);
      const changes = wanted
        .map(({ topic, partition, offset }, at) => ({
          topic,
          partition,
          before: former[at]?.before ?? -1,
          after: offset,
        }))
        .filter((_, at) => errors[at] === ErrorCode.NONE);
      if (changes.length > 0 && resets.isReset(context, groupId, changes))
        logOffsets(context, "Set offsets from outside the group", groupId, changes);
      return errors;
    }

    function append(wanted: readonly CommitPartition[]): Promise<readonly ErrorCode[]> {
      return services.groups.commit(
        {
          groupId: request.groupId,
          memberId: request.memberId,
          instanceId: request.groupInstanceId,
          generation: request.generationIdOrMemberEpoch,
          retentionMs: request.retentionTimeMs === UNSET ? undefined : request.retentionTimeMs,
          partitions: wanted,
          predatesMemberEpochs: apiVersion < MEMBER_EPOCHS_FROM,
        },
        context,
      );
    }
  });

  function store(pace: Pace, group: string, wanted: readonly CommitPartition[]): Promise<ErrorCode[]> {
    return pace.map(
      wanted,
      async ({ topic, partition, offset, metadata }) => {
        if (metadata.length > services.offsetMetadataMax) return ErrorCode.OFFSET_METADATA_TOO_LARGE;
        try {
          await services.zookeeper.run(writeConsumerOffset(group, topic, partition, offset));
          return ErrorCode.NONE;
        } catch (error) {
          if (error instanceof OperationalError) return ErrorCode.UNKNOWN_SERVER_ERROR;
          throw error;
        }
      },
      WAITING_ITEMS_MAX,
    );
  }
}

type RequestedPartition = Decoded<typeof offsetCommit.request>["topics"][number]["partitions"][number];

interface RequestedTopic {
  readonly name: string;
  readonly topicId?: string;
  /** The result for all its partitions, if it is already known. */
  readonly refusal?: ErrorCode | undefined;
  readonly partitions: readonly (Omit<RequestedPartition, "commitTimestamp"> & Partial<RequestedPartition>)[];
}

/** Passes the known partitions to `commit`, and builds the response from its error codes. */
export async function commitKnownPartitions(
  metadata: MetadataCache,
  pace: Pace,
  topics: readonly RequestedTopic[],
  commit: (partitions: readonly CommitPartition[]) => Promise<readonly ErrorCode[]>,
): Promise<Input<typeof offsetCommit.response>> {
  const known: CommitPartition[] = [];
  /** The result of each known partition. */
  const pending: { errorCode: ErrorCode }[] = [];
  const results = [];
  for (const { name, topicId, refusal, partitions } of topics) {
    const partitionResults = [];
    for (const {
      partitionIndex,
      commitTimestamp,
      committedOffset,
      committedLeaderEpoch,
      committedMetadata,
    } of partitions) {
      if (pace.spend(1)) await pace.pause();
      const result = { partitionIndex, errorCode: refusal ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION };
      partitionResults.push(result);
      if (refusal !== undefined || metadata.partition(name, partitionIndex) === undefined) continue;
      pending.push(result);
      known.push({
        topic: name,
        partition: partitionIndex,
        offset: committedOffset,
        leaderEpoch: committedLeaderEpoch,
        metadata: committedMetadata ?? "",
        commitWallMs: commitTimestamp === UNSET ? undefined : commitTimestamp,
      });
    }
    results.push({ name, topicId, partitions: partitionResults });
    if (pace.spend(1)) await pace.pause();
  }
  const outcomes = known.length === 0 ? [] : await commit(known);
  for (const [at, result] of pending.entries()) result.errorCode = outcomes[at] ?? ErrorCode.UNKNOWN_SERVER_ERROR;
  return { topics: results };
}
