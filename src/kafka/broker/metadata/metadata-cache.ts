import type { Decoded } from "../../../codec/schema.ts";
import type { Address } from "../../../lib/network/address.ts";
import { TopicMap, type TopicNames } from "../../controller/topic-names.ts";
import type { BrokerRack } from "../../protocol/absent-racks.ts";
import type { updateMetadataRequest } from "../../protocol/messages/update-metadata.ts";
import { toBrokerId, toLeaderEpoch, type BrokerId, type LeaderEpoch } from "../../protocol/ids.ts";

export interface LiveBroker {
  readonly id: BrokerId;
  readonly rack: string | null;
  readonly endpoints: ReadonlyMap<string, Address>;
}

export interface PartitionMetadata {
  readonly topic: string;
  readonly partition: number;
  readonly leader: BrokerId;
  readonly leaderEpoch: LeaderEpoch;
  readonly isr: readonly BrokerId[];
  readonly replicas: readonly BrokerId[];
  readonly offlineReplicas: readonly BrokerId[];
  readonly zkVersion: number;
}

/** A partition's state from another source than the controller. */
export interface LeaderNews {
  readonly topic: string;
  readonly partition: number;
  readonly leader: number;
  readonly leaderEpoch: number;
  readonly isr: readonly number[];
  readonly zkVersion?: number;
}

/** Gets the topics that an update from the controller has created or changed. Returns true to end the watch. */
type Watcher = (updatedTopics: readonly string[]) => boolean;

/** The leader id that marks a partition as being deleted. Source: LeaderAndIsr.LeaderDuringDelete. */
const LEADER_DURING_DELETE = -2;

/**
 * The cluster state that the controller has sent to this broker: the live brokers with their endpoints, and the leader,
 * ISR and replicas of every partition. Source: MetadataCache.scala.
 */
export class MetadataCache {
  #brokers = new Map<number, LiveBroker>();
  #absentRacks: readonly BrokerRack[] = [];
  readonly #topics = new TopicMap<Map<number, PartitionMetadata>>();
  #controllerId: number | undefined;
  #controllerEpoch = 0;
  readonly #waiters = new Set<Watcher>();
  #version = 0;
  #partitionTotal = 0;
  readonly #replicaCounts = new Map<number, number>();
  /** Like `#replicaCounts`, for the partitions with several replicas. */
  readonly #sharedCounts = new Map<number, number>();
  #topicsVersion = 0;

  /** Increases with every change. */
  get version(): number {
    return this.#version;
  }

  /** Increases whenever a topic is added or removed. */
  get topicsVersion(): number {
    return this.#topicsVersion;
  }

  get partitionTotal(): number {
    return this.#partitionTotal;
  }

