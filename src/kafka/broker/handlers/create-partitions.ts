import type { Input } from "../../../codec/schema.ts";
import { repeated } from "../../../lib/repeated.ts";
import { onTopic } from "../../network/authorizer.ts";
import { eachItem, route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { createPartitions, type createPartitionsResponse } from "../../protocol/messages/create-partitions.ts";
import type { TopicAdmin } from "../topics/topic-admin.ts";

export interface CreatePartitionsServices {
  readonly topics: Pick<TopicAdmin, "addPartitions" | "whenCreated">;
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
    async ({ topics, timeoutMs, validateOnly }, { meter }) => {
      const deleting = services.deleting();
      const byName = new Map(topics.map((topic) => [topic.name, topic]));
      const twice = repeated(topics.map((topic) => topic.name));

      const one = async (topic: (typeof topics)[number]): Promise<Result> => {
        const { name } = topic;
        const failed = (errorCode: ErrorCode, errorMessage: string | null = null): Result => ({
          name,
          errorCode,
          errorMessage,
        });
        if (deleting === undefined) return failed(ErrorCode.NOT_CONTROLLER);
        if (twice.has(name))
          return failed(ErrorCode.INVALID_REQUEST, `topic ${name} appears more than once in the request`);
        if (deleting.has(name)) return failed(ErrorCode.INVALID_TOPIC_EXCEPTION, `topic ${name} is being deleted`);
        const growth = await services.topics.addPartitions(topic, validateOnly, meter);
        if (growth.kind === "refused") return failed(growth.errorCode, growth.message);
        const done =
          validateOnly ||
          (timeoutMs > 0 && (await services.topics.whenCreated(name, growth.znode.partitions.size, timeoutMs)));
        return failed(done ? ErrorCode.NONE : ErrorCode.REQUEST_TIMED_OUT);
      };

      return { throttleTimeMs: 0, results: await Promise.all(Array.from(byName.values(), one)) };
    },
  );
}
