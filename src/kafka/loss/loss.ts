import { maxOf } from "../../lib/collections/lists.ts";

/** What the cluster stores about a partition's losses. docs/internals/losses.md explains the model. */

export const LOSS_CAUSES = [
  "restore",
  "take-over",
  "recover",
  "repair",
  "missing-log",
  "power-cut",
  "unclean-election",
  "deleted-state",
] as const;
export type LossCause = (typeof LOSS_CAUSES)[number];

/** They are only shown, and the broker's log has all of them. */
const HOLES_MAX = 10;

/** A loss from which no leader has gone on yet. */
export interface PendingLoss {
  readonly cause: LossCause;
  readonly timeMs: number;
  /** The last leader epoch before the loss. */
  readonly afterEpoch: number;
  /** The highest end that the writer knows. */
  readonly knownEnd: number;
  /** 0 if the old end is known. Undefined leaves it to the leader. */
  readonly margin: number | undefined;
  /** Whether the transactions that were open are in doubt. */
  readonly abortsTransactions: boolean;
  /** Lost ranges inside the log. `to` is exclusive. */
  readonly holes: readonly { readonly from: number; readonly to: number }[];
}

export interface Loss extends PendingLoss {
  readonly margin: number;
  /** Where the surviving records end. */
  readonly from: number;
  /** Where the partition goes on. */
  readonly to: number;
}

/** Knows that a partition has come as far as `end`. With a time, it also knows that it had come no further by then. */
export interface Witness {
  readonly end: number;
  readonly timeMs?: number | undefined;
}

export interface LossRecord {
  readonly last?: Loss | undefined;
  readonly pending?: PendingLoss | undefined;
  /** The first leader epoch after the last restore or take-over. */
  readonly restoredEpoch?: number | undefined;
  /** The transactions that began below this offset are in doubt. */
  readonly doubtedEnd?: number | undefined;
  /** Leaders renew it, so that the end of a log that is lost is always within a margin's reach. */
  readonly witness?: Witness | undefined;
}

export const NO_LOSSES: LossRecord = {};

export function witnessesOf({ last, pending, witness }: LossRecord): Witness[] {
  return [
    ...(last === undefined ? [] : [{ end: last.to, timeMs: last.timeMs }]),
    ...(pending === undefined ? [] : [{ end: pending.knownEnd }]),
    ...(witness === undefined ? [] : [witness]),
  ];
}

export function highestEnd(witnesses: readonly Witness[]): number {
  return maxOf(
    witnesses.map(({ end }) => end),
    0,
  );
}

/** Whether an operator has agreed that the partition goes on without the records that are missing. */
export function hasConsent({ pending }: LossRecord): boolean {
  return pending?.cause === "recover";
}

/** Merges the loss with any that is still pending. */
export function withPendingLoss(record: LossRecord, loss: PendingLoss): LossRecord {
  const earlier = record.pending ?? loss;
  const consent = [loss, earlier].find(({ cause }) => cause === "recover");
  const isEndKnown = loss.margin === 0 && earlier.margin === 0;
  const holes = new Map([...earlier.holes, ...loss.holes].map((hole) => [hole.from, hole]));
  const pending: PendingLoss = {
    // A power cut's margin is too small for any other loss.
    cause: (consent ?? (loss.cause === "power-cut" ? earlier : loss)).cause,
    timeMs: loss.timeMs,
    afterEpoch: Math.max(loss.afterEpoch, earlier.afterEpoch),
    // A recovery's plan has taken the record into account, unless the operator has chosen to skip nothing.
    knownEnd: loss.cause === "recover" ? loss.knownEnd : Math.max(loss.knownEnd, highestEnd(witnessesOf(record))),
    margin: consent?.margin ?? (isEndKnown ? 0 : undefined),
    abortsTransactions: loss.abortsTransactions || earlier.abortsTransactions,
    holes: [...holes.values()].slice(0, HOLES_MAX),
  };
  return { ...record, pending };
}

/** For a restore or a take-over, which has written the whole log. What the record knew was of the closed topic. */
export function restoredRecord(last: Loss, restoredEpoch: number): LossRecord {
  return { last, restoredEpoch };
}

/** Whether any record may be gone. A restore is recorded even if it has brought all of them back. */
export function hasLostRecords({ from, to, holes, cause }: Loss): boolean {
  const isRestore = cause === "restore" || cause === "take-over";
  return !isRestore || from < to || holes.length > 0;
}
