import { array, bool, int16, int32, list, message, string, struct, text, uuid } from "../../../codec/notation.ts";
import { api } from "../api.ts";

/** The membership of share groups (KIP-932). Kafka withdrew version 0 of both APIs. */
const VERSIONS = { versions: "1", flexible: "0+" } as const;

const orNull = { nullable: "0+", default: null } as const;
const outcome = { errorCode: int16("0+"), errorMessage: text("0+", orNull) };

/** A field that is null has not changed since the member's last heartbeat. */
export const shareGroupHeartbeat = api({
  key: 76,
  name: "ShareGroupHeartbeat",
  request: message("ShareGroupHeartbeatRequest", VERSIONS, {
    groupId: string("0+"),
    memberId: string("0+"),
    memberEpoch: int32("0+"),
    rackId: string("0+", orNull),
    subscribedTopicNames: list("0+", string, orNull),
  }),
  response: message("ShareGroupHeartbeatResponse", VERSIONS, {
    throttleTimeMs: int32("0+", { default: 0 }),
    ...outcome,
    memberId: string("0+", orNull),
    memberEpoch: int32("0+"),
    heartbeatIntervalMs: int32("0+"),
    assignment: struct(
      "0+",
      "Assignment",
      { topicPartitions: array("0+", "TopicPartitions", { topicId: uuid("0+"), partitions: list("0+", int32) }) },
      orNull,
    ),
  }),
});

export const shareGroupDescribe = api({
  key: 77,
  name: "ShareGroupDescribe",
  request: message("ShareGroupDescribeRequest", VERSIONS, {
    groupIds: list("0+", string),
    includeAuthorizedOperations: bool("0+"),
  }),
  response: message("ShareGroupDescribeResponse", VERSIONS, {
    throttleTimeMs: int32("0+", { default: 0 }),
    groups: array("0+", "DescribedGroup", {
      ...outcome,
      groupId: string("0+"),
      groupState: string("0+"),
      groupEpoch: int32("0+"),
      assignmentEpoch: int32("0+"),
      assignorName: string("0+"),
      members: array("0+", "Member", {
        memberId: string("0+"),
        rackId: string("0+", orNull),
        memberEpoch: int32("0+"),
        clientId: string("0+"),
        clientHost: string("0+"),
        subscribedTopicNames: list("0+", string),
        assignment: struct("0+", "Assignment", {
          topicPartitions: array("0+", "TopicPartitions", {
            topicId: uuid("0+"),
            topicName: string("0+"),
            partitions: list("0+", int32),
          }),
        }),
      }),
      authorizedOperations: int32("0+", { default: -2147483648 }),
    }),
  }),
});
