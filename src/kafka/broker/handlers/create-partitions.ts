import type { Input } from "../../../codec/schema.ts";
import { SLICE_ITEMS, WAITING_ITEMS_MAX } from "../../../host/scheduler/pace.ts";
import { NEW_PARTITIONS_MAX, partitionsMax, tooManyPartitions } from "../../controller/create-topics.ts";
import { onTopic } from "../../network/authorizer.ts";
import { eachItem, route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { createPartitions, type createPartitionsResponse } from "../../protocol/messages/create-partitions.ts";
import type { TopicAdmin } from "../topics/topic-admin.ts";

export interface CreatePartitionsServices {
  readonly topics: Pick<TopicAdmin, "addPartitions" | "whenLed" | "whenPropagated">;
  /** The topics being deleted, or undefined if this broker is not the controller. */
  deleting(): ReadonlySet<string> | undefined;
}

type Result = Input<typeof createPartitionsResponse>["results"][number];

/**
 * CreatePartitions, versions 0 to 3, on the controller. Responds once every partition has a leader in this broker's
 * metadata, or with REQUEST_TIMED_OUT after timeout_ms; the partitions exist either way.
 * Source: KafkaApis.handleCreatePartitionsRequest, AdminManager.createPartitions.
 */
export function createPartitionsRoute(services: CreatePartitionsServices): Route {
  return route(
    createPartitions,
    eachItem(createPartitions, {
      items: "topics",
      results: "results",
      actionOf: ({ name }) => onTopic("Alter", name),
      errorFirst: () => (services.deleting() === undefined ? ErrorCode.NOT_CONTROLLER : undefined),
    }),
    async ({ topics, timeoutMs, validateOnly }, context) => {
      const { meter, pace, repeated } = context;
      const deleting = services.deleting();
      let partitionsLeft = NEW_PARTITIONS_MAX;

      /** Resolves with the new number of partitions. */
      const grow = async (topic: (typeof topics)[number]): Promise<Result | { name: string; count: number }> => {
        const { name } = topic;
        if (deleting === undefined) return resultOf(name, ErrorCode.NOT_CONTROLLER);
        if (repeated?.has(topic) === true)
          return resultOf(name, ErrorCode.INVALID_REQUEST, `topic ${name} appears more than once in the request`);
        if (deleting.has(name))
          return resultOf(name, ErrorCode.INVALID_TOPIC_EXCEPTION, `topic ${name} is being deleted`);
        const count = topic.count > partitionsMax ? 0 : Math.max(topic.count, 0);
        const assigned = topic.assignments?.length ?? 0;
        if (assigned > Math.max(count, SLICE_ITEMS))
          return resultOf(
            name,
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            `${assigned} assignments are too many for ${topic.count} partitions`,
          );
        if (count > partitionsLeft) return resultOf(name, ErrorCode.POLICY_VIOLATION, tooManyPartitions);
        partitionsLeft -= count;
        pace.spend(count);
        const growth = await services.topics.addPartitions(topic, validateOnly, meter, context);
        if (growth.kind === "refused") return resultOf(name, growth.errorCode, growth.message);
        return { name, count: growth.znode.partitions.size };
      };

      const results = await pace.map(await pace.map(topics, grow, WAITING_ITEMS_MAX), async (grown) => {
        if ("errorCode" in grown) return grown;
        const done =
          validateOnly || (timeoutMs > 0 && (await services.topics.whenLed(grown.name, grown.count, timeoutMs)));
        return resultOf(grown.name, done ? ErrorCode.NONE : ErrorCode.REQUEST_TIMED_OUT);
      });
      const hasGrown = !validateOnly && results.some(({ errorCode }) => errorCode === ErrorCode.NONE);
      if (hasGrown) await services.topics.whenPropagated(timeoutMs);
      return { throttleTimeMs: 0, results };
    },
  );
}

function resultOf(name: string, errorCode: ErrorCode, errorMessage: string | null = null): Result {
  return { name, errorCode, errorMessage };
}
