import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import type { TopicPartition } from "../../coordinators/group/types.ts";
import { onGroup, onTopic, permits } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { offsetDelete } from "../../protocol/messages/offset-delete.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";

export interface OffsetDeleteServices {
  readonly groups: Pick<GroupCoordinator, "deleteOffsets">;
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
    (request, context) => {
      const denied = new Set<string>();
      const known = new Map<string, TopicPartition>();
      for (const { name, partitions } of request.topics) {
        if (!permits(context, offsetDelete, onTopic("Read", name))) denied.add(name);
        for (const { partitionIndex } of partitions) {
          if (!denied.has(name) && services.metadata.partition(name, partitionIndex) !== undefined)
            known.set(`${partitionIndex}/${name}`, { topic: name, partition: partitionIndex });
        }
      }
      const { error, partitions: errors } = services.groups.deleteOffsets(request.groupId, [...known.values()]);
      if (error !== ErrorCode.NONE) return { errorCode: error, topics: [] };
      const outcomes = new Map([...known.keys()].map((key, index) => [key, errors[index] ?? ErrorCode.NONE]));
      return {
        errorCode: ErrorCode.NONE,
        topics: request.topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map(({ partitionIndex }) => ({
            partitionIndex,
            errorCode: denied.has(name)
              ? ErrorCode.TOPIC_AUTHORIZATION_FAILED
              : (outcomes.get(`${partitionIndex}/${name}`) ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
          })),
        })),
      };
    },
  );
}
