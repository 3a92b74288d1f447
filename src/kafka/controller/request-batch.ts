import { assert, must } from "../../lib/assert.ts";
import type { Input } from "../../codec/schema.ts";
import type { leaderAndIsrRequest } from "../protocol/messages/leader-and-isr.ts";
import type { stopReplicaRequest } from "../protocol/messages/stop-replica.ts";
import type { updateMetadataRequest } from "../protocol/messages/update-metadata.ts";
import type { BrokerId } from "../protocol/ids.ts";
import { securityProtocols } from "../znodes/broker.ts";
import type { Step } from "../znodes/requests.ts";
import { noLeader, type ControllerContext, type ControllerPartition } from "./context.ts";
import type { ControllerEffect } from "./effects.ts";
import type { Slices } from "./slices.ts";

export type LeaderAndIsrPartition = Input<typeof leaderAndIsrRequest>["topicStates"][number]["partitionStates"][number];
export type MetadataPartition = Input<typeof updateMetadataRequest>["topicStates"][number]["partitionStates"][number];
export type StopPartition = Input<typeof stopReplicaRequest>["topicStates"][number]["partitionStates"][number];

/** Sent as the leader or leader epoch of a topic that is being deleted. Source: LeaderAndIsr.scala. */
export const duringDelete = -2;

/**
 * Collects one controller step's requests to brokers, at most one of each API per broker. Adding a partition to
 * LeaderAndIsr also adds it to UpdateMetadata for all live brokers. `send` emits LeaderAndIsr, then UpdateMetadata,
 * then StopReplica; the first two carry the partition state at the time of sending. Source:
 * ControllerChannelManager.scala, ControllerBrokerRequestBatch.
 */
export class RequestBatch {
  readonly #config: { readonly brokerId: number; readonly interBrokerListener: string };
  readonly #context: ControllerContext;
  readonly #effects: ControllerEffect[];
  readonly #slices: Slices;
  /** By broker and partition: whether the replica is new. */
  readonly #leaderAndIsr = new Map<number, Map<ControllerPartition, boolean>>();
  readonly #metadataBrokers = new Set<number>();
  #informsAllBrokers = false;
  readonly #metadata = new Set<ControllerPartition>();
  readonly #stopReplica = new Map<number, Map<ControllerPartition, StopPartition>>();

  constructor(
    config: { readonly brokerId: number; readonly interBrokerListener: string },
    context: ControllerContext,
    effects: ControllerEffect[],
    slices: Slices,
  ) {
    this.#config = config;
    this.#context = context;
    this.#effects = effects;
    this.#slices = slices;
  }

  get empty(): boolean {
    return this.#leaderAndIsr.size === 0 && this.#metadataBrokers.size === 0 && this.#stopReplica.size === 0;
  }

