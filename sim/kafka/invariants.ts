import type { Broker } from "../../src/kafka/broker/broker.ts";
import { partitionName } from "../../src/kafka/log/files/names.ts";
import type { Partition } from "../../src/kafka/replication/partition.ts";
import { Violation } from "../zookeeper/violation.ts";
import type { ClusterWorld } from "./cluster-world.ts";

// Checked across the running brokers after every event, for each partition that it changed. Invariants:
// 1. On every replica, log start offset <= high watermark <= log end offset.
// 2. Each leader epoch has at most one leader, and the leader is in its ISR.
// 3. A leader's high watermark never decreases, and never exceeds what it has written.
// 4. Every in-sync replica has written the log up to the leader's high watermark.
// 5. Every in-sync replica has all that any earlier leader committed.

export interface InvariantsOptions {
  /** Topics that are never recreated, so that a leader epoch identifies one leader. */
  readonly permanent: (topic: string) => boolean;
  /** Those of them that may never lose a committed record. */
  readonly keepsCommitted: (topic: string) => boolean;
  /** Whether replicas may lose acknowledged records in a power failure. */
  readonly unsynced?: boolean;
  /** False turns these checks off. They visit all of a broker's replicas after each of its events. */
  readonly checksEachEvent?: boolean;
}

/** What is remembered about a partition across brokers and restarts. */
interface PartitionHistory {
  readonly name: string;
  readonly keepsCommitted: boolean;
  replicas: readonly Replica[];
  /** Each epoch's leader, and its latest high watermark. */
  readonly leaders: Map<number, { readonly replica: Replica; highWatermark: number }>;
  /** The highest high watermark of any leader so far, and the latest epoch that had a leader. */
  committed: number;
  committedEpoch: number;
}

/** One broker process's replica, as of that broker's last event. */
class Replica {
  readonly id: number;
  readonly broker: Broker;
  readonly partition: Partition;
  /** Undefined for a topic that may be recreated. */
  readonly history: PartitionHistory | undefined;
  isLeader = false;
  leaderEpoch = -1;
  inSync: readonly number[] = [];
  startOffset = -1;
  highWatermark = -1;
  writtenOffset = -1;
  endOffset = -1;

  constructor(id: number, broker: Broker, partition: Partition, history: PartitionHistory | undefined) {
    this.id = id;
    this.broker = broker;
    this.partition = partition;
    this.history = history;
  }

  /** Returns whether anything changed. */
  refresh(): boolean {
    const { isLeader, leaderEpoch, log } = this.partition;
    const { startOffset, highWatermark, writtenOffset, endOffset } = log;
    const inSync = isLeader ? this.partition.inSync : this.inSync;
    const sameRole = isLeader === this.isLeader && leaderEpoch === this.leaderEpoch && inSync === this.inSync;
    if (
      sameRole &&
      startOffset === this.startOffset &&
      highWatermark === this.highWatermark &&
      writtenOffset === this.writtenOffset &&
      endOffset === this.endOffset
    )
      return false;
    this.isLeader = isLeader;
    this.leaderEpoch = leaderEpoch;
    this.inSync = inSync;
    this.startOffset = startOffset;
    this.highWatermark = highWatermark;
    this.writtenOffset = writtenOffset;
    this.endOffset = endOffset;
    return true;
  }
}

export class Invariants {
  /** The number of comparisons between a leader and an in-sync replica. */
  comparisons = 0;
  /** How often a follower was seen with appended bytes that were not written yet. */
  asynchronousAppends = 0;
  readonly #cluster: ClusterWorld;
  readonly #options: InvariantsOptions;
  readonly #histories = new Map<string, PartitionHistory>();

  constructor(cluster: ClusterWorld, options: InvariantsOptions) {
    this.#cluster = cluster;
    this.#options = options;
    if (options.checksEachEvent !== false) for (const id of cluster.brokerIds) this.#watch(id);
  }

