import { isOpenEnded, OPEN_END, type Hole, type OffsetRange } from "../../log/files/damage.ts";
import type { PartitionLog } from "../../log/log.ts";
import type { StagedSegments } from "../../log/recovery/staged-segments.ts";
import type { DamageMap } from "../../log/recovery/survey.ts";
import { batchBaseOffset, batchLastOffset, batchMagic, batchRecordCount } from "../../records/batch.ts";
import { firstOffsetCoveredBy } from "../../records/gap-marker.ts";
import type { Peer } from "./peer.ts";
import type { Scope } from "./scope.ts";

const WHOLE_LOG: readonly OffsetRange[] = [{ from: 0, to: OPEN_END }];

interface Replacement {
  /** The segments in these ranges give way to the copy. */
  readonly ranges: readonly OffsetRange[];
  /** Where the log starts afterwards. */
  readonly startOffset: number;
}

interface LeaderCopy {
  readonly leader: Peer;
  readonly staged: StagedSegments;
  /** The later of the two logs' start offsets. */
  readonly copyFrom: number;
  /** This log's end offset. Ordinary replication brings the rest. */
  readonly end: number;
}

/**
 * Stages the leader's batches for the damaged segments and the holes. If either side has compacted them or what follows
 * them, or the logs have diverged, it stages the whole log instead: a mixture could keep a record without the tombstone
 * or marker that cancels it. So it does for a stale log. Undefined if the leader cannot supply the batches.
 *
 * A survey within a `scope` does not show what follows, so the copy must then be just what the segments once had. If it
 * is not, the result is "outOfScope".
 */
export async function copyFromLeader(
  log: PartitionLog,
  survey: DamageMap,
  leader: Peer,
  staged: StagedSegments,
  scope: Scope | undefined,
): Promise<Replacement | "outOfScope" | undefined> {
  const isStale = log.damage?.isStale === true;
  const wanted = isStale ? WHOLE_LOG : rangesOf(survey, log.endOffset);
  const ownStart = startOffsetWith(log, survey.holes);
  if (wanted[0] === undefined) return { ranges: [], startOffset: ownStart };
  const copyFrom = Math.max(ownStart, await leader.startOffset());
  const copy = { leader, staged, copyFrom, end: survey.endOffset };

  const last = wanted.at(-1) ?? wanted[0];
  // If both logs have the same batch here, they have not diverged before it.
  const boundary = isOpenEnded(last) ? last.from - 1 : last.to;
  const sharesHistory = async (): Promise<boolean> => boundary < copyFrom || leader.shares(log, boundary);
  const isUncompacted = !isStale && survey.denseFrom <= wanted[0].from;
  const mayCopyPart = isUncompacted && (await sharesHistory());

  // Records that only the leader lacks, because its disk was freed, must stay here.
  const leaderLacksOldest = copyFrom > Math.max(ownStart, await partitionStartOf(copy));
  const replacesOldest = wanted[0].from <= copyFrom;
  if (leaderLacksOldest && replacesOldest) return undefined;

  if (mayCopyPart) {
    const part = partToReplace(wanted, ownStart, copyFrom);
    if (await stageRanges(copy, part.ranges, { allowsGaps: false })) {
      if (scope === undefined) return part;
      // Corrupt bytes can hide a cleaner's gap, which the copy would fill.
      if (staged.bytes === scope.cutBytes + (await damagedBytesFrom(log, survey, copyFrom))) return part;
    }
  }
  if (scope !== undefined) return leader.isReliable ? "outOfScope" : undefined;
  if (await hasCopiedGap(leader, log, survey)) return undefined;
  if (leader.isCorrupt || leaderLacksOldest) return undefined;
  const isStaged = await stageRanges(copy, WHOLE_LOG, { allowsGaps: true });
  return isStaged ? { ranges: WHOLE_LOG, startOffset: copyFrom } : undefined;
}

/** The size of the damaged segments, without their batches before `offset`. */
async function damagedBytesFrom(log: PartitionLog, { damaged }: DamageMap, offset: number): Promise<number> {
  let bytes = 0;
  for (const { baseOffset, sizeBytes } of damaged.filter(({ to }) => to > offset)) {
    const partlyExpired = baseOffset < offset ? log.segments.find((one) => one.baseOffset === baseOffset) : undefined;
    bytes += sizeBytes - ((await partlyExpired?.indexes.locate(offset))?.position ?? 0);
  }
  return bytes;
}

/** Only the response to a fetch has this offset. */
async function partitionStartOf({ leader, copyFrom }: LeaderCopy): Promise<number> {
  await leader.batchAt(copyFrom, 1);
  return leader.partitionStartOffset;
}

