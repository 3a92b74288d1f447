import { ErrorCode } from "../../../protocol/error-codes.ts";
import { fits } from "../../record-codec.ts";
import { MemberEpoch, type ConsumerHeartbeat, type GroupRefusal } from "./types.ts";

/** The coordinator sorts, indexes and stores a subscription in one turn of the event loop. */
export const SUBSCRIBED_NAMES_MAX = 10_000;

/** Checks a heartbeat by itself. Source: GroupCoordinatorService.throwIfConsumerGroupHeartbeatRequestIsInvalid. */
export function heartbeatProblem(request: ConsumerHeartbeat, assignors: readonly string[]): GroupRefusal | undefined {
  const message = invalidField(request);
  if (message !== undefined) return { error: ErrorCode.INVALID_REQUEST, message };
  if (request.assignor === null || assignors.includes(request.assignor)) return undefined;
  return {
    error: ErrorCode.UNSUPPORTED_ASSIGNOR,
    message: `There is no assignor ${request.assignor}. Set group.remote.assignor to one of: ${assignors.join(", ")}.`,
  };
}

function invalidField(request: ConsumerHeartbeat): string | undefined {
  const { groupId, memberId, instanceId, rackId, memberEpoch } = request;
  for (const [name, value] of [
    ["MemberId", memberId],
    ["GroupId", groupId],
    ["InstanceId", instanceId],
    ["RackId", rackId],
  ] as const) {
    if (value?.trim() === "") return `${name} can't be empty.`;
    if (!fits(value)) return `${name} is too long to store.`;
  }
  const names = request.topicNames?.length ?? 0;
  if (names > SUBSCRIBED_NAMES_MAX)
    return (
      `The subscription names ${names} topics, but at most ${SUBSCRIBED_NAMES_MAX} are allowed. ` +
      "Subscribe with an RE2 pattern (SubscriptionPattern in Java), or set group.protocol=classic."
    );
  if (memberEpoch < MemberEpoch.away) return `MemberEpoch ${memberEpoch} is invalid.`;
  if (memberEpoch === MemberEpoch.away && instanceId === null)
    return "Only a member with an InstanceId can send epoch -2.";
  if (memberEpoch !== MemberEpoch.join) return undefined;
  if (request.rebalanceTimeoutMs === -1) return "A member that joins must send RebalanceTimeoutMs.";
  if (request.owned?.length !== 0) return "A member that joins must send an empty list of TopicPartitions.";
  if (request.topicNames === null && request.pattern === null)
    return "A member that joins must send SubscribedTopicNames or SubscribedTopicRegex.";
  return undefined;
}
