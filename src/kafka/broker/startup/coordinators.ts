import type { BrokerConfig } from "../../config/broker-config.ts";
import { GroupCoordinator, type GroupConfig } from "../../coordinators/group/group-coordinator.ts";
import { GROUP_METADATA_TOPIC } from "../../protocol/internal-topics.ts";
import { OffsetsTopic } from "../topics/offsets-topic.ts";
import type { TopicAdmin } from "../topics/topic-admin.ts";
import type { StartupContext } from "./context.ts";
import type { Replication } from "./replication.ts";

export interface Coordinators {
  readonly groups: GroupCoordinator;
  readonly offsetsTopic: OffsetsTopic;
}

/** Creates the coordinators and subscribes each to the leadership of its internal topic. The caller starts them. */
export function createCoordinators(
  context: StartupContext,
  replication: Replication,
  topics: TopicAdmin,
): Coordinators {
  const { host, log, zookeeper, config, metadata } = context;
  const { replicas, inSyncMin } = replication;
  const offsetsTopic = new OffsetsTopic({ zookeeper, metadata, topics, config, log });
  const groups = new GroupCoordinator({
    host,
    config: groupConfigOf(config),
    replicas: () => replicas,
    inSyncMin,
    partitionCount: () => offsetsTopic.partitionCount(),
  });
  replication.onLeadershipChange(GROUP_METADATA_TOPIC, (partition, leaderEpoch) =>
    groups.onRole(partition, leaderEpoch),
  );
  return { groups, offsetsTopic };
}

function groupConfigOf(config: BrokerConfig): GroupConfig {
  const acks = config.offsetsCommitRequiredAcks;
  return {
    rules: {
      minSessionTimeoutMs: config.groupMinSessionTimeoutMs,
      maxSessionTimeoutMs: config.groupMaxSessionTimeoutMs,
      initialRebalanceDelayMs: config.groupInitialRebalanceDelayMs,
      maxSize: config.groupMaxSize,
      offsetMetadataCharsMax: config.offsetMetadataMaxBytes,
      offsetsRetentionMs: config.offsetsRetentionMinutes * 60_000,
    },
    commitTimeoutMs: config.offsetsCommitTimeoutMs,
    requiredAcks: acks === 0 || acks === 1 ? acks : -1,
    codec: config.offsetsTopicCompressionCodec,
    loadBytes: config.offsetsLoadBufferSize,
    retentionCheckMs: config.offsetsRetentionCheckIntervalMs,
  };
}
