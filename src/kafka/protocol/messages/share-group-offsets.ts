import { array, int16, int32, int64, list, message, string, text, uuid } from "../../../codec/notation.ts";
import { api } from "../api.ts";
import { ShareTag } from "../extensions.ts";
import { leaderEpoch, wantedOffset } from "../ids.ts";

/** The administration of a share group's start offsets. */
const DESCRIBE_VERSIONS = { versions: "0-1", flexible: "0+" } as const;
const CHANGE_VERSIONS = { versions: "0", flexible: "0+" } as const;

/** The `storedStartOffset` of a broker that does not fit start offsets to the log. */
export const SAME_AS_START_OFFSET = -2;

const throttleTimeMs = int32("0+", { default: 0 });
const outcome = { errorCode: int16("0+"), errorMessage: text("0+", { nullable: "0+", default: null }) };
const topic = { topicName: string("0+"), topicId: uuid("0+") };

export const describeShareGroupOffsets = api({
  key: 90,
  name: "DescribeShareGroupOffsets",
  request: message("DescribeShareGroupOffsetsRequest", DESCRIBE_VERSIONS, {
    groups: array("0+", "DescribeShareGroupOffsetsRequestGroup", {
      groupId: string("0+"),
      topics: array(
        "0+",
        "DescribeShareGroupOffsetsRequestTopic",
        { topicName: string("0+"), partitions: list("0+", int32) },
        { nullable: "0+" },
      ),
    }),
  }),
  response: message("DescribeShareGroupOffsetsResponse", DESCRIBE_VERSIONS, {
    throttleTimeMs,
    groups: array("0+", "DescribeShareGroupOffsetsResponseGroup", {
      groupId: string("0+"),
      topics: array("0+", "DescribeShareGroupOffsetsResponseTopic", {
        ...topic,
        partitions: array("0+", "DescribeShareGroupOffsetsResponsePartition", {
          partitionIndex: int32("0+"),
          startOffset: wantedOffset("0+"),
          leaderEpoch: leaderEpoch("0+"),
          lag: int64("1+", { default: -1 }),
          ...outcome,
          redeliveries: int64("0+", { tag: ShareTag.redeliveries, default: -1 }),
          dropped: int64("0+", { tag: ShareTag.dropped, default: -1 }),
          deadLetters: int64("0+", { tag: ShareTag.deadLetters, default: -1 }),
          storedStartOffset: int64("0+", { tag: ShareTag.storedStartOffset, default: SAME_AS_START_OFFSET }),
        }),
      }),
      ...outcome,
    }),
  }),
});

export const alterShareGroupOffsets = api({
  key: 91,
  name: "AlterShareGroupOffsets",
  request: message("AlterShareGroupOffsetsRequest", CHANGE_VERSIONS, {
    groupId: string("0+"),
    topics: array("0+", "AlterShareGroupOffsetsRequestTopic", {
      topicName: string("0+"),
      partitions: array("0+", "AlterShareGroupOffsetsRequestPartition", {
        partitionIndex: int32("0+"),
        startOffset: wantedOffset("0+"),
      }),
    }),
  }),
  response: message("AlterShareGroupOffsetsResponse", CHANGE_VERSIONS, {
    throttleTimeMs,
    ...outcome,
    responses: array("0+", "AlterShareGroupOffsetsResponseTopic", {
      ...topic,
      partitions: array("0+", "AlterShareGroupOffsetsResponsePartition", { partitionIndex: int32("0+"), ...outcome }),
    }),
  }),
});

export const deleteShareGroupOffsets = api({
  key: 92,
  name: "DeleteShareGroupOffsets",
  request: message("DeleteShareGroupOffsetsRequest", CHANGE_VERSIONS, {
    groupId: string("0+"),
    topics: array("0+", "DeleteShareGroupOffsetsRequestTopic", { topicName: string("0+") }),
  }),
  response: message("DeleteShareGroupOffsetsResponse", CHANGE_VERSIONS, {
    throttleTimeMs,
    ...outcome,
    responses: array("0+", "DeleteShareGroupOffsetsResponseTopic", { ...topic, ...outcome }),
  }),
});
