import type { Input } from "../../../codec/schema.ts";
import type { Random } from "../../../host/random.ts";
import { compileRe2 } from "../../../lib/text/re2.ts";
import { randomUuid } from "../../../lib/bytes/uuid.ts";
import { idOf } from "../../coordinators/group/consumer/assignment.ts";
import {
  MemberEpoch,
  type ConsumerHeartbeatResult,
  type PatternMatch,
} from "../../coordinators/group/consumer/types.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import { isAuthorized, onGroup, onTopic, permits } from "../../network/authorizer.ts";
import { route, type RequestContext, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { consumerGroupHeartbeat } from "../../protocol/messages/consumer-group-heartbeat.ts";
import type { ProtocolSupport } from "../consumer-groups/protocol-support.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";

export interface ConsumerGroupHeartbeatServices {
  readonly groups: Pick<GroupCoordinator, "consumerHeartbeat" | "patternToMatch">;
  readonly metadata: MetadataCache;
  readonly topicIds: TopicIds;
  readonly support: Pick<ProtocolSupport, "problem">;
  readonly random: Random;
}

/** KIP-1082 */
const OWN_MEMBER_ID_FROM = 1;

/**
 * ConsumerGroupHeartbeat, versions 0 to 1 (KIP-848). A pattern is matched again when topics or ACLs have changed, and
 * matches only the topics that the sender may describe. Source: KafkaApis.handleConsumerGroupHeartbeat at 4.3.1.
 */
export function consumerGroupHeartbeatRoute(services: ConsumerGroupHeartbeatServices): Route {
  const { groups, metadata, topicIds, support, random } = services;
  return route(
    consumerGroupHeartbeat,
    ({ groupId }) => [onGroup("Read", groupId)],
    async (request, context) => {
      const { groupId, memberEpoch, subscribedTopicNames: topicNames, subscribedTopicRegex: pattern } = request;
      const { pace } = context;
      const isJoining = memberEpoch === MemberEpoch.join;
      for (const name of topicNames ?? []) {
        if (!permits(context, consumerGroupHeartbeat, onTopic("Describe", name)))
          return failed(ErrorCode.TOPIC_AUTHORIZATION_FAILED, null);
        if (pace.spend(1)) await pace.pause();
      }
      const problem = memberEpoch < 0 ? undefined : await support.problem(isJoining);
      if (problem !== undefined) return failed(ErrorCode.UNSUPPORTED_VERSION, problem);
      const needsId = isJoining && request.memberId === "" && context.apiVersion < OWN_MEMBER_ID_FROM;
      const memberId = needsId ? randomUuid(random) : request.memberId;
      const version = `${metadata.topicsVersion} ${context.authorizer.version}`;
      const unmatched = memberEpoch < 0 ? undefined : groups.patternToMatch({ groupId, memberId, pattern }, version);
      const match = unmatched === undefined ? undefined : await matchTopics(unmatched, version, context);
      if (typeof match === "string")
        return failed(
          ErrorCode.INVALID_REGULAR_EXPRESSION,
          `The subscription's pattern is not valid in RE2 syntax: ${match}`,
        );
      // Otherwise a member that joins right after its topic was created would wait for another heartbeat.
      if (isJoining)
        await topicIds.prefetch(
          [...(topicNames ?? []), ...(match?.topics ?? [])].filter((name) => metadata.hasTopic(name)),
        );
      const result = await groups.consumerHeartbeat(
        {
          groupId,
          memberId,
          memberEpoch,
          instanceId: request.instanceId,
          rackId: request.rackId,
          clientId: context.clientId ?? "",
          clientHost: `/${context.clientHost}`,
          rebalanceTimeoutMs: request.rebalanceTimeoutMs,
          connection: context.connectionNumber,
          topicNames,
          pattern,
          assignor: request.serverAssignor,
          owned: request.topicPartitions,
          match,
        },
        context,
      );
      return heartbeatResponseOf(result);
    },
  );

  /** Returns the problem if the pattern is invalid. */
  async function matchTopics(
    pattern: string,
    version: string,
    context: RequestContext,
  ): Promise<PatternMatch | string> {
    const compiled = compileRe2(pattern);
    if (typeof compiled === "string") return compiled;
    const topics = await context.pace.filter(metadata.topics, (name) => {
      context.pace.spend(compiled.costOf(name.length));
      return compiled.matches(name) && isAuthorized(context, onTopic("Describe", name));
    });
    return { pattern, version, topics: new Set(topics) };
  }
}

/** ShareGroupHeartbeat has the same response. */
export function heartbeatResponseOf(result: ConsumerHeartbeatResult): Input<typeof consumerGroupHeartbeat.response> {
  if ("error" in result) return failed(result.error, result.message);
  const { assignment } = result;
  return {
    errorCode: ErrorCode.NONE,
    memberId: result.memberId,
    memberEpoch: result.memberEpoch,
    heartbeatIntervalMs: result.heartbeatIntervalMs,
    assignment:
      assignment === undefined
        ? null
        : {
            topicPartitions: Array.from(assignment, ([topic, partitions]) => ({
              topicId: idOf(topic),
              partitions,
            })),
          },
  };
}

function failed(errorCode: ErrorCode, errorMessage: string | null): Input<typeof consumerGroupHeartbeat.response> {
  return { errorCode, errorMessage, memberEpoch: 0, heartbeatIntervalMs: 0 };
}
