import { array, bool, bytes, int16, int32, int64, int8, list, message, string, text } from "../../../codec/notation.ts";
import { api } from "../api.ts";
import { ConnectionTag, LossTag, RefusalTag } from "../extensions.ts";
import { brokerId } from "../ids.ts";

export const describeClusterRequest = message(
  "DescribeClusterRequest",
  { versions: "0-2", flexible: "0+" },
  {
    includeClusterAuthorizedOperations: bool("0+"),
    endpointType: int8("1+", { default: 1 }),
    includeFencedBrokers: bool("2+", { default: false }),
    wantsRefusals: bool("0+", { tag: RefusalTag.wanted, default: false }),
    lossTopics: list("0+", string, { tag: LossTag.lossTopics }),
    connectedUsers: list("0+", string, { tag: ConnectionTag.users }),
  },
);

export const describeClusterResponse = message(
  "DescribeClusterResponse",
  { versions: "0-2", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: text("0+", { nullable: "0+", default: null }),
    endpointType: int8("1+", { default: 1 }),
    clusterId: string("0+"),
    controllerId: brokerId("0+", { default: -1 }),
    brokers: array("0+", "DescribeClusterBroker", {
      brokerId: brokerId("0+"),
      host: string("0+"),
      port: int32("0+"),
      rack: string("0+", { nullable: "0+", default: null }),
      isFenced: bool("2+", { default: false }),
    }),
    clusterAuthorizedOperations: int32("0+", { default: -2147483648 }),
    refusals: array(
      "0+",
      "Refusal",
      {
        code: int16("0+"),
        stage: int8("0+"),
        topic: string("0+"),
        transactionalId: string("0+"),
        clientId: string("0+"),
        clientHost: string("0+"),
        principal: string("0+"),
        detail: string("0+"),
        count: int64("0+"),
        firstAgeMs: int64("0+"),
        lastAgeMs: int64("0+"),
        runMs: int64("0+"),
        fencings: int64("0+"),
      },
      { tag: RefusalTag.refusals },
    ),
    keepsRefusals: bool("0+", { tag: RefusalTag.keepsRefusals, default: false }),
    keepsLosses: bool("0+", { tag: LossTag.keepsLosses, default: false }),
    topicLosses: array(
      "0+",
      "TopicLosses",
      {
        topic: string("0+"),
        createdMs: int64("0+"),
        records: array("0+", "PartitionLosses", { partition: int32("0+"), record: bytes("0+") }),
        deleted: list("0+", bytes),
      },
      { tag: LossTag.topicLosses },
    ),
    fastestRecords: int64("0+", { tag: LossTag.fastestRecords, default: 0 }),
    ratesSinceMs: int64("0+", { tag: LossTag.ratesSinceMs, default: 0 }),
    connections: array(
      "0+",
      "UserConnection",
      { user: string("0+"), clientHost: string("0+"), clientId: string("0+") },
      { tag: ConnectionTag.connections },
    ),
    listsConnections: bool("0+", { tag: ConnectionTag.listsConnections, default: false }),
  },
);

export const describeCluster = api({
  key: 60,
  name: "DescribeCluster",
  request: describeClusterRequest,
  response: describeClusterResponse,
});
