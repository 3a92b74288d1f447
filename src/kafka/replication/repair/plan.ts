import { isOpenEnded, type Damage } from "../../log/files/damage.ts";
import type { Leadership } from "../partition.ts";
import type { LogEnd, PeerState } from "./peer.ts";

/** An election usually takes less. A copy from the new leader then makes salvage unnecessary. */
const ELECTION_MS = 1000;

export interface RepairInputs {
  readonly self: LogEnd & { readonly broker: number; readonly highWatermark: number };
  readonly assignment: Leadership;
  readonly damage: Damage;
  /** The other replicas that respond. */
  readonly peers: readonly PeerState[];
  readonly elapsedMs: number;
  readonly isCompacted: boolean;
  /** False once copies from a working leader have failed. */
  readonly mayCopy: boolean;
  /** `hasQuorum` has held for odradek.recovery.wait.ms. */
  readonly hasWaited: boolean;
  /** An operator has chosen to go on without the replicas that do not respond. */
  readonly acceptsLoss: boolean;
}

export type RepairPlan =
  /** Leave the ISR, in which `to` stays. */
  | { readonly kind: "leave"; readonly to: PeerState }
  /** Add a more complete replica to the ISR, so that the controller can elect it. */
  | { readonly kind: "handOver"; readonly to: PeerState }
  | Work
  | Wait;

export type Work = { readonly kind: "copy"; readonly leader: PeerState } | { readonly kind: "salvage" } | Fill;

/** Copy the holes' batches from any replica, and return to service. */
export interface Fill {
  readonly kind: "fill";
  /** The most complete first. */
  readonly peers: readonly PeerState[];
  readonly silent: readonly number[];
  /** Whether to go on even if the silent ones may have what is missing. */
  readonly mayLose: boolean;
  /** The partition goes on from this log, instead of from another leader's. */
  readonly leads: boolean;
}

export type Wait =
  | { readonly kind: "wait"; readonly for: "controller" | "leader" | "disk" }
  | { readonly kind: "wait"; readonly for: "room"; readonly bytes: number }
  | { readonly kind: "wait"; readonly for: "replicas"; readonly brokers: readonly number[] };

/** Decides on a damaged replica's next step. */
export function planRepair(inputs: RepairInputs): RepairPlan {
  const { self, assignment, damage } = inputs;
  const { isr, replicas } = assignment;
  const peers = inputs.peers.toSorted((a, b) => compareEnds(b, a));
  const silent = replicas.filter((id) => id !== self.broker && !peers.some(({ broker }) => broker === id));
  const mayLose = inputs.acceptsLoss || (damage.isUnflushed && inputs.hasWaited);
  const leader = peers.find((peer) => isLeading(peer, assignment));
  const isInSync = isr.includes(self.broker);
  if (leader !== undefined && !isInSync) {
    if (inputs.mayCopy) return { kind: "copy", leader };
    return damage.isSalvaged ? { kind: "fill", peers, silent, mayLose, leads: false } : { kind: "salvage" };
  }
  // It leaves only for a replica that responds. Otherwise the ISR could end up with a dead broker alone.
  const successor = leader ?? peers.find((peer) => isr.includes(peer.broker) && isPreferred(peer, inputs));
  if (isInSync && successor !== undefined) return { kind: "leave", to: successor };
  const isLast = isInSync && isr.length === 1;
  if (!damage.isSalvaged && (isLast || inputs.elapsedMs >= ELECTION_MS)) return { kind: "salvage" };
  if (!damage.isSalvaged || !(isLast || assignment.leader === self.broker)) return { kind: "wait", for: "leader" };
  if (damage.holes.some(isOpenEnded)) {
    // The others were in sync until they left, perhaps only moments ago.
    if (silent.length > 0 && !mayLose) return { kind: "wait", for: "replicas", brokers: silent };
    const best = peers.find((peer) => compareEnds(peer, self) > 0 && peer.offset >= self.highWatermark);
    if (best !== undefined) return { kind: "handOver", to: best };
  }
  // A whole copy is safer than a mixture of two cleaners' work.
  const equal = peers.find((peer) => peer.leaderEpoch >= 0 && compareEnds(peer, self) === 0);
  if (equal && inputs.isCompacted && damage.isCorrupt && !damage.holes.every(isOpenEnded))
    return { kind: "handOver", to: equal };
  return { kind: "fill", peers, silent, mayLose, leads: true };
}

export function isLeading({ broker, leaderEpoch }: PeerState, assignment: Leadership): boolean {
  return broker === assignment.leader && leaderEpoch === assignment.leaderEpoch;
}

/**
 * Whether enough replicas are `present`, this one included, to give up what a power cut took. Half of them are enough
 * only if the topic allows unclean elections, and so prefers a loss to an outage.
 */
export function hasQuorum(
  { holes, knownOffset }: Damage,
  { present, replicas, allowsUnclean }: { present: number; replicas: number; allowsUnclean: boolean },
): boolean {
  const lacksRecords = holes.some((hole) => isOpenEnded(hole) || hole.from < knownOffset);
  return !lacksRecords || (allowsUnclean ? 2 * present >= replicas : 2 * present > replicas);
}

/** As in Raft, the log with the latest epoch, and of those the longest, is the most complete. */
export function compareEnds(a: LogEnd, b: LogEnd): number {
  return (Math.min(a.epoch, b.epoch) < 0 ? 0 : a.epoch - b.epoch) || a.offset - b.offset;
}

/** Of two in-sync replicas, at most one prefers the other. */
function isPreferred(peer: PeerState, { self, damage, assignment: { leader } }: RepairInputs): boolean {
  const isServing = peer.leaderEpoch >= 0;
  if (!damage.isSalvaged || (isServing && !damage.isUnflushed)) return isServing;
  const order = compareEnds(peer, self);
  if (order !== 0) return order > 0 && peer.offset >= self.highWatermark;
  return isServing || peer.broker === leader || (self.broker !== leader && peer.broker < self.broker);
}
