import type { File } from "../../../host/disk.ts";
import {
  batchBaseOffset,
  batchLastOffsetDelta,
  batchLeaderEpoch,
  batchMagic,
  batchRecordCount,
  isBatchChecksumValid,
} from "../../records/batch.ts";
import { buildEndTxnMarker } from "../../records/control.ts";
import { firstOffsetCoveredBy } from "../../records/gap-marker.ts";
import {
  isInRanges,
  isProvenLoss,
  mayHaveHeldMarkers,
  OPEN_END,
  type Damage,
  type Hole,
  type OffsetRange,
} from "../files/damage.ts";
import { LeaderEpochs } from "../files/leader-epochs.ts";
import { fitsSegment } from "../indexes/offset-index.ts";
import { scanBatches, type ScanOptions } from "../segments/scan.ts";
import { correctEpoch } from "./batch-checker.ts";
import { measureCorruptBytes } from "./corrupt-bytes.ts";
import type { SegmentFiles, Span, StoredSegment } from "./segment-files.ts";

const WINDOW_BYTES = 1024 * 1024;
/** Salvage moves one run at a time, so it needs no more free space than this share of a segment. */
const RUNS_PER_SEGMENT = 16;
/** In place of a base offset. */
const ILLEGIBLE = -1;
/** Every transaction marker has this size. */
const MARKER_BYTES = buildEndTxnMarker(0, 0, { committed: false, coordinatorEpoch: 0, timestamp: 0 }).length;

/** Valid batches without a hole between them. */
export interface Run extends Span {
  readonly baseOffset: number;
}

export interface Batch extends Run {
  readonly lastOffset: number;
  /** Below `baseOffset` in the marker of a loss's gap. */
  readonly coveredFrom: number;
  readonly offsetCount: number;
  readonly leaderEpoch: number;
  /** v0 and v1 store only their last offset. */
  readonly isLegacy: boolean;
}

export interface DamagedSegment extends StoredSegment {
  /** The base offset of the next segment, or OPEN_END. */
  readonly to: number;
  /** The first one starts the file, and may be empty. */
  readonly runs: readonly Run[];
  /** Batches with the base offset and leader epoch that their neighbours determine. No checksum covers those. */
  readonly corrected: readonly Batch[];
}

/** Where a log has valid batches, corrupt bytes and holes. */
export interface DamageMap {
  readonly damaged: DamagedSegment[];
  readonly holes: Hole[];
  /** The base offsets of the segments with a valid batch beyond the name of the next. Salvage would cut or move it. */
  readonly reaching: Set<number>;
  /** Apart from the holes and the gaps of losses, every offset from here on has its record. */
  denseFrom: number;
  endOffset: number;
}

/**
 * Reads a log from its damage on, and sorts its bytes into valid batches and holes. Changes nothing. With `within`, it
 * reads only the segments in those ranges, and takes a known hole after any other segment as it was recorded.
 */
export async function surveyLog(
  files: SegmentFiles,
  damage: Damage,
  pace?: ScanOptions["pace"],
  within?: readonly OffsetRange[],
): Promise<DamageMap> {
  const segments = await files.from(damage.from);
  const holes = damage.holes.filter(({ to }) => to <= (segments[0]?.baseOffset ?? 0));
  const survey: DamageMap = { damaged: [], holes, reaching: new Set(), denseFrom: 0, endOffset: 0 };
  const history = LeaderEpochs.of(damage.epochs);
  for (const [index, segment] of segments.entries()) {
    const to = segments[index + 1]?.baseOffset ?? OPEN_END;
    if (within !== undefined && !isInRanges(segment.baseOffset, within)) {
      const hole = damage.holes.find((one) => one.to === to);
      if (hole !== undefined) holes.push(hole);
      continue;
    }
    const known = holes.length;
    const file = await files.disk.open(segment.path, "read");
    try {
      await new SegmentSurvey({ ...segment, to }, damage, history, survey).scan(file, pace);
    } finally {
      await file.close();
    }
    for (const hole of holes.splice(known)) holes.push({ aborted: await files.abortedIn(segment, hole), ...hole });
  }
  if (within !== undefined) survey.endOffset = damage.knownOffset;
  return survey;
}

