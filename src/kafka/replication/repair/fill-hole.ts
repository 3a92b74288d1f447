import type { Hole, OffsetRange } from "../../log/files/damage.ts";
import { LeaderEpochs } from "../../log/files/leader-epochs.ts";
import type { PartitionLog } from "../../log/log.ts";
import type { StagedSegments } from "../../log/recovery/staged-segments.ts";
import { batchBaseOffset, batchLastOffset } from "../../records/batch.ts";
import { firstOffsetCoveredBy } from "../../records/gap-marker.ts";
import { isLegacy, startOffsetWith } from "./copy.ts";
import type { FilledHole } from "./fill.ts";
import { epochOf, type Peer } from "./peer.ts";

/** Each gap that stays in a hole ends a segment, so only this many are told apart. */
const GAPS_PER_HOLE_MAX = 16;

interface Source {
  readonly peer: Peer;
  readonly startOffset: number;
  /** It has this log's first batch after the hole, and so the same history up to there. */
  readonly sharesHistory: boolean;
}

/** What the sources have from one offset on. */
interface Offer {
  /** The earliest batch that fits the hole. */
  readonly batch: Buffer | undefined;
  /** A source's gaps below this offset are its cleaner's work, or a loss that it has already settled. */
  readonly accountedTo: number;
  /** A source has records after the hole. */
  readonly isContinued: boolean;
}

/** Stages the batches that any of the replicas has in a hole. */
export async function fillHole(
  log: PartitionLog,
  hole: Hole,
  peers: readonly Peer[],
  staged: StagedSegments,
  { stopsAtGap = false } = {},
): Promise<FilledHole> {
  const history = LeaderEpochs.of(log.damage?.epochs ?? []);
  const from = Math.max(hole.from, startOffsetWith(log, [hole]));
  const sources: Source[] = [];
  for (const peer of peers)
    sources.push({ peer, startOffset: await peer.startOffset(), sharesHistory: await peer.shares(log, hole.to) });
  const gaps: Hole[] = [];
  let isContinued = sources.some(({ sharesHistory }) => sharesHistory);
  let next = from;
  let stagedTo = from;
  await staged.roll(from);
  while (stagedTo < hole.to) {
    // The log may start inside the hole's first batch.
    const room = { from: next === from ? hole.from : next, to: hole.to };
    const offer = await bestOffer(sources, history, next, room);
    const { batch, accountedTo } = offer;
    if (offer.isContinued) isContinued = true;
    if (batch === undefined) {
      const rest = { ...hole, from: stagedTo };
      if (lacksRecords(rest, accountedTo)) gaps.push(rest);
      break;
    }
    const first = batchBaseOffset(batch, 0);
    next = batchLastOffset(batch, 0) + 1;
    const wasCompactedHere = hole.batches !== undefined && !hole.batches.includes(first);
    if (wasCompactedHere) continue;
    const skipped = { ...hole, from: stagedTo, to: first };
    const followsDirectly = firstOffsetCoveredBy(batch, 0, batch.length) <= stagedTo;
    const skipsRecords = !followsDirectly && lacksRecords(skipped, accountedTo);
    if (stopsAtGap && skipsRecords) {
      gaps.push({ ...skipped, to: hole.to });
      break;
    }
    const mayRecordGap = gaps.length < GAPS_PER_HOLE_MAX && !isLegacy(batch);
    if (mayRecordGap && skipsRecords) {
      gaps.push(skipped);
      await staged.roll(first);
    }
    await staged.append(batch);
    stagedTo = next;
  }
  await staged.roll();
  return { hole, gaps, isContinued };
}

/** Asks the sources in turn, until one has the batch at `next`. A batch must lie within `room`. */
async function bestOffer(
  sources: readonly Source[],
  history: LeaderEpochs,
  next: number,
  room: OffsetRange,
): Promise<Offer> {
  let best: Buffer | undefined;
  let accountedTo = next;
  let isContinued = false;
  for (const { peer, startOffset, sharesHistory } of sources) {
    const batch = await peer.batchAt(Math.max(next, startOffset));
    if (batch === undefined) continue;
    const [first, last] = [batchBaseOffset(batch, 0), batchLastOffset(batch, 0)];
    // A batch with another leader epoch than this log had at its offset is a different record.
    const ownEpoch = history.epochAt(last) ?? -1;
    const isSameRecord = sharesHistory || epochOf(batch) === ownEpoch;
    if (!isSameRecord) continue;
    if (startOffset <= next) accountedTo = Math.max(accountedTo, peer.lastStableOffset);
    if (first >= room.to) isContinued = true;
    const fits = first >= room.from && last < room.to;
    if (!fits) continue;
    if (best === undefined || first < batchBaseOffset(best, 0)) best = batch;
    if (first <= next) break;
  }
  return { batch: best, accountedTo, isContinued };
}

/** For a part of a hole that stays empty. If it is known which batches the log had, another cleaner's work excuses none. */
function lacksRecords({ from, to, batches }: Hole, accountedTo: number): boolean {
  if (batches === undefined) return to > accountedTo;
  return batches.some((base) => from <= base && base < to);
}
