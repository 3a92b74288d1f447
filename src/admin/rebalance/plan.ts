import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { must } from "../../lib/assert.ts";
import { maxOf } from "../../lib/collections/lists.ts";
import { OperationalError } from "../../lib/error.ts";
import { spannedRacks } from "../../lib/network/racks.ts";
import { counted, someOf } from "../../lib/text/wording.ts";
import { comparePartitions, partitionName } from "../partitions.ts";
import { balanceBytes, balanceLeaders, balanceReplicas } from "./balance.ts";
import {
  Holder,
  improvesSpread,
  move,
  replicasInRack,
  replicasOnMachine,
  sameReplicas,
  type ClusterLayout,
  type PlacedPartition,
  type RackedBroker,
  type Slot,
} from "./layout.ts";

/** Plans partition moves, without I/O. docs/internals/rebalance.md explains the method. */

export type Goal =
  | { readonly kind: "balance" }
  /** Moves only the replicas of these brokers, which may be down. Those beyond `factorMax` are dropped instead. */
  | { readonly kind: "drain"; readonly brokers: readonly number[]; readonly factorMax?: number }
  /** Only adds or removes replicas of this topic. */
  | { readonly kind: "replication-factor"; readonly topic: string; readonly factor: number };

export interface Move extends TopicPartition {
  readonly from: readonly number[];
  readonly to: readonly number[];
  /** The size of one replica. */
  readonly bytes: number;
}

export interface BrokerLoad {
  readonly replicas: number;
  /** The number of partitions that prefer this broker as their leader. */
  readonly leaders: number;
  readonly bytes: number;
}

export interface Plan {
  /** Sorted by partition. */
  readonly moves: readonly Move[];
  /** The live brokers and those that hold replicas, by id. */
  readonly brokers: readonly (RackedBroker & { readonly before: BrokerLoad; readonly after: BrokerLoad })[];
}

/** The result of a plan needs no further moves for the same goal. Throws ERR_PLAN if the goal can't be reached. */
export function planMoves(layout: ClusterLayout, goal: Goal): Plan {
  const drained = goal.kind === "drain" ? goal.brokers : [];
  const holders = layout.brokers
    .filter(({ id }) => !drained.includes(id))
    .toSorted((a, b) => a.id - b.id)
    .map((broker) => new Holder(broker));
  const slots = slotsOf(layout.partitions, holders);
  const affected = slots.filter(({ origin }) => isAffected(origin, goal));
  const factorMax = (goal.kind === "drain" ? goal.factorMax : undefined) ?? Infinity;
  const factorOf = ({ origin }: Slot): number =>
    goal.kind === "replication-factor" ? goal.factor : Math.min(origin.replicas.length, factorMax);
  checkRacks(holders);
  checkBrokers(layout, goal, affected, factorOf);
  checkMachines(holders, affected, factorOf);

  // The largest first, so that the small ones can fill the gaps.
  for (const slot of affected.toReversed()) resize(slot, factorOf(slot), holders);
  if (goal.kind === "balance") for (const slot of slots.toReversed()) spread(slot, holders);
  // A replica that is copied anyway can go elsewhere at no cost.
  balanceReplicas(holders, ({ origin }, { id }) => !origin.replicas.includes(id));
  if (goal.kind === "balance") {
    balanceReplicas(holders, () => true);
    balanceBytes(holders);
  }
  const changing = goal.kind === "balance" ? affected : affected.filter((slot) => !isUnchanged(slot));
  balanceLeaders(holders, slots, new Set(changing));

  const moves = changing
    .filter((slot) => !isUnchanged(slot))
    .map(({ origin: { topic, partition, replicas, bytes }, holders: chosen }) => ({
      topic,
      partition,
      from: replicas,
      to: chosen.map(({ id }) => id),
      bytes,
    }))
    .toSorted(comparePartitions);
  return { moves, brokers: loadsOf(layout, moves) };
}

/** The brokers that have to copy the partition. */
export function addedBy({ from, to }: Move): number[] {
  return to.filter((id) => !from.includes(id));
}

export function bytesToCopy(moves: readonly Move[]): number {
  return moves.reduce((sum, one) => sum + one.bytes * addedBy(one).length, 0);
}

