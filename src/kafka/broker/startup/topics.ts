import type { PartitionLimit } from "../topics/partition-limit.ts";
import { TopicAdmin } from "../topics/topic-admin.ts";
import type { StartupContext } from "./context.ts";

export function createTopicAdmin(
  { host, zookeeper, metadata, config, membership, outside }: StartupContext,
  partitionLimit: PartitionLimit,
): TopicAdmin {
  return new TopicAdmin({
    host,
    zookeeper,
    metadata,
    partitionLimit,
    outside,
    numPartitions: config.numPartitions,
    replicationFactor: config.defaultReplicationFactor,
    followsBrokers: config.followsBrokers.topics,
    onePerRack: config.oneReplicaPerRack,
    controllerTopics: () => membership.controller?.context.topics,
    explainDeletion: (topic) => membership.controller?.explainDeletion(topic),
    whenDeleted: (topic, msMax) => membership.controller?.whenDeleted(topic, msMax),
    whenPropagated: async (msMax) => membership.controller?.whenPropagated(msMax),
  });
}
