import { array, bool, int16, int32, int64, int8, message, string, text, uuid } from "../../../codec/notation.ts";
import { api } from "../api.ts";
import { ShareTag } from "../extensions.ts";
import { leaderEpoch, offset } from "../ids.ts";

/** A partition's leader reads and writes a share group's state at the group's coordinator. See `share-state.ts`. */
const READ_VERSIONS = { versions: "0", flexible: "0+" } as const;
const WRITE_VERSIONS = { versions: "0-1", flexible: "0+" } as const;

const result = {
  partition: int32("0+"),
  errorCode: int16("0+"),
  errorMessage: text("0+", { nullable: "0+", default: null }),
};
const stateBatches = array("0+", "StateBatch", {
  firstOffset: offset("0+"),
  lastOffset: offset("0+"),
  deliveryState: int8("0+"),
  deliveryCount: int16("0+"),
  awaitedLetter: int8("0+", { tag: ShareTag.awaitedLetter, default: 0 }),
});
const redeliveries = int64("0+", { tag: ShareTag.redeliveries, default: 0 });
const dropped = int64("0+", { tag: ShareTag.dropped, default: 0 });
const deadLetters = int64("0+", { tag: ShareTag.deadLetters, default: 0 });
const isRelayed = bool("0+", { tag: ShareTag.isRelayed, default: false });
const epochStarts = array(
  "0+",
  "EpochStart",
  { epoch: leaderEpoch("0+"), startOffset: offset("0+") },
  { tag: ShareTag.epochStarts },
);

export const readShareGroupState = api({
  key: 84,
  name: "ReadShareGroupState",
  request: message("ReadShareGroupStateRequest", READ_VERSIONS, {
    groupId: string("0+"),
    topics: array("0+", "ReadStateData", {
      topicId: uuid("0+"),
      partitions: array("0+", "PartitionData", { partition: int32("0+"), leaderEpoch: leaderEpoch("0+") }),
    }),
    isRelayed,
  }),
  response: message("ReadShareGroupStateResponse", READ_VERSIONS, {
    results: array("0+", "ReadStateResult", {
      topicId: uuid("0+"),
      partitions: array("0+", "PartitionResult", {
        ...result,
        stateEpoch: int32("0+"),
        startOffset: offset("0+"),
        stateBatches,
        redeliveries,
        leaderEpoch: leaderEpoch("0+", { tag: ShareTag.leaderEpoch, default: -1 }),
        epochStarts,
        dropped,
        deadLetters,
      }),
    }),
  }),
});

export const writeShareGroupState = api({
  key: 85,
  name: "WriteShareGroupState",
  request: message("WriteShareGroupStateRequest", WRITE_VERSIONS, {
    groupId: string("0+"),
    topics: array("0+", "WriteStateData", {
      topicId: uuid("0+"),
      partitions: array("0+", "PartitionData", {
        partition: int32("0+"),
        stateEpoch: int32("0+"),
        leaderEpoch: leaderEpoch("0+"),
        startOffset: offset("0+"),
        deliveryCompleteCount: int32("1+", { default: -1 }),
        stateBatches,
        redeliveries,
        nextStateEpoch: int32("0+", { tag: ShareTag.nextStateEpoch, default: -1 }),
        epochStarts,
        dropped,
        deadLetters,
      }),
    }),
    isRelayed,
  }),
  response: message("WriteShareGroupStateResponse", WRITE_VERSIONS, {
    results: array("0+", "WriteStateResult", {
      topicId: uuid("0+"),
      partitions: array("0+", "PartitionResult", result),
    }),
  }),
});
