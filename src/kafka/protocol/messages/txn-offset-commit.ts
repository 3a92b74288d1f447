import { array, int16, int32, long, message, string } from "../../../codec/notation.ts";
import { api } from "../api.ts";
import { leaderEpoch } from "../ids.ts";

export const txnOffsetCommitRequest = message(
  "TxnOffsetCommitRequest",
  { versions: "0-4", flexible: "3+" },
  {
    transactionalId: string("0+"),
    groupId: string("0+"),
    producerId: long("0+"),
    producerEpoch: int16("0+"),
    generationId: int32("3+", { default: -1 }),
    memberId: string("3+", { default: "" }),
    groupInstanceId: string("3+", { nullable: "3+", default: null }),
    topics: array("0+", "TxnOffsetCommitRequestTopic", {
      name: string("0+"),
      partitions: array("0+", "TxnOffsetCommitRequestPartition", {
        partitionIndex: int32("0+"),
        committedOffset: long("0+"),
        committedLeaderEpoch: leaderEpoch("2+", { default: -1 }),
        committedMetadata: string("0+", { nullable: "0+" }),
      }),
    }),
  },
);

export const txnOffsetCommitResponse = message(
  "TxnOffsetCommitResponse",
  { versions: "0-4", flexible: "3+" },
  {
    throttleTimeMs: int32("0+", { default: 0 }),
    topics: array("0+", "TxnOffsetCommitResponseTopic", {
      name: string("0+"),
      partitions: array("0+", "TxnOffsetCommitResponsePartition", {
        partitionIndex: int32("0+"),
        errorCode: int16("0+"),
      }),
    }),
  },
);

export const txnOffsetCommit = api({
  key: 28,
  name: "TxnOffsetCommit",
  request: txnOffsetCommitRequest,
  response: txnOffsetCommitResponse,
});
