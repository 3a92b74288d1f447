import {
  array,
  bool,
  int16,
  int32,
  int64,
  int8,
  list,
  message,
  string,
  struct,
  text,
  uint16,
} from "../../../codec/notation.ts";
import { api } from "../api.ts";

/** The first request of a member of a streams group (KIP-1071). Brokers only refuse it. */

const orNull = { nullable: "0+", default: null } as const;
const member = { groupId: string("0+"), memberId: string("0+"), memberEpoch: int32("0+") };
const outcome = {
  throttleTimeMs: int32("0+", { default: 0 }),
  errorCode: int16("0+"),
  errorMessage: text("0+", orNull),
};

const keyValue = { key: string("0+"), value: string("0+") };
const endpoint = { host: string("0+"), port: uint16("0+") };
const topicInfos = array("0+", "TopicInfo", {
  name: string("0+"),
  partitions: int32("0+"),
  replicationFactor: int16("0+"),
  topicConfigs: array("0+", "KeyValue", keyValue),
});
const taskIds = array("0+", "TaskIds", { subtopologyId: string("0+"), partitions: list("0+", int32) }, orNull);
const tasks = { activeTasks: taskIds, standbyTasks: taskIds, warmupTasks: taskIds };
const taskOffsets = array(
  "0+",
  "TaskOffset",
  { subtopologyId: string("0+"), partition: int32("0+"), offset: int64("0+") },
  orNull,
);
const topicPartitions = array("0+", "TopicPartition", { topic: string("0+"), partitions: list("0+", int32) });

export const streamsGroupHeartbeat = api({
  key: 88,
  name: "StreamsGroupHeartbeat",
  request: message(
    "StreamsGroupHeartbeatRequest",
    { versions: "0-1", flexible: "0+" },
    {
      ...member,
      endpointInformationEpoch: int32("0+"),
      instanceId: string("0+", orNull),
      rackId: string("0+", orNull),
      rebalanceTimeoutMs: int32("0+", { default: -1 }),
      topology: struct(
        "0+",
        "Topology",
        {
          epoch: int32("0+"),
          subtopologies: array("0+", "Subtopology", {
            subtopologyId: string("0+"),
            sourceTopics: list("0+", string),
            sourceTopicRegex: list("0+", string),
            stateChangelogTopics: topicInfos,
            repartitionSinkTopics: list("0+", string),
            repartitionSourceTopics: topicInfos,
            copartitionGroups: array("0+", "CopartitionGroup", {
              sourceTopics: list("0+", int16),
              sourceTopicRegex: list("0+", int16),
              repartitionSourceTopics: list("0+", int16),
            }),
          }),
        },
        orNull,
      ),
      ...tasks,
      processId: string("0+", orNull),
      userEndpoint: struct("0+", "Endpoint", endpoint, orNull),
      clientTags: array("0+", "KeyValue", keyValue, orNull),
      taskOffsets,
      taskEndOffsets: taskOffsets,
      shutdownApplication: bool("0+", { default: false }),
    },
  ),
  response: message(
    "StreamsGroupHeartbeatResponse",
    { versions: "0-1", flexible: "0+" },
    {
      ...outcome,
      memberId: string("0+"),
      memberEpoch: int32("0+"),
      heartbeatIntervalMs: int32("0+"),
      acceptableRecoveryLagLegacy: int32("0", { default: 0 }),
      taskOffsetIntervalMs: int32("0+", { default: 0 }),
      acceptableRecoveryLag: int64("1+", { default: -1 }),
      status: array("0+", "Status", { statusCode: int8("0+"), statusDetail: string("0+") }, orNull),
      ...tasks,
      topologyDescriptionRequired: bool("1+", { default: false }),
      endpointInformationEpoch: int32("0+", { default: 0 }),
      partitionsByUserEndpoint: array(
        "0+",
        "EndpointToPartitions",
        {
          userEndpoint: struct("0+", "Endpoint", endpoint),
          activePartitions: topicPartitions,
          standbyPartitions: topicPartitions,
        },
        orNull,
      ),
    },
  ),
});
