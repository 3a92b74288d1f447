import { isOpenEnded, OPEN_END, type Hole, type OffsetRange } from "../../log/files/damage.ts";
import type { PartitionLog } from "../../log/log.ts";
import type { StagedSegments } from "../../log/recovery/staged-segments.ts";
import type { Survey } from "../../log/recovery/survey.ts";
import { batchBaseOffset, batchLastOffset, batchMagic, batchRecordCount } from "../../records/batch.ts";
import type { Peer } from "./peer.ts";

const WHOLE_LOG: readonly OffsetRange[] = [{ from: 0, to: OPEN_END }];

interface LeaderCopy {
  readonly leader: Peer;
  readonly staged: StagedSegments;
  /** The later of the two logs' start offsets. */
  readonly start: number;
  /** This log's end offset. Ordinary replication brings the rest. */
  readonly end: number;
}

/**
 * Stages the leader's batches for the damaged segments and the holes. If either side has compacted them or what follows
 * them, or the logs have diverged, it stages the whole log instead: a mixture could keep a record without the tombstone
 * or marker that cancels it. Undefined if the leader cannot supply the batches.
 */
export async function copyFromLeader(
  log: PartitionLog,
  survey: Survey,
  leader: Peer,
  staged: StagedSegments,
): Promise<{ readonly ranges: readonly OffsetRange[]; readonly startOffset: number } | undefined> {
  const wanted = rangesOf(survey, log.endOffset);
  const ownStart = startOffsetWith(log, survey.holes);
  if (wanted[0] === undefined) return { ranges: [], startOffset: ownStart };
  const start = Math.max(ownStart, await leader.startOffset());
  const copy = { leader, staged, start, end: survey.endOffset };

  const last = wanted.at(-1) ?? wanted[0];
  // If both logs have the same batch here, they have not diverged before it.
  const boundary = isOpenEnded(last) ? last.from - 1 : last.to;
  const sharesHistory = async (): Promise<boolean> => boundary < start || leader.shares(log, boundary);
  const isUncompacted = survey.denseFrom <= wanted[0].from;
  const mayCopyPart = isUncompacted && (await sharesHistory());

  // Damage below the leader's start takes everything before it along.
  const head = wanted.findLast(({ from }) => from <= start);
  // This fetch updates `sharedStartOffset`.
  await leader.batchAt(start, 1);
  // Records that only the leader lacks, because its disk was freed, must stay here.
  const leaderLacksStart = start > Math.max(ownStart, leader.sharedStartOffset);
  if (leaderLacksStart && head !== undefined) return undefined;

  if (mayCopyPart) {
    const ranges = head ? [{ from: 0, to: head.to }, ...wanted.filter(({ from }) => from > start)] : wanted;
    const startOffset = head ? Math.max(ownStart, Math.min(start, head.to)) : ownStart;
    if (await stageRanges(copy, ranges, { allowsGaps: false })) return { ranges, startOffset };
  }
  if (await hasCopiedGap(leader, log, survey)) return undefined;
  if (leader.isCorrupt || leaderLacksStart) return undefined;
  const isStaged = await stageRanges(copy, WHOLE_LOG, { allowsGaps: true });
  return isStaged ? { ranges: WHOLE_LOG, startOffset: start } : undefined;
}

/** Returns whether the leader has supplied all of the ranges. */
async function stageRanges(
  copy: LeaderCopy,
  ranges: readonly OffsetRange[],
  { allowsGaps }: { allowsGaps: boolean },
): Promise<boolean> {
  const { leader, staged, start, end } = copy;
  await staged.reset();
  for (const { from, to } of ranges) {
    let next = Math.max(from, start);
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
function continuesCopy({ leader, start }: LeaderCopy, batch: Buffer, rest: OffsetRange): boolean {
  const first = batchBaseOffset(batch, 0);
  // A log may start inside its first batch.
  const overlapsPrevious = first < rest.from && rest.from > start;
  const overlapsNext = batchLastOffset(batch, 0) >= rest.to;
  if (overlapsPrevious || overlapsNext) return false;
  // The leader accounts for its gaps only below its last stable offset.
  const followsLeadersHole = !isLegacy(batch) && first > Math.max(rest.from, leader.lastStableOffset);
  return !followsLeadersHole;
}

/** Whether an offset from `next` to the end of the batch has no record, as after compaction. */
function skipsOffsets(batch: Buffer, next: number): boolean {
  const first = batchBaseOffset(batch, 0);
  if (first > next) return true;
  return !isLegacy(batch) && batchRecordCount(batch, 0) < batchLastOffset(batch, 0) + 1 - first;
}

/** v0 and v1 store only their last offset, so what looks like a gap before such a batch may be none. */
export function isLegacy(batch: Buffer): boolean {
  return batchMagic(batch, 0) < 2;
}

/** A leader that has merely copied the gap of this log's missing segments is no source for them. */
async function hasCopiedGap(leader: Peer, log: PartitionLog, { damaged, holes }: Survey): Promise<boolean> {
  if (damaged.length > 0 || log.config.cleanupPolicy.includes("compact")) return false;
  for (const { from, to } of holes) {
    const batch = await leader.batchAt(from, 1);
    if (batch !== undefined && batchBaseOffset(batch, 0) >= to) return true;
  }
  return false;
}

/** Ascending and apart. Ordinary replication restores a lost end. */
function rangesOf({ damaged, holes }: Survey, endOffset: number): OffsetRange[] {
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
