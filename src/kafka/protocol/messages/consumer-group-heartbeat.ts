import { array, int16, int32, list, message, string, struct, text, uuid } from "../../../codec/notation.ts";
import { api } from "../api.ts";

const topicPartitions = { topicId: uuid("0+"), partitions: list("0+", int32) };

/** A field that is null or -1 has not changed since the member's last heartbeat. */
export const consumerGroupHeartbeatRequest = message(
  "ConsumerGroupHeartbeatRequest",
  { versions: "0-1", flexible: "0+" },
  {
    groupId: string("0+"),
    memberId: string("0+"),
    memberEpoch: int32("0+"),
    instanceId: string("0+", { nullable: "0+", default: null }),
    rackId: string("0+", { nullable: "0+", default: null }),
    rebalanceTimeoutMs: int32("0+", { default: -1 }),
    subscribedTopicNames: list("0+", string, { nullable: "0+", default: null }),
    subscribedTopicRegex: string("1+", { nullable: "1+", default: null }),
    serverAssignor: string("0+", { nullable: "0+", default: null }),
    topicPartitions: array("0+", "TopicPartitions", topicPartitions, { nullable: "0+", default: null }),
  },
);

export const consumerGroupHeartbeatResponse = message(
  "ConsumerGroupHeartbeatResponse",
  { versions: "0-1", flexible: "0+" },
  {
    throttleTimeMs: int32("0+", { default: 0 }),
    errorCode: int16("0+"),
    errorMessage: text("0+", { nullable: "0+", default: null }),
    memberId: string("0+", { nullable: "0+", default: null }),
    memberEpoch: int32("0+"),
    heartbeatIntervalMs: int32("0+"),
    assignment: struct(
      "0+",
      "Assignment",
      { topicPartitions: array("0+", "TopicPartitions", topicPartitions) },
      { nullable: "0+", default: null },
    ),
  },
);

export const consumerGroupHeartbeat = api({
  key: 68,
  name: "ConsumerGroupHeartbeat",
  request: consumerGroupHeartbeatRequest,
  response: consumerGroupHeartbeatResponse,
});
