import { array, bool, bytes, int16, int32, int8, list, message, string, text } from "../../../codec/notation.ts";
import { api } from "../api.ts";
import { ConditionTag, EpochTag, LossTag } from "../extensions.ts";

export const electLeadersRequest = message(
  "ElectLeadersRequest",
  { versions: "0-2", flexible: "2+" },
  {
    electionType: int8("1+"),
    topicPartitions: array(
      "0+",
      "TopicPartitions",
      {
        topic: string("0+"),
        partitions: list("0+", int32),
        sourceEpoch: int32("2+", { tag: EpochTag.sourceEpoch, default: 0 }),
      },
      { nullable: "0+" },
    ),
    timeoutMs: int32("0+", { default: 60000 }),
    raisesEpochs: bool("2+", { tag: EpochTag.raisesEpochs, default: false }),
    lossOrders: array(
      "2+",
      "LossOrder",
      {
        topic: string("2+"),
        partition: int32("2+"),
        record: bytes("2+"),
        leader: int32("2+"),
        replicas: list("2+", int32),
      },
      { tag: LossTag.lossOrders },
    ),
  },
);

export const electLeadersResponse = message(
  "ElectLeadersResponse",
  { versions: "0-2", flexible: "2+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("1+"),
    replicaElectionResults: array("0+", "ReplicaElectionResult", {
      topic: string("0+"),
      partitionResult: array("0+", "PartitionResult", {
        partitionId: int32("0+"),
        errorCode: int16("0+"),
        errorMessage: text("0+", { nullable: "0+" }),
      }),
    }),
    raisesEpochs: bool("2+", { tag: EpochTag.raisesEpochs, default: false }),
    keepsLosses: bool("2+", { tag: LossTag.keepsLosses, default: false }),
    checksConditions: bool("2+", { tag: ConditionTag.checksConditions, default: false }),
  },
);

export const electLeaders = api({
  key: 43,
  name: "ElectLeaders",
  request: electLeadersRequest,
  response: electLeadersResponse,
});
