import {
  array,
  int16,
  int32,
  int64,
  int8,
  bool,
  message,
  string,
  text,
  uint16,
  uuid,
} from "../../../codec/notation.ts";
import { api } from "../api.ts";

/** What administers Apache's KRaft controllers, from Kafka 3.9 on. Odradek sends these and does not serve them. */

const only = (version: number) => ({ versions: String(version), flexible: "0+" });

const outcome = { errorCode: int16("0+"), errorMessage: text("0+", { nullable: "0+" }) };
const throttledOutcome = { throttleTimeMs: int32("0+"), ...outcome };
const listeners = array("0+", "Listener", { name: string("0+"), host: string("0+"), port: uint16("0+") });
const replicas = array("0+", "ReplicaState", {
  replicaId: int32("0+"),
  replicaDirectoryId: uuid("0+"),
  logEndOffset: int64("0+"),
  lastFetchTimestamp: int64("0+"),
  lastCaughtUpTimestamp: int64("0+"),
});

export const describeQuorum = api({
  key: 55,
  name: "DescribeQuorum",
  request: message("DescribeQuorumRequest", only(2), {
    topics: array("0+", "TopicData", {
      topicName: string("0+"),
      partitions: array("0+", "PartitionData", { partitionIndex: int32("0+") }),
    }),
  }),
  response: message("DescribeQuorumResponse", only(2), {
    ...outcome,
    topics: array("0+", "TopicData", {
      topicName: string("0+"),
      partitions: array("0+", "PartitionData", {
        partitionIndex: int32("0+"),
        ...outcome,
        leaderId: int32("0+"),
        leaderEpoch: int32("0+"),
        highWatermark: int64("0+"),
        currentVoters: replicas,
        observers: replicas,
      }),
    }),
    nodes: array("0+", "Node", { nodeId: int32("0+"), listeners }),
  }),
});

export const updateFeatures = api({
  key: 57,
  name: "UpdateFeatures",
  request: message("UpdateFeaturesRequest", only(1), {
    timeoutMs: int32("0+"),
    featureUpdates: array("0+", "FeatureUpdateKey", {
      feature: string("0+"),
      maxVersionLevel: int16("0+"),
      /** 1 is an upgrade. */
      upgradeType: int8("0+", { default: 1 }),
    }),
    validateOnly: bool("0+", { default: false }),
  }),
  response: message("UpdateFeaturesResponse", only(1), {
    ...throttledOutcome,
    results: array("0+", "UpdatableFeatureResult", { feature: string("0+"), ...outcome }),
  }),
});

export const unregisterBroker = api({
  key: 64,
  name: "UnregisterBroker",
  request: message("UnregisterBrokerRequest", only(0), { brokerId: int32("0+") }),
  response: message("UnregisterBrokerResponse", only(0), throttledOutcome),
});

/** From Kafka 4.4 on. */
export const unregisterController = api({
  key: 94,
  name: "UnregisterController",
  request: message("UnregisterControllerRequest", only(0), { controllerId: int32("0+") }),
  response: message("UnregisterControllerResponse", only(0), throttledOutcome),
});

const clusterId = string("0+", { nullable: "0+" });
const voter = { voterId: int32("0+"), voterDirectoryId: uuid("0+") };

export const addRaftVoter = api({
  key: 80,
  name: "AddRaftVoter",
  request: message("AddRaftVoterRequest", only(0), { clusterId, timeoutMs: int32("0+"), ...voter, listeners }),
  response: message("AddRaftVoterResponse", only(0), throttledOutcome),
});

export const removeRaftVoter = api({
  key: 81,
  name: "RemoveRaftVoter",
  request: message("RemoveRaftVoterRequest", only(0), { clusterId, ...voter }),
  response: message("RemoveRaftVoterResponse", only(0), throttledOutcome),
});