class SegmentSurvey {
  readonly #segment: StoredSegment & { readonly to: number };
  readonly #damage: Damage;
  readonly #history: LeaderEpochs;
  readonly #survey: DamageMap;
  readonly #runs: Run[] = [];
  readonly #corrected: Batch[] = [];
  #run: { start: number; end: number; baseOffset: number };
  /** What the bytes since the last accepted batch may have been. */
  #losses: Pick<Hole, "lost" | "batches">[] = [];
  /** The offset after the last accepted batch. */
  #next: number;
  /** A batch is accepted only once its successor agrees with its base offset. */
  #held: Batch | undefined;
  /** The last two accepted batches. The leader epoch of the later one is not checked yet. */
  #before: Batch | undefined;
  #last: Batch | undefined;

  constructor(
    segment: StoredSegment & { readonly to: number },
    damage: Damage,
    history: LeaderEpochs,
    survey: DamageMap,
  ) {
    this.#segment = segment;
    this.#damage = damage;
    this.#history = history;
    this.#survey = survey;
    this.#next = segment.baseOffset;
    this.#run = { start: 0, end: 0, baseOffset: segment.baseOffset };
  }

  async scan(file: File, pace: ScanOptions["pace"]): Promise<void> {
    const { sizeBytes, to } = this.#segment;
    const { knownOffset, hasAllEpochs } = this.#damage;
    const options = { bodies: "all", windowBytes: WINDOW_BYTES, pace } as const;
    for (let position = 0; position < sizeBytes;) {
      const scan = await scanBatches(file, position, sizeBytes, options, (...batch) => !this.#visit(...batch));
      if (scan.reason === "end") break;
      this.#settleHeld(Infinity);
      const from = this.#next;
      const {
        end,
        kind,
        baseOffset = ILLEGIBLE,
      } = await measureCorruptBytes(file, scan.position, sizeBytes, { from, to });
      const endsLog = to === OPEN_END && end === sizeBytes;
      const mayBeInterrupted = kind === "partial" && from >= knownOffset;
      const isTorn = endsLog && mayBeInterrupted;
      if (kind === "batch") this.#losses.push({ lost: lossOf({ start: scan.position, end }), batches: [baseOffset] });
      else if (!isTorn) this.#losses.push({ lost: "anything" });
      position = end;
    }
    this.#settleHeld(to, to === OPEN_END ? knownOffset : to);
    this.#reach(to);
    if (hasAllEpochs) this.#checkEpoch(undefined);
    this.#survey.endOffset = this.#next;
    const isOneRun = this.#runs.length === 0 && this.#run.end >= sizeBytes;
    if (!isOneRun || this.#corrected.length > 0)
      this.#survey.damaged.push({ ...this.#segment, runs: [...this.#runs, this.#run], corrected: this.#corrected });
  }

  /** False if the checksum is wrong. */
  #visit(buffer: Buffer, at: number, size: number, start: number): boolean {
    if (!isBatchChecksumValid(buffer, at, size)) return false;
    const isLegacy = batchMagic(buffer, at) < 2;
    const baseOffset = batchBaseOffset(buffer, at);
    const offsetCount = isLegacy ? 1 : batchLastOffsetDelta(buffer, at) + 1;
    const lastOffset = baseOffset + offsetCount - 1;
    if (lastOffset >= this.#segment.to) this.#survey.reaching.add(this.#segment.baseOffset);
    this.#settleHeld(baseOffset);
    const leaderEpoch = batchLeaderEpoch(buffer, at);
    const coveredFrom = firstOffsetCoveredBy(buffer, at, size);
    this.#held = { start, end: start + size, baseOffset, lastOffset, coveredFrom, offsetCount, leaderEpoch, isLegacy };
    if (!isLegacy && batchRecordCount(buffer, at) < offsetCount) this.#survey.denseFrom = lastOffset + 1;
    return true;
  }

  /** `limit`: where the next batch starts. `end`: where the held one ends, unless a gap follows it. */
  #settleHeld(limit: number, end = limit): void {
    const held = this.#held;
    if (held === undefined) return;
    this.#held = undefined;
    if (this.#hasFlippedOffset(held, end)) {
      const restored = { ...held, baseOffset: this.#next, lastOffset: end - 1 };
      this.#corrected.push(restored);
      this.#accept(restored, false);
    } else if (this.#isInPlace(held, limit)) this.#accept(held, this.#reach(held.baseOffset, held.coveredFrom));
    else this.#losses.push({ lost: lossOf(held) });
  }

  /** Whether the batch exactly fills the offsets between its neighbours, although its base offset says otherwise. */
  #hasFlippedOffset({ baseOffset, offsetCount, isLegacy }: Batch, end: number): boolean {
    const next = this.#next;
    if (baseOffset === next || isLegacy) return false;
    const followsHole = baseOffset > next && this.#damage.holes.some(({ to }) => to === baseOffset);
    const followsCorruptBytes = this.#losses.length > 0;
    if (followsHole || followsCorruptBytes) return false;
    return next + offsetCount === end;
  }

  #isInPlace({ baseOffset, lastOffset }: Batch, limit: number): boolean {
    const next = this.#next;
    if (baseOffset < next || lastOffset >= this.#segment.to) return false;
    // Of two batches that overlap, the first is at fault only if there is a gap before it.
    const overlapsSuccessor = limit > next && limit <= lastOffset;
    if (overlapsSuccessor && baseOffset > next) return false;
    const isFarAhead = limit === OPEN_END && !fitsSegment(next, lastOffset);
    return !isFarAhead;
  }

  /** Accounts for the offsets between the last accepted batch and `to`. Returns whether they are a hole. */
  #reach(to: number, coveredFrom = to): boolean {
    const from = this.#next;
    if (from >= to) return false;
    const isInside = (hole: Hole): boolean => from <= hole.from && hole.to <= to;
    const known = this.#damage.holes.filter((hole) => hole.to === to || isInside(hole));
    const losses = [...known, ...this.#losses];
    if (losses.length === 0) {
      // A gap without a sign of damage is a cleaner's work, unless a marker says that a loss has skipped it.
      if (to < OPEN_END) {
        if (coveredFrom > from) this.#survey.denseFrom = Math.max(this.#survey.denseFrom, to);
        return false;
      }
      const isEndComplete = from >= this.#damage.knownOffset && this.#damage.mayLackEnd !== true;
      if (isEndComplete) return false;
    }
    const batches = losses.flatMap((loss) => loss.batches ?? ILLEGIBLE);
    const lowest = Math.min(from, known[0]?.from ?? from);
    const areLegible = batches.every((base) => base >= lowest && base < to);
    this.#survey.holes.push({
      ...known[0],
      from,
      to,
      lost: worstOf(losses),
      batches: areLegible ? batches : undefined,
    });
    return true;
  }

