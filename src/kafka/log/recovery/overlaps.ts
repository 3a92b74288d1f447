import { must } from "../../../lib/assert.ts";
import { maxOf } from "../../../lib/collections/lists.ts";
import { batchMagic } from "../../records/batch.ts";
import type { ScanOptions } from "../segments/scan.ts";
import {
  firstNotSuperseded,
  isClearlyOlder,
  judgeReach,
  type CoverEvidence,
  type ReachEvidence,
} from "./judge-overlap.ts";
import type { SegmentFiles, Span, StoredSegment } from "./segment-files.ts";
import { storedBatches, type StoredBatch } from "./stored-batches.ts";
import { isCleanedFrom } from "./verify-swap.ts";

/** Reads the segment files that claim the same offsets, and plans how to part them. Changes nothing. */

export interface OverlapContext {
  readonly files: SegmentFiles;
  readonly isCompacted: boolean;
  /** The records below it are deleted, so files may disagree about them. */
  readonly startOffset: number;
  readonly pace?: ScanOptions["pace"];
}

/** Two segments of which neither is known to be the right one. */
export interface Conflict {
  readonly kind: "conflict";
  readonly earlier: StoredSegment;
  readonly later: StoredSegment;
  /** Only the last batch of the earlier one overlaps, and its base offset may be corrupt instead. */
  readonly mayBeMisplaced: boolean;
}

/** The batches of a file in a span, as a segment of their own. */
export interface Piece extends Span {
  readonly baseOffset: number;
  readonly source: StoredSegment;
}

export interface Superseded {
  readonly kind: "superseded";
  /** The files to set aside, ascending. */
  readonly leftovers: readonly StoredSegment[];
  /** Their ends that no other segment covers, which stay in the log. */
  readonly rests: readonly Piece[];
  /** The segments that have superseded them. */
  readonly covering: readonly StoredSegment[];
  /** The leftovers have no batch from this offset on. */
  readonly endOffset: number;
}

/** What a pass over a piece has found. */
interface Extent {
  readonly last: StoredBatch;
  readonly endBeforeLast: number;
  readonly isIntact: boolean;
  /** For each later piece that it overlaps, the position of its first batch that does. */
  readonly overlapsAt: readonly number[];
}

/**
 * `reaching`: the base offsets of the segments whose last batch lies beyond the name of the next. Undefined if corrupt
 * base offsets explain all of them.
 */
export async function planOverlaps(
  context: OverlapContext,
  reaching: ReadonlySet<number>,
): Promise<Superseded | Conflict | undefined> {
  const { files, isCompacted } = context;
  const segments = await files.from(0);
  let later = segments.map(wholeOf);
  const leftovers = new Set<StoredSegment>();
  const rests: Piece[] = [];
  const covering: StoredSegment[] = [];
  let endOffset = 0;
  for (let earlier = later.shift(); earlier !== undefined; earlier = later.shift()) {
    const isRest = leftovers.has(earlier.source);
    if (isRest) rests.push(earlier);
    const next = later[0];
    if (next === undefined) {
      // The rest of an older file must not lengthen the log.
      const active = must(segments.at(-1), "the last segment");
      if (isRest && earlier.source !== active) return conflictOf(earlier.source, active);
      break;
    }
    const hasSameName = next.baseOffset === earlier.baseOffset;
    if (!isRest && !hasSameName && !reaching.has(earlier.baseOffset)) continue;
    const extent = await overlapOf(context, earlier, later);
    if (extent === "undecided") return conflictOf(earlier.source, next.source, { mayBeMisplaced: true });
    if (extent === undefined && !hasSameName) continue;
    if (extent?.isIntact !== true) return conflictOf(earlier.source, next.source);

    const covered = later.splice(0, extent.overlapsAt.length);
    const comparisons: Comparison[] = [];
    for (const [index, piece] of covered.entries()) {
      const start = must(extent.overlapsAt[index], "a position");
      const compared = await compare(context, { ...earlier, start }, extent.last, piece);
      comparisons.push({ ...compared, isActive: piece.source === segments.at(-1) });
    }
    const inDoubt = covered[firstNotSuperseded(comparisons, isCompacted)];
    if (inDoubt !== undefined) return conflictOf(earlier.source, inDoubt.source);
    if (!isRest) covering.push(earlier.source);
    for (const { source } of covered) leftovers.add(source);
    endOffset = maxOf(
      comparisons.map((one) => one.endOffset),
      endOffset,
    );
    // The sort is stable, so a file goes before a rest of the same name.
    later = [...later, ...comparisons.flatMap(({ rest }) => rest ?? [])].toSorted(
      (a, b) => a.baseOffset - b.baseOffset,
    );
  }
  return leftovers.size > 0 ? { kind: "superseded", leftovers: [...leftovers], rests, covering, endOffset } : undefined;
}

/** The first overlap among the segments in `reaching`, whether or not a load could settle it. A certain one goes first. */
export async function findOverlap(
  context: OverlapContext,
  reaching: ReadonlySet<number>,
): Promise<Conflict | undefined> {
  if (reaching.size === 0) return undefined;
  const pieces = (await context.files.from(0)).map(wholeOf);
  let undecided: Conflict | undefined;
  for (const [index, earlier] of pieces.entries()) {
    const next = pieces[index + 1];
    if (next === undefined || !reaching.has(earlier.baseOffset)) continue;
    const extent = await overlapOf(context, earlier, pieces.slice(index + 1));
    if (extent === "undecided") undecided ??= conflictOf(earlier.source, next.source, { mayBeMisplaced: true });
    else if (extent !== undefined) return conflictOf(earlier.source, next.source);
  }
  return undecided;
}

