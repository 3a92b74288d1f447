import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import { onGroup, onTopic, permits } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { offsetDelete } from "../../protocol/messages/offset-delete.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import { logOffsets, removalsOf } from "../changes/offsets.ts";

export interface OffsetDeleteServices {
  readonly groups: Pick<GroupCoordinator, "deleteOffsets" | "fetchOffsets">;
  readonly metadata: MetadataCache;
}

/**
 * OffsetDelete, version 0. A group error is returned at the top level, without topics. An unknown partition gets
 * UNKNOWN_TOPIC_OR_PARTITION without affecting the others. Source: KafkaApis.handleOffsetDeleteRequest.
 */
export function offsetDeleteRoute(services: OffsetDeleteServices): Route {
  return route(
    offsetDelete,
    ({ groupId }) => [onGroup("Delete", groupId)],
    async (request, context) => {
      const { pace } = context;
      const known: TopicPartition[] = [];
      /** The result of each known partition. */
      const pending: { errorCode: ErrorCode }[] = [];
      const topics = await pace.map(request.topics, async ({ name, partitions }) => {
        const isAllowed = permits(context, offsetDelete, onTopic("Read", name));
        const errorCode = isAllowed ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.TOPIC_AUTHORIZATION_FAILED;
        const results = await pace.map(partitions, ({ partitionIndex }) => {
          const result = { partitionIndex, errorCode };
          if (!isAllowed || services.metadata.partition(name, partitionIndex) === undefined) return result;
          known.push({ topic: name, partition: partitionIndex });
          pending.push(result);
          return result;
        });
        return { name, partitions: results };
      });
      const removals = removalsOf(services.groups, request.groupId, known);
      const { error, partitions: errors } = services.groups.deleteOffsets(request.groupId, known);
      if (error !== ErrorCode.NONE) return { errorCode: error, topics: [] };
      for (const [at, result] of pending.entries()) result.errorCode = errors[at] ?? ErrorCode.NONE;
      const removed = removals.filter((_, at) => pending[at]?.errorCode === ErrorCode.NONE);
      logOffsets(context, "Deleted offsets", request.groupId, removed);
      return { errorCode: ErrorCode.NONE, topics };
    },
  );
}
