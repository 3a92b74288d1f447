import {
  array,
  bool,
  int16,
  int32,
  int8,
  list,
  message,
  records,
  string,
  struct,
  text,
  uuid,
} from "../../../codec/notation.ts";
import { api } from "../api.ts";
import { brokerId, leaderEpoch, offset, wantedOffset } from "../ids.ts";

/** The requests of a share session (KIP-932). Kafka withdrew version 0 of both APIs. */
const VERSIONS = { versions: "1-2", flexible: "0+" } as const;

/** `gap`: the offset has no record for the application. `renew` restarts the lock, and needs version 2. */
export const AcknowledgeType = { gap: 0, accept: 1, release: 2, reject: 3, renew: 4 } as const;

/** With `batchOptimized`, the broker may exceed `maxRecords` to finish a batch. */
export const AcquireMode = { batchOptimized: 0, recordLimit: 1 } as const;

export const ShareSessionEpoch = { open: 0, close: -1 } as const;

export function nextShareSessionEpoch(epoch: number): number {
  return epoch === 0x7fff_ffff ? 1 : epoch + 1;
}

const orNull = { nullable: "0+", default: null } as const;
const outcome = { errorCode: int16("0+"), errorMessage: text("0+", orNull) };
const session = {
  groupId: string("0+", orNull),
  memberId: string("0+", { nullable: "0+" }),
  shareSessionEpoch: int32("0+"),
};
const acknowledgedPartition = {
  partitionIndex: int32("0+"),
  acknowledgementBatches: array("0+", "AcknowledgementBatch", {
    firstOffset: wantedOffset("0+"),
    lastOffset: wantedOffset("0+"),
    /** One type for the whole batch, or one for each offset. */
    acknowledgeTypes: list("0+", int8),
  }),
};
const currentLeader = struct("0+", "LeaderIdAndEpoch", { leaderId: brokerId("0+"), leaderEpoch: leaderEpoch("0+") });
const nodeEndpoints = array("0+", "NodeEndpoint", {
  nodeId: brokerId("0+"),
  host: string("0+"),
  port: int32("0+"),
  rack: string("0+", orNull),
});

export const shareFetch = api({
  key: 78,
  name: "ShareFetch",
  request: message("ShareFetchRequest", VERSIONS, {
    ...session,
    maxWaitMs: int32("0+"),
    minBytes: int32("0+"),
    maxBytes: int32("0+", { default: 0x7fff_ffff }),
    maxRecords: int32("1+"),
    batchSize: int32("1+"),
    shareAcquireMode: int8("2+", { default: AcquireMode.batchOptimized }),
    isRenewAck: bool("2+", { default: false }),
    topics: array("0+", "FetchTopic", {
      topicId: uuid("0+"),
      partitions: array("0+", "FetchPartition", acknowledgedPartition),
    }),
    forgottenTopicsData: array("0+", "ForgottenTopic", { topicId: uuid("0+"), partitions: list("0+", int32) }),
  }),
  response: message("ShareFetchResponse", VERSIONS, {
    throttleTimeMs: int32("0+", { default: 0 }),
    ...outcome,
    acquisitionLockTimeoutMs: int32("1+", { default: 0 }),
    responses: array("0+", "ShareFetchableTopicResponse", {
      topicId: uuid("0+"),
      partitions: array("0+", "PartitionData", {
        partitionIndex: int32("0+"),
        ...outcome,
        acknowledgeErrorCode: int16("0+"),
        acknowledgeErrorMessage: text("0+", orNull),
        currentLeader,
        records: records("0+"),
        acquiredRecords: array("0+", "AcquiredRecords", {
          firstOffset: offset("0+"),
          lastOffset: offset("0+"),
          deliveryCount: int16("0+"),
        }),
      }),
    }),
    nodeEndpoints,
  }),
});

export const shareAcknowledge = api({
  key: 79,
  name: "ShareAcknowledge",
  request: message("ShareAcknowledgeRequest", VERSIONS, {
    ...session,
    isRenewAck: bool("2+", { default: false }),
    topics: array("0+", "AcknowledgeTopic", {
      topicId: uuid("0+"),
      partitions: array("0+", "AcknowledgePartition", acknowledgedPartition),
    }),
  }),
  response: message("ShareAcknowledgeResponse", VERSIONS, {
    throttleTimeMs: int32("0+", { default: 0 }),
    ...outcome,
    acquisitionLockTimeoutMs: int32("2+", { default: 0 }),
    responses: array("0+", "ShareAcknowledgeTopicResponse", {
      topicId: uuid("0+"),
      partitions: array("0+", "PartitionData", { partitionIndex: int32("0+"), ...outcome, currentLeader }),
    }),
    nodeEndpoints,
  }),
});
