import type { Logger } from "../../../host/log.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { GROUP_METADATA_TOPIC } from "../../protocol/internal-topics.ts";
import { countPartitions } from "../../znodes/operations.ts";
import type { RunOptions, ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { TopicAdmin } from "./topic-admin.ts";

export interface OffsetsTopicConfig {
  readonly offsetsTopicNumPartitions: number;
  readonly offsetsTopicReplicationFactor: number;
  readonly offsetsTopicSegmentBytes: number;
}

export interface OffsetsTopicOptions {
  readonly zookeeper: Pick<ZooKeeperSession, "run">;
  readonly metadata: MetadataCache;
  readonly topics: Pick<TopicAdmin, "autoCreate">;
  readonly config: OffsetsTopicConfig;
  readonly log: Logger;
}

/**
 * The `__consumer_offsets` topic, which the first broker that needs it creates.
 * Source: KafkaApis.createInternalTopic, GroupMetadataManager.getGroupMetadataTopicPartitionCount.
 */
export class OffsetsTopic {
  readonly #options: OffsetsTopicOptions;
  #count: number | undefined;
  #creation: Promise<ErrorCode> | undefined;
  #warned = false;

  constructor(options: OffsetsTopicOptions) {
    this.#options = options;
  }

  /**
   * The number of partitions that groups are hashed over. It is read from the topic's znode once per broker run,
   * because a group's partition must not change. Until the topic exists, it is the configured number.
   */
  async partitionCount(options?: RunOptions): Promise<number> {
    if (this.#count !== undefined) return this.#count;
    const counted = await this.#options.zookeeper.run(countPartitions(GROUP_METADATA_TOPIC), options);
    if (counted === undefined || counted === 0) return this.#options.config.offsetsTopicNumPartitions;
    return (this.#count ??= counted);
  }

  /**
   * Creates the topic if it is missing. Resolves with NONE if it is in this broker's metadata, LEADER_NOT_AVAILABLE
   * while it is being created, and INVALID_REPLICATION_FACTOR if too few brokers are alive.
   */
  ensure(): Promise<ErrorCode> {
    if (this.#options.metadata.hasTopic(GROUP_METADATA_TOPIC)) return Promise.resolve(ErrorCode.NONE);
    this.#creation ??= this.#create().finally(() => (this.#creation = undefined));
    return this.#creation;
  }

  async #create(): Promise<ErrorCode> {
    const { metadata, topics, config, log } = this.#options;
    const { offsetsTopicNumPartitions: numPartitions, offsetsTopicReplicationFactor: replicationFactor } = config;
    const live = metadata.brokers.length;
    if (live < replicationFactor) {
      if (!this.#warned)
        log.warn(
          "Cannot create __consumer_offsets: fewer live brokers than offsets.topic.replication.factor; " +
            "groups are unavailable until more brokers start",
          { liveBrokers: live, replicationFactor },
        );
      this.#warned = true;
      return ErrorCode.INVALID_REPLICATION_FACTOR;
    }
    const configs = [
      { name: "segment.bytes", value: String(config.offsetsTopicSegmentBytes) },
      { name: "compression.type", value: "producer" },
      { name: "cleanup.policy", value: "compact" },
    ];
    const outcome = await topics.autoCreate({
      name: GROUP_METADATA_TOPIC,
      numPartitions,
      replicationFactor,
      assignments: [],
      configs,
    });
    if (outcome === ErrorCode.NONE)
      log.info("Creating the __consumer_offsets topic", { partitions: numPartitions, replicas: replicationFactor });
    return outcome === ErrorCode.NONE || outcome === ErrorCode.TOPIC_ALREADY_EXISTS
      ? ErrorCode.LEADER_NOT_AVAILABLE
      : outcome;
  }
}
