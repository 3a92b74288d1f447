import { array, bool, int16, int32, list, message, string, struct, uuid } from "../../../codec/notation.ts";
import { api } from "../api.ts";
import { brokerId, leaderEpoch } from "../ids.ts";

const cursor = struct(
  "0+",
  "Cursor",
  { topicName: string("0+"), partitionIndex: int32("0+") },
  { nullable: "0+", default: null },
);

export const describeTopicPartitions = api({
  key: 75,
  name: "DescribeTopicPartitions",
  request: message(
    "DescribeTopicPartitionsRequest",
    { versions: "0", flexible: "0+" },
    {
      topics: array("0+", "TopicRequest", { name: string("0+") }),
      responsePartitionLimit: int32("0+", { default: 2000 }),
      cursor,
    },
  ),
  response: message(
    "DescribeTopicPartitionsResponse",
    { versions: "0", flexible: "0+" },
    {
      throttleTimeMs: int32("0+", { default: 0 }),
      topics: array("0+", "DescribeTopicPartitionsResponseTopic", {
        errorCode: int16("0+"),
        name: string("0+", { nullable: "0+" }),
        topicId: uuid("0+"),
        isInternal: bool("0+", { default: false }),
        partitions: array("0+", "DescribeTopicPartitionsResponsePartition", {
          errorCode: int16("0+"),
          partitionIndex: int32("0+"),
          leaderId: brokerId("0+"),
          leaderEpoch: leaderEpoch("0+", { default: -1 }),
          replicaNodes: list("0+", brokerId),
          isrNodes: list("0+", brokerId),
          eligibleLeaderReplicas: list("0+", brokerId, { nullable: "0+", default: null }),
          lastKnownElr: list("0+", brokerId, { nullable: "0+", default: null }),
          offlineReplicas: list("0+", brokerId, { default: [] }),
        }),
        topicAuthorizedOperations: int32("0+", { default: -2147483648 }),
      }),
      nextCursor: cursor,
    },
  ),
});
