import { syncFile, writeFileSync } from "../../../host/durable-file.ts";
import { assert, assertNever, must } from "../../../lib/assert.ts";
import type { TransactionOutcome } from "../../protocol/extensions.ts";
import { buildEndTxnMarker } from "../../records/control.ts";
import { BATCH_PREFIX_BYTES, setBatchOffsetAndEpoch } from "../../records/batch.ts";
import {
  combineDamage,
  isInRanges,
  OPEN_END,
  type Damage,
  type Hole,
  type OffsetRange,
  type UndecidedGap,
} from "../files/damage.ts";
import { hasRoom } from "../files/disk-room.ts";
import type { LogContext } from "../log-context.ts";
import type { PartitionLog } from "../log.ts";
import type { OpenLogOptions } from "./open-log.ts";
import { SegmentFiles, stagedPath } from "./segment-files.ts";
import type { DamagedSegment, DamageMap } from "./survey.ts";

/** One step of a repair, for which the log is closed and loaded again. */
export type LogRepair =
  /** Records that the log is damaged from the segment with offset `from` on. */
  | { readonly kind: "check"; readonly from: number; readonly holes?: readonly Hole[]; readonly isStale?: boolean }
  /** Removes the corrupt bytes, and keeps every valid batch. */
  | { readonly kind: "salvage"; readonly survey: DamageMap }
  /** Deletes the segments in these ranges, to make room for their copies. */
  | { readonly kind: "delete"; readonly ranges: readonly OffsetRange[]; readonly freedBytes: number }
  | Decision
  | EndOfRepair;

/** The only step that creates a batch: the marker that an operator has ordered. */
interface Decision {
  readonly kind: "decide";
  readonly gap: UndecidedGap;
  /** Of the transaction, among those of the gap. */
  readonly index: number;
  readonly outcome: TransactionOutcome;
}

type LoadOptions = Pick<OpenLogOptions, "repair" | "within" | "firstAborts" | "startOffset">;

/** The last step of a copy, a fill or a decision. */
interface EndOfRepair {
  readonly kind: "end";
  /** The segments in these ranges are set aside. */
  readonly ranges?: readonly OffsetRange[];
  /** The base offsets of the staged segments that join the log. */
  readonly staged?: readonly number[];
  readonly startOffset?: number;
  /** Gaps that are new or have changed. The load finds their transactions. */
  readonly undecided?: readonly UndecidedGap[];
  /** The repair was confined to the segments in these ranges, so no others are recovered. */
  readonly within?: readonly OffsetRange[] | undefined;
}

/** Another replica may have committed records after the end: the log is an old copy, or replaces a vanished one. */
export function markOutdated(log: PartitionLog, cause: Pick<Damage, "isUnflushed" | "mayLackEnd">): Promise<void> {
  const from = log.endOffset;
  return log.guarded(() => mark(log, { ...cause, isCorrupt: false }, from, [{ from, to: OPEN_END, lost: "unproven" }]));
}

/** While a repair changes files, a crash must lead to a new survey. What caused the damage stays as it was. */
function markForSurvey(log: PartitionLog, from: number, holes?: readonly Hole[]): Promise<void> {
  // An operator's decision changes a log without damage, which should raise no alarm.
  const isUnflushed = log.damage?.isUnflushed ?? true;
  return mark(log, { isUnflushed, isCorrupt: true }, from, holes);
}

function mark(
  log: PartitionLog,
  cause: Pick<Damage, "isUnflushed" | "isCorrupt" | "isStale" | "mayLackEnd">,
  from: number,
  holes: readonly Hole[] = [],
): Promise<void> {
  const found = { ...cause, from, holes, knownOffset: log.endOffset, epochs: log.epochs, hasAllEpochs: true };
  return log.sideFiles.update({ damage: combineDamage(log.damage, found) });
}

/**
 * Applies the step to a closed log's files, and returns how to load them.
 *
 * Invariant: the damage is durably recorded before a segment changes, and the offsets of a segment are recorded as a hole
 * before it is removed. So after a crash at any point the replica stays out of service, and the repair starts over.
 */
