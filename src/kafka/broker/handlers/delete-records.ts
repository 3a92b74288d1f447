import type { Timers } from "../../../host/clock.ts";
import { onTopic } from "../../network/authorizer.ts";
import { eachItem, route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { isInternalTopic } from "../../protocol/internal-topics.ts";
import { deleteRecords } from "../../protocol/messages/delete-records.ts";
import { seesGaps } from "../../protocol/tool-client-ids.ts";
import { isRepartitionTopic } from "../../protocol/streams-topics.ts";
import { deleteRecordsOf, type RecordsDeleted } from "../../replication/delete-records.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import { isFollowed } from "../../log/append/followed.ts";
import { logChange, PROTECTED_MESSAGE } from "../../network/change-log.ts";

export interface DeleteRecordsServices {
  readonly metadata: MetadataCache;
  readonly replicas: Pick<ReplicaManager, "find">;
  readonly timers: Timers;
  isProtected?(topic: string): Promise<boolean>;
}

/**
 * DeleteRecords, versions 0 to 2, on the leader (KIP-107). Responds once all live replicas have deleted the records
 * below the offset (-1 means the high watermark), or with REQUEST_TIMED_OUT after timeout_ms.
 * Source: KafkaApis.handleDeleteRecordsRequest, ReplicaManager.deleteRecords.
 */
export function deleteRecordsRoute(services: DeleteRecordsServices): Route {
  const { metadata, replicas, timers } = services;
  return route(
    deleteRecords,
    eachItem(deleteRecords, { items: "topics", results: "topics", actionOf: ({ name }) => onTopic("Delete", name) }),
    async ({ topics, timeoutMs }, context) => {
      const { pace } = context;
      const one = async (topic: string, partition: number, offset: number): Promise<RecordsDeleted> => {
        if (metadata.partition(topic, partition) === undefined)
          return { error: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, lowWatermark: -1 };
        if (isInternalTopic(topic)) return { error: ErrorCode.INVALID_TOPIC_EXCEPTION, lowWatermark: -1 };
        const found = replicas.find(topic, partition);
        if (typeof found === "number") return { error: found, lowWatermark: -1 };
        // A standby's log and a restored one start where their source does.
        const entersGap = seesGaps(context.clientId);
        if (!entersGap) await found.log.findGapAround(offset);
        const before = found.log.startOffset;
        const deletion = deleteRecordsOf(found, {
          offset,
          entersGap,
          timeoutMs: Math.max(timeoutMs, 0),
          timers,
          isAlive: (broker) => metadata.broker(broker) !== undefined,
          onBrokers: (look) => metadata.watch(look),
        });
        const after = found.log.startOffset;
        // Kafka Streams and a standby trim their topics all the time.
        const isRoutine = isRepartitionTopic(topic) || isFollowed(found.log.config);
        if (after > before && !isRoutine)
          logChange(context, "Deleted records", {
            topic,
            before: { [partition]: before },
            after: { [partition]: after },
          });
        return deletion;
      };

      const results = await pace.map(topics, async ({ name, partitions }) => {
        const isProtected = metadata.hasTopic(name) && (await services.isProtected?.(name)) === true;
        if (isProtected) logChange(context, PROTECTED_MESSAGE, { topic: name, change: "delete-records" });
        return {
          name,
          partitions: await pace.map(partitions, async ({ partitionIndex, offset }) => {
            if (isProtected) return { partitionIndex, lowWatermark: -1, errorCode: ErrorCode.POLICY_VIOLATION };
            const { error, lowWatermark } = await one(name, partitionIndex, offset);
            return { partitionIndex, lowWatermark, errorCode: error };
          }),
        };
      });
      return { throttleTimeMs: 0, topics: results };
    },
  );
}
