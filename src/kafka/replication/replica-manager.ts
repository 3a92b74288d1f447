import type { Decoded, Input } from "../../codec/schema.ts";
import type { Timer } from "../../host/clock.ts";
import type { Host } from "../../host/host.ts";
import type { Logger } from "../../host/log.ts";
import { WORK_KINDS } from "../../host/scheduler/work-kinds.ts";
import { nextTurn } from "../../host/wait.ts";
import { must } from "../../lib/assert.ts";
import { errorCode, isOperational, settled, toError } from "../../lib/error.ts";
import { forEach } from "../../lib/async/for-each.ts";
import { TaskGroup } from "../../lib/async/task-group.ts";
import { batchesOf } from "../../lib/collections/lists.ts";
import type { LogManager } from "../log/manager/log-manager.ts";
import type { PartitionLog } from "../log/log.ts";
import { partitionName } from "../log/files/names.ts";
import { isSameTopic, type TopicIdentity } from "../log/files/topic-identity.ts";
import { markOutdated } from "../log/recovery/repair-log.ts";
import type { SetAsideReason } from "../log/set-aside/entry.ts";
import { truncateReplica } from "../log/truncation-rules.ts";
import { NO_LOSSES, type LossRecord } from "../loss/loss.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import type { leaderAndIsrRequest, leaderAndIsrResponse } from "../protocol/messages/leader-and-isr.ts";
import type { stopReplicaRequest, stopReplicaResponse } from "../protocol/messages/stop-replica.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import { FollowerSessions } from "./follower-sessions.ts";
import { conflictsWith, epochToExceed, IgnoredStates } from "./ignored-states.ts";
import { convertLossMarks } from "./earlier-losses.ts";
import { beginsBlank, hasVanished, isReplicated, isUnfinished, type AssignedReplica } from "./missing-logs.ts";
import { goOnAfterLoss, readRecordsToLead } from "./after-loss.ts";
import { Partition, type Demotions, type Leadership } from "./partition.ts";
import type { Followers, IsrPort, LeadershipPort, LossStore } from "./ports.ts";
import type { RepairCluster, RepairConfig } from "./repair/context.ts";
import { Repairs } from "./repair/repairs.ts";
import type { ReplicaThrottle } from "./throttle.ts";
import { BrokerTraffic } from "./traffic.ts";

type PartitionError = Input<typeof leaderAndIsrResponse>["partitionErrors"][number];
type StopError = Input<typeof stopReplicaResponse>["partitionErrors"][number];
type PartitionState = Decoded<typeof leaderAndIsrRequest>["topicStates"][number]["partitionStates"][number];
type StopState = Decoded<typeof stopReplicaRequest>["topicStates"][number]["partitionStates"][number];

/**
 * Sentinel leader epochs that skip the epoch check: the topic is being deleted, or the epoch is unknown.
 * Source: LeaderAndIsr.scala.
 */
const EPOCH_DURING_DELETE = -2;
const NO_EPOCH = -1;
/**
 * Logs are created and deleted concurrently so that they share disk waits; the limit keeps the event loop responsive.
 */
const LOGS_AT_ONCE = 100;
const ROLES_PER_TURN = WORK_KINDS.roleChanges.itemsEach;

export interface ReplicaManagerOptions {
  readonly host: Host;
  readonly brokerId: number;
  readonly logs: Pick<
    LogManager,
    | "get"
    | "getOrCreate"
    | "delete"
    | "deleteAll"
    | "isCompacted"
    | "mayBeUnflushed"
    | "forgetMissingLogs"
    | "repair"
    | "assignments"
  >;
  /** replica.lag.time.max.ms */
  readonly lagMsMax: number;
  readonly isr: IsrPort;
  readonly demotions?: Demotions;
  readonly leadership?: LeadershipPort;
  readonly followers: Followers;
  readonly cluster: RepairCluster;
  readonly repairs: RepairConfig;
  /** max.incremental.fetch.session.cache.slots */
  readonly sessions: { readonly slots: number };
  /** leader.replication.throttled.rate */
  readonly throttle?: ReplicaThrottle;
  /** Whether replica.selector.class sends consumers to a follower in their rack. */
  readonly isRackAware?: boolean;
  /** Whether the disks showed at the start that this partition's log may have been removed from them. */
  readonly mayHaveHeld?: (name: string) => boolean;
  readonly topicsBeingDeleted?: () => Promise<readonly string[]>;
  /** Whether the partition is in the metadata received from the controller. */
  isKnown(topic: string, partition: number): boolean;
  /** Called before logs of these topics are opened or created, to load their configs. */
  beforeCreate(topics: readonly string[]): Promise<void>;
  /** The id that clients see, if `beforeCreate` has found it. */
  readonly topicIdOf?: (topic: string) => string | undefined;
  /** For those of the topics that ZooKeeper has. */
  identitiesOf(topics: readonly string[]): Promise<ReadonlyMap<string, TopicIdentity>>;
  readonly losses: LossStore;
  /**
   * Called synchronously after a partition's role changes, with the leader epoch if this broker is the leader and
   * undefined otherwise. May be called repeatedly with the same value.
   */
  onRole?(topic: string, partition: number, leaderEpoch: number | undefined): void;
}

