import { array, bool, int16, int32, list, long, message, string } from "../../../codec/notation.ts";
import { api } from "../api.ts";
import { DoubtTag } from "../extensions.ts";

export const writeTxnMarkersRequest = message(
  "WriteTxnMarkersRequest",
  { versions: "0-1", flexible: "1+" },
  {
    markers: array("0+", "WritableTxnMarker", {
      producerId: long("0+"),
      producerEpoch: int16("0+"),
      transactionResult: bool("0+"),
      topics: array("0+", "WritableTxnMarkerTopic", {
        name: string("0+"),
        partitionIndexes: list("0+", int32),
      }),
      coordinatorEpoch: int32("0+"),
      isDoubted: bool("1+", { tag: DoubtTag.isDoubted, default: false }),
    }),
  },
);

export const writeTxnMarkersResponse = message(
  "WriteTxnMarkersResponse",
  { versions: "0-1", flexible: "1+" },
  {
    markers: array("0+", "WritableTxnMarkerResult", {
      producerId: long("0+"),
      topics: array("0+", "WritableTxnMarkerTopicResult", {
        name: string("0+"),
        partitions: array("0+", "WritableTxnMarkerPartitionResult", {
          partitionIndex: int32("0+"),
          errorCode: int16("0+"),
        }),
      }),
    }),
  },
);

export const writeTxnMarkers = api({
  key: 27,
  name: "WriteTxnMarkers",
  request: writeTxnMarkersRequest,
  response: writeTxnMarkersResponse,
});