  /** `isNew` lets a broker put the replica on any of its log directories. */
  addLeaderAndIsr(brokers: readonly number[], partition: ControllerPartition, isNew: boolean): void {
    for (const broker of brokers) {
      if (broker < 0) continue;
      const partitions = entryOf(this.#leaderAndIsr, broker);
      partitions.set(partition, isNew || partitions.get(partition) === true);
    }
    this.addMetadataForAll(partition);
  }

  /** Adds a partition to UpdateMetadata for all live brokers. */
  addMetadataForAll(partition: ControllerPartition): void {
    if (!this.#informsAllBrokers) this.addUpdateMetadata(this.#context.brokers.keys(), []);
    this.#informsAllBrokers = true;
    this.#metadata.add(partition);
  }

  /** With no partitions, sends only the list of live brokers. Partitions that never had a leader are omitted. */
  addUpdateMetadata(brokers: Iterable<number>, partitions: readonly ControllerPartition[]): void {
    for (const broker of brokers) if (broker >= 0) this.#metadataBrokers.add(broker);
    for (const partition of partitions) this.#metadata.add(partition);
  }

  addStopReplica(broker: number, partition: ControllerPartition, deletePartition: boolean): void {
    if (broker < 0) return;
    const states = entryOf(this.#stopReplica, broker);
    states.set(partition, {
      partitionIndex: partition.index,
      leaderEpoch: this.#context.deletionQueued.has(partition.topic)
        ? duringDelete
        : (partition.leadership?.leaderEpoch ?? noLeader),
      deletePartition: deletePartition || states.get(partition)?.deletePartition === true,
    });
  }

  /** Sends StopReplica at once for topics that no longer exist, which are given with their numbers of partitions. */
  sendDeletion(broker: number, topics: ReadonlyMap<string, number>): void {
    const topicStates = Array.from(topics, ([topicName, length]) => ({
      topicName,
      partitionStates: Array.from({ length }, (_, partitionIndex) => ({
        partitionIndex,
        leaderEpoch: duringDelete,
        deletePartition: true,
      })),
    }));
    this.#sendStopReplica(broker, topicStates);
  }

  clear(): void {
    this.#leaderAndIsr.clear();
    this.#metadataBrokers.clear();
    this.#informsAllBrokers = false;
    this.#metadata.clear();
    this.#stopReplica.clear();
  }

  /** Skips brokers that are no longer live. */
  *send(): Step<void> {
    const { brokers } = this.#context;
    yield* this.#sendLeaderAndIsr();
    const liveBrokers = this.#liveBrokers();
    const metadata = yield* this.#byTopic(this.#metadata, (partition) => this.#metadataOf(partition));
    // The controller's own broker comes last: once it has the metadata, the others' requests are at least queued.
    const isOwn = (broker: number): number => Number(broker === this.#config.brokerId);
    for (const broker of [...this.#metadataBrokers].toSorted((a, b) => isOwn(a) - isOwn(b))) {
      if (!brokers.has(broker)) continue;
      const body = { ...this.#header(broker), ungroupedPartitionStates: [], topicStates: metadata, liveBrokers };
      this.#effects.push({ kind: "send", brokerId: broker, request: { api: "updateMetadata", body } });
      // The driver may merge each broker's copy into a backlog.
      yield* this.#slices.spend(this.#metadata.size);
    }
    for (const [broker, states] of this.#stopReplica) {
      if (!brokers.has(broker)) continue;
      this.#sendStopReplica(broker, yield* this.#byTopic(states.keys(), (partition) => states.get(partition)));
    }
    this.clear();
  }

  #sendStopReplica(broker: number, topicStates: Input<typeof stopReplicaRequest>["topicStates"]): void {
    const body = { ...this.#header(broker), deletePartitions: false, ungroupedPartitions: [], topics: [], topicStates };
    this.#effects.push({ kind: "send", brokerId: broker, request: { api: "stopReplica", body } });
  }

  *#sendLeaderAndIsr(): Step<void> {
    const { brokers } = this.#context;
    // A partition's state is the same for all its replicas except for `isNew`, so build each variant once.
    const old = new Map<ControllerPartition, LeaderAndIsrPartition>();
    const fresh = new Map<ControllerPartition, LeaderAndIsrPartition>();
    for (const [broker, partitions] of this.#leaderAndIsr) {
      if (!brokers.has(broker)) continue;
      const leaders = new Set<number>();
      const topicStates = yield* this.#byTopic(partitions.keys(), (partition) => {
        const isNew = partitions.get(partition) === true;
        const states = isNew ? fresh : old;
        let state = states.get(partition);
        if (state === undefined) states.set(partition, (state = leaderAndIsrOf(partition, isNew)));
        leaders.add(state.leader);
        return state;
      });
      const liveLeaders = [...brokers.values()].flatMap((live) => {
        const endpoint = leaders.has(live.id)
          ? live.endpoints.find(({ listenerName }) => listenerName === this.#config.interBrokerListener)
          : undefined;
        return endpoint === undefined ? [] : [{ brokerId: live.id, hostName: endpoint.host, port: endpoint.port }];
      });
      const body = { ...this.#header(broker), ungroupedPartitionStates: [], topicStates, liveLeaders };
      this.#effects.push({ kind: "send", brokerId: broker, request: { api: "leaderAndIsr", body } });
    }
  }

  *#byTopic<V>(
    partitions: Iterable<ControllerPartition>,
    stateOf: (partition: ControllerPartition) => V | undefined,
  ): Step<{ topicName: string; partitionStates: V[] }[]> {
    const topics = new Map<string, { topicName: string; partitionStates: V[] }>();
    yield* this.#slices.forEach(partitions, (partition) => {
      const state = stateOf(partition);
      if (state === undefined) return;
      const topic = topics.get(partition.topic);
      if (topic === undefined) topics.set(partition.topic, { topicName: partition.topic, partitionStates: [state] });
      else topic.partitionStates.push(state);
    });
    return [...topics.values()];
  }

  #metadataOf(partition: ControllerPartition): MetadataPartition | undefined {
    const { leadership } = partition;
    if (leadership === undefined) return undefined;
    const deleting = this.#context.deletionQueued.has(partition.topic);
    return {
      partitionIndex: partition.index,
      controllerEpoch: leadership.controllerEpoch,
      leader: deleting ? duringDelete : leadership.leader,
      leaderEpoch: deleting ? 0 : leadership.leaderEpoch,
      isr: ids(leadership.isr),
      zkVersion: deleting ? 0 : leadership.zkVersion,
      replicas: ids(partition.assignment.replicas),
      offlineReplicas: ids(
        partition.assignment.replicas.filter((replica) => !this.#context.isOnline(partition, replica)),
      ),
    };
  }

  #header(broker: number): { controllerId: number; controllerEpoch: number; brokerEpoch: number } {
    const brokerEpoch = this.#context.brokers.get(broker)?.epoch;
    assert(brokerEpoch !== undefined, `a request to broker ${broker}, which is not live`);
    return { controllerId: this.#config.brokerId, controllerEpoch: this.#context.epoch, brokerEpoch };
  }

  #liveBrokers(): Input<typeof updateMetadataRequest>["liveBrokers"] {
    return [...this.#context.brokers.values()].map((broker) => ({
      id: broker.id,
      endpoints: broker.endpoints.map((endpoint) => ({
        port: endpoint.port,
        host: endpoint.host,
        listener: endpoint.listenerName,
        securityProtocol: securityProtocols.indexOf(endpoint.securityProtocol),
      })),
      rack: broker.rack,
    }));
  }
}

function ids(numbers: readonly number[]): readonly BrokerId[] {
  return numbers as readonly BrokerId[];
}

function entryOf<V>(map: Map<number, Map<ControllerPartition, V>>, broker: number): Map<ControllerPartition, V> {
  let entry = map.get(broker);
  if (entry === undefined) map.set(broker, (entry = new Map<ControllerPartition, V>()));
  return entry;
}

function leaderAndIsrOf(partition: ControllerPartition, isNew: boolean): LeaderAndIsrPartition {
  const leadership = must(partition.leadership, "leader and ISR of a partition in LeaderAndIsr");
  return {
    partitionIndex: partition.index,
    controllerEpoch: leadership.controllerEpoch,
    leader: leadership.leader,
    leaderEpoch: leadership.leaderEpoch,
    isr: ids(leadership.isr),
    zkVersion: leadership.zkVersion,
    replicas: ids(partition.assignment.replicas),
    addingReplicas: ids(partition.assignment.adding),
    removingReplicas: ids(partition.assignment.removing),
    isNew,
  };
}
