import type { Host } from "../../../host/host.ts";
import { Pace, WAITING_ITEMS_MAX } from "../../../host/scheduler/pace.ts";
import type { StateClient } from "../../../host/state-holders.ts";
import { StatePool } from "../../../host/state-limits.ts";
import { must } from "../../../lib/assert.ts";
import { changesStandbyMark, createTopicConfigs, MARK_REFUSAL } from "../../config/alter.ts";
import {
  addPartitions,
  OVER_QUOTA,
  type AddPartitionsResult,
  type PartitionsToAdd,
} from "../../controller/add-partitions.ts";
import type { Candidate, RackRule } from "../../controller/assignment.ts";
import {
  createTopic,
  partitionsMax,
  planTopicsInSteps,
  type CreatableTopic,
  type TopicPlan,
  type TopicRules,
} from "../../controller/create-topics.ts";
import { defaultFactor } from "../../controller/default-replicas.ts";
import { namesInEither, type TopicNames } from "../../controller/topic-names.ts";
import { reservationOf } from "../../marks/replacement.ts";
import type { RequestMeter } from "../../network/request-meter.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { queueTopicDeletion } from "../../znodes/operations.ts";
import { paths } from "../../znodes/paths.ts";
import { sendOne, exists, ZkCode } from "../../znodes/requests.ts";
import { isOutage, type RunOptions, type ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import { waitForMetadata } from "../metadata/wait.ts";
import { PartitionLimit } from "./partition-limit.ts";
import { logChange, type Changer } from "../../network/change-log.ts";
import { TOPIC_MESSAGES, type OutsideChanges } from "../changes/outside-changes.ts";
import type { TopicEvent } from "../../controller/state.ts";

type Client = StateClient & Changer;

export interface TopicAdminOptions extends RackRule {
  readonly host: Host;
  readonly zookeeper: ZooKeeperSession;
  readonly metadata: MetadataCache;
  /** Without it, partitions have a pool to themselves. */
  readonly partitionLimit?: PartitionLimit;
  readonly outside?: OutsideChanges;
  /** num.partitions */
  readonly numPartitions: number;
  /** default.replication.factor */
  readonly replicationFactor: number;
  /** Whether that is only a minimum, and a topic gets a replica for each broker of the cluster, up to three. */
  readonly followsBrokers?: boolean;
  /** The topics that the controller knows, including those being deleted. Empty or undefined on other brokers. */
  controllerTopics(): TopicNames | undefined;
  /** On the controller, what the deletion of a topic is waiting for, if it is being deleted. */
  explainDeletion?(topic: string): string | undefined;
  /** On the controller, waits for a deletion that has begun; see Controller.whenDeleted. */
  whenDeleted?(topic: string, msMax: number): Promise<boolean> | undefined;
  /** On the controller, waits up to `msMax` for all brokers to receive its queued requests. No wait elsewhere. */
  whenPropagated(msMax: number): Promise<void>;
}

interface WriteOptions extends RunOptions {
  readonly validateOnly: boolean;
  readonly client?: Client | undefined;
  readonly meter?: RequestMeter | undefined;
  readonly pace?: Pace | undefined;
  /** The topics that the request named more than once. */
  readonly repeated?: ReadonlySet<unknown> | undefined;
  /** Asked only for a topic with a standby's mark. Without it, such a topic is refused. */
  readonly mayMark?: () => boolean;
}

interface AutoCreateOptions extends Pick<WriteOptions, "pace" | "client"> {
  /** If given, a replication factor of -1 follows the cluster's size from this number up, whatever the broker's default is. */
  readonly factorMin?: number | undefined;
}

/** How long an unresponsive broker may delay the response to a creation or deletion. */
const PROPAGATION_WAIT_MS_MAX = 500;

/** The outcome for one topic. */
export type TopicOutcome =
  | { readonly kind: "failed"; readonly name: string; readonly errorCode: ErrorCode; readonly message: string | null }
  | { readonly kind: "done"; readonly plan: TopicPlan & { readonly kind: "create" } };

/**
 * Creates and deletes topics: writes the znodes that the controller acts on, and waits for the result to reach this
 * broker's metadata. Source: kafka/server/AdminManager.scala, DelayedCreatePartitions, DelayedDeleteTopics.
 */
export class TopicAdmin {
  readonly #options: TopicAdminOptions;
  readonly #partitions: PartitionLimit;

  constructor(options: TopicAdminOptions) {
    const { host, metadata } = options;
    this.#options = options;
    this.#partitions = options.partitionLimit ?? new PartitionLimit(host, new StatePool(host), metadata, () => 0);
  }

  /** The number of replicas that a topic would get now, if it follows the cluster's size. */
  factorFrom(factorMin: number): number {
    const { onePerRack } = this.#options;
    return defaultFactor({ brokers: this.#candidates(), absent: this.#absent(), onePerRack }, factorMin);
  }

  /** Creates a topic with the broker's defaults, without waiting for its leaders. */
  createWithDefaults(name: string, pace?: Pace, client?: Client): Promise<ErrorCode> {
    return this.autoCreate(
      { name, numPartitions: -1, replicationFactor: -1, assignments: [], configs: [] },
      { pace, client },
    );
  }

  /**
   * Creates a topic automatically. Racks are used only if every broker has one, because there is no client to report a
   * rack error to. Resolves with LEADER_NOT_AVAILABLE while ZooKeeper is down, because the client's request may also
   * name existing topics. Source: AdminZkClient.getBrokerMetadatas, RackAwareMode.Safe.
   */
  async autoCreate(topic: CreatableTopic, { pace, client, factorMin }: AutoCreateOptions = {}): Promise<ErrorCode> {
    const candidates = this.#candidates();
    const brokers = candidates.some(({ rack }) => rack === null)
      ? candidates.map(({ id }) => ({ id, rack: null }))
      : candidates;
    try {
      const [outcome] = await this.#create([topic], {
        validateOnly: false,
        brokers,
        pace,
        client,
        factorMin,
        unlessStalled: true,
      });
      return outcome === undefined || outcome.kind === "done" ? ErrorCode.NONE : outcome.errorCode;
    } catch (error) {
      if (isOutage(error)) return ErrorCode.LEADER_NOT_AVAILABLE;
      throw error;
    }
  }

  create(requested: readonly CreatableTopic[], options: WriteOptions): Promise<TopicOutcome[]> {
    return this.#create(requested, { ...options, brokers: this.#candidates() });
  }

  #candidates(): Candidate[] {
    return this.#options.metadata.brokers
      .map(({ id, rack }) => ({ id, rack: rack === "" ? null : rack }))
      .toSorted((a, b) => a.id - b.id);
  }

  #absent(): Candidate[] {
    const { metadata } = this.#options;
    const racks = new Map(metadata.absentRacks.map(({ id, rack }) => [id, rack]));
    return metadata.absentIds.map((id) => ({ id, rack: racks.get(id) ?? null }));
  }

  #existingTopics(): TopicNames {
    const { metadata } = this.#options;
    const known = this.#options.controllerTopics();
    return known === undefined ? metadata.topicNames : namesInEither(metadata.topicNames, known);
  }

  async #create(
    requested: readonly CreatableTopic[],
    options: WriteOptions & AutoCreateOptions & { readonly brokers: readonly Candidate[] },
  ): Promise<TopicOutcome[]> {
    const { host, numPartitions, replicationFactor, followsBrokers, onePerRack } = this.#options;
    const { pace = new Pace(), repeated, factorMin } = options;
    const rules: TopicRules = {
      brokers: options.brokers,
      topics: this.#existingTopics(),
      numPartitions,
      replicationFactor: factorMin ?? replicationFactor,
      absent: followsBrokers === true || factorMin !== undefined ? this.#absent() : undefined,
      onePerRack,
      validateOnly: options.validateOnly,
      random: host.random,
      mayCreate: () => true,
      problemOf: (config) => {
        const outcome = createTopicConfigs(Array.from(config, ([name, value]) => ({ name, value })));
        return outcome.kind === "refused" ? outcome.message : undefined;
      },
    };
    const plans = await pace.run(planTopicsInSteps(requested, rules, (topic) => repeated?.has(topic) === true));
    return pace.map(
      plans,
      (plan) => {
        if (plan.kind === "create") pace.spend(plan.replicas.length);
        if (plan.kind !== "refused") return this.#write(plan, options);
        const deletion =
          plan.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS ? this.#options.explainDeletion?.(plan.name) : undefined;
        return failed(plan.name, plan.errorCode, deletion ?? plan.message);
      },
      WAITING_ITEMS_MAX,
    );
  }

  async #write(plan: TopicPlan & { readonly kind: "create" }, options: WriteOptions): Promise<TopicOutcome> {
    const { zookeeper, metadata } = this.#options;
    const isMarked = changesStandbyMark(new Map(), plan.config);
    if (isMarked && options.mayMark?.() !== true)
      return failed(plan.name, ErrorCode.CLUSTER_AUTHORIZATION_FAILED, MARK_REFUSAL);
    if (!isMarked && metadata.hasTopic(reservationOf(plan.name)))
      return failed(plan.name, ErrorCode.TOPIC_ALREADY_EXISTS, reservedText(plan.name));
    if (!options.validateOnly && options.meter?.admitMutations(plan.replicas.length) === false)
      return failed(plan.name, ErrorCode.THROTTLING_QUOTA_EXCEEDED, OVER_QUOTA);
    if (!this.#partitions.admits(plan.name, plan.replicas.length, replicationFactorOf(plan), options.client))
      return failed(plan.name, ErrorCode.POLICY_VIOLATION, this.#partitions.limit.refusal);
    if (options.validateOnly) this.#partitions.forget(plan.name);
    const isTaken = options.validateOnly
      ? (await zookeeper.run(sendOne(exists(paths.topic(plan.name))))).code === ZkCode.OK
      : !(await this.#own(
          "created",
          plan.name,
          async () => (await zookeeper.run(createTopic(plan), options)) === ErrorCode.NONE,
        ));
    if (!isTaken && !options.validateOnly)
      logChange(options.client, TOPIC_MESSAGES.created, {
        topic: plan.name,
        partitions: plan.replicas.length,
        replicas: replicationFactorOf(plan),
        configs: Object.fromEntries(plan.config),
      });
    return isTaken
      ? failed(plan.name, ErrorCode.TOPIC_ALREADY_EXISTS, `topic ${plan.name} already exists`)
      : { kind: "done", plan };
  }

  async addPartitions(
    requested: PartitionsToAdd,
    validateOnly: boolean,
    meter?: RequestMeter,
    client?: Client,
  ): Promise<AddPartitionsResult> {
    const { metadata, zookeeper, onePerRack } = this.#options;
    const { name, count } = requested;
    const replicas = metadata.partition(name, 0)?.replicas.length;
    if (replicas !== undefined && count <= partitionsMax && !this.#partitions.admits(name, count, replicas, client))
      return { kind: "refused", errorCode: ErrorCode.POLICY_VIOLATION, message: this.#partitions.limit.refusal };
    const admits = (added: number): boolean => meter?.admitMutations(added) ?? true;
    const before = metadata.partitionCount(name);
    const adding = zookeeper.run(
      addPartitions(requested, {
        brokers: this.#candidates(),
        absent: this.#absent(),
        validateOnly,
        admits,
        onePerRack,
      }),
    );
    if (await this.#own("grown", name, async () => (await adding).kind !== "refused" && !validateOnly))
      logChange(client, TOPIC_MESSAGES.grown, { topic: name, before, after: count });
    const result = await adding;
    if (validateOnly || result.kind === "refused") this.#partitions.forget(name);
    return result;
  }

  /** Resolves with false if the topic does not exist. */
  async delete(name: string, changer?: Changer): Promise<boolean> {
    const { zookeeper, metadata } = this.#options;
    const partitions = metadata.partitionCount(name);
    const existed = await this.#own("deleted", name, () => zookeeper.run(queueTopicDeletion(name)));
    if (existed) logChange(changer, TOPIC_MESSAGES.deleted, { topic: name, partitions });
    return existed;
  }

  #own(event: TopicEvent, topic: string, write: () => Promise<boolean>): Promise<boolean> {
    return this.#options.outside?.own(event, topic, write) ?? write();
  }

  /** `whenLed` and then `whenPropagated`, for one topic. */
  async whenCreated(name: string, count: number, timeoutMs: number): Promise<boolean> {
    const created = await this.whenLed(name, count, timeoutMs);
    if (created) await this.whenPropagated(timeoutMs);
    return created;
  }

  /**
   * Resolves with true once this broker's metadata has `count` partitions of the topic, each with a leader, and with
   * false after `timeoutMs`.
   */
  whenLed(name: string, count: number, timeoutMs: number): Promise<boolean> {
    const { metadata } = this.#options;
    return this.#within(
      timeoutMs,
      () => metadata.partitionCount(name) >= count && metadata.partitions(name).every(({ leader }) => leader >= 0),
    );
  }

  /**
   * Resolves with true once the topic can be created again, and with false after `timeoutMs`. It does not wait for a
   * broker that is down. Apache Kafka waits only for its own metadata.
   */
  async whenDeleted(name: string, timeoutMs: number): Promise<boolean> {
    const { host, metadata } = this.#options;
    const deadlineMs = host.clock.monotonicMs() + timeoutMs;
    if (!(await this.#within(timeoutMs, () => !metadata.hasTopic(name)))) return false;
    return (await this.#options.whenDeleted?.(name, Math.max(0, deadlineMs - host.clock.monotonicMs()))) !== false;
  }

  /**
   * On the controller, waits until the other responsive brokers know of the changes so far, so that a client finds them on
   * whichever broker it asks next. Apache Kafka does not guarantee that. One call serves all topics of a request.
   */
  whenPropagated(timeoutMs: number): Promise<void> {
    return this.#options.whenPropagated(Math.min(timeoutMs, PROPAGATION_WAIT_MS_MAX));
  }

  #within(timeoutMs: number, done: () => boolean): Promise<boolean> {
    return waitForMetadata(this.#options.metadata, this.#options.host.timers, timeoutMs, done);
  }
}

function reservedText(topic: string): string {
  return `odradek restore is replacing topic ${topic}, and has reserved it with topic ${reservationOf(topic)}`;
}

function failed(name: string, errorCode: ErrorCode, message: string | null): TopicOutcome {
  return { kind: "failed", name, errorCode, message };
}

export function replicationFactorOf(plan: TopicPlan & { readonly kind: "create" }): number {
  return must(plan.replicas[0], "the replicas of partition 0").length;
}
