import { Condition } from "../../../host/condition.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import { defaultMinIsr, MIN_ISR } from "../../config/replication-defaults.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from "../../protocol/internal-topics.ts";
import { countPartitions } from "../../znodes/operations.ts";
import { isOutage, type RunOptions, type ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { TopicAdmin } from "./topic-admin.ts";

/** Long enough for brokers that are started together to register. */
const PREFERRED_WAIT_MS = 10_000;

/** How an internal topic is created, and the log messages about it. */
export interface CoordinatorTopicSpec {
  readonly name: string;
  readonly numPartitions: number;
  readonly replicationFactor: number;
  /** Whether that is only a minimum, and the topic gets its replicas as an ordinary one does. */
  readonly followsBrokers: boolean;
  /** The topic gets up to this many replicas if there are brokers for them. */
  readonly preferredReplicas: number;
  readonly configs: (replicas: number) => Readonly<Record<string, string>>;
  readonly creatingMessage: string;
  /** The condition of having fewer live brokers than replicas, and the two ways in which it ends. */
  readonly tooFewBrokers: {
    readonly message: string;
    readonly reason: string;
    readonly action: string;
    readonly existsMessage: string;
    readonly enoughMessage: string;
  };
}

export interface CoordinatorTopicOptions {
  readonly host: Pick<Host, "clock" | "timers">;
  readonly zookeeper: Pick<ZooKeeperSession, "run">;
  readonly metadata: MetadataCache;
  readonly topics: Pick<TopicAdmin, "autoCreate" | "factorFrom">;
  readonly spec: CoordinatorTopicSpec;
  readonly log: Logger;
}

/** Source: GroupCoordinator.offsetsTopicConfigs. */
export function offsetsTopicSpec(
  config: Pick<
    BrokerConfig,
    | "followsBrokers"
    | "offsetsTopicNumPartitions"
    | "offsetsTopicReplicationFactor"
    | "offsetsTopicPreferredReplicas"
    | "offsetsTopicSegmentBytes"
  >,
): CoordinatorTopicSpec {
  return {
    name: GROUP_METADATA_TOPIC,
    numPartitions: config.offsetsTopicNumPartitions,
    replicationFactor: config.offsetsTopicReplicationFactor,
    followsBrokers: config.followsBrokers.offsets,
    preferredReplicas: config.offsetsTopicPreferredReplicas,
    configs: () => ({
      "segment.bytes": String(config.offsetsTopicSegmentBytes),
      "compression.type": "producer",
      "cleanup.policy": "compact",
    }),
    creatingMessage: "Creating the __consumer_offsets topic",
    tooFewBrokers: {
      message: "Cannot create __consumer_offsets; groups are unavailable",
      reason: "fewer brokers are alive than offsets.topic.replication.factor",
      action: "start more brokers, or lower offsets.topic.replication.factor and restart this broker",
      existsMessage: "The __consumer_offsets topic exists",
      enoughMessage: "Enough brokers are alive to create __consumer_offsets",
    },
  };
}

/** Source: TransactionStateManager.transactionTopicConfigs. */
export function transactionTopicSpec(config: BrokerConfig): CoordinatorTopicSpec {
  return {
    name: TRANSACTION_STATE_TOPIC,
    numPartitions: config.transactionStateLogNumPartitions,
    replicationFactor: config.transactionStateLogReplicationFactor,
    followsBrokers: config.followsBrokers.transactions,
    preferredReplicas: config.transactionStateLogPreferredReplicas,
    configs: (replicas) => ({
      "segment.bytes": String(config.transactionStateLogSegmentBytes),
      "compression.type": "uncompressed",
      "cleanup.policy": "compact",
      [MIN_ISR]: String(transactionMinIsr(config, replicas)),
      "unclean.leader.election.enable": "false",
    }),
    creatingMessage: "Creating the __transaction_state topic",
    tooFewBrokers: {
      message: "Cannot create __transaction_state; transactions are unavailable",
      reason: "fewer brokers are alive than transaction.state.log.replication.factor",
      action:
        "start more brokers, or lower transaction.state.log.replication.factor and transaction.state.log.min.isr " +
        "and restart this broker",
      existsMessage: "The __transaction_state topic exists",
      enoughMessage: "Enough brokers are alive to create __transaction_state",
    },
  };
}

/** A minimum that was derived for fewer replicas rises with them. */
export function transactionMinIsr(config: BrokerConfig, replicas: number): number {
  const configured = config.transactionStateLogMinIsr;
  const prefersMore = config.transactionStateLogPreferredReplicas > config.transactionStateLogReplicationFactor;
  const mayRise = config.followsBrokers.transactionsMinIsr || prefersMore;
  return mayRise ? Math.max(configured, defaultMinIsr(replicas)) : configured;
}

/**
 * A coordinator's internal topic, which the first broker that needs it creates.
 * Source: KafkaApis.createInternalTopic, GroupMetadataManager.getGroupMetadataTopicPartitionCount.
 */
export class CoordinatorTopic {
  readonly name: string;
  readonly #options: CoordinatorTopicOptions;
  readonly #tooFewBrokers: Condition;
  readonly #startedMs: number;
  #count: number | undefined;
  #creation: Promise<ErrorCode> | undefined;
  #isWatching = false;

  constructor(options: CoordinatorTopicOptions) {
    this.name = options.spec.name;
    this.#options = options;
    this.#startedMs = options.host.clock.monotonicMs();
    this.#tooFewBrokers = new Condition(options.host, options.log, { lasting: true });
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

  close(): void {
    this.#tooFewBrokers.close();
  }

  /** Also ends once there are enough brokers, because the topic is not created until a client asks again. */
  #reportTooFewBrokers(): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    const { metadata, spec } = this.#options;
    const { replicationFactor } = spec;
    const { existsMessage, enoughMessage, ...report } = spec.tooFewBrokers;
    this.#tooFewBrokers.holds(() => ({
      ...report,
      fields: { liveBrokers: metadata.brokers.length, replicationFactor },
    }));
    metadata.watch(() => {
      const exists = metadata.hasTopic(this.name);
      if (!exists && metadata.brokers.length < replicationFactor) return false;
      this.#tooFewBrokers.end(exists ? existsMessage : enoughMessage);
      this.#isWatching = false;
      return true;
    });
  }

  async #create(): Promise<ErrorCode> {
    const { host, metadata, topics, spec, log } = this.#options;
    const { name, numPartitions, preferredReplicas } = spec;
    const brokers = metadata.brokers.length;
    // Brokers that are down count only for a topic that follows the cluster's size.
    const places = spec.followsBrokers ? Math.max(brokers, topics.factorFrom(0)) : brokers;
    if (places < spec.replicationFactor) {
      this.#reportTooFewBrokers();
      return ErrorCode.INVALID_REPLICATION_FACTOR;
    }
    const mayOthersBeStarting = host.clock.monotonicMs() < this.#startedMs + PREFERRED_WAIT_MS;
    if (brokers < preferredReplicas && mayOthersBeStarting) return ErrorCode.LEADER_NOT_AVAILABLE;
    const factorMin = Math.max(spec.replicationFactor, Math.min(brokers, preferredReplicas));
    const replicas = spec.followsBrokers ? topics.factorFrom(factorMin) : factorMin;
    const configs = Object.entries(spec.configs(replicas)).map(([key, value]) => ({ name: key, value }));
    const replicationFactor = spec.followsBrokers ? -1 : replicas;
    const topic = { name, numPartitions, replicationFactor, assignments: [], configs };
    const outcome = await topics.autoCreate(topic, { factorMin });
    if (outcome === ErrorCode.NONE) log.info(spec.creatingMessage, { partitions: numPartitions, replicas });
    return outcome === ErrorCode.NONE || outcome === ErrorCode.TOPIC_ALREADY_EXISTS
      ? ErrorCode.LEADER_NOT_AVAILABLE
      : outcome;
  }
}

/** The topics that follow the cluster's size, and whose least number of replicas it has room for. */
export function creatableTopics(config: BrokerConfig, replicas: number): string[] {
  return [offsetsTopicSpec(config), transactionTopicSpec(config)]
    .filter(({ followsBrokers, replicationFactor }) => followsBrokers && replicationFactor <= replicas)
    .map(({ name }) => name);
}
