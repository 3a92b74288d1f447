import { ZERO_UUID } from "../../../codec/model.ts";
import type { Input } from "../../../codec/schema.ts";
import { Heap } from "../../../lib/collections/heap.ts";
import { isAuthorized, onTopic, permits } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { isInternalTopic } from "../../protocol/internal-topics.ts";
import { describeTopicPartitions } from "../../protocol/messages/describe-topic-partitions.ts";
import { topicNameProblem } from "../../protocol/topic-name.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";
import { authorizedOperations } from "../security/authorized-operations.ts";
import { describePartition, LISTENER_ERRORS_FROM } from "./metadata.ts";

export interface DescribeTopicPartitionsServices {
  readonly metadata: MetadataCache;
  readonly topicIds: Pick<TopicIds, "idOf">;
  /** max.request.partition.size.limit */
  readonly partitionsMax: number;
}

type Topic = Input<typeof describeTopicPartitions.response>["topics"][number];

/**
 * DescribeTopicPartitions, version 0 (KIP-966). Returns the named topics, or all, in the order of their names, a page of
 * partitions at a time. It creates no topic. The lists of eligible leaders are always empty.
 * Source: DescribeTopicPartitionsRequestHandler.java, KRaftMetadataCache.describeTopicResponse (4.3).
 */
export function describeTopicPartitionsRoute(services: DescribeTopicPartitionsServices): Route {
  const { metadata, topicIds, partitionsMax } = services;
  return route(describeTopicPartitions, "byHandler", async (request, context) => {
    const { pace, listenerName } = context;
    const { cursor } = request;
    const named = request.topics.map(({ name }) => name);
    const all = named.length === 0;
    if (cursor !== null && (cursor.partitionIndex < 0 || !(all || named.includes(cursor.topicName))))
      return { topics: await pace.map(named, (name) => failedTopic(name, ErrorCode.INVALID_REQUEST)) };

    const denied: Topic[] = [];
    // Unlike a sort, a heap can be filled in slices, and orders only the names of this page.
    const names = new Heap<string>((a, b) => a < b);
    await pace.map(all ? metadata.topics : named, (name) => {
      if (name < (cursor?.topicName ?? "")) return;
      const action = onTopic("Describe", name);
      if (all ? isAuthorized(context, action) : permits(context, describeTopicPartitions, action)) names.push(name);
      else if (!all) denied.push(failedTopic(name, ErrorCode.TOPIC_AUTHORIZATION_FAILED));
    });

    const topics: Topic[] = [];
    let nextCursor: typeof cursor = null;
    let left = Math.max(1, Math.min(partitionsMax, request.responsePartitionLimit));
    for (let name = names.pop(); name !== undefined && nextCursor === null; name = names.pop()) {
      if (pace.spend(2)) await pace.pause();
      if (left === 0) nextCursor = { topicName: name, partitionIndex: 0 };
      else if (metadata.hasTopic(name)) {
        const first = name === cursor?.topicName ? cursor.partitionIndex : 0;
        const rest = metadata.partitions(name).filter(({ partition }) => partition >= first);
        const next = rest[left];
        if (next !== undefined) nextCursor = { topicName: name, partitionIndex: next.partition };
        const partitions = await pace.map(rest.slice(0, left), (partition) => ({
          ...describePartition(metadata, partition, { listenerName, apiVersion: LISTENER_ERRORS_FROM }),
          // Java's admin client fails on null.
          eligibleLeaderReplicas: [],
          lastKnownElr: [],
        }));
        left -= partitions.length;
        topics.push({
          errorCode: ErrorCode.NONE,
          name,
          topicId: (await topicIds.idOf(name)) ?? ZERO_UUID,
          isInternal: isInternalTopic(name),
          partitions,
          topicAuthorizedOperations: authorizedOperations(context, { type: "Topic", name }),
        });
      } else if (!all) {
        const isValid = topicNameProblem(name) === undefined;
        topics.push(
          failedTopic(name, isValid ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.INVALID_TOPIC_EXCEPTION),
        );
      }
    }
    return { topics: topics.concat(denied), nextCursor };
  });
}

function failedTopic(name: string, errorCode: ErrorCode): Topic {
  return { errorCode, name, topicId: ZERO_UUID, partitions: [] };
}
