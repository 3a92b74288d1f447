import type { DeletedEnd } from "../loss/deleted-topic.ts";
import type { BrokerRegistration, VersionRange } from "../znodes/broker.ts";
import { NO_FAULTS, type Faults } from "../znodes/demotion-policy.ts";
import { isBeingReassigned, targetReplicas, type LeaderAndIsr, type ReplicaAssignment } from "../znodes/topic.ts";
import { TopicMap } from "./topic-names.ts";

/** Source of the states and their transitions: PartitionStateMachine.scala, ReplicaStateMachine.scala. */
export type PartitionState = "nonExistent" | "new" | "online" | "offline";
export type ReplicaState =
  | "nonExistent"
  | "new"
  | "online"
  | "offline"
  | "deletionStarted"
  | "deletionSuccessful"
  | "deletionIneligible";

export interface LiveBroker extends BrokerRegistration {
  /** The czxid of /brokers/ids/N. */
  readonly epoch: number;
}

/** Changed through the context, which keeps its indexes in step. */
export interface ControllerPartition {
  readonly topic: string;
  readonly index: number;
  readonly assignment: ReplicaAssignment;
  /** Undefined before the first leader. */
  readonly leadership: LeaderAndIsr | undefined;
  /** The highest leader epoch that is known to be in use, or -1. An edit may have lowered the one in ZooKeeper. */
  readonly highestEpoch: number;
  readonly state: PartitionState;
  /** By broker; none means nonExistent. */
  readonly replicaStates: Map<number, ReplicaState>;
  /** Brokers that reported their replica's log directory as failed. */
  readonly offlineDirs: Set<number>;
  /** Whether it had no state at failover, but may have had one before. See deleted-states.ts. */
  wasStateDeleted?: boolean;
  /** Who led when this controller began to delete the topic, and what the replicas have since said of its end. */
  leaderAtDeletion?: number | undefined;
  deletedEnd?: DeletedEnd;
}

type Writable<T> = { -readonly [K in keyof T]: T[K] };

export interface Replica {
  readonly partition: ControllerPartition;
  readonly broker: number;
}

export const noLeader = -1;
/** The highest leader epoch to which the controller jumps. It leaves room for a billion elections. */
export const EPOCH_MAX = 2 ** 30;

/**
 * The controller's view of the cluster. It mirrors ZooKeeper: each part changes only after a successful write or a
 * read. Invariants: an online partition has a `leadership`; a topic queued for deletion stays in `topics` until its
 * znodes are removed; `deletionStarted` and `deletionIneligible` are subsets of `deletionQueued`. Source:
 * ControllerContext.scala.
 */
export class ControllerContext {
  epoch = 0;
  /** The znode version of /controller_epoch, which fences every write. */
  epochZkVersion = 0;
  /** Live brokers, including those that are shutting down. */
  readonly brokers = new Map<number, LiveBroker>();
  readonly shuttingDown = new Set<number>();
  readonly topics = new TopicMap<Map<number, ControllerPartition>>();
  /** The partitions whose assignment is adding or removing replicas. */
  readonly reassigning = new Set<ControllerPartition>();
  /** Those of `reassigning` whose target replicas are all in sync. */
  readonly caughtUp = new Set<ControllerPartition>();
  /** The partitions that are new or offline. */
  readonly leaderless = new Set<ControllerPartition>();
  /** The partitions that get a new leader epoch at the end of this event. See edited-states.ts. */
  readonly edited = new Set<ControllerPartition>();
  /** The partitions whose assignment, leadership or state has changed since `takeChanged`. */
  #changed = new Set<ControllerPartition>();
  readonly deletionQueued = new Set<string>();
  readonly deletionStarted = new Set<string>();
  readonly deletionIneligible = new Set<string>();
  /** The brokers, live or not, whose last registration said that they take deletion orders. */
  readonly orderTakers = new Set<number>();
  /** By broker, the znodes of the orders that it has been sent as StopReplica. */
  readonly forwardedOrders = new Map<number, readonly string[]>();
  finalizedFeatures: ReadonlyMap<string, VersionRange> = new Map();
  /** Every broker tracks these, so `reset` keeps them. */
  faults: Faults = NO_FAULTS;
  /** The faults against which all partitions were last checked, with the present brokers. */
  checkedFaults: Faults | undefined;
  /** The brokers that have been demoted at any time since this broker last checked the balance of leaders. */
  latelyDemoted = new Set<number>();

  reset(): void {
    this.epoch = 0;
    this.epochZkVersion = 0;
    this.brokers.clear();
    this.shuttingDown.clear();
    this.topics.clear();
    this.reassigning.clear();
    this.caughtUp.clear();
    this.leaderless.clear();
    this.edited.clear();
    this.#changed.clear();
    this.checkedFaults = undefined;
    this.deletionQueued.clear();
    this.deletionStarted.clear();
    this.deletionIneligible.clear();
    this.orderTakers.clear();
    this.forwardedOrders.clear();
    this.finalizedFeatures = new Map();
  }

  isLive(broker: number): boolean {
    return this.brokers.has(broker) && !this.shuttingDown.has(broker);
  }

