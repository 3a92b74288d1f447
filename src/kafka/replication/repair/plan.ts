import { isOpenEnded, type Damage } from "../../log/files/damage.ts";
import type { Conflict } from "../../log/recovery/overlaps.ts";
import { isInService } from "../../protocol/extensions.ts";
import type { Leadership } from "../partition.ts";
import type { LogEnd, PeerState } from "./peer.ts";

/** An election usually takes less. A copy from the new leader then makes salvage unnecessary. */
const ELECTION_MS = 1000;

export interface OwnEnd extends LogEnd {
  readonly broker: number;
  readonly highWatermark: number;
  readonly isBlank: boolean;
}

export interface PlanInputs {
  readonly self: OwnEnd;
  readonly assignment: Leadership;
  /** The ISR when this broker started, if it was in it. The controller may since have removed those that booted later. */
  readonly earlierIsr: readonly number[];
  readonly damage: Damage;
  /** The other replicas that respond. */
  readonly peers: readonly PeerState[];
  readonly elapsedMs: number;
  readonly isCompacted: boolean;
  /** False once copies from a working leader have failed. */
  readonly mayCopy: boolean;
  /** It has waited for odradek.recovery.wait.ms, with a quorum if it `needsQuorum`. */
  readonly hasWaited: boolean;
  /** An operator has agreed to go on without the records that are missing. */
  readonly hasConsent: boolean;
  /** A setting has agreed in advance to go on from a blank log. */
  readonly acceptsBlank: boolean;
}

export type RepairPlan =
  /** Leave the ISR, in which `to` stays. */
  | { readonly kind: "leave"; readonly to: PeerState }
  /** Add a more complete replica to the ISR, so that the controller can elect it. */
  | { readonly kind: "handOver"; readonly to: PeerState; readonly isEndSound: boolean }
  | Work
  | Wait;

export type Work =
  /** Replace the damaged segments with the leader's batches. */
  | { readonly kind: "copy"; readonly leader: PeerState }
  /** Cut out the corrupt bytes, so that the rest of the log can be read and compared. */
  | { readonly kind: "salvage" }
  | Fill;

/** Copy the holes' batches from any replica, and return to service. */
export interface Fill {
  readonly kind: "fill";
  /** The most complete first. */
  readonly peers: readonly PeerState[];
  /** The other replicas, which do not respond. */
  readonly silent: readonly number[];
  /** Whether to go on even if the silent ones may have what is missing. */
  readonly mayLose: boolean;
  /** The partition goes on from this log, instead of from another leader's. */
  readonly leads: boolean;
  /** A sound in-sync replica shows that no committed record lies beyond this log's end. */
  readonly isEndSound: boolean;
}

export type Wait =
  | { readonly kind: "wait"; readonly for: "controller" | "leader" | "disk" }
  /** The last in-sync replica has lost its log. */
  | { readonly kind: "wait"; readonly for: "consent" }
  | { readonly kind: "wait"; readonly for: "room"; readonly bytes: number }
  | OperatorWait
  | ReplicasWait;

/** Segment files claim the same offsets, and an operator must remove those that do not belong. */
export interface OperatorWait {
  readonly kind: "wait";
  readonly for: "operator";
  readonly conflict: Conflict;
  /** The base offsets of the segments that the log did not have when it was last closed, if that is known. */
  readonly unlisted: readonly number[];
}

export interface ReplicasWait {
  readonly kind: "wait";
  readonly for: "replicas";
  /** They may have the missing records, and could not be read. */
  readonly brokers: readonly number[];
  /** Those of them that have sent a corrupt batch. */
  readonly corrupt?: readonly number[];
}

/** Decides on a damaged replica's next step. */
export function planRepair(inputs: PlanInputs): RepairPlan {
  const { self, assignment, damage } = inputs;
  const { isr, replicas } = assignment;
  const peers = inputs.peers.toSorted((a, b) => compareEnds(b, a));
  const silent = replicas.filter((id) => id !== self.broker && !peers.some(({ broker }) => broker === id));
  const hasOutwaitedPowerCut = damage.isUnflushed && inputs.hasWaited;
  const mayLose = inputs.hasConsent || hasOutwaitedPowerCut;
  const leader = peers.find((peer) => isLeading(peer, assignment));
  const isInSync = isr.includes(self.broker);

  // The usual case: the replica leaves the ISR, and then copies from the leader.
  if (isInSync) {
    // It leaves only for a replica that responds. Otherwise the ISR could end up with a dead broker alone.
    const successor = leader ?? peers.find((peer) => isr.includes(peer.broker) && isPreferred(peer, inputs));
    if (successor !== undefined) return { kind: "leave", to: successor };
  } else if (leader !== undefined) {
    if (inputs.mayCopy) return { kind: "copy", leader };
    return damage.isSalvaged
      ? { kind: "fill", peers, silent, mayLose, leads: false, isEndSound: false }
      : { kind: "salvage" };
  }

  // No leader works.
  if (!damage.isSalvaged) {
    const expectsElection = !isLastInSync(self.broker, assignment) && inputs.elapsedMs < ELECTION_MS;
    return expectsElection ? { kind: "wait", for: "leader" } : { kind: "salvage" };
  }
  if (!speaksForPartition(self.broker, assignment)) return { kind: "wait", for: "leader" };
  return planForPartition(inputs, { kind: "fill", peers, silent, mayLose, leads: true, isEndSound: false });
}

