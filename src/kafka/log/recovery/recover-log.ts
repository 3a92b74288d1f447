import { isOpenEnded, OPEN_END, type UndecidedGap, type UndecidedTransaction } from "../files/damage.ts";
import { LeaderEpochs } from "../files/leader-epochs.ts";
import { replayOpenTransactions } from "../producers/open-transactions.ts";
import { replayProducers } from "../producers/producer-replay.ts";
import type { ProducerState } from "../producers/producer-state.ts";
import type { Segment } from "../segments/segment.ts";
import type { RecoveryWork } from "./inspect-log.ts";
import { judgeUndecided } from "./judge-gaps.ts";
import { tornWritesFrom, type LoadPlan } from "./load-plan.ts";
import type { LoadingLog } from "./loading-log.ts";
import { recoverSegment, type RecoveredSegment, type SegmentRecovery } from "./recover-segment.ts";

/** Reads a log's batches to rebuild what is derived from them: the indexes, leader epochs and producer snapshots. */

/** Recovering such a segment is one read and then a wait for fsyncs, which several can share. */
const SMALL_SEGMENT_BYTES = 1024 * 1024;

export async function recoverLog(log: LoadingLog, plan: LoadPlan, { badIndexes, from }: RecoveryWork): Promise<void> {
  if (plan.warnsOfBadIndexes)
    for (const [{ baseOffset }, problem] of badIndexes)
      log.context.log.warn("Rebuilding segment indexes", { log: log.found.directory.path, baseOffset, problem });
  const earlier = [...badIndexes.keys()].filter(({ baseOffset }) => baseOffset < (from ?? Infinity));
  for (const run of adjacentRuns(log, earlier)) await reindex(log, plan, run);
  if (from !== undefined) await recoverFrom(log, plan, from);
}

type Run = [Segment, ...Segment[]];

function adjacentRuns(log: LoadingLog, segments: readonly Segment[]): Run[] {
  const runs: Run[] = [];
  for (const segment of segments) {
    const run = runs.at(-1);
    if (run !== undefined && run.at(-1) === log.segments.floor(segment.baseOffset - 1)) run.push(segment);
    else runs.push([segment]);
  }
  return runs;
}

/** Rebuilds only the indexes. The producer snapshots and the leader epochs stay as they are. */
async function reindex(log: LoadingLog, plan: LoadPlan, run: Run): Promise<void> {
  const { context, snapshots, segments } = log;
  const { startOffset, pace } = log.options;
  const producers = context.producers.newState(snapshots);
  await replayOpenTransactions(
    { state: producers, snapshots, segments, pace, startOffset, upTo: run[0].baseOffset },
    run,
    log.options.firstAborts?.get(run[0].baseOffset),
  );
  const epochs = plan.recovers.kind === "within" ? new LeaderEpochs() : undefined;
  for (const segment of run) await rebuild(log, plan, segment, { producers, epochs });
  if (epochs?.agreesWith(log.epochs, producers.endOffset) === false) log.contradictsHistory = true;
}

/** Recovers the segment with this base offset, and all later ones. */
export async function recoverFrom(log: LoadingLog, plan: LoadPlan, from: number): Promise<void> {
  const { segments, snapshots, epochs } = log;
  if (plan.settlesDamage) epochs.truncateFromEnd(from);
  await snapshots.prune((offset) => offset > from);
  const producers = await replayProducersTo(log, from);
  for (const segment of segments.from(from)) {
    producers.endOffset = Math.max(producers.endOffset, segment.baseOffset);
    snapshots.take(producers);
    await rebuild(log, plan, segment, { producers, epochs, snapshots });
    if (!plan.settlesDamage) continue;
    const { undecided, newSegmentAt } = judgeUndecidedAfter(log, segment, producers);
    if (newSegmentAt !== undefined) log.createSegment(newSegmentAt);
    log.undecided = undecided;
  }
  snapshots.take(producers);
}