function partToReplace(wanted: readonly OffsetRange[], ownStart: number, copyFrom: number): Replacement {
  const lastExpired = wanted.findLast(({ from }) => from <= copyFrom);
  if (lastExpired === undefined) return { ranges: wanted, startOffset: ownStart };
  // The records below `copyFrom` have expired, so damage there cannot be copied. The older segments go too, to leave no gap.
  const ranges = [{ from: 0, to: lastExpired.to }, ...wanted.filter(({ from }) => from > copyFrom)];
  const firstKept = Math.min(copyFrom, lastExpired.to);
  return { ranges, startOffset: Math.max(ownStart, firstKept) };
}

/** Returns whether the leader has supplied all of the ranges. */
async function stageRanges(
  copy: LeaderCopy,
  ranges: readonly OffsetRange[],
  { allowsGaps }: { allowsGaps: boolean },
): Promise<boolean> {
  const { leader, staged, copyFrom, end } = copy;
  await staged.reset();
  for (const { from, to } of ranges) {
    let next = Math.max(from, copyFrom);
    await staged.roll(next);
    while (next < Math.min(to, end)) {
      const batch = await leader.batchAt(next);
      if (batch === undefined) break;
      if (!continuesCopy(copy, batch, { from: next, to })) return false;
      if (!allowsGaps && skipsOffsets(batch, next)) return false;
      await staged.append(batch);
      next = batchLastOffset(batch, 0) + 1;
    }
    const endsEarly = to !== OPEN_END && next < to;
    if (endsEarly) return false;
  }
  await staged.roll();
  return leader.isReliable;
}

/** Whether the batch may be the next one of a range of which `rest` is still to be copied. */
function continuesCopy({ leader, copyFrom }: LeaderCopy, batch: Buffer, rest: OffsetRange): boolean {
  const first = batchBaseOffset(batch, 0);
  // A log may start inside its first batch.
  const overlapsPrevious = first < rest.from && rest.from > copyFrom;
  const overlapsNext = batchLastOffset(batch, 0) >= rest.to;
  if (overlapsPrevious || overlapsNext) return false;
  // The leader accounts for its gaps only below its last stable offset.
  const coveredFrom = firstOffsetCoveredBy(batch, 0, batch.length);
  const followsLeadersHole = !isLegacy(batch) && coveredFrom > Math.max(rest.from, leader.lastStableOffset);
  return !followsLeadersHole;
}

/** Whether an offset from `next` to the end of the batch has no record, as after compaction. A loss's gap does not count. */
export function skipsOffsets(batch: Buffer, next: number): boolean {
  if (firstOffsetCoveredBy(batch, 0, batch.length) > next) return true;
  const offsetCount = batchLastOffset(batch, 0) + 1 - batchBaseOffset(batch, 0);
  return !isLegacy(batch) && batchRecordCount(batch, 0) < offsetCount;
}

/** v0 and v1 store only their last offset, so what looks like a gap before such a batch may be none. */
export function isLegacy(batch: Buffer): boolean {
  return batchMagic(batch, 0) < 2;
}

/** A leader that has merely copied the gap of this log's missing segments is no source for them. */
async function hasCopiedGap(leader: Peer, log: PartitionLog, { damaged, holes }: DamageMap): Promise<boolean> {
  if (damaged.length > 0 || log.config.cleanupPolicy.includes("compact")) return false;
  for (const { from, to } of holes) {
    const batch = await leader.batchAt(from, 1);
    if (batch !== undefined && batchBaseOffset(batch, 0) >= to) return true;
  }
  return false;
}

/** Ascending and apart. Ordinary replication restores a lost end. */
function rangesOf({ damaged, holes }: DamageMap, endOffset: number): OffsetRange[] {
  const all = [
    ...damaged.map(({ baseOffset, to }) => ({ from: baseOffset, to })),
    ...holes.filter((hole) => !isOpenEnded(hole)),
  ];
  const ranges: { from: number; to: number }[] = [];
  for (const { from, to } of all.toSorted((a, b) => a.from - b.from)) {
    const last = ranges.at(-1);
    const end = to < endOffset ? to : OPEN_END;
    if (last !== undefined && from <= last.to) last.to = Math.max(last.to, end);
    else ranges.push({ from, to: end });
  }
  return ranges;
}

/** Below the log's own if its oldest segments are to come back. */
export function startOffsetWith(log: PartitionLog, holes: readonly Hole[]): number {
  const [first] = holes;
  const isAbsentStart = first?.from === log.sharedStartOffset && first.to === log.startOffset;
  return isAbsentStart ? first.from : log.startOffset;
}
