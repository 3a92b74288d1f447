import { array, int16, int32, int64, list, message, string, text, timestamp } from "../../../codec/notation.ts";
import { api } from "../api.ts";

export const describeProducersRequest = message(
  "DescribeProducersRequest",
  { versions: "0", flexible: "0+" },
  {
    topics: array("0+", "TopicRequest", {
      name: string("0+"),
      partitionIndexes: list("0+", int32),
    }),
  },
);

export const describeProducersResponse = message(
  "DescribeProducersResponse",
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32("0+", { default: 0 }),
    topics: array("0+", "TopicResponse", {
      name: string("0+"),
      partitions: array("0+", "PartitionResponse", {
        partitionIndex: int32("0+"),
        errorCode: int16("0+"),
        errorMessage: text("0+", { nullable: "0+", default: null }),
        activeProducers: array("0+", "ProducerState", {
          producerId: int64("0+"),
          producerEpoch: int32("0+"),
          lastSequence: int32("0+", { default: -1 }),
          lastTimestamp: timestamp("0+", { default: -1 }),
          coordinatorEpoch: int32("0+"),
          currentTxnStartOffset: int64("0+", { default: -1 }),
        }),
      }),
    }),
  },
);

export const describeProducers = api({
  key: 61,
  name: "DescribeProducers",
  request: describeProducersRequest,
  response: describeProducersResponse,
});