/** `derived` learns from the segment's batches. */
async function rebuild(
  log: LoadingLog,
  plan: LoadPlan,
  segment: Segment,
  derived: Pick<SegmentRecovery, "producers" | "epochs" | "snapshots">,
): Promise<void> {
  const { recoveries, recoveryPoint, clean, pace } = log.options;
  const { directory, sideFiles } = log.found;
  const nextBase = log.segments.after(segment)?.baseOffset;
  const isLast = nextBase === undefined;
  const recover = (): Promise<RecoveredSegment> =>
    recoverSegment(log.context, segment, {
      directory: directory.path,
      ...derived,
      nextBase,
      flushedOffset: tornWritesFrom({ clean, recoveryPoint, damage: sideFiles.state.damage }, { isLast }),
      knownOffset: log.knownOffset,
      checksHeaders: plan.checksHeaders,
      isRepeatedAfterCrash: !clean && isLast,
      pace,
    });
  const isSmall = segment.sizeBytes <= SMALL_SEGMENT_BYTES;
  log.recovered.set(segment, await (isSmall ? recover() : recoveries.run(recover)));
}

/**
 * Judges the undecided gap that follows the segment, if there is one. A segment must start where such a gap ends, so
 * a gap at the end of the log needs a new one.
 */
function judgeUndecidedAfter(
  log: LoadingLog,
  segment: Segment,
  producers: ProducerState,
): { undecided?: UndecidedGap[]; newSegmentAt?: number | undefined } {
  if (log.undecided === undefined) return {};
  let newSegmentAt: number | undefined;
  const nextBase = log.segments.after(segment)?.baseOffset ?? OPEN_END;
  const updated: UndecidedGap[] = [];
  for (const gap of log.undecided) {
    if (gap.to !== nextBase) {
      updated.push(gap);
      continue;
    }
    const remaining = judgeUndecided(gap, producers.endOffset, openTransactionsOf(producers));
    if (remaining === undefined) continue;
    if (isOpenEnded(gap)) newSegmentAt = remaining.to;
    updated.push(remaining);
  }
  return { undecided: updated, newSegmentAt };
}

function openTransactionsOf({ producers }: ProducerState): UndecidedTransaction[] {
  return [...producers.values()]
    .filter(({ currentTxnFirstOffset }) => currentTxnFirstOffset >= 0)
    .map(({ producerId, epoch, coordinatorEpoch, currentTxnFirstOffset }) => ({
      producerId,
      producerEpoch: epoch,
      coordinatorEpoch,
      firstOffset: currentTxnFirstOffset,
    }));
}

/** Rebuilds the producer state at the end of the log, and writes its snapshot. Removes the snapshots outside the log. */
export async function recoverProducers(
  log: LoadingLog,
  startOffset: number,
  endOffset: number,
): Promise<ProducerState> {
  const { snapshots, segments } = log;
  const predatesProducerState = snapshots.offsets.length === 0 && log.epochs.entries.length === 0;
  if (log.options.clean && predatesProducerState) {
    // There is nothing to replay. Empty snapshots avoid a scan next time.
    const state = log.context.producers.newState(snapshots);
    for (const offset of [...segments.all.slice(-2).map((segment) => segment.baseOffset), endOffset]) {
      state.reset(offset);
      snapshots.take(state);
    }
    return state;
  }
  await snapshots.prune((offset) => offset > endOffset || offset <= startOffset);
  const state = await replayProducersTo(log, endOffset, startOffset);
  snapshots.take(state);
  return state;
}

async function replayProducersTo(
  { context, options, snapshots, segments }: LoadingLog,
  offset: number,
  startOffset: number = options.startOffset,
): Promise<ProducerState> {
  const state = context.producers.newState(snapshots);
  const upTo = Math.max(offset, startOffset);
  await replayProducers({ state, snapshots, segments, pace: options.pace, startOffset, upTo });
  state.endOffset = offset;
  return state;
}
