import { syncFile, writeFileSync } from "../../../host/durable-file.ts";
import { assertNever, must } from "../../../lib/assert.ts";
import type { Outcome } from "../../protocol/extensions.ts";
import { buildEndTxnMarker } from "../../records/control.ts";
import { BATCH_PREFIX_BYTES, setBatchOffsetAndEpoch } from "../../records/batch.ts";
import {
  combineDamage,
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
import type { DamagedSegment, Survey } from "./survey.ts";

/** One step of a repair, for which the log is closed and loaded again. */
export type LogRepair =
  /** Records that the log is damaged from the segment with offset `from` on. */
  | { readonly kind: "check"; readonly from: number; readonly holes?: readonly Hole[] }
  /** Removes the corrupt bytes, and keeps every valid batch. */
  | { readonly kind: "salvage"; readonly survey: Survey }
  /** Deletes the segments in these ranges, to make room for their copies. */
  | { readonly kind: "delete"; readonly ranges: readonly OffsetRange[]; readonly freedBytes: number }
  /** The only step that creates a batch: the marker that an operator has ordered. */
  | { readonly kind: "decide"; readonly gap: UndecidedGap; readonly index: number; readonly outcome: Outcome }
  | EndOfRepair;

interface EndOfRepair {
  readonly kind: "end";
  /** The segments in these ranges are set aside. */
  readonly ranges?: readonly OffsetRange[];
  /** The base offsets of the staged segments that join the log. */
  readonly staged?: readonly number[];
  readonly startOffset?: number;
  /** Gaps that are new or have changed. The load finds their transactions. */
  readonly undecided?: readonly UndecidedGap[];
}

/** While a repair changes files, a crash must lead to a new survey. What caused the damage stays as it was. */
const REWRITTEN = { isUnflushed: true, isCorrupt: true };

/** Another replica may have committed records after the end: the log is an old copy, or replaces a vanished one. */
export function markOutdated(log: PartitionLog, isUnflushed: boolean): Promise<void> {
  const from = log.endOffset;
  return log.guarded(() =>
    mark(log, { isUnflushed, isCorrupt: false }, from, [{ from, to: OPEN_END, lost: "unproven" }]),
  );
}

function mark(
  log: PartitionLog,
  cause: Pick<Damage, "isUnflushed" | "isCorrupt">,
  from: number,
  holes: readonly Hole[] = [],
): Promise<void> {
  const found = { ...cause, from, holes, knownOffset: log.endOffset, epochs: log.epochs, hasAllEpochs: true };
  return log.sideFiles.update({ damage: combineDamage(log.damage, found) });
}

/** Applies the step to a closed log's files, and returns how to load them. After a crash the repair starts over. */
export async function repairLog(
  context: LogContext,
  log: PartitionLog,
  step: LogRepair,
): Promise<Pick<OpenLogOptions, "repair" | "startOffset">> {
  const files = new SegmentFiles(context.disk, log.directory);
  const { startOffset, sideFiles } = log;
  switch (step.kind) {
    case "check":
      await mark(log, { isUnflushed: false, isCorrupt: true }, step.from, step.holes);
      return { startOffset };
    case "salvage":
      await sideFiles.update({ damage: { ...must(log.damage, "damage"), holes: step.survey.holes, isSalvaged: true } });
      for (const segment of step.survey.damaged) await salvage(context, files, segment);
      return { startOffset, repair: "continues" };
    case "delete":
      await sideFiles.update({ damage: { ...must(log.damage, "damage"), freedBytes: step.freedBytes } });
      await clear(context, log, step.ranges, false);
      return { startOffset, repair: "continues" };
    case "decide": {
      const { gap, index, outcome } = step;
      const { producerId, producerEpoch, coordinatorEpoch } = must(gap.transactions[index], "the transaction");
      const timestamp = Math.floor(context.clock.wallMs());
      const marker = { committed: outcome === "committed", coordinatorEpoch: Math.max(0, coordinatorEpoch), timestamp };
      const batch = buildEndTxnMarker(producerId, producerEpoch, marker);
      setBatchOffsetAndEpoch(batch, 0, gap.from, log.epochs.findLast((one) => one.startOffset < gap.from)?.epoch ?? 0);
      const staged = outcome === "continued" ? [] : [gap.from];
      const continued = outcome === "continued" ? [...gap.continued, producerId] : gap.continued;
      for (const path of staged.map((base) => stagedPath(files.empty(base)))) {
        writeFileSync(files.disk, path, batch);
        await syncFile(files.disk, path);
      }
      // No follower could reach the end of a log that ends in a gap, so unused offsets are given back.
      const ranges = gap.to === log.endOffset ? [{ from: gap.to, to: OPEN_END }] : [];
      const undecided = [{ ...gap, to: ranges[0]?.to ?? gap.to, continued }];
      return repairLog(context, log, { kind: "end", ranges, staged, undecided });
    }
    case "end": {
      const { ranges = [], staged = [], undecided = [] } = step;
      const kept = log.undecided.filter(
        (gap) =>
          !undecided.some(({ from, to }) => from === gap.from || to === gap.to) &&
          !ranges.some((range) => contains(range, gap.from)),
      );
      await mark(log, REWRITTEN, Math.max(0, (undecided[0]?.from ?? OPEN_END) - 1));
      await clear(context, log, ranges, true);
      await sideFiles.update({
        undecided: [...kept, ...undecided].toSorted((a, b) => a.to - b.to),
        // The history may lack the epochs of the copied batches.
        damage: { ...must(log.damage, "damage"), hasAllEpochs: false },
      });
      for (const baseOffset of staged) await files.adopt(files.empty(baseOffset));
      const [first, second] = await files.from(0);
      const start = step.startOffset ?? startOffset;
      if (first?.sizeBytes === 0 && (second?.baseOffset ?? start) <= start) await files.remove(first);
      return { startOffset: start, repair: "ends" };
    }
    default:
      return assertNever(step);
  }
}

function contains({ from, to }: OffsetRange, offset: number): boolean {
  return from <= offset && offset < to;
}

/** Turns the ranges into holes. */
async function clear(
  { disk, setAside }: LogContext,
  log: PartitionLog,
  ranges: readonly OffsetRange[],
  setsAside: boolean,
): Promise<void> {
  if (ranges[0] === undefined) return;
  const files = new SegmentFiles(disk, log.directory);
  const holes = ranges.map(({ from, to }) => ({ from, to, lost: "anything" }) as const);
  await mark(log, REWRITTEN, ranges[0].from, holes);
  const all = await files.from(0);
  const gone = all.filter(({ baseOffset }) => ranges.some((range) => contains(range, baseOffset)));
  const remove = async (keptIn?: string): Promise<void> => {
    for (const segment of gone.toReversed()) await files.remove(segment, keptIn);
    // An empty segment keeps the log start offset in place.
    if (all[0] !== undefined && all[0] === gone[0]) await syncFile(disk, all[0].path);
  };
  const sizeBytes = gone.reduce((sum, segment) => sum + segment.sizeBytes, 0);
  if (!setsAside || sizeBytes === 0) return remove();
  const { topic, partition, highWatermark } = log;
  const endOffset = Math.min(ranges.at(-1)?.to ?? 0, must(log.damage, "damage").knownOffset);
  const offsets = { startOffset: gone[0]?.baseOffset ?? 0, endOffset, highWatermark };
  const removal = { sizeBytes, copyBytes: 0, isDurable: true, copy: () => Promise.resolve(), run: remove };
  await setAside.addTail(log.logDirectory, { topic, partition, reason: "damaged", ...offsets }, removal);
}

/** Splits the segment at its damage, from the end. Each run leaves the file only once its copy is durable. */
async function salvage({ disk, clock, log }: LogContext, files: SegmentFiles, segment: DamagedSegment): Promise<void> {
  const { path, runs, corrected } = segment;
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
      const kept = `${path}.${Math.floor(clock.wallMs())}-${run.end}.damaged`;
      if (run.end < end && (await hasRoom(disk, files.directory, end - run.end)))
        await files.copyTo(kept, segment, { start: run.end, end });
      const piece = files.empty(run.baseOffset);
      if (run !== runs[0]) {
        await files.copyTo(stagedPath(piece), segment, run);
        await files.adopt(piece);
        // The corrupt bytes came before the segment's first offset, so the piece has replaced it.
        if (piece.path === path) break;
      }
      await file.truncate((end = run === runs[0] ? run.end : run.start));
      await file.sync();
    }
  } finally {
    await file.close();
  }
  // Retention goes by this time if no record is left.
  await disk.setModifiedTime(path, modifiedMs);
}