  /** Whether the replica's broker is live (or, optionally, shutting down) and its log directory is online. */
  isOnline(partition: ControllerPartition, broker: number, includeShuttingDown = false): boolean {
    return (includeShuttingDown ? this.brokers.has(broker) : this.isLive(broker)) && !partition.offlineDirs.has(broker);
  }

  *partitions(): Generator<ControllerPartition, void> {
    for (const topic of this.topics.values()) yield* topic.values();
  }

  partition(topic: string, index: number): ControllerPartition | undefined {
    return this.topics.get(topic)?.get(index);
  }

  partitionsOf(topic: string): ControllerPartition[] {
    return [...(this.topics.get(topic)?.values() ?? [])];
  }

  replicasOf(topic: string): Replica[] {
    return replicasOfPartitions(this.partitionsOf(topic));
  }

  replicasOn(brokers: ReadonlySet<number>): Replica[] {
    const replicas: Replica[] = [];
    for (const partition of this.partitions()) {
      for (const broker of partition.assignment.replicas) if (brokers.has(broker)) replicas.push({ partition, broker });
    }
    return replicas;
  }

  partitionsWhere(test: (partition: ControllerPartition) => boolean): ControllerPartition[] {
    const found: ControllerPartition[] = [];
    for (const topic of this.topics.values()) {
      for (const partition of topic.values()) if (test(partition)) found.push(partition);
    }
    return found;
  }

  addPartition(topic: string, index: number, assignment: ReplicaAssignment): ControllerPartition {
    const partition: ControllerPartition = {
      topic,
      index,
      assignment,
      leadership: undefined,
      highestEpoch: -1,
      state: "nonExistent",
      replicaStates: new Map(),
      offlineDirs: new Set(),
    };
    const partitions = this.topics.get(topic) ?? new Map<number, ControllerPartition>();
    this.topics.set(topic, partitions);
    partitions.set(index, partition);
    this.setAssignment(partition, assignment);
    return partition;
  }

  setAssignment(partition: Writable<ControllerPartition>, assignment: ReplicaAssignment): void {
    partition.assignment = assignment;
    this.#changed.add(partition);
    setMembership(this.reassigning, partition, isBeingReassigned(assignment));
    setMembership(this.caughtUp, partition, hasCaughtUp(partition));
  }

  setLeadership(partition: Writable<ControllerPartition>, leadership: LeaderAndIsr | undefined): void {
    partition.leadership = leadership;
    if (leadership !== undefined) this.noteLeaderEpoch(partition, leadership.leaderEpoch);
    this.#changed.add(partition);
    setMembership(this.caughtUp, partition, hasCaughtUp(partition));
  }

  noteLeaderEpoch(partition: Writable<ControllerPartition>, epoch: number): void {
    partition.highestEpoch = Math.max(partition.highestEpoch, epoch);
  }

  setState(partition: Writable<ControllerPartition>, state: PartitionState): void {
    partition.state = state;
    this.#changed.add(partition);
    setMembership(this.leaderless, partition, state === "new" || state === "offline");
  }

  takeChanged(): ReadonlySet<ControllerPartition> {
    const changed = this.#changed;
    this.#changed = new Set();
    return changed;
  }

  /** The new and offline partitions of one topic or of all, except those of topics that are being deleted. */
  awaitingLeader(topic?: string): ControllerPartition[] {
    const partitions = topic === undefined ? [...this.leaderless] : this.partitionsOf(topic);
    return partitions.filter((each) => this.leaderless.has(each) && !this.deletionQueued.has(each.topic));
  }

  removeTopic(topic: string): void {
    for (const partition of this.partitionsOf(topic)) {
      this.reassigning.delete(partition);
      this.caughtUp.delete(partition);
      this.leaderless.delete(partition);
      this.edited.delete(partition);
      this.#changed.delete(partition);
    }
    this.topics.delete(topic);
    this.deletionQueued.delete(topic);
    this.deletionStarted.delete(topic);
    this.deletionIneligible.delete(topic);
  }
}

function setMembership<T>(set: Set<T>, item: T, isMember: boolean): void {
  if (isMember) set.add(item);
  else set.delete(item);
}

function hasCaughtUp({ assignment, leadership }: ControllerPartition): boolean {
  if (leadership === undefined || !isBeingReassigned(assignment)) return false;
  return targetReplicas(assignment).every((broker) => leadership.isr.includes(broker));
}

/** Whether the stored state has another leader or epoch than the controller knows. A leader changes only the ISR. */
export function isEdited({ leadership }: ControllerPartition, stored: LeaderAndIsr): boolean {
  if (leadership === undefined) return false;
  return stored.leader !== leadership.leader || stored.leaderEpoch !== leadership.leaderEpoch;
}

export function replicasOfPartitions(partitions: readonly ControllerPartition[]): Replica[] {
  const replicas: Replica[] = [];
  for (const partition of partitions) {
    for (const broker of partition.assignment.replicas) replicas.push({ partition, broker });
  }
  return replicas;
}

export function replicaState(replica: Replica): ReplicaState {
  return replica.partition.replicaStates.get(replica.broker) ?? "nonExistent";
}

export function nameOf(partition: ControllerPartition): string {
  return `${partition.topic}-${partition.index}`;
}
