import { assert } from "../../../lib/assert.ts";
import {
  isOpenEnded,
  isProvenLoss,
  mayHaveHeldMarkers,
  OPEN_END,
  type Damage,
  type Hole,
  type OffsetRange,
  type Suspect,
  type UndecidedGap,
} from "../../log/files/damage.ts";
import type { Fill, ReplicasWait } from "./plan.ts";

/** Decides, without I/O, what becomes of the offsets that no replica could supply. */

export interface FilledHole {
  readonly hole: Hole;
  /** The parts of the hole that no replica has or accounts for. */
  readonly gaps: readonly Hole[];
  /** A replica has records after the hole, so it does not lack those in it merely by being behind. */
  readonly isContinued: boolean;
}

export interface Settlement {
  readonly kind: "settled";
  /** The log is truncated here. What was copied into the hole at this offset then becomes its end. */
  readonly cutAt: number | undefined;
  readonly lost: readonly Hole[];
  /** The losses in which transactions may have ended. */
  readonly undecided: readonly UndecidedGap[];
  /** The losses to ask the silent replicas about when they return. */
  readonly suspects: readonly Suspect[];
}

/** As in Apache Kafka, nothing remains after a power cut's hole that may have had markers. */
function isTorn(hole: Hole, damage: Damage): boolean {
  return damage.isUnflushed && mayHaveHeldMarkers(hole);
}

/** Without a sound replica, the later records of the others show nothing, because the cut has torn their logs too. */
export function endsAtFirstGap(hole: Hole, damage: Damage, plan: Fill): boolean {
  return isTorn(hole, damage) && plan.leads && !plan.isEndSound;
}

/** Whether the log must end in this hole. Usually it keeps the records after a hole, even one that stays empty. */
export function endsLog(
  { hole, gaps, isContinued }: FilledHole,
  failed: readonly number[],
  damage: Damage,
  plan: Fill,
): boolean {
  const last = gaps.at(-1);
  const lacksEndOfHole = last?.to === hole.to;
  if (!lacksEndOfHole) return false;
  if (isContinued) return endsAtFirstGap(hole, damage, plan);
  // Records that were not known to be committed, and that reached no other replica, were never acknowledged. Their
  // producers will send them again, so nothing may remain after them.
  const isAnySilent = plan.silent.length > 0 || failed.length > 0;
  const haveAllResponded = plan.peers.length > 0 && !isAnySilent;
  const isUnacknowledged = haveAllResponded && last.from >= damage.knownOffset;
  return isUnacknowledged || isTorn(hole, damage);
}

/**
 * `filled` stops at the first hole that ends the log. `failed` are the replicas that stopped responding meanwhile, or
 * sent a corrupt batch. They count as silent.
 */
export function settleFill(
  filled: readonly FilledHole[],
  failed: readonly number[],
  damage: Damage,
  plan: Fill,
): Settlement | ReplicasWait {
  const cut = filled.find((one) => endsLog(one, failed, damage, plan));
  assert(cut === undefined || cut === filled.at(-1), "a hole was filled beyond the log's new end");
  const gapAtCut = cut?.gaps.at(-1);
  const gaps = filled.flatMap((one) => one.gaps).map((gap) => (gap === gapAtCut ? { ...gap, to: OPEN_END } : gap));
  const silent = [...plan.silent, ...failed];
  const isAnySilent = silent.length > 0;
  const mayGiveUp = !isAnySilent || plan.mayLose;
  if (gaps.length > 0 && !mayGiveUp) return { kind: "wait", for: "replicas", brokers: silent };
  assert(cut === undefined || mayGiveUp, "a log may not be cut while a silent replica may have its missing records");

  const lost = gaps.filter(isProvenLoss);
  // A follower gets its end from the leader, and a cut has replaced the old end.
  const end = plan.leads && !plan.isEndSound && cut === undefined ? damage.holes.find(isOpenEnded) : undefined;
  if (end !== undefined) {
    const mayHaveHadRecords = isProvenLoss(end) || lacksEnd(end.from, damage, false);
    if (mayHaveHadRecords || isAnySilent) lost.push(end);
  }
  const undecided = lost
    .filter((gap) => needsDecision(gap, damage, plan))
    .map(({ from, to, aborted = [] }) => ({ from, to, aborted, continued: [], transactions: [] }));
  const recoverable = isAnySilent ? lost.filter((gap) => !isOpenEnded(gap)) : [];
  const suspects = recoverable.map(({ from, to }) => ({ from, to, mayBeCompacted: false }));
  return { kind: "settled", cutAt: cut?.hole.from, lost, undecided, suspects };
}

/** What a repair gives up for its partition. */
export interface GivenUp {
  /** Whether the partition may have come further than the log from which it goes on. */
  readonly isEndLost: boolean;
  readonly holes: readonly OffsetRange[];
}

/** For a log from which the partition goes on. Undefined if it lacks nothing. */
export function givenUpBy({ lost }: Settlement, damage: Damage, plan: Fill, isBlank: boolean): GivenUp | undefined {
  const end = lost.find(isOpenEnded)?.from ?? Infinity;
  const holes = lost.filter((gap) => !isOpenEnded(gap)).map(({ from, to }) => ({ from, to }));
  const isEndLost = !plan.isEndSound && lacksEnd(end, damage, isBlank);
  return isEndLost || holes.length > 0 ? { isEndLost, holes } : undefined;
}

/** Whether consumers may have read beyond `end`, which is the most that the damaged replica or a successor has. */
export function lacksEnd(end: number, { knownOffset, mayLackEnd }: Damage, isBlank: boolean): boolean {
  return isBlank || mayLackEnd === true || end < knownOffset;
}

/** Whether an operator must decide the transactions that were open at the gap. */
function needsDecision(gap: Hole, damage: Damage, plan: Fill): boolean {
  if (!mayHaveHeldMarkers(gap)) return false;
  if (!isOpenEnded(gap)) return true;
  // A follower fetches its end again, and the coordinators decide what a power cut has left open.
  return plan.leads && !damage.isUnflushed;
}
