import { array, bool, int16, int32, int8, list, message, string, struct, text, uuid } from "../../../codec/notation.ts";
import { api } from "../api.ts";

/** The protocol that a member of a consumer group speaks. */
export const MemberType = { unknown: -1, classic: 0, consumer: 1 } as const;

const assignment = struct("0+", "Assignment", {
  topicPartitions: array("0+", "TopicPartitions", {
    topicId: uuid("0+"),
    topicName: string("0+"),
    partitions: list("0+", int32),
  }),
});

export const consumerGroupDescribeRequest = message(
  "ConsumerGroupDescribeRequest",
  { versions: "0-1", flexible: "0+" },
  {
    groupIds: list("0+", string),
    includeAuthorizedOperations: bool("0+"),
  },
);

export const consumerGroupDescribeResponse = message(
  "ConsumerGroupDescribeResponse",
  { versions: "0-1", flexible: "0+" },
  {
    throttleTimeMs: int32("0+", { default: 0 }),
    groups: array("0+", "DescribedGroup", {
      errorCode: int16("0+"),
      errorMessage: text("0+", { nullable: "0+", default: null }),
      groupId: string("0+"),
      groupState: string("0+"),
      groupEpoch: int32("0+"),
      assignmentEpoch: int32("0+"),
      assignorName: string("0+"),
      members: array("0+", "Member", {
        memberId: string("0+"),
        instanceId: string("0+", { nullable: "0+", default: null }),
        rackId: string("0+", { nullable: "0+", default: null }),
        memberEpoch: int32("0+"),
        clientId: string("0+"),
        clientHost: string("0+"),
        subscribedTopicNames: list("0+", string),
        subscribedTopicRegex: string("0+", { nullable: "0+", default: null }),
        assignment,
        targetAssignment: assignment,
        memberType: int8("1+", { default: MemberType.unknown }),
      }),
      authorizedOperations: int32("0+", { default: -2147483648 }),
    }),
  },
);

export const consumerGroupDescribe = api({
  key: 69,
  name: "ConsumerGroupDescribe",
  request: consumerGroupDescribeRequest,
  response: consumerGroupDescribeResponse,
});
