import type { Broker } from "../../src/kafka/broker/broker.ts";
import { partitionName } from "../../src/kafka/log/files/names.ts";
import type { Partition } from "../../src/kafka/replication/partition.ts";
import { Violation } from "../zookeeper/violation.ts";
import type { ClusterWorld } from "./cluster-world.ts";

export interface InvariantsOptions {
  /** Topics that are not deleted and made again, so that an epoch stands for one leader. */
  readonly lasting: (topic: string) => boolean;
  /** Those of them of which nothing is ever lost that a leader has counted as committed. */
  readonly keeps: (topic: string) => boolean;
  /** Replicas may lose with their power what they have acknowledged. */
  readonly unsynced?: boolean;
}

/** What is remembered of a partition, across brokers and their lives. */
interface Past {
  readonly name: string;
  readonly keeps: boolean;
  replicas: readonly Replica[];
  /** Who led, by epoch, and the high watermark then. */
  readonly leaders: Map<number, { readonly replica: Replica; highWatermark: number }>;
  /** The greatest high watermark that any leader ever had, and the last epoch in which there was one. */
  committed: number;
  committedEpoch: number;
}

/** A partition in one life of a broker, as it was after that broker's last event. */
class Replica {
  readonly id: number;
  readonly broker: Broker;
  readonly partition: Partition;
  /** Undefined where the topic does not last. */
  readonly past: Past | undefined;
  isLeader = false;
  leaderEpoch = -1;
  inSync: readonly number[] = [];
  startOffset = -1;
  highWatermark = -1;
  writtenOffset = -1;
  endOffset = -1;

  constructor(id: number, broker: Broker, partition: Partition, past: Past | undefined) {
    this.id = id;
    this.broker = broker;
    this.partition = partition;
    this.past = past;
  }

  /** Whether anything has changed. */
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

/** What must hold across the brokers that serve, checked after every event for each partition that it has changed. */
export class Invariants {
  /** How often anything was compared. */
  comparisons = 0;
  /** How often a follower had bytes that were not written yet. */
  asynchronousAppends = 0;
  readonly #cluster: ClusterWorld;
  readonly #options: InvariantsOptions;
  readonly #pasts = new Map<string, Past>();

  constructor(cluster: ClusterWorld, options: InvariantsOptions) {
    this.#cluster = cluster;
    this.#options = options;
    for (const id of cluster.brokerIds) this.#watch(id);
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
        replicas = this.#enlist(id, broker, replicas);
      for (const replica of replicas)
        if (replica.past !== undefined && replica.refresh()) this.#check(replica.past, replica);
    });
  }

  /** The broker's replicas take the place of those that it had before. */
  #enlist(id: number, broker: Broker, before: readonly Replica[]): Replica[] {
    const replicas = broker.partitions.map(
      (partition) =>
        before.find((known) => known.partition === partition) ??
        new Replica(id, broker, partition, this.#pastOf(partition)),
    );
    for (const past of this.#pasts.values())
      past.replicas = [
        ...past.replicas.filter((replica) => replica.id !== id),
        ...replicas.filter((replica) => replica.past === past),
      ];
    return replicas;
  }

  #pastOf({ topic, partition }: Partition): Past | undefined {
    if (!this.#options.lasting(topic)) return undefined;
    const name = partitionName(topic, partition);
    if (!this.#pasts.has(name))
      this.#pasts.set(name, {
        name,
        keeps: this.#options.keeps(topic),
        replicas: [],
        leaders: new Map(),
        committed: 0,
        committedEpoch: 0,
      });
    return this.#pasts.get(name);
  }

  #check(past: Past, changed: Replica): void {
    checkOffsets(past, changed);
    if (changed.isLeader) checkLeader(past, changed);
    else if (changed.writtenOffset < changed.endOffset) this.asynchronousAppends += 1;
    const running = past.replicas.filter(({ id, broker }) => this.#cluster.running(id) === broker);
    let leader: Replica | undefined;
    for (const replica of running)
      if (replica.isLeader && replica.leaderEpoch > (leader?.leaderEpoch ?? -1)) leader = replica;
    if (leader === undefined || this.#options.unsynced === true) return;
    // Who does not know yet that it leads no more has nothing to say.
    if (past.keeps && leader.leaderEpoch >= past.committedEpoch) {
      past.committed = Math.max(past.committed, leader.highWatermark);
      past.committedEpoch = leader.leaderEpoch;
    }
    for (const replica of running) {
      if (replica.leaderEpoch !== leader.leaderEpoch || !leader.inSync.includes(replica.id)) continue;
      checkInSync(past, leader, replica);
      this.comparisons += 1;
    }
  }
}

function checkOffsets({ name }: Past, { id, startOffset, highWatermark, writtenOffset, endOffset }: Replica): void {
  if (startOffset <= highWatermark && highWatermark <= endOffset && writtenOffset <= endOffset) return;
  throw new Violation(
    "offsets are in order",
    `broker ${id} has ${name} from ${startOffset} to ${endOffset}, written to ${writtenOffset}, with the high watermark ${highWatermark}`,
  );
}

/** One leader an epoch; its high watermark never falls while it leads, and it counts itself in. */
function checkLeader({ name, leaders }: Past, replica: Replica): void {
  const { id, leaderEpoch, inSync, highWatermark, writtenOffset } = replica;
  const known = leaders.get(leaderEpoch);
  if (known !== undefined && known.replica.id !== id)
    throw new Violation(
      "one leader an epoch",
      `brokers ${known.replica.id} and ${id} led ${name} in epoch ${leaderEpoch}`,
    );
  if (known?.replica === replica && known.highWatermark > highWatermark) {
    throw new Violation(
      "a leader's high watermark only rises",
      `broker ${id} had ${known.highWatermark} for ${name} in epoch ${leaderEpoch}, and now ${highWatermark}`,
    );
  }
  if (!inSync.includes(id))
    throw new Violation(
      "a leader is in sync",
      `broker ${id} leads ${name} in epoch ${leaderEpoch} with the ISR ${inSync.join()}`,
    );
  if (highWatermark > writtenOffset)
    throw new Violation(
      "a leader counts what is written",
      `broker ${id} has ${writtenOffset} of ${name} written and the high watermark ${highWatermark}`,
    );
  leaders.set(leaderEpoch, { replica, highWatermark });
}

/** Who is in sync has written what its leader has committed, and has what any leader before has. */
function checkInSync(
  { name, committed, committedEpoch }: Past,
  leader: Replica,
  { id, leaderEpoch, writtenOffset, endOffset }: Replica,
): void {
  if (writtenOffset < leader.highWatermark) {
    throw new Violation(
      "what is committed is on all in sync",
      `broker ${leader.id} has the high watermark ${leader.highWatermark} of ${name} in epoch ${leaderEpoch} and the ISR ${leader.inSync.join()}, and broker ${id} has ${writtenOffset}`,
    );
  }
  if (leaderEpoch >= committedEpoch && endOffset < committed) {
    throw new Violation(
      "who is in sync has all that was ever committed",
      `broker ${id} has ${name} up to ${endOffset} in epoch ${leaderEpoch}, led by ${leader.id}, and ${committed} was committed`,
    );
  }
}
