import { isOpenEnded, OPEN_END, type Hole, type OffsetRange } from "../../log/files/damage.ts";
import { LeaderEpochs } from "../../log/files/leader-epochs.ts";
import type { PartitionLog } from "../../log/log.ts";
import type { StagedSegments } from "../../log/recovery/staged-segments.ts";
import type { Survey } from "../../log/recovery/survey.ts";
import { batchBaseOffset, batchLastOffset, batchMagic, batchRecordCount } from "../../records/batch.ts";
import { epochOf, type Peer } from "./peer.ts";

/** Each gap that stays in a hole ends a segment, so only this many are told apart. */
const GAPS_PER_HOLE_MAX = 16;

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
  const copy = async (ranges: readonly OffsetRange[], allowsGaps: boolean): Promise<boolean> => {
    await staged.reset();
    for (const { from, to } of ranges) {
      let next = Math.max(from, start);
      await staged.roll(next);
      while (next < Math.min(to, survey.endOffset)) {
        const batch = await leader.batchAt(next);
        if (batch === undefined) break;
        const [first, end] = [batchBaseOffset(batch, 0), batchLastOffset(batch, 0) + 1];
        const isLegacy = batchMagic(batch, 0) < 2;
        if (end > to || (first < next && next > start)) return false;
        if (!allowsGaps && (first > next || (!isLegacy && batchRecordCount(batch, 0) < end - first))) return false;
        // The leader cannot account for this gap itself.
        if (first > Math.max(next, leader.lastStableOffset) && !isLegacy) return false;
        await staged.append(batch);
        next = end;
      }
      if (to !== OPEN_END && next < to) return false;
    }
    await staged.roll();
    return !leader.hasFailed && !leader.isCorrupt;
  };
  const last = wanted.at(-1) ?? wanted[0];
  const boundary = isOpenEnded(last) ? last.from - 1 : last.to;
  // Damage below the leader's start takes everything before it along.
  const head = wanted.findLast(({ from }) => from <= start);
  const ranges = head ? [{ from: 0, to: head.to }, ...wanted.filter(({ from }) => from > start)] : wanted;
  const isExact = survey.denseFrom <= wanted[0].from && (boundary < start || (await leader.shares(log, boundary)));
  // Records that only the leader lacks, because its disk was freed, must stay here.
  await leader.batchAt(start, 1);
  const lacksStart = start > Math.max(ownStart, leader.sharedStartOffset);
  if (lacksStart && head) return undefined;
  if (isExact && (await copy(ranges, false)))
    return { ranges, startOffset: head ? Math.max(ownStart, Math.min(start, head.to)) : ownStart };
  // A leader that has merely copied the gap is no source for it.
  for (const { from, to } of survey.damaged[0] || log.config.cleanupPolicy.includes("compact") ? [] : survey.holes) {
    const batch = await leader.batchAt(from, 1);
    if (batch !== undefined && batchBaseOffset(batch, 0) >= to) return undefined;
  }
  const whole = [{ from: 0, to: OPEN_END }];
  return !leader.isCorrupt && !lacksStart && (await copy(whole, true))
    ? { ranges: whole, startOffset: start }
    : undefined;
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
  return holes[0]?.from === log.sharedStartOffset && holes[0].to === log.startOffset ? holes[0].from : log.startOffset;
}

export interface Filled {
  /** The parts of the hole that no replica has or accounts for. */
  readonly gaps: readonly Hole[];
  /** A replica has records after the hole, so it does not lack those in it merely by being behind. */
  readonly isContinued: boolean;
}

/** Stages the batches that any of the replicas has in a hole. */
export async function fillHole(
  log: PartitionLog,
  hole: Hole,
  peers: readonly Peer[],
  staged: StagedSegments,
): Promise<Filled> {
  const history = LeaderEpochs.of(log.damage?.epochs ?? []);
  const from = Math.max(hole.from, startOffsetWith(log, [hole]));
  const sources = [];
  for (const peer of peers)
    sources.push({ peer, start: await peer.startOffset(), shares: await peer.shares(log, hole.to) });
  const gaps: Hole[] = [];
  let [next, end] = [from, from];
  let isContinued = sources.some(({ shares }) => shares);
  await staged.roll(next);
  while (end < hole.to) {
    let best: Buffer | undefined;
    let accountedTo = next;
    for (const { peer, start, shares } of sources) {
      const batch = await peer.batchAt(Math.max(next, start));
      // A batch with another leader epoch than this log had at its offset is a different record.
      if (!batch || !(shares || epochOf(batch) === (history.epochAt(batchLastOffset(batch, 0)) ?? -1))) continue;
      const first = batchBaseOffset(batch, 0);
      // Its gaps below that offset are its cleaner's work, or a loss that it has already settled.
      if (start <= next) accountedTo = Math.max(accountedTo, peer.lastStableOffset);
      isContinued ||= first >= hole.to;
      if (batchLastOffset(batch, 0) >= hole.to || first < (next === from ? hole.from : next)) continue;
      if (best === undefined || first < batchBaseOffset(best, 0)) best = batch;
      if (first <= next) break;
    }
    const to = best === undefined ? hole.to : batchBaseOffset(best, 0);
    if (best !== undefined) next = batchLastOffset(best, 0) + 1;
    // Where it is known which batches the log had, another cleaner's work neither adds to them nor excuses one.
    if (best !== undefined && hole.batches?.includes(to) === false) continue;
    const isLacking = hole.batches?.some((base) => end <= base && base < to) ?? to > accountedTo;
    const isGap = isLacking && (!best || (gaps.length < GAPS_PER_HOLE_MAX && batchMagic(best, 0) >= 2));
    if (isGap) gaps.push({ ...hole, from: end, to });
    if (best === undefined) break;
    if (isGap) await staged.roll(to);
    await staged.append(best);
    end = next;
  }
  await staged.roll();
  return { gaps, isContinued };
}
