import { ZERO_UUID } from "../../../codec/model.ts";
import { array, int16, int32, long, message, string, uuid } from "../../../codec/notation.ts";
import { api } from "../api.ts";
import { leaderEpoch } from "../ids.ts";

export const offsetCommitRequest = message(
  "OffsetCommitRequest",
  { versions: "0-10", flexible: "8+" },
  {
    groupId: string("0+"),
    generationIdOrMemberEpoch: int32("1+", { default: -1 }),
    memberId: string("1+", { default: "" }),
    groupInstanceId: string("7+", { nullable: "7+", default: null }),
    retentionTimeMs: long("2-4", { default: -1 }),
    topics: array("0+", "OffsetCommitRequestTopic", {
      name: string("0-9"),
      topicId: uuid("10+", { default: ZERO_UUID }),
      partitions: array("0+", "OffsetCommitRequestPartition", {
        partitionIndex: int32("0+"),
        committedOffset: long("0+"),
        committedLeaderEpoch: leaderEpoch("6+", { default: -1 }),
        commitTimestamp: long("1", { default: -1 }),
        committedMetadata: string("0+", { nullable: "0+" }),
      }),
    }),
  },
);

export const offsetCommitResponse = message(
  "OffsetCommitResponse",
  { versions: "0-10", flexible: "8+" },
  {
    throttleTimeMs: int32("3+", { default: 0 }),
    topics: array("0+", "OffsetCommitResponseTopic", {
      name: string("0-9"),
      topicId: uuid("10+", { default: ZERO_UUID }),
      partitions: array("0+", "OffsetCommitResponsePartition", {
        partitionIndex: int32("0+"),
        errorCode: int16("0+"),
      }),
    }),
  },
);

export const offsetCommit = api({
  key: 8,
  negotiatedMax: 9,
  name: "OffsetCommit",
  request: offsetCommitRequest,
  response: offsetCommitResponse,
});