/** The moves that put more of a partition's replicas in one rack, as a drain must if it leaves a rack too few machines. */
export function concentratingMoves({ moves, brokers }: Plan): Move[] {
  const racks = spannedRacks(brokers);
  const mostInOneRack = (replicas: readonly number[]): number => {
    const known = replicas.flatMap((id) => racks.get(id) ?? []);
    return maxOf(
      known.map((rack) => known.filter((other) => other === rack).length),
      1,
    );
  };
  return moves.filter(({ from, to }) => to.length <= from.length && mostInOneRack(to) > mostInOneRack(from));
}

export function afterMoves(layout: ClusterLayout, moves: readonly Move[]): ClusterLayout {
  const targets = new Map(moves.map((one) => [partitionName(one), one.to]));
  const partitions = layout.partitions.map((one) => {
    const replicas = targets.get(partitionName(one));
    return replicas === undefined ? one : { ...one, replicas };
  });
  return { brokers: layout.brokers, partitions };
}

function isAffected({ topic, replicas }: PlacedPartition, goal: Goal): boolean {
  switch (goal.kind) {
    case "balance":
      return true;
    case "drain":
      return replicas.some((id) => goal.brokers.includes(id));
    case "replication-factor":
      return topic === goal.topic && replicas.length !== goal.factor;
  }
}

function isUnchanged({ origin, holders }: Slot): boolean {
  return sameReplicas(
    origin.replicas,
    holders.map(({ id }) => id),
  );
}

/** Sorted by size. Partitions of equal size are scattered, so that neighbours belong to different topics. */
function slotsOf(partitions: readonly PlacedPartition[], holders: readonly Holder[]): Slot[] {
  const byId = new Map(holders.map((holder) => [holder.id, holder]));
  return partitions
    .toSorted(comparePartitions)
    .map((origin, index) => ({ origin, scatter: Math.imul(index, 0x9e37_79b1) }))
    .toSorted((a, b) => a.origin.bytes - b.origin.bytes || a.scatter - b.scatter)
    .map(({ origin }, rank) => {
      const slot = { origin, rank, holders: origin.replicas.flatMap((id) => byId.get(id) ?? []) };
      for (const holder of slot.holders) holder.add(slot);
      return slot;
    });
}

function checkRacks(holders: readonly Holder[]): void {
  const without = holders.filter(({ rack }) => rack === null).map(({ id }) => id);
  if (without.length > 0 && without.length < holders.length)
    throw impossible(
      `some brokers have a rack, but not ${someOf(without)}: set broker.rack on all brokers, or use --ignore-racks`,
    );
}

function checkBrokers(
  { brokers }: ClusterLayout,
  goal: Goal,
  affected: readonly Slot[],
  factorOf: (slot: Slot) => number,
): void {
  const drained = goal.kind === "drain" ? goal.brokers : [];
  const usable = new Set(brokers.map(({ id }) => id).filter((id) => !drained.includes(id)));
  const isDown = (id: number): boolean => !usable.has(id) && !drained.includes(id);
  // Lowering the replication factor may get rid of the replicas that are down.
  const blocked = affected.filter((slot) => slot.holders.length < factorOf(slot) && slot.origin.replicas.some(isDown));
  const down = [...new Set(blocked.flatMap(({ origin }) => origin.replicas.filter(isDown)))].toSorted((a, b) => a - b);
  if (down.length > 0)
    throw impossible(
      `${down.length === 1 ? `broker ${someOf(down)} is` : `brokers ${someOf(down)} are`} down, with replicas of ` +
        `${namesOf(blocked)}: start ${down.length === 1 ? "it" : "them"}, or move the replicas away with ` +
        `odradek rebalance --drain ${[...drained, ...down].join(",")} --execute`,
    );
  const tooWide = affected.filter((slot) => factorOf(slot) > usable.size);
  if (tooWide.length === 0) return;
  if (goal.kind === "replication-factor")
    throw impossible(`${goal.factor} replicas need as many live brokers, but the cluster has ${usable.size}`);
  const topics = [...new Set(tooWide.map(({ origin }) => origin.topic))].toSorted();
  const lower = `, or run odradek topics alter TOPIC --replication-factor ${usable.size}`;
  throw impossible(
    `can't drain broker ${drained.join(", ")}: ${counted(usable.size, "broker")} would remain, too few for the ` +
      `replicas of ${someOf(topics)}. Add a broker first${usable.size > 0 ? lower : ""}`,
  );
}