function wholeOf(source: StoredSegment): Piece {
  return { source, baseOffset: source.baseOffset, start: 0, end: source.sizeBytes };
}

function conflictOf(earlier: StoredSegment, later: StoredSegment, { mayBeMisplaced = false } = {}): Conflict {
  return { kind: "conflict", earlier, later, mayBeMisplaced };
}

function batchesOf({ files, pace }: OverlapContext, piece: Piece): ReturnType<typeof storedBatches> {
  return storedBatches(files.disk, { ...piece.source, sizeBytes: piece.end }, piece.start, pace);
}

/** Undefined if the piece ends before the next one or before the log starts, or only seems not to because of a corrupt base offset. */
async function overlapOf(
  context: OverlapContext,
  piece: Piece,
  later: readonly Piece[],
): Promise<Extent | "undecided" | undefined> {
  const nextBase = must(later[0], "a later segment").baseOffset;
  const extent = await measure(context, piece, later);
  if (extent === undefined || extent.last.lastOffset < Math.max(nextBase, context.startOffset)) return undefined;
  const { last, endBeforeLast } = extent;
  const holder = must(
    later.findLast(({ baseOffset }) => baseOffset <= last.lastOffset),
    "an overlapped segment",
  );
  const reach = judgeReach({
    last,
    endBeforeLast,
    nextBase,
    activeBase: must(later.at(-1), "the last segment").baseOffset,
    elsewhere: await findAtOffsetsOf(context, last, holder),
    indexed: await context.files.lastTimeEntry(piece.source),
    isCompacted: context.isCompacted,
  });
  if (reach === "misplaced") return undefined;
  return reach === "overlaps" ? extent : reach;
}

async function measure(context: OverlapContext, piece: Piece, later: readonly Piece[]): Promise<Extent | undefined> {
  let last: StoredBatch | undefined;
  let endBeforeLast = piece.baseOffset;
  let isIntact = true;
  const overlapsAt: number[] = [];
  for await (const batch of batchesOf(context, piece)) {
    if (batch === "corrupt") {
      isIntact = false;
      continue;
    }
    if (last !== undefined) endBeforeLast = last.lastOffset + 1;
    last = batch;
    while (batch.lastOffset >= (later[overlapsAt.length]?.baseOffset ?? Infinity)) overlapsAt.push(batch.start);
  }
  return last && { last, endBeforeLast, isIntact, overlapsAt };
}

async function findAtOffsetsOf(
  context: OverlapContext,
  wanted: StoredBatch,
  piece: Piece,
): Promise<ReachEvidence["elsewhere"]> {
  for await (const batch of batchesOf(context, piece)) {
    if (batch === "corrupt" || batch.lastOffset < wanted.baseOffset) continue;
    if (batch.baseOffset > wanted.lastOffset) break;
    return isSameBatch(batch, wanted) ? "same" : "other";
  }
  return "nothing";
}

/** A cleaner keeps the offsets of a batch that it thins out. */
function isSameBatch(a: StoredBatch, b: StoredBatch): boolean {
  if (a.lastOffset !== b.lastOffset || batchMagic(a.bytes, 0) !== batchMagic(b.bytes, 0)) return false;
  return (
    a.baseOffset === b.baseOffset && (isCleanedFrom(a.bytes, b.bytes, "any") || isCleanedFrom(b.bytes, a.bytes, "any"))
  );
}

interface Comparison extends CoverEvidence {
  readonly endOffset: number;
  /** The later piece's batches after the earlier one's last. */
  readonly rest: Piece | undefined;
}

/** `earlier` must be intact, and end with `last`. */
async function compare(
  context: OverlapContext,
  earlier: Piece,
  last: StoredBatch,
  later: Piece,
): Promise<Omit<Comparison, "isActive">> {
  const { files, startOffset } = context;
  const isOlderFile = isClearlyOlder(await files.modifiedMs(earlier.source), await files.modifiedMs(later.source));
  const found = { shared: 0, inGaps: 0, isContradicted: false, isOlder: false, isEmpty: true, endOffset: 0 };
  const contradiction = { ...found, isContradicted: true, rest: undefined };
  let rest: Span | undefined;
  const cursor = batchesOf(context, earlier);
  try {
    let own = (await cursor.next()).value;
    for await (const batch of batchesOf(context, later)) {
      // The copy of a preallocated file has zeros where the broker had not yet written.
      if (batch === "corrupt") {
        found.inGaps++;
        continue;
      }
      found.endOffset = Math.max(found.endOffset, batch.lastOffset + 1);
      if (batch.lastOffset < startOffset) continue;
      found.isEmpty = false;
      const isBeyond = batch.baseOffset > last.lastOffset;
      const continuesRest = isBeyond && batch.start === rest?.end;
      if (rest !== undefined && !continuesRest) return contradiction;
      if (isBeyond) {
        rest = { start: rest?.start ?? batch.start, end: batch.end };
        continue;
      }
      if (isOlderFile && last.maxTimestamp < batch.maxTimestamp) found.isOlder = true;
      while (typeof own === "object" && own.lastOffset < batch.baseOffset) own = (await cursor.next()).value;
      if (typeof own === "object" && own.baseOffset > batch.lastOffset) found.inGaps++;
      else if (typeof own === "object" && isSameBatch(own, batch)) found.shared++;
      else return contradiction;
    }
  } finally {
    await cursor.return(undefined);
  }
  return { ...found, rest: rest && { ...rest, source: later.source, baseOffset: last.lastOffset + 1 } };
}