/** For a log that is not assigned to this broker: up to where the leader has its records, or why it must be kept. */
export type StrayVerdict = { readonly sharedEnd: number } | { readonly reason: SetAsideReason };

export interface Stray {
  readonly log: PartitionLog;
  /** The log is spared if its `leaderEpochOf` has changed since. */
  readonly leaderEpoch: number;
  readonly verdict: StrayVerdict;
}

/** One partition of a request, with its result. */
interface Item<S> {
  readonly topic: string;
  readonly name: string;
  readonly state: S;
  error: ErrorCode;
  /** A replica leads only once it has read this. */
  losses?: LossRecord | undefined;
}

/**
 * Manages this broker's partitions as directed by the controller. Controller requests run one at a time, because they
 * may wait for disk I/O and must not be reordered. A partition changes role only after the work of its previous role
 * has finished.
 * Source: kafka/server/ReplicaManager.scala. Unlike there, a partition becomes a follower even if its leader is not in
 * the metadata yet; the fetcher keeps looking it up.
 */
export class ReplicaManager {
  readonly sessions: FollowerSessions;
  readonly repairs: Repairs;
  readonly traffic = new BrokerTraffic();
  readonly #options: ReplicaManagerOptions;
  readonly #log: Logger;
  readonly #tasks: TaskGroup;
  readonly #ignored: IgnoredStates;
  /** Keyed by `topic-partition`; `offline` if the disk has failed. */
  readonly #partitions = new Map<string, Partition | "offline">();
  /** The offline partitions that never got a log, because its directory is in use. They can still be deleted. */
  readonly #refused = new Set<string>();
  #controllerEpoch = 0;
  #hasReplicaList = false;
  /** Of the last LeaderAndIsr request. */
  #brokerEpoch = -1;
  #lastRequest: Promise<unknown> = Promise.resolve();
  #shrinkTimer: Timer | undefined;
  /** While `stopping`, new followers do not start fetching. */
  #phase: "running" | "stopping" | "closed" = "running";

