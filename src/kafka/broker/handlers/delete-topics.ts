import { ZERO_UUID } from "../../../codec/model.ts";
import type { Input } from "../../../codec/schema.ts";
import { onTopic, permits } from "../../network/authorizer.ts";
import { logChange, PROTECTED_MESSAGE } from "../../network/change-log.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { deleteTopics, type deleteTopicsResponse } from "../../protocol/messages/delete-topics.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { TopicAdmin } from "../topics/topic-admin.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";
import { protectionRefusal } from "../../config/protection.ts";

export interface DeleteTopicsServices {
  readonly topics: TopicAdmin;
  readonly topicIds: TopicIds;
  readonly metadata: MetadataCache;
  /** delete.topic.enable */
  readonly enabled: boolean;
  isController(): boolean;
  isProtected(topic: string): Promise<boolean>;
  /** Whether the topic has this ID and this `odradek.standby`. */
  hasMark(topic: string, topicId: string, mark: string): Promise<boolean>;
}

type Result = Input<typeof deleteTopicsResponse>["responses"][number];

const NAMED_TOPICS_FROM = 6;
const DISABLED_ERROR_FROM = 3;
/** The cost of a deletion's requests to ZooKeeper. */
const DELETION_ITEMS = 20;

/**
 * DeleteTopics, versions 0 to 6, on the controller. Responds once the topic can be created again, or with
 * REQUEST_TIMED_OUT after timeout_ms, while the deletion continues.
 * Source: KafkaApis.handleDeleteTopicsRequest (2.7.1 and 3.8.0), AdminManager.deleteTopics.
 */
export function deleteTopicsRoute(services: DeleteTopicsServices): Route {
  return route(deleteTopics, "byHandler", async (request, context) => {
    const requested =
      context.apiVersion >= NAMED_TOPICS_FROM
        ? request.topics
        : await context.pace.map(request.topicNames, (name) => ({ name, topicId: ZERO_UUID, expectedMark: "" }));
    const rejection = requestError(services, context.apiVersion);

    const one = async ({ name, topicId, expectedMark }: (typeof requested)[number]): Promise<Result> => {
      const failed = (errorCode: number): Result => ({ name, topicId, errorCode });
      if (rejection !== undefined) return failed(rejection);
      if (name !== null && topicId !== ZERO_UUID) return failed(ErrorCode.INVALID_REQUEST);
      const topic = name ?? services.topicIds.nameOf(topicId);
      if (topic === undefined) return failed(ErrorCode.UNKNOWN_TOPIC_ID);
      if (name === null && !permits(context, deleteTopics, onTopic("Describe", topic)))
        return failed(ErrorCode.TOPIC_AUTHORIZATION_FAILED);
      if (!permits(context, deleteTopics, onTopic("Delete", topic)))
        return { name: topic, topicId, errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED };
      if (!services.metadata.hasTopic(topic)) return failed(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
      if (context.meter?.admitMutations(services.metadata.partitionCount(topic)) === false)
        return failed(ErrorCode.THROTTLING_QUOTA_EXCEEDED);
      context.pace.spend(DELETION_ITEMS);
      if (await services.isProtected(topic)) {
        logChange(context, PROTECTED_MESSAGE, { topic, change: "delete-topic" });
        return { ...failed(ErrorCode.POLICY_VIOLATION), errorMessage: protectionRefusal(topic, "it can't be deleted") };
      }
      const id =
        context.apiVersion >= NAMED_TOPICS_FROM ? ((await services.topicIds.idOf(topic)) ?? ZERO_UUID) : ZERO_UUID;
      if (expectedMark !== "" && !(await services.hasMark(topic, topicId, expectedMark)))
        return failed(ErrorCode.INVALID_UPDATE_VERSION);
      if (!(await services.topics.delete(topic, context))) return failed(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
      const done = request.timeoutMs > 0 && (await services.topics.whenDeleted(topic, request.timeoutMs));
      return { name: topic, topicId: id, errorCode: done ? ErrorCode.NONE : ErrorCode.REQUEST_TIMED_OUT };
    };

    if (rejection === undefined) await services.topicIds.learn(requested, services.metadata);
    const responses = await context.pace.map(requested, one);
    const hasDeleted = responses.some(({ errorCode }) => errorCode === ErrorCode.NONE);
    if (hasDeleted) await services.topics.whenPropagated(request.timeoutMs);
    return { responses };
  });
}

function requestError(services: DeleteTopicsServices, apiVersion: number): number | undefined {
  if (!services.isController()) return ErrorCode.NOT_CONTROLLER;
  if (services.enabled) return undefined;
  return apiVersion >= DISABLED_ERROR_FROM ? ErrorCode.TOPIC_DELETION_DISABLED : ErrorCode.INVALID_REQUEST;
}
