import type { Logger } from "../../../host/log.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from "../../protocol/internal-topics.ts";
import { countPartitions } from "../../znodes/operations.ts";
import { isOutage, type RunOptions, type ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { TopicAdmin } from "./topic-admin.ts";

/** How an internal topic is created, and the log messages about it. */
export interface CoordinatorTopicSpec {
  readonly name: string;
  readonly numPartitions: number;
  readonly replicationFactor: number;
  readonly configs: Readonly<Record<string, string>>;
  readonly creatingMessage: string;
  readonly tooFewBrokersMessage: string;
}

export interface CoordinatorTopicOptions {
  readonly zookeeper: Pick<ZooKeeperSession, "run">;
  readonly metadata: MetadataCache;
  readonly topics: Pick<TopicAdmin, "autoCreate">;
  readonly spec: CoordinatorTopicSpec;
  readonly log: Logger;
}

/** Source: GroupCoordinator.offsetsTopicConfigs. */
export function offsetsTopicSpec(
  config: Pick<
    BrokerConfig,
    "offsetsTopicNumPartitions" | "offsetsTopicReplicationFactor" | "offsetsTopicSegmentBytes"
  >,
): CoordinatorTopicSpec {
  return {
    name: GROUP_METADATA_TOPIC,
    numPartitions: config.offsetsTopicNumPartitions,
    replicationFactor: config.offsetsTopicReplicationFactor,
    configs: {
      "segment.bytes": String(config.offsetsTopicSegmentBytes),
      "compression.type": "producer",
      "cleanup.policy": "compact",
    },
    creatingMessage: "Creating the __consumer_offsets topic",
    tooFewBrokersMessage:
      "Cannot create __consumer_offsets: fewer live brokers than offsets.topic.replication.factor; " +
      "groups are unavailable until more brokers start",
  };
}

/** Source: TransactionStateManager.transactionTopicConfigs. */
export function transactionTopicSpec(config: BrokerConfig): CoordinatorTopicSpec {
  return {
    name: TRANSACTION_STATE_TOPIC,
    numPartitions: config.transactionStateLogNumPartitions,
    replicationFactor: config.transactionStateLogReplicationFactor,
    configs: {
      "segment.bytes": String(config.transactionStateLogSegmentBytes),
      "compression.type": "uncompressed",
      "cleanup.policy": "compact",
      "min.insync.replicas": String(config.transactionStateLogMinIsr),
      "unclean.leader.election.enable": "false",
    },
    creatingMessage: "Creating the __transaction_state topic",
    tooFewBrokersMessage:
      "Cannot create __transaction_state: fewer live brokers than transaction.state.log.replication.factor; " +
      "transactions are unavailable until more brokers start",
  };
}

/**
 * A coordinator's internal topic, which the first broker that needs it creates.
 * Source: KafkaApis.createInternalTopic, GroupMetadataManager.getGroupMetadataTopicPartitionCount.
 */
export class CoordinatorTopic {
  readonly name: string;
  readonly #options: CoordinatorTopicOptions;
  #count: number | undefined;
  #creation: Promise<ErrorCode> | undefined;
  #warned = false;

  constructor(options: CoordinatorTopicOptions) {
    this.name = options.spec.name;
    this.#options = options;
  }

  /**
   * The number of partitions that keys are hashed over. It is read from the topic's znode once per broker run,
   * because a key's partition must not change. Until the topic exists, it is the configured number.
   */
  async partitionCount(options?: RunOptions): Promise<number> {
    if (this.#count !== undefined) return this.#count;
    const counted = await this.#options.zookeeper.run(countPartitions(this.name), options);
    if (counted === undefined || counted === 0) return this.#options.spec.numPartitions;
    return (this.#count ??= counted);
  }

  /**
   * Like `partitionCount`, but falls back on the metadata while ZooKeeper is down. If that is incomplete, the request
   * goes to the wrong broker, gets NOT_COORDINATOR and is retried.
   */
  async partitionCountForRouting(): Promise<number> {
    try {
      return await this.partitionCount({ unlessStalled: true });
    } catch (error) {
      const count = this.#options.metadata.partitions(this.name).length;
      if (!isOutage(error) || count === 0) throw error;
      return count;
    }
  }

  /**
   * Creates the topic if it is missing. Resolves with NONE if it is in this broker's metadata, LEADER_NOT_AVAILABLE
   * while it is being created, and INVALID_REPLICATION_FACTOR if too few brokers are alive.
   */
  ensure(): Promise<ErrorCode> {
    if (this.#options.metadata.hasTopic(this.name)) return Promise.resolve(ErrorCode.NONE);
    this.#creation ??= this.#create().finally(() => (this.#creation = undefined));
    return this.#creation;
  }

  async #create(): Promise<ErrorCode> {
    const { metadata, topics, spec, log } = this.#options;
    const { name, numPartitions, replicationFactor } = spec;
    const live = metadata.brokers.length;
    if (live < replicationFactor) {
      if (!this.#warned) log.warn(spec.tooFewBrokersMessage, { liveBrokers: live, replicationFactor });
      this.#warned = true;
      return ErrorCode.INVALID_REPLICATION_FACTOR;
    }
    const configs = Object.entries(spec.configs).map(([key, value]) => ({ name: key, value }));
    const outcome = await topics.autoCreate({ name, numPartitions, replicationFactor, assignments: [], configs });
    if (outcome === ErrorCode.NONE)
      log.info(spec.creatingMessage, { partitions: numPartitions, replicas: replicationFactor });
    return outcome === ErrorCode.NONE || outcome === ErrorCode.TOPIC_ALREADY_EXISTS
      ? ErrorCode.LEADER_NOT_AVAILABLE
      : outcome;
  }
}