  /** The replicas of all partitions, divided among the brokers that are live or have one. */
  get replicasPerBroker(): number {
    const total = [...this.#replicaCounts.values()].reduce((sum, count) => sum + count, 0);
    return total / Math.max(1, this.#brokers.size, this.#replicaCounts.size);
  }

  #count(partition: Pick<PartitionMetadata, "replicas"> | undefined, change: 1 | -1): void {
    if (partition === undefined) return;
    this.#partitionTotal += change;
    for (const id of partition.replicas) {
      addTo(this.#replicaCounts, id, change);
      if (partition.replicas.length > 1) addTo(this.#sharedCounts, id, change);
    }
  }

  /** Call before an update that holds all topics. */
  forgetTopics(): void {
    this.#version++;
    this.#topicsVersion++;
    this.#topics.clear();
    this.#partitionTotal = 0;
    this.#replicaCounts.clear();
    this.#sharedCounts.clear();
  }

  /** Applies an UpdateMetadata request. Returns the deleted partitions, including those that were not cached. */
  update(request: Decoded<typeof updateMetadataRequest>): { readonly topic: string; readonly partition: number }[] {
    this.#version++;
    this.#controllerId = request.controllerId < 0 ? undefined : request.controllerId;
    this.#controllerEpoch = request.controllerEpoch;
    const known = [...this.#brokers.values(), ...this.#absentRacks];
    this.#brokers = new Map(
      request.liveBrokers.map((broker) => [
        broker.id,
        {
          id: broker.id as BrokerId,
          rack: broker.rack,
          endpoints: new Map(
            broker.endpoints.map((endpoint) => [endpoint.listener, { host: endpoint.host, port: endpoint.port }]),
          ),
        },
      ]),
    );
    const deleted: { topic: string; partition: number }[] = [];
    for (const topic of request.topicStates) {
      for (const state of topic.partitionStates) {
        if (Number(state.leader) === LEADER_DURING_DELETE) {
          this.remove(topic.topicName, state.partitionIndex);
          deleted.push({ topic: topic.topicName, partition: state.partitionIndex });
          continue;
        }
        const partitions = this.#topics.get(topic.topicName) ?? new Map<number, PartitionMetadata>();
        if (partitions.size === 0) this.#topicsVersion++;
        this.#topics.set(topic.topicName, partitions);
        this.#count(state, 1);
        this.#count(partitions.get(state.partitionIndex), -1);
        partitions.set(state.partitionIndex, {
          topic: topic.topicName,
          partition: state.partitionIndex,
          leader: state.leader,
          leaderEpoch: state.leaderEpoch,
          isr: state.isr,
          replicas: state.replicas,
          offlineReplicas: state.offlineReplicas,
          zkVersion: state.zkVersion,
        });
      }
    }
    this.#absentRacks = known.flatMap(({ id, rack }) =>
      rack !== null && !this.#brokers.has(id) && this.#replicaCounts.has(id) ? { id, rack } : [],
    );
    this.#notify(request.topicStates.map(({ topicName }) => topicName).filter((topic) => this.hasTopic(topic)));
    return deleted;
  }

  /** Updates the known partitions for which the news is newer. The controller's next update replaces it. */
  learn(news: readonly LeaderNews[], controllerId: number): void {
    this.#version++;
    if (this.#brokers.has(controllerId)) this.#controllerId = controllerId;
    for (const { topic, partition, leader, leaderEpoch, isr, ...rest } of news) {
      const known = this.partition(topic, partition);
      if (known === undefined) continue;
      const { zkVersion = known.zkVersion } = rest;
      if ((leaderEpoch - known.leaderEpoch || zkVersion - known.zkVersion) < 0) continue;
      this.#topics.get(topic)?.set(partition, {
        ...known,
        leader: toBrokerId(leader),
        leaderEpoch: toLeaderEpoch(leaderEpoch),
        isr: isr.map(toBrokerId),
        zkVersion,
      });
    }
    this.#notify([]);
  }

  #notify(updatedTopics: readonly string[]): void {
    for (const waiter of Array.from(this.#waiters)) if (waiter(updatedTopics)) this.#waiters.delete(waiter);
  }

  /** Calls `done` after each update until it returns true. Returns a function that cancels the watch. */
  watch(done: Watcher): () => void {
    this.#waiters.add(done);
    return () => void this.#waiters.delete(done);
  }

  get controllerId(): number | undefined {
    return this.#controllerId;
  }

  /** The epoch of the controller that sent the last update. */
  get controllerEpoch(): number {
    return this.#controllerEpoch;
  }

  get brokers(): readonly LiveBroker[] {
    return [...this.#brokers.values()];
  }

  /** The last racks of the brokers that have left since this one started, and still have replicas. */
  get absentRacks(): readonly BrokerRack[] {
    return this.#absentRacks;
  }

  /**
   * The brokers that are not live and share a partition with another, by ascending id. One that shares none may be an
   * earlier id of a single broker, and would never return.
   */
  get absentIds(): readonly number[] {
    return [...this.#sharedCounts.keys()].filter((id) => !this.#brokers.has(id)).toSorted((a, b) => a - b);
  }

  broker(id: number): LiveBroker | undefined {
    return this.#brokers.get(id);
  }

  get topics(): readonly string[] {
    return [...this.#topics.keys()];
  }

  get topicNames(): TopicNames {
    return this.#topics;
  }

  hasTopic(topic: string): boolean {
    return this.#topics.has(topic);
  }

  partitionCount(topic: string): number {
    return this.#topics.get(topic)?.size ?? 0;
  }

  /** Sorted by partition number; empty for an unknown topic. */
  partitions(topic: string): readonly PartitionMetadata[] {
    return [...(this.#topics.get(topic)?.values() ?? [])].toSorted((a, b) => a.partition - b.partition);
  }

  partition(topic: string, partition: number): PartitionMetadata | undefined {
    return this.#topics.get(topic)?.get(partition);
  }

  remove(topic: string, partition: number): void {
    this.#version++;
    const partitions = this.#topics.get(topic);
    this.#count(partitions?.get(partition), -1);
    partitions?.delete(partition);
    if (partitions?.size === 0) {
      this.#topicsVersion++;
      this.#topics.delete(topic);
    }
  }
}

function addTo(counts: Map<number, number>, id: number, change: number): void {
  const count = (counts.get(id) ?? 0) + change;
  if (count === 0) counts.delete(id);
  else counts.set(id, count);
}
