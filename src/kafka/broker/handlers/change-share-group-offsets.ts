import { ZERO_UUID } from "../../../codec/model.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import { statesPerAppend } from "../../coordinators/group/share/partitions.ts";
import type { StartOffset } from "../../coordinators/group/share/types.ts";
import { onGroup, onTopic, permits } from "../../network/authorizer.ts";
import { route, type RequestContext, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { alterShareGroupOffsets, deleteShareGroupOffsets } from "../../protocol/messages/share-group-offsets.ts";
import { UNRESOLVED_START_OFFSET } from "../../protocol/share-state.ts";
import type { ProtocolSupport } from "../consumer-groups/protocol-support.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";
import { logOffsets } from "../changes/offsets.ts";

interface Services {
  readonly groups: Pick<GroupCoordinator, "changeShareOffsets" | "sharePositions">;
  readonly metadata: MetadataCache;
  readonly topicIds: TopicIds;
  readonly support: Pick<ProtocolSupport, "problem">;
}

interface Outcome {
  readonly errorCode: ErrorCode;
  readonly errorMessage: string | null;
}

const APPEND_BYTES = 256 * 1024;

const MESSAGES = new Map<ErrorCode, string>([
  [ErrorCode.GROUP_ID_NOT_FOUND, "The group is not a share group."],
  [ErrorCode.NON_EMPTY_GROUP, "The group has members. Stop its consumers first."],
  [ErrorCode.POLICY_VIOLATION, "The coordinator has no memory for more groups or offsets."],
  [ErrorCode.MESSAGE_TOO_LARGE, "An offset exceeds max.message.bytes of __consumer_offsets."],
  [ErrorCode.TOPIC_AUTHORIZATION_FAILED, "This client may not read the topic."],
  [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "The topic or partition does not exist."],
  [ErrorCode.INVALID_REQUEST, "A start offset can't be below -1."],
]);

/**
 * AlterShareGroupOffsets and DeleteShareGroupOffsets, version 0. Both need a group without members, and the first creates
 * a missing one. Source: KafkaApis.handleAlterShareGroupOffsetsRequest and handleDeleteShareGroupOffsetsRequest at 4.4.0.
 */
export function changeShareGroupOffsetsRoutes(services: Services): Route[] {
  return [alterRoute(services), deleteRoute(services)];
}

function alterRoute({ groups, metadata, topicIds, support }: Services): Route {
  const check = ({ topic, partition, startOffset }: StartOffset): ErrorCode => {
    if (metadata.partition(topic, partition) === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
    return startOffset < UNRESOLVED_START_OFFSET ? ErrorCode.INVALID_REQUEST : ErrorCode.NONE;
  };
  return route(
    alterShareGroupOffsets,
    ({ groupId }) => [onGroup("Read", groupId)],
    async ({ groupId, topics }, context) => {
      const { pace } = context;
      const problem = await support.problem(true);
      if (problem !== undefined)
        return { errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage: problem, responses: [] };
      await topicIds.prefetchAll(metadata);
      const valid: StartOffset[] = [];
      const responses = await pace.map(topics, async ({ topicName, partitions }) => {
        const isAllowed = permits(context, alterShareGroupOffsets, onTopic("Read", topicName));
        const results = await pace.map(partitions, ({ partitionIndex, startOffset }) => {
          const wanted = { topic: topicName, partition: partitionIndex, startOffset };
          const error = isAllowed ? check(wanted) : ErrorCode.TOPIC_AUTHORIZATION_FAILED;
          if (error === ErrorCode.NONE) valid.push(wanted);
          return { partitionIndex, ...outcomeOf(error) };
        });
        const topicId = isAllowed ? topicIds.cachedIdOf(topicName) : undefined;
        return { topicName, topicId: topicId ?? ZERO_UUID, partitions: results };
      });
      const positions = groups.sharePositions(groupId);
      const former = new Map<string, number>();
      if (!("error" in positions))
        await pace.forEach(positions, (one) => void former.set(`${one.topic} ${one.partition}`, one.startOffset));
      const error = await inAppends(groupId, valid, context, async (partitions) => {
        const code = await groups.changeShareOffsets(groupId, { kind: "reset", partitions }, context);
        const changes = partitions.map((one) => ({
          ...one,
          before: former.get(`${one.topic} ${one.partition}`) ?? -1,
          after: one.startOffset,
        }));
        if (code === ErrorCode.NONE) logOffsets(context, "Set offsets from outside the group", groupId, changes);
        return code;
      });
      return { ...outcomeOf(error), responses: error === ErrorCode.NONE ? responses : [] };
    },
  );
}

function deleteRoute({ groups, metadata, topicIds }: Services): Route {
  return route(
    deleteShareGroupOffsets,
    ({ groupId }) => [onGroup("Delete", groupId)],
    async ({ groupId, topics }, context) => {
      const { pace } = context;
      const positions = groups.sharePositions(groupId);
      if ("error" in positions) return { errorCode: positions.error, errorMessage: positions.message, responses: [] };
      const stored = new Set(await pace.map(positions, ({ topic }) => topic));
      const check = (topic: string): Outcome => {
        if (!permits(context, deleteShareGroupOffsets, onTopic("Read", topic)))
          return outcomeOf(ErrorCode.TOPIC_AUTHORIZATION_FAILED);
        if (stored.has(topic)) return outcomeOf(ErrorCode.NONE);
        const errorCode = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
        if (!metadata.hasTopic(topic)) return outcomeOf(errorCode);
        return { errorCode, errorMessage: "The group has no offsets for the topic." };
      };
      const deleted = new Set<string>();
      const responses = await pace.map(topics, ({ topicName }) => {
        const outcome = check(topicName);
        if (outcome.errorCode !== ErrorCode.NONE) return { topicName, topicId: ZERO_UUID, ...outcome };
        deleted.add(topicName);
        return { topicName, topicId: topicIds.cachedIdOf(topicName) ?? ZERO_UUID, ...outcome };
      });
      const toDelete = await pace.filter(positions, ({ topic }) => deleted.has(topic));
      const error = await inAppends(groupId, toDelete, context, async (partitions) => {
        const code = await groups.changeShareOffsets(groupId, { kind: "delete", partitions });
        const changes = partitions.map((one) => ({ ...one, before: one.startOffset, after: -1 }));
        if (code === ErrorCode.NONE) logOffsets(context, "Deleted offsets", groupId, changes);
        return code;
      });
      return { ...outcomeOf(error), responses: error === ErrorCode.NONE ? responses : [] };
    },
  );
}

/** Applies a change in parts that the log accepts, up to the first error. Even an empty change checks the group. */
async function inAppends(
  groupId: string,
  partitions: readonly StartOffset[],
  { pace }: RequestContext,
  apply: (part: readonly StartOffset[]) => Promise<ErrorCode>,
): Promise<ErrorCode> {
  let size = statesPerAppend(groupId, APPEND_BYTES);
  let done = 0;
  for (;;) {
    const part = partitions.slice(done, done + size);
    const error = await apply(part);
    if (error === ErrorCode.NONE) done += part.length;
    else if (error === ErrorCode.MESSAGE_TOO_LARGE && part.length > 1) size = Math.ceil(part.length / 2);
    else return error;
    if (done === partitions.length) return ErrorCode.NONE;
    await pace.pause();
  }
}

function outcomeOf(errorCode: ErrorCode): Outcome {
  return { errorCode, errorMessage: MESSAGES.get(errorCode) ?? null };
}