  #watch(id: number): void {
    let replicas: readonly Replica[] = [];
    this.#cluster.node(id).afterEvent.push(() => {
      const broker = this.#cluster.running(id);
      if (broker === undefined) return;
      const { partitions } = broker;
      if (
        partitions.length !== replicas.length ||
        replicas.some(({ partition }, index) => partition !== partitions[index])
      )
        replicas = this.#track(id, broker, replicas);
      for (const replica of replicas)
        if (replica.history !== undefined && replica.refresh()) this.#check(replica.history, replica);
    });
  }

  /** Replaces the tracked replicas of a broker with its current ones. */
  #track(id: number, broker: Broker, before: readonly Replica[]): Replica[] {
    const replicas = broker.partitions.map(
      (partition) =>
        before.find((known) => known.partition === partition) ??
        new Replica(id, broker, partition, this.#historyOf(partition)),
    );
    for (const history of this.#histories.values())
      history.replicas = [
        ...history.replicas.filter((replica) => replica.id !== id),
        ...replicas.filter((replica) => replica.history === history),
      ];
    return replicas;
  }

  #historyOf({ topic, partition }: Partition): PartitionHistory | undefined {
    if (!this.#options.permanent(topic)) return undefined;
    const name = partitionName(topic, partition);
    if (!this.#histories.has(name))
      this.#histories.set(name, {
        name,
        keepsCommitted: this.#options.keepsCommitted(topic),
        replicas: [],
        leaders: new Map(),
        committed: 0,
        committedEpoch: 0,
      });
    return this.#histories.get(name);
  }

  #check(history: PartitionHistory, changed: Replica): void {
    checkOffsets(history, changed);
    if (changed.isLeader) checkLeader(history, changed);
    else if (changed.writtenOffset < changed.endOffset) this.asynchronousAppends += 1;
    const running = history.replicas.filter(({ id, broker }) => this.#cluster.running(id) === broker);
    let leader: Replica | undefined;
    for (const replica of running)
      if (replica.isLeader && replica.leaderEpoch > (leader?.leaderEpoch ?? -1)) leader = replica;
    if (leader === undefined || this.#options.unsynced === true) return;
    // Ignore a deposed leader that has not learned of the newer epoch.
    if (history.keepsCommitted && leader.leaderEpoch >= history.committedEpoch) {
      history.committed = Math.max(history.committed, leader.highWatermark);
      history.committedEpoch = leader.leaderEpoch;
    }
    for (const replica of running) {
      if (replica.leaderEpoch !== leader.leaderEpoch || !leader.inSync.includes(replica.id)) continue;
      checkInSync(history, leader, replica);
      this.comparisons += 1;
    }
  }
}

function checkOffsets(
  { name }: PartitionHistory,
  { id, startOffset, highWatermark, writtenOffset, endOffset }: Replica,
): void {
  if (startOffset <= highWatermark && highWatermark <= endOffset && writtenOffset <= endOffset) return;
  throw new Violation(
    "offsets are in order",
    `broker ${id} has ${name} from ${startOffset} to ${endOffset}, written to ${writtenOffset}, with the high watermark ${highWatermark}`,
  );
}

/** Invariants 2 and 3. */
function checkLeader({ name, leaders }: PartitionHistory, replica: Replica): void {
  const { id, leaderEpoch, inSync, highWatermark, writtenOffset } = replica;
  const known = leaders.get(leaderEpoch);
  if (known !== undefined && known.replica.id !== id)
    throw new Violation(
      "one leader per epoch",
      `brokers ${known.replica.id} and ${id} led ${name} in epoch ${leaderEpoch}`,
    );
  if (known?.replica === replica && known.highWatermark > highWatermark) {
    throw new Violation(
      "a leader's high watermark never decreases",
      `broker ${id} had ${known.highWatermark} for ${name} in epoch ${leaderEpoch}, and now ${highWatermark}`,
    );
  }
  if (!inSync.includes(id))
    throw new Violation(
      "the leader is in the ISR",
      `broker ${id} leads ${name} in epoch ${leaderEpoch} with the ISR ${inSync.join()}`,
    );
  if (highWatermark > writtenOffset)
    throw new Violation(
      "a leader commits only what it has written",
      `broker ${id} has ${writtenOffset} of ${name} written and the high watermark ${highWatermark}`,
    );
  leaders.set(leaderEpoch, { replica, highWatermark });
}

/** Invariants 4 and 5. */
function checkInSync(
  { name, committed, committedEpoch }: PartitionHistory,
  leader: Replica,
  { id, leaderEpoch, writtenOffset, endOffset }: Replica,
): void {
  if (writtenOffset < leader.highWatermark) {
    throw new Violation(
      "committed records are on every in-sync replica",
      `broker ${leader.id} has the high watermark ${leader.highWatermark} of ${name} in epoch ` +
        `${leaderEpoch} and the ISR ${leader.inSync.join()}, and broker ${id} has ${writtenOffset}`,
    );
  }
  if (leaderEpoch >= committedEpoch && endOffset < committed) {
    throw new Violation(
      "in-sync replicas have what earlier leaders committed",
      `broker ${id} has ${name} up to ${endOffset} in epoch ${leaderEpoch}, led by ${leader.id}, and ${committed} was committed`,
    );
  }
}
