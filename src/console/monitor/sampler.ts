import { isUnderReplicated } from "../../admin/health/predicates.ts";
import { snapshotOf, type ClusterSnapshot } from "../../admin/health/snapshot.ts";
import { comparePartitions, partitionName } from "../../admin/partitions.ts";
import type { Host } from "../../host/host.ts";
import { within } from "../../host/wait.ts";
import type { ClusterMetadata } from "../../kafka/client/kafka-client.ts";
import type { Reassignment } from "../../kafka/client/admin/reassignments.ts";
import { sameAddress, type Address } from "../../lib/network/address.ts";
import { ignoreOperational, OperationalError } from "../../lib/error.ts";
import type { ZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import { BrokerReader, type Connect, type StorageReading } from "./broker-reader.ts";
import { isStranger, readMember, readMemberId, type MemberReading } from "./members.ts";
import { Probe } from "./probe.ts";
import { withoutRefusingLeader, type BrokerSample, type PartitionSample, type ClusterSample } from "./sample.ts";
import { confirmedElections, suspectElections, type SuspectElection } from "./unclean-elections.ts";

export interface SamplerOptions {
  readonly host: Host;
  readonly connect: Connect;
  readonly bootstrap: readonly Address[];
  /** The members' client addresses, with their ids if these are known. */
  readonly members: readonly (Address & { readonly id?: number })[];
  readonly zookeeperSecurity?: ZooKeeperSecurity | undefined;
}

interface WatchedBroker {
  readonly reader: BrokerReader;
  readonly view: Probe<ClusterMetadata>;
  readonly storage: Probe<StorageReading>;
  rack: string | null;
  listedAtMs: number;
}

interface WatchedMember {
  readonly address: Address;
  readonly reading: Probe<MemberReading>;
  readonly id: Probe<number | null>;
}

interface MinIsrReading {
  readonly atMs: number;
  readonly asked: ReadonlySet<string>;
  readonly values: ReadonlyMap<string, number> | undefined;
}

/** After this long a server counts as not responding. */
const TIMEOUT_MS = 2500;
/** How long a sample waits for a server before it uses the server's last answer. */
const PATIENCE_MS = 400;
/** How long a broker that has left, and holds no replicas, is still shown. */
const FORGET_MS = 600_000;
/** Brokers read topics' configs from ZooKeeper, so they are not asked for each sample. */
const MIN_ISR_AGE_MS_MAX = 10_000;

/** Takes samples over the wire protocols. Servers that are down or hang delay a sample by PATIENCE_MS at most. */
export class Sampler {
  readonly #options: SamplerOptions;
  readonly #seeds: readonly { readonly reader: BrokerReader; readonly view: Probe<ClusterMetadata> }[];
  readonly #brokers = new Map<number, WatchedBroker>();
  readonly #moves = new Probe<readonly Reassignment[]>();
  readonly #minIsrs = new Probe<MinIsrReading>();
  #members: readonly WatchedMember[] = [];
  /** The broker that is asked for the partitions. */
  #source: number | undefined;
  #known: ClusterMetadata | undefined;
  #partitions: readonly PartitionSample[] = [];
  #stateless: readonly PartitionSample[] = [];
  #racks: ReadonlyMap<number, string | undefined> = new Map();
  #uncleanElections: SuspectElection[] = [];
  #isFirst = true;

  constructor(options: SamplerOptions) {
    this.#options = options;
    this.#seeds = options.bootstrap.map((at) => ({ reader: this.#reader(at), view: new Probe() }));
    this.useMembers(options.members);
  }

  /** Replaces the members with a longer list of them. */
  useMembers(members: SamplerOptions["members"]): void {
    if (members.length <= this.#members.length) return;
    this.#members = members.map(({ host, port, id }) => {
      const member = { address: { host, port }, reading: new Probe<MemberReading>(), id: new Probe<number | null>() };
      member.id.value = id;
      return this.#members.find(({ address }) => sameAddress(address, member.address)) ?? member;
    });
  }

  /** For the brokers that are known only by their replicas. */
  useRacks(racks: ReadonlyMap<number, string | undefined>): void {
    this.#racks = racks;
  }

  /** The brokers' metadata omits a partition until one of its replicas has run. */
  useStateless(partitions: readonly PartitionSample[]): void {
    this.#stateless = partitions;
  }

  async sample(): Promise<ClusterSample> {
    const { host } = this.#options;
    const members = within(
      host.timers,
      PATIENCE_MS,
      Promise.all(this.#members.map((member) => this.#askMember(member))),
    );
    if (!this.#anyResponds()) await this.#askSeeds();
    await within(
      host.timers,
      PATIENCE_MS,
      Promise.all([...this.#brokers].map(([id, broker]) => this.#askBroker(id, broker))),
    );
    await this.#chooseSource();
    await members;
    this.#isFirst = false;
    const controller = this.#anyResponds() ? (this.#known?.controllerId ?? -1) : -1;
    const readings = [...this.#brokers].flatMap(([id, { storage }]) => (storage.value ? { ...storage.value, id } : []));
    const fullReplicas = new Map(readings.flatMap(({ id, full }) => (full === undefined ? [] : [[id, full]])));
    const refusingLeaders = new Map(readings.flatMap(({ id, unserved = [] }) => unserved.map((name) => [name, id])));
    return {
      atMs: host.clock.wallMs(),
      clusterId: this.#known?.clusterId ?? null,
      controller: controller < 0 ? null : controller,
      brokers: this.#brokerSamples(),
      members: this.#members.map(({ address, reading, id }) => ({
        id: id.value ?? null,
        address,
        ...(reading.value ?? { role: "silent", stats: null }),
      })),
      partitions: this.#partitions.map((partition) => withoutRefusingLeader(partition, refusingLeaders)),
      refusingLeaders,
      minIsrs: this.#minIsrs.value?.values,
      uncleanElections: this.#uncleanElections.splice(0),
      fullBrokers: [...fullReplicas.keys()],
      fullReplicas,
    };
  }

  /** The last offsets and log sizes of each broker that responds. */
  async storage(): Promise<Map<number, StorageReading>> {
    const live = [...this.#brokers].filter(([, { view }]) => view.value !== undefined);
    const asked = live.map(([id, { reader, storage }]) =>
      storage.refresh(() =>
        reader.storage(
          id,
          this.#partitions.filter(({ leader }) => leader === id),
        ),
      ),
    );
    await within(this.#options.host.timers, PATIENCE_MS, Promise.all(asked));
    return new Map(live.flatMap(([id, { storage }]) => (storage.value === undefined ? [] : [[id, storage.value]])));
  }

  async close(): Promise<void> {
    await Promise.all([...this.#seeds, ...this.#brokers.values()].map(({ reader }) => reader.close()));
  }

  #reader(at: Address): BrokerReader {
    return new BrokerReader(this.#options.connect, at, TIMEOUT_MS);
  }

  #anyResponds(): boolean {
    return [...this.#brokers.values()].some(({ view }) => view.value !== undefined);
  }

  async #askMember({ address, reading, id }: WatchedMember): Promise<void> {
    const { host, zookeeperSecurity } = this.#options;
    await reading.refresh(async () => {
      const read = await readMember(host, address, TIMEOUT_MS, zookeeperSecurity);
      const hasAppeared = read.stats !== null && (reading.value?.stats ?? null) === null;
      const isOthers = hasAppeared && (await isStranger(host, address, TIMEOUT_MS, zookeeperSecurity));
      return isOthers ? { role: "down", stats: null } : read;
    });
    if ((id.value ?? null) === null && (reading.value?.stats ?? null) !== null)
      await id.refresh(() => readMemberId(host, address, TIMEOUT_MS, zookeeperSecurity));
  }

  #askBroker(id: number, { reader, view }: WatchedBroker): Promise<void> {
    return view.refresh(() => reader.metadata(id, id === this.#source ? null : []));
  }

  /** The first sample waits longer, so that a slow cluster does not begin as an unreachable one. */
  async #askSeeds(): Promise<void> {
    const asked = this.#seeds.map(async ({ reader, view }) => {
      await view.refresh(() => reader.metadata(undefined, []));
      if (view.value === undefined) throw new OperationalError("BROKER_NOT_AVAILABLE", "no response");
      return view.value;
    });
    const first = Promise.any(asked).catch(({ errors }: AggregateError) => errors.forEach(ignoreOperational));
    const found = await within(this.#options.host.timers, this.#isFirst ? TIMEOUT_MS : PATIENCE_MS, first);
    if (found === undefined) return;
    await this.#register(found);
    await Promise.all(this.#seeds.map(({ reader }) => reader.disconnect()));
  }

  /** A broker that has lost ZooKeeper still responds with what it last knew, so the majority names the source. */
  async #chooseSource(): Promise<void> {
    const views = [...this.#brokers].flatMap(([id, { view }]) => (view.value ? [{ id, view: view.value }] : []));
    const rank = ({ id, view }: (typeof views)[number]): number =>
      4 * views.filter((other) => other.view.controllerId === view.controllerId).length +
      (view.controllerId === id ? 2 : 0) +
      (id === this.#source ? 1 : 0);
    const best = views.filter(({ view }) => view.brokers.length > 0).toSorted((a, b) => rank(b) - rank(a))[0];
    const broker = best && this.#brokers.get(best.id);
    if (best === undefined || broker === undefined) return;
    if (best.id !== this.#source) {
      const { host } = this.#options;
      const full = await within(
        host.timers,
        this.#isFirst ? TIMEOUT_MS : PATIENCE_MS,
        this.#askInFull(best.id, broker),
      );
      if (full !== true) return;
    }
    const { value } = broker.view;
    if (value === undefined || value === this.#known) return;
    const suspects = this.#known === undefined ? [] : suspectElections(this.#known, value);
    this.#known = value;
    this.#partitions = this.#withStateless(await this.#withMoves(value, broker.reader));
    const added = await this.#register(value);
    const asked = [...this.#brokers].filter(([id]) => added.includes(id)).map(([id, one]) => this.#askBroker(id, one));
    if (suspects.length > 0) asked.push(this.#confirmElections(suspects, value.controllerId));
    await within(this.#options.host.timers, PATIENCE_MS, Promise.all([...asked, this.#askMinIsrs(broker.reader)]));
  }

  #withStateless(listed: PartitionSample[]): PartitionSample[] {
    if (this.#stateless.length === 0) return listed;
    const names = new Set(listed.map(partitionName));
    return [...listed, ...this.#stateless.filter((one) => !names.has(partitionName(one)))].toSorted(comparePartitions);
  }

  async #askMinIsrs(reader: BrokerReader): Promise<void> {
    const topics = [...new Set(this.#partitions.filter(isUnderReplicated).map(({ topic }) => topic))];
    const [last, atMs] = [this.#minIsrs.value, this.#options.host.clock.monotonicMs()];
    const isFresh = last !== undefined && atMs - last.atMs < MIN_ISR_AGE_MS_MAX;
    if (topics.every((topic) => isFresh && last.asked.has(topic))) return;
    await this.#minIsrs.refresh(async () => ({
      atMs,
      asked: new Set(topics),
      values: (await reader.minIsrs(topics)) ?? last?.values,
    }));
  }

  async #confirmElections(suspects: readonly SuspectElection[], controller: number): Promise<void> {
    const reported = await this.#brokers.get(controller)?.reader.uncleanElections(controller);
    this.#uncleanElections = this.#uncleanElections.concat(confirmedElections(suspects, reported));
  }

  async #withMoves(view: ClusterMetadata, reader: BrokerReader): Promise<PartitionSample[]> {
    const partitions = partitionsOf(snapshotOf(view));
    if (!partitions.some(isUnderReplicated)) {
      this.#moves.value = undefined;
      return partitions;
    }
    // The last round's list still has the moves that ended after `view` was read.
    const earlier = this.#moves.value ?? [];
    const asked = this.#moves.refresh(() => reader.moves());
    await within(this.#options.host.timers, this.#isFirst ? TIMEOUT_MS : PATIENCE_MS, asked);
    return partitionsOf(snapshotOf(view, [...earlier, ...(this.#moves.value ?? [])]));
  }

  async #askInFull(id: number, broker: WatchedBroker): Promise<boolean> {
    await broker.view.settled();
    // The source changes only with its full answer, because an answer without topics reads as an empty cluster.
    this.#source = undefined;
    await broker.view.refresh(async () => {
      const view = await broker.reader.metadata(id, null);
      this.#source = id;
      return view;
    });
    return this.#source === id;
  }

  /** Returns the ids of the brokers that are new, or at a new address. */
  async #register({ brokers }: ClusterMetadata): Promise<number[]> {
    const listedAtMs = this.#options.host.clock.monotonicMs();
    const added: number[] = [];
    const replaced: BrokerReader[] = [];
    for (const { nodeId: id, host, port, rack } of brokers) {
      const known = this.#brokers.get(id);
      if (known !== undefined && sameAddress(known.reader.address, { host, port })) {
        Object.assign(known, { rack, listedAtMs });
        continue;
      }
      const reader = this.#reader({ host, port });
      this.#brokers.set(id, { reader, view: new Probe(), storage: new Probe(), rack, listedAtMs });
      added.push(id);
      if (known !== undefined) replaced.push(known.reader);
    }
    for (const [id, broker] of this.#brokers) {
      const isGone = listedAtMs - broker.listedAtMs > FORGET_MS;
      if (!isGone || this.#partitions.some(({ replicas }) => replicas.includes(id))) continue;
      this.#brokers.delete(id);
      replaced.push(broker.reader);
    }
    await Promise.all(replaced.map((reader) => reader.close()));
    return added;
  }

  #brokerSamples(): BrokerSample[] {
    const listed = new Set<number>(this.#anyResponds() ? this.#known?.brokers.map(({ nodeId }) => nodeId) : []);
    const ids = new Set(this.#brokers.keys());
    for (const { replicas } of this.#partitions) for (const id of replicas) ids.add(id);
    return [...ids]
      .toSorted((a, b) => a - b)
      .map((id) => {
        const broker = this.#brokers.get(id);
        const states =
          broker?.view.value === undefined ? (["unreachable", "down"] as const) : (["up", "joining"] as const);
        const state = states[listed.has(id) ? 0 : 1];
        return {
          id,
          address: broker?.reader.address ?? null,
          rack: broker?.rack ?? this.#racks.get(id) ?? null,
          state,
        };
      });
  }
}

function partitionsOf({ topics }: ClusterSnapshot): PartitionSample[] {
  return topics.flatMap(({ name: topic, partitions }) =>
    partitions.map(({ index, leader, replicas, isr, adding }) => ({
      topic,
      partition: index,
      leader,
      replicas,
      isr,
      adding,
    })),
  );
}