export async function repairLog(context: LogContext, log: PartitionLog, step: LogRepair): Promise<LoadOptions> {
  assert(!log.isOpen, `${log.name} must be closed before a repair changes its files`);
  const files = new SegmentFiles(context.disk, log.directory);
  const { startOffset, sideFiles } = log;
  switch (step.kind) {
    case "check":
      await mark(log, { isUnflushed: false, isCorrupt: true, isStale: step.isStale }, step.from, step.holes);
      return { startOffset };
    case "salvage":
      await sideFiles.update({ damage: { ...must(log.damage, "damage"), holes: step.survey.holes, isSalvaged: true } });
      for (const segment of step.survey.damaged) await salvage(context, files, segment);
      return { startOffset, repair: "continues" };
    case "delete":
      await sideFiles.update({ damage: { ...must(log.damage, "damage"), freedBytes: step.freedBytes } });
      await clear(context, log, step.ranges, { setsAside: false });
      return { startOffset, repair: "continues" };
    case "decide":
      return endRepair(context, log, await stageDecision(context, log, step));
    case "end":
      return endRepair(context, log, step);
    default:
      return assertNever(step);
  }
}

/** Stages the transaction's marker at the start of the gap, unless the transaction continued after it. */
async function stageDecision(
  { disk, clock }: LogContext,
  log: PartitionLog,
  { gap, index, outcome }: Decision,
): Promise<EndOfRepair> {
  const { producerId, producerEpoch, coordinatorEpoch } = must(gap.transactions[index], "the transaction");
  // No follower could reach the end of a log that ends in a gap, so unused offsets are given back.
  const endsLog = gap.to === log.endOffset;
  const ranges = endsLog ? [{ from: gap.to, to: OPEN_END }] : [];
  const rest = { ...gap, to: endsLog ? OPEN_END : gap.to };
  if (outcome === "continued")
    return { kind: "end", ranges, undecided: [{ ...rest, continued: [...gap.continued, producerId] }] };

  const timestamp = Math.floor(clock.wallMs());
  const marker = { committed: outcome === "committed", coordinatorEpoch: Math.max(0, coordinatorEpoch), timestamp };
  const batch = buildEndTxnMarker(producerId, producerEpoch, marker);
  const leaderEpoch = log.epochs.findLast((one) => one.startOffset < gap.from)?.epoch ?? 0;
  setBatchOffsetAndEpoch(batch, 0, gap.from, leaderEpoch);
  const path = stagedPath(new SegmentFiles(disk, log.directory).empty(gap.from));
  writeFileSync(disk, path, batch);
  await syncFile(disk, path);
  return { kind: "end", ranges, staged: [gap.from], undecided: [rest] };
}

/** Swaps the staged segments in. The load that follows clears the damage, unless it finds corrupt bytes. */
async function endRepair(context: LogContext, log: PartitionLog, step: EndOfRepair): Promise<LoadOptions> {
  const { ranges = [], staged = [], undecided = [], startOffset = log.startOffset } = step;
  const files = new SegmentFiles(context.disk, log.directory);
  const isUpdated = (gap: OffsetRange): boolean => undecided.some(({ from, to }) => from === gap.from || to === gap.to);
  const kept = log.undecided.filter((gap) => !isUpdated(gap) && !isInRanges(gap.from, ranges));
  // The load must read the segment before the first undecided gap, to find the transactions that are open there.
  await markForSurvey(log, Math.max(0, (undecided[0]?.from ?? OPEN_END) - 1));
  await clear(context, log, ranges, { setsAside: true });
  await log.sideFiles.update({
    undecided: [...kept, ...undecided].toSorted((a, b) => a.to - b.to),
    // The history may lack the epochs of the copied batches.
    damage: { ...must(log.damage, "damage"), hasAllEpochs: false },
  });
  assert(log.damage?.isSalvaged === false, "a crash while segments are swapped must lead to a new survey");
  for (const baseOffset of staged) await files.adopt(files.empty(baseOffset));
  // An empty first segment is needed only to keep the log start offset below the second.
  const [first, second] = await files.from(0);
  const needsFirst = second !== undefined && second.baseOffset > startOffset;
  if (first?.sizeBytes === 0 && !needsFirst) await files.remove(first);
  const replaced = step.within === undefined ? [] : log.segments.filter((one) => isInRanges(one.baseOffset, ranges));
  const firstAborts = new Map(replaced.map(({ baseOffset, txns }) => [baseOffset, txns.table.firstIfInMemory]));
  return { startOffset, repair: "ends", within: step.within, firstAborts };
}

