import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { must } from "../../lib/assert.ts";

export interface PlacedPartition extends TopicPartition {
  /** The first is the preferred leader. */
  readonly replicas: readonly number[];
  /** The size of one replica. */
  readonly bytes: number;
}

export interface RackedBroker {
  readonly id: number;
  readonly rack: string | null;
  /** The same for brokers on one machine, which are also in one rack. Undefined for one that has its own. */
  readonly machine?: string;
}

/** What a plan starts from. `brokers` are the live ones. */
export interface ClusterLayout {
  readonly brokers: readonly RackedBroker[];
  readonly partitions: readonly PlacedPartition[];
}

/** A partition while it is being planned. */
export interface Slot {
  readonly origin: PlacedPartition;
  /** Its position among all partitions, by size. */
  readonly rank: number;
  /** The brokers chosen so far. */
  readonly holders: Holder[];
}

/** A broker that may hold replicas, while a plan is being made. */
export class Holder {
  readonly id: number;
  readonly rack: string | null;
  readonly machine: string | number;
  /** By ascending rank. */
  readonly slots: Slot[] = [];
  readonly #perTopic = new Map<string, number>();
  bytes = 0;

  constructor({ id, rack, machine }: RackedBroker) {
    this.machine = machine ?? id;
    this.id = id;
    this.rack = rack;
  }

  replicasOf(topic: string): number {
    return this.#perTopic.get(topic) ?? 0;
  }

  add(slot: Slot): void {
    this.slots.splice(this.#positionOf(slot), 0, slot);
    this.#count(slot, 1);
  }

  remove(slot: Slot): void {
    this.slots.splice(this.#positionOf(slot), 1);
    this.#count(slot, -1);
  }

  #positionOf({ rank }: Slot): number {
    return firstIndex(this.slots, (slot) => slot.rank >= rank);
  }

  #count({ origin: { topic, bytes } }: Slot, change: number): void {
    this.#perTopic.set(topic, this.replicasOf(topic) + change);
    this.bytes += change * bytes;
  }
}

/** Binary search for the first slot that satisfies `isPast`; the length if there is none. */
export function firstIndex(slots: readonly Slot[], isPast: (slot: Slot) => boolean): number {
  let [low, high] = [0, slots.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isPast(must(slots[middle], "slot"))) high = middle;
    else low = middle + 1;
  }
  return low;
}

export function replicasInRack({ holders }: Slot, rack: string | null): number {
  let count = 0;
  for (const holder of holders) if (holder.rack === rack) count++;
  return count;
}

export function replicasOnMachine({ holders }: Slot, { machine }: Holder): number {
  let count = 0;
  for (const holder of holders) if (holder.machine === machine) count++;
  return count;
}

/** How many more of the partition's replicas would share a machine with the one on `from`, were it on `to`. */
function addedOnMachine(slot: Slot, from: Holder, to: Holder): number {
  return from.machine === to.machine ? 0 : replicasOnMachine(slot, to) + 1 - replicasOnMachine(slot, from);
}

function addedInRack(slot: Slot, from: Holder, to: Holder): number {
  return from.rack === to.rack ? 0 : replicasInRack(slot, to.rack) + 1 - replicasInRack(slot, from.rack);
}

/** Whether `to` can take over the replica on `from` without the partition being spread less evenly over machines or racks. */
export function canMove(slot: Slot, from: Holder, to: Holder): boolean {
  return !slot.holders.includes(to) && addedOnMachine(slot, from, to) <= 0 && addedInRack(slot, from, to) <= 0;
}

/** Whether that move spreads the partition more evenly. Machines come before racks. */
export function improvesSpread(slot: Slot, from: Holder, to: Holder): boolean {
  return !slot.holders.includes(to) && (addedOnMachine(slot, from, to) || addedInRack(slot, from, to)) < 0;
}

export function move(slot: Slot, from: Holder, to: Holder): void {
  slot.holders[slot.holders.indexOf(from)] = to;
  from.remove(slot);
  to.add(slot);
}

export function sameReplicas(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((id, index) => id === b[index]);
}