  constructor(options: ReplicaManagerOptions) {
    const { host, sessions } = options;
    this.#options = options;
    this.#log = host.log.child("replication");
    this.#tasks = new TaskGroup((error) => host.fail(error));
    this.repairs = new Repairs({
      ...options,
      config: options.repairs,
      logger: this.#log,
      tasks: this.#tasks,
      unfollow: (name) => options.followers.unfollow([name]),
      install: (log) => this.#install(log),
      ledEpochOf: (name) => {
        const partition = this.#partitions.get(name);
        return typeof partition === "object" && partition.isLeader ? partition.leaderEpoch : -1;
      },
    });
    this.#ignored = new IgnoredStates({
      host,
      logger: this.#log,
      announced: ({ topic, partition }) => options.cluster.assignmentOf(topic, partition),
      isHosted: (replica) => this.#partitions.get(replica.log.name) === replica,
    });
    this.sessions = new FollowerSessions({
      slots: sessions.slots,
      throttle: options.throttle,
      pushesHighWatermark: options.isRackAware,
      random: host.random,
      clock: host.clock,
      timers: host.timers,
      find: (topic, partition) => this.find(topic, partition),
    });
  }

  /** Returns the partition, or the error to return for it. */
  find(topic: string, partition: number): Partition | ErrorCode {
    const found = this.#partitions.get(partitionName(topic, partition));
    if (found === "offline") return ErrorCode.KAFKA_STORAGE_ERROR;
    if (found !== undefined) return found;
    return this.#options.isKnown(topic, partition)
      ? ErrorCode.NOT_LEADER_OR_FOLLOWER
      : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
  }

  /** Whether each replica that the controller has listed has a log, which is marked if it replaces a lost one. */
  get hasAllLogs(): boolean {
    return this.#hasReplicaList && !this.#isClosed;
  }

  get isRackAware(): boolean {
    return this.#options.isRackAware === true;
  }

  get partitions(): readonly Partition[] {
    const online: Partition[] = [];
    for (const partition of this.#partitions.values()) if (partition !== "offline") online.push(partition);
    return online;
  }

  /** The number of replicas, including those on failed disks. */
  get size(): number {
    return this.#partitions.size;
  }

  /** The number of partitions on failed disks. */
  get offlineCount(): number {
    let count = 0;
    for (const partition of this.#partitions.values()) if (partition === "offline") count++;
    return count;
  }

  /** Records the controller epoch of a request. Returns false if it is stale. */
  acceptsController(epoch: number): boolean {
    if (epoch < this.#controllerEpoch) return false;
    this.#controllerEpoch = epoch;
    return true;
  }

  /** Starts the periodic check for lagging followers. */
  start(): void {
    const { host, lagMsMax } = this.#options;
    this.#shrinkTimer = host.timers.after(lagMsMax / 2, () => {
      this.#tasks.run(() =>
        host.scheduler.background().forEach(this.#partitions.values(), (partition) => {
          if (partition !== "offline") partition.maybeShrink();
        }),
      );
      this.start();
    });
  }

  /** After this call, LeaderAndIsr still turns partitions into followers, but they do not start fetching. */
  beginShutdown(): void {
    if (this.#phase === "running") this.#phase = "stopping";
  }

  /** Ends all waiting requests and stops all fetchers. Does not close the logs. */
  async close(): Promise<void> {
    this.#phase = "closed";
    this.#shrinkTimer?.cancel();
    this.sessions.close();
    this.repairs.close();
    this.#ignored.close();
    for (const partition of this.partitions) this.#stopPartition(partition, ErrorCode.NOT_LEADER_OR_FOLLOWER);
    await this.#options.followers.close();
    await this.#tasks.settled();
  }

  /** Takes the partitions (`topic-partition`) of a failed log directory offline until the broker restarts. */
  onDirectoryFailed(partitions: readonly string[]): void {
    for (const name of partitions) {
      const partition = this.#partitions.get(name);
      if (partition === undefined || partition === "offline") continue;
      this.#partitions.set(name, "offline");
      this.repairs.cancel(name);
      this.#stopPartition(partition, ErrorCode.KAFKA_STORAGE_ERROR);
    }
    this.#tasks.run(() => this.#options.followers.unfollow(partitions));
  }

  /** Another broker leads in `leaderEpoch`. An earlier leadership here ends, without waiting for LeaderAndIsr. */
  stepDown(topic: string, index: number, leaderEpoch: number): void {
    const partition = this.find(topic, index);
    if (typeof partition === "number" || !partition.isLeader || partition.leaderEpoch >= leaderEpoch) return;
    this.#log.info("Stopped leading: another broker has taken over", { partition: partition.log.name, leaderEpoch });
    this.#stopPartition(partition, ErrorCode.NOT_LEADER_OR_FOLLOWER);
  }

  /** Whether this state makes a running replica here the leader of a new epoch. */
  isElected({ topic, partition: index, leader, leaderEpoch }: TopicPartition & Omit<Leadership, "replicas">): boolean {
    if (leader !== this.#options.brokerId) return false;
    const partition = this.find(topic, index);
    return typeof partition !== "number" && partition.isRunning && partition.leaderEpoch < leaderEpoch;
  }

  /** Starts the leaderships that the controller has written to ZooKeeper, without waiting for LeaderAndIsr. */
  takeOver(leaderships: readonly (TopicPartition & Leadership)[]): Promise<void> {
    return this.#serialized(async () => {
      const items = leaderships
        .filter((state) => this.isElected(state))
        .map((state) => ({
          topic: state.topic,
          name: partitionName(state.topic, state.partition),
          state,
          error: ErrorCode.NONE,
        }));
      await this.#readLosses(items);
      for (const { name, state } of items)
        this.#log.info("Taking over as leader, as ZooKeeper shows", {
          partition: name,
          leaderEpoch: state.leaderEpoch,
        });
      await this.#changeRoles(items);
    });
  }

  // ---- LeaderAndIsr

  /** Returns an error code per partition, or a top-level error code. */
  becomeLeaderOrFollower(request: Decoded<typeof leaderAndIsrRequest>): Promise<PartitionError[] | ErrorCode> {
    return this.#serialized(async () => {
      if (!this.acceptsController(request.controllerEpoch)) {
        this.#ignored.rejectedController(request.controllerEpoch, this.#controllerEpoch);
        return ErrorCode.STALE_CONTROLLER_EPOCH;
      }
      this.#ignored.acceptedController();
      const items = itemsOf(request.topicStates);
      await this.#prepareLogs(items, request.brokerEpoch !== this.#brokerEpoch);
      if (!this.#hasReplicaList && !this.#isClosed) await this.#options.logs.forgetMissingLogs();
      await this.#readLosses(items.filter((item) => this.#mayBecome(item) === ErrorCode.NONE));
      this.#brokerEpoch = request.brokerEpoch;
      this.#hasReplicaList = true;
      for (const item of items) item.error = this.#mayBecome(item);
      await this.#changeRoles(items.filter((item) => item.error === ErrorCode.NONE));
      return items.map((item) => ({
        topicName: item.topic,
        partitionIndex: item.state.partitionIndex,
        errorCode: item.error,
        conflictingEpoch: this.#noteConflict(item),
      }));
    });
  }

  /** For the replicas that are elected, and fit to lead. Rejects if ZooKeeper is unavailable, and the controller retries. */
  async #readLosses(items: readonly Item<Leadership & { readonly isNew?: boolean }>[]): Promise<void> {
    const { host, brokerId, losses } = this.#options;
    const elected = items.flatMap((item) => {
      const { leader, leaderEpoch, isNew } = item.state;
      const replica = this.#partitions.get(item.name);
      if (leader !== brokerId || typeof replica !== "object" || !this.repairs.isWhole(item.name)) return [];
      const { topic, partition, log } = replica;
      if (isNew !== true || log.endOffset > 0) return { topic, partition, log, leaderEpoch, item };
      item.losses = NO_LOSSES;
      return [];
    });
    if (elected.length === 0) return;
    for (const [{ item }, record] of await readRecordsToLead(losses, elected, host.clock.wallMs()))
      item.losses = record;
  }

  /** Returns the replica's leader epoch if the state was ignored although it is no repetition, and otherwise -1. */
  #noteConflict({ name, state, error }: Item<Leadership>): number {
    if (error !== ErrorCode.STALE_CONTROLLER_EPOCH || this.#isClosed) return NO_EPOCH;
    const replica = this.#partitions.get(name);
    if (typeof replica !== "object" || !conflictsWith(replica, state)) return NO_EPOCH;
    this.#ignored.add(replica, state);
    return epochToExceed(replica, state);
  }

  async #changeRoles(changing: readonly Item<Leadership>[]): Promise<void> {
    const { followers, host } = this.#options;
    await this.#unfollow(changing);
    for (let at = 0; at < changing.length; at += ROLES_PER_TURN) {
      if (at > 0) await nextTurn(host.timers);
      this.#becomeAll(changing.slice(at, at + ROLES_PER_TURN));
    }
    followers.closeIdle();
  }

  async #unfollow(items: readonly Item<unknown>[]): Promise<void> {
    const { followers, host } = this.#options;
    const stopping: Promise<void>[] = [];
    for (const batch of batchesOf(items, ROLES_PER_TURN)) {
      if (stopping.length > 0) await nextTurn(host.timers);
      stopping.push(followers.unfollow(batch.map((item) => item.name)));
    }
    await Promise.all(stopping);
  }

  /** Gives each assigned partition its own topic's log. `wasAway`: the broker has registered since the last request. */
  async #prepareLogs(items: readonly Item<PartitionState>[], wasAway: boolean): Promise<void> {
    const mayBeRecreated = ({ name, state }: Item<PartitionState>): boolean =>
      wasAway || state.isNew || state.leaderEpoch < this.leaderEpochOf(name);
    const unique = new Map(items.filter((item) => this.#isAssigned(item)).map((item) => [item.name, item]));
    const unchecked = [...unique.values()].filter((item) => !this.#partitions.has(item.name) || mayBeRecreated(item));
    if (unchecked.length === 0) return;
    // These reject if ZooKeeper is unavailable. That is not a disk failure, and the controller retries.
    const identities = await this.#options.identitiesOf(topicsOf(unchecked));
    const pace = this.#options.host.scheduler.background();
    await forEach(unchecked, LOGS_AT_ONCE, async (item) => {
      await this.#matchLog(item, identities.get(item.topic));
      await pace.step();
    });
    const missing = unchecked.filter((item) => !this.#partitions.has(item.name));
    if (missing.length === 0) return;
    await this.#options.beforeCreate(topicsOf(missing));
    await forEach(missing, LOGS_AT_ONCE, async ({ topic, state }) => {
      if (!state.isNew && !this.#isClosed)
        await this.#options.logs.assignments.restore(topic, state.partitionIndex, identities.get(topic));
      await pace.step();
    });
    const loaded = missing.flatMap(({ topic, state: { partitionIndex: partition, leaderEpoch } }) => {
      const log = this.#options.logs.get(topic, partition);
      return log === undefined ? [] : { topic, partition, log, leaderEpoch };
    });
    await convertLossMarks(this.#options.losses, loaded, this.#options.host.clock.wallMs());
    const blank = new Set(missing.filter((item) => beginsBlank(this.#assignedReplica(item))));
    const vanished = new Set(
      await this.#withoutDeleted(missing.filter((item) => hasVanished(this.#assignedReplica(item)))),
    );
    const replicated = [...vanished].filter(isReplicated);
    if (replicated.length > 0)
      this.#log.warn("Logs of in-sync replicas are missing; repairing them from the other replicas", {
        partitions: replicated.length,
        first: replicated[0]?.name,
      });
    await forEach(missing, LOGS_AT_ONCE, async (item) => {
      await this.#create(item, { vanished: vanished.has(item), isBlank: blank.has(item) }, identities.get(item.topic));
      // A log that was loaded at the start waits for no disk.
      if (missing.length > LOGS_AT_ONCE) await nextTurn(this.#options.host.timers);
    });
  }

  /** Sets aside the partition's log if it is left from an earlier topic of that name. */
  async #matchLog({ topic, name, state }: Item<PartitionState>, identity: TopicIdentity | undefined): Promise<void> {
    const { logs } = this.#options;
    const log = logs.get(topic, state.partitionIndex);
    if (log === undefined) return;
    const hasEarlierRecords =
      state.isNew && state.leaderEpoch === 0 && !this.#partitions.has(name) && log.endOffset > 0;
    // A partition of the same topic is new again if an operator has deleted its state znode.
    const predatesPartition = hasEarlierRecords && !isSameTopic(log.sideFiles.state.identity, identity);
    // A request that arrives after a topic's znodes were removed leaves a log without an identity, in that topic's epoch.
    const wasCreatedWithoutTopic = log.sideFiles.state.identity === undefined && log.endOffset === 0;
    const blocksNewTopic =
      wasCreatedWithoutTopic && identity !== undefined && state.leaderEpoch < this.leaderEpochOf(name);
    if (!predatesPartition && !blocksNewTopic && !logs.assignments.isOtherTopic(log, identity)) {
      const awaitsCreation = isUnfinished(log) && !this.#partitions.has(name);
      return awaitsCreation ? undefined : logs.assignments.confirm(log, identity);
    }
    await this.#drop(name);
    if (!this.#isClosed && !(await logs.assignments.setAside(name, "recreated"))) this.#partitions.set(name, "offline");
  }

  async #create(
    { topic, name, state }: Item<PartitionState>,
    { vanished, isBlank }: { readonly vanished: boolean; readonly isBlank: boolean },
    identity: TopicIdentity | undefined,
  ): Promise<void> {
    const { logs } = this.#options;
    if (this.#isClosed) return;
    try {
      const log = await logs.getOrCreate(topic, state.partitionIndex, state.isNew);
      if (isBlank) await log.guarded(() => log.sideFiles.update({ isBlank }));
      if (vanished) await markOutdated(log, { isUnflushed: logs.mayBeUnflushed(name) });
      await logs.assignments.confirm(log, identity, this.#options.topicIdOf?.(topic));
      // The log directory may have failed since the log was created.
      if (logs.get(topic, state.partitionIndex) === log) {
        this.#install(log);
        if (!this.#isClosed) this.repairs.opened(log);
      } else this.#partitions.set(name, "offline");
    } catch (thrown) {
      if (!isOperational(thrown)) throw thrown;
      this.#log.error("Failed to open partition log", { partition: name, error: toError(thrown) });
      if (errorCode(thrown) === "ERR_LOG_EXISTS") this.#refused.add(name);
      this.#partitions.set(name, "offline");
    }
  }

  #assignedReplica({ topic, name, state }: Item<PartitionState>): AssignedReplica {
    const { brokerId, logs, mayHaveHeld } = this.#options;
    const log = logs.get(topic, state.partitionIndex);
    return {
      brokerId,
      state,
      log,
      isInFirstRequest: !this.#hasReplicaList,
      mayHaveBeenHeld: mayHaveHeld?.(name) === true,
    };
  }

  /** A crash during a deletion leaves a checkpoint's entry without its log, which must not be reported as a loss. */
  async #withoutDeleted(vanished: readonly Item<PartitionState>[]): Promise<readonly Item<PartitionState>[]> {
    if (vanished.every(isReplicated)) return vanished;
    const deleting = new Set(await this.#options.topicsBeingDeleted?.());
    return vanished.filter((item) => isReplicated(item) || !deleting.has(item.topic));
  }

  get #isClosed(): boolean {
    return this.#phase === "closed";
  }

  /** Creates the log's partition, which has no role until the next LeaderAndIsr. Stops the one that it replaces. */
  #install(log: PartitionLog): void {
    const { host, brokerId, lagMsMax, isr } = this.#options;
    const before = this.#partitions.get(log.name);
    const { traffic } = this;
    const partition = new Partition({
      localId: brokerId,
      log,
      clock: host.clock,
      logger: this.#log,
      lagMsMax,
      isr,
      demotions: this.#options.demotions,
      leadership: this.#options.leadership,
      traffic,
    });
    this.#partitions.set(log.name, partition);
    if (typeof before === "object") this.#stopPartition(before, ErrorCode.NOT_LEADER_OR_FOLLOWER);
    log.onGap = (gap) => this.repairs.copiedGap(partition.log, gap);
    log.onCorrupt = (baseOffset, suspect) => {
      if (this.#partitions.get(log.name) === partition && !this.#isClosed)
        this.repairs.corrupt(partition.log, baseOffset, suspect);
    };
  }

  #isAssigned({ state }: Item<Leadership>): boolean {
    return state.replicas.some((replica) => replica === this.#options.brokerId);
  }

  #mayBecome(item: Item<Leadership>): ErrorCode {
    // The log may be closing too.
    if (this.#phase === "closed") return ErrorCode.NOT_LEADER_OR_FOLLOWER;
    const known = this.#partitions.get(item.name);
    if (known === "offline") return ErrorCode.KAFKA_STORAGE_ERROR;
    if (known !== undefined && item.state.leaderEpoch <= epochToExceed(known, item.state))
      return ErrorCode.STALE_CONTROLLER_EPOCH;
    return this.#isAssigned(item) && known !== undefined ? ErrorCode.NONE : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
  }

  /** The partitions must have no work in progress from their previous roles. */
  #becomeAll(changing: readonly Item<Leadership>[]): void {
    const { brokerId, followers } = this.#options;
    const followed = new Map<number, { replica: Partition; leaderEpoch: number }[]>();
    for (const item of changing) {
      // Check again: a disk may have failed since, and if a partition is listed twice, the newer epoch wins.
      item.error = this.#mayBecome(item);
      const partition = this.#partitions.get(item.name);
      if (item.error !== ErrorCode.NONE || partition === undefined || partition === "offline") continue;
      const { leader, leaderEpoch, replicas } = item.state;
      // A repair that has ended since the records were read asks the controller for this state again.
      const lacksRecord = leader === brokerId && item.losses === undefined;
      if (lacksRecord && this.repairs.isWhole(item.name)) continue;
      const refusal = this.repairs.refusal(item.name, item.state);
      if (refusal !== undefined) {
        item.error = refusal;
        continue;
      }
      partition.losses = item.losses ?? NO_LOSSES;
      partition.become(item.state);
      if (leader === brokerId) goOnAfterLoss(partition, this.#options.host.clock.wallMs(), this.#log);
      this.#notifyRole(partition);
      if (leader === brokerId)
        this.sessions.expect(
          item.name,
          replicas.filter((id) => id !== brokerId),
        );
      if (leader < 0 || leader === brokerId) continue;
      if (partition.log.gapCheck !== undefined && !partition.wasInSync) {
        this.#followLater(partition, item.state);
        continue;
      }
      const others = followed.get(leader);
      if (others === undefined) followed.set(leader, [{ replica: partition, leaderEpoch }]);
      else others.push({ replica: partition, leaderEpoch });
    }
    if (this.#phase !== "running") return;
    for (const [leader, replicas] of followed) followers.follow(leader, replicas);
  }

  /** A replica that has probably lost a segment should not join the ISR before it has asked the others. */
  #followLater(replica: Partition, { leader, leaderEpoch }: Leadership): void {
    this.#tasks.run(async () => {
      await replica.log.gapCheck;
      void this.#serialized(() => {
        if (this.#phase === "running" && replica.isRunning && replica.leaderEpoch === leaderEpoch)
          this.#options.followers.follow(leader, [{ replica, leaderEpoch }]);
        return Promise.resolve();
      });
    });
  }

  // ---- StopReplica

  /** Stops replicas and optionally deletes them. Returns an error code per partition, or a top-level error code. */
  stopReplicas(
    request: Pick<Decoded<typeof stopReplicaRequest>, "controllerEpoch" | "topicStates">,
  ): Promise<StopError[] | ErrorCode> {
    return this.#serialized(async () => {
      if (!this.acceptsController(request.controllerEpoch)) return ErrorCode.STALE_CONTROLLER_EPOCH;
      const items = itemsOf(request.topicStates);
      for (const { name, state } of items)
        if (state.deletePartition && this.#refused.delete(name)) this.#partitions.delete(name);
      for (const item of items) item.error = this.#mayStop(item);
      const { followers, logs } = this.#options;
      await this.#unfollow(items.filter((item) => item.error === ErrorCode.NONE));
      const recreated = await this.#ofOtherTopics(items.filter((item) => item.state.deletePartition));
      const deleted = new Map<string, Item<StopState>>();
      const ends = new Map<string, Pick<StopError, "endOffset" | "wasLeader">>();
      await this.#options.host.scheduler.background().forEach(items, (item) => {
        const replica = this.#partitions.get(item.name);
        if (item.error === ErrorCode.NONE && typeof replica === "object")
          ends.set(item.name, { endOffset: replica.log.endOffset, wasLeader: replica.isLeader });
        if (item.error === ErrorCode.NONE && this.#stop(item)) deleted.set(item.name, item);
      });
      const names = [...deleted.keys()];
      const failed = await logs.deleteAll(names.filter((name) => !recreated.has(name)));
      await forEach(
        names.filter((name) => recreated.has(name)),
        LOGS_AT_ONCE,
        async (name) => {
          if (!(await logs.assignments.setAside(name, "recreated"))) failed.add(name);
        },
      );
      for (const name of failed) {
        must(deleted.get(name), "a deleted partition").error = ErrorCode.KAFKA_STORAGE_ERROR;
        this.#partitions.set(name, "offline");
      }
      followers.closeIdle();
      return items.map(({ topic, name, state, error }) => ({
        topicName: topic,
        partitionIndex: state.partitionIndex,
        errorCode: error,
        ...ends.get(name),
      }));
    });
  }

  /** The order to delete a topic does not cover another topic's log of the same name. */
  async #ofOtherTopics(items: readonly Item<StopState>[]): Promise<Set<string>> {
    const { logs } = this.#options;
    const unchecked = items
      .filter((item) => !this.#partitions.has(item.name))
      .flatMap(({ topic, state }) => logs.get(topic, state.partitionIndex) ?? []);
    const others = new Set<string>();
    if (unchecked.length === 0) return others;
    const identities = await this.#options.identitiesOf(topicsOf(unchecked));
    for (const log of unchecked)
      if (logs.assignments.isOtherTopic(log, identities.get(log.topic))) others.add(log.name);
    return others;
  }

  /** -1 if the partition has had no role here. */
  leaderEpochOf(name: string): number {
    const partition = this.#partitions.get(name);
    return typeof partition === "object" ? partition.leaderEpoch : -1;
  }

  /** Deletes them or sets them aside. They go together, so that they share the rewrites of the checkpoints. */
  removeStrays(strays: readonly Stray[]): Promise<void> {
    return this.#serialized(() => forEach(strays, LOGS_AT_ONCE, (stray) => this.#removeStray(stray)));
  }

  async #removeStray({ log, leaderEpoch, verdict }: Stray): Promise<void> {
    const { logs, followers } = this.#options;
    const { name, topic, partition } = log;
    if (this.#isClosed || logs.get(topic, partition) !== log || this.leaderEpochOf(name) !== leaderEpoch) return;
    const isDamaged = this.repairs.has(name);
    await this.#drop(name);
    followers.closeIdle();
    if (this.#isClosed) return;
    if ("reason" in verdict || isDamaged) {
      await logs.assignments.setAside(name, "reason" in verdict ? verdict.reason : "unassigned");
      return;
    }
    await truncateReplica(log, verdict.sharedEnd, "movedAway");
    if (await logs.delete(topic, partition))
      this.#log.info("Deleted a replica that was moved to another broker", { partition: name });
  }

  /** Runs a task while the controller's requests wait. It may stop partitions with `drop`, to remove their logs. */
  betweenRequests(task: (drop: (name: string) => Promise<void>) => Promise<void>): Promise<void> {
    return this.#serialized(async () => {
      if (!this.#isClosed) await task((name) => this.#drop(name));
    });
  }

  /** Stops the partition and forgets it. Its log stays. */
  async #drop(name: string): Promise<void> {
    if (typeof this.#partitions.get(name) !== "object") return;
    await this.#options.followers.unfollow([name]);
    const partition = this.#partitions.get(name);
    if (typeof partition !== "object") return;
    this.#partitions.delete(name);
    this.repairs.cancel(name);
    this.#stopPartition(partition, ErrorCode.NOT_LEADER_OR_FOLLOWER);
  }

  #mayStop({ name, state: { leaderEpoch } }: Item<StopState>): ErrorCode {
    const partition = this.#partitions.get(name);
    if (partition === "offline") return ErrorCode.KAFKA_STORAGE_ERROR;
    const unconditional = leaderEpoch === EPOCH_DURING_DELETE || leaderEpoch === NO_EPOCH;
    return partition !== undefined && !unconditional && leaderEpoch <= partition.leaderEpoch
      ? ErrorCode.FENCED_LEADER_EPOCH
      : ErrorCode.NONE;
  }

  /**
   * Returns true if the log must be deleted. A log can exist without a Partition if the topic was deleted before the
   * controller sent LeaderAndIsr for it.
   */
  #stop(item: Item<StopState>): boolean {
    const { name, state } = item;
    const partition = this.#partitions.get(name);
    if (partition === "offline") {
      item.error = ErrorCode.KAFKA_STORAGE_ERROR;
      return false;
    }
    if (state.deletePartition) {
      this.#partitions.delete(name);
      this.repairs.cancel(name);
    }
    // A partition that has moved to other brokers is still known.
    const gone = state.deletePartition && !this.#options.isKnown(item.topic, state.partitionIndex);
    if (partition !== undefined)
      this.#stopPartition(partition, gone ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.NOT_LEADER_OR_FOLLOWER);
    return state.deletePartition;
  }

  #stopPartition(partition: Partition, error: ErrorCode): void {
    partition.stop(error);
    this.#notifyRole(partition);
  }

  #notifyRole(partition: Partition): void {
    const { topic, partition: index, isLeader, leaderEpoch } = partition;
    this.#options.onRole?.(topic, index, isLeader ? leaderEpoch : undefined);
  }

  #serialized<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#lastRequest.then(task);
    this.#lastRequest = settled(result);
    return result;
  }
}

function topicsOf(partitions: readonly { readonly topic: string }[]): string[] {
  return [...new Set(partitions.map(({ topic }) => topic))];
}

function itemsOf<S extends { readonly partitionIndex: number }>(
  topics: readonly { readonly topicName: string; readonly partitionStates: readonly S[] }[],
): Item<S>[] {
  return topics.flatMap(({ topicName, partitionStates }) =>
    partitionStates.map((state) => ({
      topic: topicName,
      name: partitionName(topicName, state.partitionIndex),
      state,
      error: ErrorCode.NONE,
    })),
  );
}