/** The partition depends on this replica. It goes on from its own log with `fill`, unless another's may be better. */
function planForPartition(inputs: PlanInputs, fill: Fill): RepairPlan {
  const { self, assignment, earlierIsr, damage, isCompacted, hasConsent, acceptsBlank } = inputs;
  const { peers, silent, mayLose } = fill;
  const wasInSync = ({ broker }: PeerState): boolean => assignment.isr.includes(broker) || earlierIsr.includes(broker);
  const inSync = peers.filter((peer) => wasInSync(peer) && peer.isBlank !== true);
  // Apache's broker serves even if it has lost its end.
  const sound = inSync.find(({ leaderEpoch, offset }) => isInService(leaderEpoch) && offset >= damage.knownOffset);
  const isEndSound = sound !== undefined;
  if (damage.holes.some(isOpenEnded)) {
    // Those outside the ISR may have left it only moments ago.
    if (!isEndSound && silent.length > 0 && !mayLose) return { kind: "wait", for: "replicas", brokers: silent };
    const hasLostLastLog = self.isBlank && inSync.length === 0;
    if (hasLostLastLog && !hasConsent && !acceptsBlank) return { kind: "wait", for: "consent" };
    const best = (isEndSound ? [sound] : peers).find((peer) => isMoreComplete(peer, self));
    if (best !== undefined) return { kind: "handOver", to: best, isEndSound };
  }
  const isCorruptInside = damage.isCorrupt && !damage.holes.every(isOpenEnded);
  if (isCompacted && isCorruptInside) {
    // A whole copy is safer than a mixture of two cleaners' work.
    const equal = peers.find((peer) => isInService(peer.leaderEpoch) && compareEnds(peer, self) === 0);
    if (equal !== undefined) return { kind: "handOver", to: equal, isEndSound };
  }
  return { ...fill, isEndSound, mayLose: mayLose || (damage.isUnflushed && isEndSound) };
}

/** Whether an operator's consent to a loss would end the wait. */
export function awaitsConsent(wait: Wait): boolean {
  if (wait.for === "operator") return wait.conflict.mayBeMisplaced;
  return wait.for === "replicas" || wait.for === "consent";
}

/** Where a `copy` cuts a log whose files are sound, so that ordinary replication brings the rest. A lost end needs no cut. */
export function refetchOffset({ holes }: Damage): number | undefined {
  return holes.find((hole) => !isOpenEnded(hole))?.from;
}

/** Whether this broker may decide from which log the partition goes on. */
export function speaksForPartition(broker: number, assignment: Leadership): boolean {
  return assignment.leader === broker || isLastInSync(broker, assignment);
}

function isLastInSync(broker: number, { isr }: Leadership): boolean {
  return isr.length === 1 && isr[0] === broker;
}

export function isLeading({ broker, leaderEpoch }: PeerState, assignment: Leadership): boolean {
  return broker === assignment.leader && leaderEpoch === assignment.leaderEpoch;
}

/** Whether the log may lack committed records. If not, even a replica that is alone goes on after the wait. */
export function needsQuorum({ holes, knownOffset }: Damage): boolean {
  return holes.some((hole) => isOpenEnded(hole) || hole.from < knownOffset);
}

/**
 * Whether enough replicas are `present`, this one included, to give up what a power cut took. Half of them are enough
 * only if the topic allows unclean elections, and so prefers a loss to an outage.
 */
export function hasQuorum(count: { present: number; replicas: number; allowsUnclean: boolean }): boolean {
  const { present, replicas, allowsUnclean } = count;
  return allowsUnclean ? 2 * present >= replicas : 2 * present > replicas;
}

/** As in Raft, the log with the latest epoch, and of those the longest, is the most complete. */
export function compareEnds(a: LogEnd, b: LogEnd): number {
  const areEpochsKnown = a.epoch >= 0 && b.epoch >= 0;
  if (areEpochsKnown && a.epoch !== b.epoch) return a.epoch - b.epoch;
  return a.offset - b.offset;
}

/** A later epoch does not make up for committed records that only this replica has. */
function isMoreComplete(peer: PeerState, self: OwnEnd): boolean {
  return compareEnds(peer, self) > 0 && peer.offset >= self.highWatermark;
}

/** Whether to leave the ISR for this peer. Of two in-sync replicas, at most one prefers the other. */
function isPreferred(peer: PeerState, { self, damage, assignment: { leader } }: PlanInputs): boolean {
  const isServing = isInService(peer.leaderEpoch);
  // Before salvage, this log's end is unknown.
  if (!damage.isSalvaged) return isServing;
  // After a power cut, a replica that serves may have lost more than this one without noticing.
  if (isServing && !damage.isUnflushed) return true;
  if (compareEnds(peer, self) !== 0) return isMoreComplete(peer, self);
  // The logs are level. A healthy replica wins, then the leader, then the lower id.
  if (isServing || peer.broker === leader) return true;
  return self.broker !== leader && peer.broker < self.broker;
}