  #accept(batch: Batch, followsHole: boolean): void {
    const run = this.#run;
    const bytesMax = Math.max(WINDOW_BYTES, this.#segment.sizeBytes / RUNS_PER_SEGMENT);
    // Kafka versions before 2.0 could write offsets that do not fit their segment.
    const isApart = followsHole || !fitsSegment(run.baseOffset, batch.lastOffset);
    const isContiguous = !isApart && batch.start <= run.end;
    // The first run stays in its file, so it may have any size.
    const isRunFull = this.#runs.length > 0 && batch.end - run.start > bytesMax;
    if (!isContiguous || isRunFull) {
      this.#runs.push(run);
      this.#run = { start: batch.start, end: batch.end, baseOffset: isApart ? batch.baseOffset : this.#next };
    } else run.end = batch.end;
    this.#checkEpoch(batch);
    this.#last = batch;
    this.#losses = [];
    this.#next = batch.lastOffset + 1;
  }

  #checkEpoch(after: Batch | undefined): void {
    let batch = this.#last;
    if (batch === undefined) return;
    const leaderEpoch = correctEpoch(this.#history, this.#before, batch, after);
    if (leaderEpoch !== batch.leaderEpoch) {
      batch = { ...batch, leaderEpoch };
      this.#corrected.push(batch);
    }
    this.#before = batch;
  }
}

function worstOf(losses: readonly Pick<Hole, "lost">[]): Hole["lost"] {
  if (losses.some(mayHaveHeldMarkers)) return "anything";
  return losses.some(isProvenLoss) ? "records" : "unproven";
}

function lossOf(batch: Span): Hole["lost"] {
  const mayBeMarker = batch.end - batch.start === MARKER_BYTES;
  return mayBeMarker ? "anything" : "records";
}
