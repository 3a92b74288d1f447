import type { LeaderEpochStart } from "./leader-epochs.ts";

/** What a log's side files say about its records. docs/internals/repair.md explains the terms. */

/** The end of a range that runs from the log end offset on: the log may have been longer, by an unknown amount. */
export const OPEN_END = Number.MAX_SAFE_INTEGER;

/** `to` is exclusive. */
export interface OffsetRange {
  readonly from: number;
  readonly to: number;
}

/** Offsets that a replica must ask the others for before it serves again. */
export interface Hole extends OffsetRange {
  /**
   * What kind of batches it held. These values are stored on disk.
   * - `unproven`: perhaps none.
   * - `records`: only records, and no transaction marker.
   * - `anything`: records or markers.
   */
  readonly lost: "unproven" | "records" | "anything";
  /** The producers whose abort markers the transaction index had in the hole. */
  readonly aborted?: readonly number[];
  /** The base offsets of its batches, if all their headers were legible. The other offsets were gaps before. */
  readonly batches?: readonly number[] | undefined;
}

/** Why a replica is out of service. It is durable before a repair changes any file, and until the repair has ended. */
export interface Damage {
  /** A power cut explains it: only writes that were not flushed are affected. */
  readonly isUnflushed: boolean;
  /** Stored bytes are wrong, gone or stale. Otherwise the files are sound, but another replica may have more. */
  readonly isCorrupt: boolean;
  /** The log may have had committed records beyond `knownOffset`: it was active in a power cut, or is an older copy. */
  readonly mayLackEnd?: true | undefined;
  /** A follower may have missed tombstones or markers that its leader has removed. Only a whole copy helps. */
  readonly isStale?: boolean | undefined;
  /** The segments before the one with this offset are not affected. */
  readonly from: number;
  /** Everything below was known to be flushed or committed. */
  readonly knownOffset: number;
  /** Ascending. */
  readonly holes: readonly Hole[];
  /** The files have no corrupt bytes left, and each hole is at the end of a segment. */
  readonly isSalvaged: boolean;
  /** The leader epochs before the loss. An offset and its epoch identify a record on every replica. */
  readonly epochs: readonly LeaderEpochStart[];
  /** False after a crash, which may lose the latest ones. */
  readonly hasAllEpochs: boolean;
  /** What the repair has deleted to make room, and may therefore write. */
  readonly freedBytes?: number;
}

/** A gap that a log has had since its segments were listed. The replica stays in service while it asks the others. */
export interface Suspect extends OffsetRange {
  readonly mayBeCompacted: boolean;
  /** It came from the leader instead, in a topic that is not compacted now. */
  readonly isCopied?: boolean;
}

/** A gap where the manifest listed segments of this size. Only the process that has found it knows that. */
export interface MissingSegments extends OffsetRange {
  readonly bytes: number;
}

/** A hole that no replica could fill, and in which transactions may have ended. A segment starts at `to`. */
export interface UndecidedGap extends OffsetRange {
  /** Those that are open at `from`, oldest first. */
  readonly transactions: readonly UndecidedTransaction[];
  /** See `Hole`. */
  readonly aborted: readonly number[];
  /** The producers whose transactions, as an operator has decided, did not end in the gap. */
  readonly continued: readonly number[];
}

export interface UndecidedTransaction {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly coordinatorEpoch: number;
  readonly firstOffset: number;
}

export function combineDamage(earlier: Damage | undefined, found: Omit<Damage, "isSalvaged">): Damage {
  const first = earlier ?? found;
  const isCorrupt = first.isCorrupt || found.isCorrupt;
  const known = earlier?.holes ?? [];
  const added = found.holes.filter((hole) => !known.some(({ from, to }) => from <= hole.from && to === hole.to));
  const holes = [...known, ...added].toSorted((a, b) => a.to - b.to);
  return {
    ...first,
    ...(found.isStale === true && { isStale: true }),
    ...(found.mayLackEnd === true && { mayLackEnd: true }),
    isCorrupt,
    isUnflushed: first.isUnflushed && found.isUnflushed,
    from: Math.min(first.from, found.from),
    knownOffset: Math.max(first.knownOffset, found.knownOffset),
    holes,
    isSalvaged: !isCorrupt && holes.every(isOpenEnded),
  };
}

export function mayHaveHeldMarkers({ lost }: Pick<Hole, "lost">): boolean {
  return lost === "anything";
}

export function isProvenLoss({ lost }: Pick<Hole, "lost">): boolean {
  return lost !== "unproven";
}

export function isOpenEnded({ to }: OffsetRange): boolean {
  return to === OPEN_END;
}

export function isInRanges(offset: number, ranges: readonly OffsetRange[]): boolean {
  return ranges.some(({ from, to }) => from <= offset && offset < to);
}

export function includesRange(ranges: readonly OffsetRange[], range: OffsetRange): boolean {
  return ranges.some(({ from, to }) => from === range.from && to === range.to);
}

/** For log messages. Both ends are inclusive, as in "5-9, 20-end". */
export function formatRanges(ranges: readonly OffsetRange[]): string {
  return ranges.map(({ from, to }) => `${from}-${to === OPEN_END ? "end" : to - 1}`).join(", ");
}