/** Without racks, nobody has asked that replicas be kept apart, and Kafka itself does not. */
function checkMachines(holders: readonly Holder[], affected: readonly Slot[], factorOf: (slot: Slot) => number): void {
  const machines = new Set(holders.map(({ machine }) => machine)).size;
  const crowded = affected.filter((slot) => factorOf(slot) > Math.max(machines, slot.holders.length));
  if (crowded.length === 0 || holders.some(({ rack }) => rack === null)) return;
  throw impossible(
    `the brokers that can take replicas are on ${counted(machines, "machine")}, so two replicas of ${namesOf(crowded)} ` +
      "would share one: add a machine, or choose a lower replication factor. To accept that, use --ignore-racks",
  );
}

function namesOf(slots: readonly Slot[]): string {
  const partitions = slots.map(({ origin }) => origin).toSorted(comparePartitions);
  return someOf(partitions.map(partitionName));
}

export function impossible(message: string): OperationalError {
  return new OperationalError("ERR_PLAN", message);
}

/** Adds or removes replicas, keeping the partition as evenly spread over machines and racks as possible. */
function resize(slot: Slot, factor: number, holders: readonly Holder[]): void {
  while (slot.holders.length > factor) {
    const holder = mostDispensable(slot, slot.holders);
    slot.holders.splice(slot.holders.indexOf(holder), 1);
    holder.remove(slot);
  }
  while (slot.holders.length < factor) {
    const holder = bestAddition(slot, holders);
    slot.holders.push(holder);
    holder.add(slot);
  }
}

function spread(slot: Slot, holders: readonly Holder[]): void {
  const betterThan = (from: Holder): Holder[] => holders.filter((to) => improvesSpread(slot, from, to));
  const hasNeighbour = (one: Holder): boolean => replicasInRack(slot, one.rack) > 1 || replicasOnMachine(slot, one) > 1;
  for (;;) {
    const crowded = slot.holders.filter((one) => hasNeighbour(one) && betterThan(one).length > 0);
    if (crowded.length === 0) return;
    const from = mostDispensable(slot, crowded);
    move(slot, from, bestAddition(slot, betterThan(from)));
  }
}

function mostDispensable(slot: Slot, among: readonly Holder[]): Holder {
  return least(
    among,
    (a, b) =>
      replicasOnMachine(slot, b) - replicasOnMachine(slot, a) ||
      replicasInRack(slot, b.rack) - replicasInRack(slot, a.rack) ||
      b.slots.length - a.slots.length ||
      slot.holders.indexOf(b) - slot.holders.indexOf(a),
  );
}

function bestAddition(slot: Slot, holders: readonly Holder[]): Holder {
  return least(
    holders.filter((holder) => !slot.holders.includes(holder)),
    (a, b) =>
      replicasOnMachine(slot, a) - replicasOnMachine(slot, b) ||
      replicasInRack(slot, a.rack) - replicasInRack(slot, b.rack) ||
      a.slots.length - b.slots.length ||
      a.bytes - b.bytes ||
      a.replicasOf(slot.origin.topic) - b.replicasOf(slot.origin.topic),
  );
}

function least(holders: readonly Holder[], compare: (a: Holder, b: Holder) => number): Holder {
  return holders.reduce((best, holder) => (compare(holder, best) < 0 ? holder : best), must(holders[0], "broker"));
}

function loadsOf(layout: ClusterLayout, moves: readonly Move[]): Plan["brokers"] {
  const [before, after] = [loadPerBroker(layout), loadPerBroker(afterMoves(layout, moves))];
  const racks = new Map(layout.brokers.map(({ id, rack }) => [id, rack]));
  const none: BrokerLoad = { replicas: 0, leaders: 0, bytes: 0 };
  return [...new Set([...racks.keys(), ...before.keys()])]
    .toSorted((a, b) => a - b)
    .map((id) => ({ id, rack: racks.get(id) ?? null, before: before.get(id) ?? none, after: after.get(id) ?? none }));
}

function loadPerBroker({ partitions }: ClusterLayout): ReadonlyMap<number, BrokerLoad> {
  const loads = new Map<number, { replicas: number; leaders: number; bytes: number }>();
  for (const { replicas, bytes } of partitions) {
    for (const id of replicas) {
      const load = loads.get(id) ?? { replicas: 0, leaders: 0, bytes: 0 };
      loads.set(id, load);
      load.replicas++;
      load.bytes += bytes;
      if (id === replicas[0]) load.leaders++;
    }
  }
  return loads;
}
