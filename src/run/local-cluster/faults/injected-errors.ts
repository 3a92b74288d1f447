import type { Decoded } from "../../../codec/schema.ts";
import { errorReply } from "../../../kafka/network/error-response.ts";
import type { Reply, RequestContext, Route } from "../../../kafka/network/request.ts";
import type { Api } from "../../../kafka/protocol/api.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { fetch } from "../../../kafka/protocol/messages/fetch.ts";
import { metadata } from "../../../kafka/protocol/messages/metadata.ts";
import { listOf, TOPIC_FIELDS, topicOf, withTopics, type Struct, type TopicNameOf } from "./request-topics.ts";

export interface InjectedError {
  readonly code: ErrorCode;
  readonly topic: string | undefined;
}

const FETCH_SESSION_ERRORS = new Set<number>([
  ErrorCode.FETCH_SESSION_ID_NOT_FOUND,
  ErrorCode.INVALID_FETCH_SESSION_EPOCH,
  ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR,
]);

/** Fails the request, or only `topic` where the API reports on each topic separately; the others are then served. */
export async function replyWithError(
  route: Route,
  request: Struct,
  context: RequestContext,
  { code, topic }: InjectedError,
  nameOf: TopicNameOf,
): Promise<Reply<Api>> {
  const { api } = route;
  const fails = (item: Struct): boolean => topic === undefined || topicOf(item, nameOf) === topic;
  if (api.key === metadata.key) {
    // Clients need the brokers to try again, and a request for all topics does not name them.
    const response = await route.handle(request, context);
    if (typeof response === "symbol") return response;
    const topics = listOf(response, "topics");
    return {
      ...response,
      topics: topics.map((item) => (fails(item) ? { ...item, errorCode: code, partitions: [] } : item)),
    };
  }
  const failure = (of: Struct): Reply<Api> =>
    api.key === fetch.key
      ? fetchError(of as Decoded<typeof fetch.request>, code)
      : errorReply(api, of, context.apiVersion, code);
  const fields = TOPIC_FIELDS.get(api.name);
  if (fields?.response === undefined) return failure(request);
  const others = withTopics(request, fields, (item) => !fails(item));
  if (fields.request.every((field) => listOf(others, field).length === 0)) return failure(request);
  const failed = failure(withTopics(request, fields, fails));
  // A fetch that has an error to report does not wait for records.
  const served = await route.handle(api.key === fetch.key ? { ...others, maxWaitMs: 0 } : others, context);
  if (typeof failed === "symbol") return failed;
  if (typeof served === "symbol") return served;
  return { ...served, [fields.response]: [...listOf(served, fields.response), ...listOf(failed, fields.response)] };
}

/** Clients take a top-level error for one about their fetch session, so any other goes to the partitions. */
export function fetchError({ topics }: Decoded<typeof fetch.request>, code: ErrorCode): Reply<Api> {
  const responses = topics.map(({ topic, topicId, partitions }) => ({
    topic,
    topicId,
    partitions: partitions.map(({ partition }) => ({
      partitionIndex: partition,
      errorCode: code,
      highWatermark: -1,
      records: [],
    })),
  }));
  return { errorCode: FETCH_SESSION_ERRORS.has(code) ? code : ErrorCode.NONE, responses };
}