/** Turns the ranges into holes. */
async function clear(
  { disk, setAside }: LogContext,
  log: PartitionLog,
  ranges: readonly OffsetRange[],
  { setsAside }: { setsAside: boolean },
): Promise<void> {
  if (ranges[0] === undefined) return;
  const files = new SegmentFiles(disk, log.directory);
  const holes = ranges.map(({ from, to }) => ({ from, to, lost: "anything" }) as const);
  await markForSurvey(log, ranges[0].from, holes);
  const all = await files.from(0);
  const gone = all.filter(({ baseOffset }) => isInRanges(baseOffset, ranges));
  const damage = must(log.damage, "damage");
  for (const { baseOffset } of gone) {
    assert(isInRanges(baseOffset, damage.holes), "a segment must be recorded as a hole before it is removed");
    assert(baseOffset >= damage.from, "the next survey must cover a segment that is removed");
  }
  const remove = async (keptIn?: string): Promise<void> => {
    for (const segment of gone.toReversed()) await files.remove(segment, keptIn);
    // An empty segment keeps the log start offset in place.
    if (all[0] !== undefined && all[0] === gone[0]) await files.createEmpty(all[0].baseOffset);
  };
  const sizeBytes = gone.reduce((sum, segment) => sum + segment.sizeBytes, 0);
  if (!setsAside || sizeBytes === 0) return remove();
  const { topic, partition, highWatermark } = log;
  const endOffset = Math.min(ranges.at(-1)?.to ?? 0, damage.knownOffset);
  const offsets = { startOffset: gone[0]?.baseOffset ?? 0, endOffset, highWatermark };
  const removal = { sizeBytes, copyBytes: 0, isDurable: true, copy: () => Promise.resolve(), run: remove };
  await setAside.addTail(log.logDirectory, { topic, partition, reason: "damaged", ...offsets }, removal);
}

/** Splits the segment at its damage, from the end. Each run leaves the file only once its copy is durable. */
async function salvage({ disk, clock, log }: LogContext, files: SegmentFiles, segment: DamagedSegment): Promise<void> {
  const { path, runs, corrected } = segment;
  assert(runs[0]?.start === 0, "the first run of a segment starts its file");
  const modifiedMs = (await disk.stat(path))?.modifiedMs ?? clock.wallMs();
  await files.removeIndexes(segment);
  const file = await disk.open(path, "update");
  try {
    for (const { start, baseOffset, leaderEpoch } of corrected) {
      const header = Buffer.alloc(BATCH_PREFIX_BYTES);
      await file.read(header, start);
      setBatchOffsetAndEpoch(header, 0, baseOffset, leaderEpoch);
      await file.write([header], start);
      log.warn("Corrected the header of a batch; no records were lost", { file: path, baseOffset, leaderEpoch });
    }
    let end = segment.sizeBytes;
    for (const run of runs.toReversed()) {
      assert(run.end <= end, "salvage may not cut a run that it has yet to copy");
      const kept = `${path}.${Math.floor(clock.wallMs())}-${run.end}.damaged`;
      const corruptBytes = end - run.end;
      if (corruptBytes > 0 && (await hasRoom(disk, files.directory, corruptBytes)))
        await files.copyTo(kept, segment, { start: run.end, end });
      const piece = files.empty(run.baseOffset);
      const staysInFile: boolean = run === runs[0];
      if (!staysInFile) {
        await files.copyTo(stagedPath(piece), segment, run);
        await files.adopt(piece);
        // The corrupt bytes came before the segment's first offset, so the piece has replaced it.
        if (piece.path === path) break;
      }
      end = staysInFile ? run.end : run.start;
      await file.truncate(end);
      await file.sync();
    }
  } finally {
    await file.close();
  }
  // Retention goes by this time if no record is left.
  await disk.setModifiedTime(path, modifiedMs);
}
