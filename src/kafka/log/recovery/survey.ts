import type { File } from "../../../host/disk.ts";
import {
  batchBaseOffset,
  batchLastOffset,
  batchLastOffsetDelta,
  batchLeaderEpoch,
  batchMagic,
  isBatchChecksumValid,
} from "../../records/batch.ts";
import { LeaderEpochs } from "../files/leader-epochs.ts";
import { fitsSegment } from "../indexes/offset-index.ts";
import { scanBatches } from "../segments/scan.ts";
import { correctEpoch } from "./batch-checker.ts";
import { measureCorruptBytes } from "./corrupt-bytes.ts";
import { OPEN_END, type Damage, type OffsetRange } from "./damage-file.ts";
import type { KnownGaps } from "./known-gaps.ts";
import type { Span, StoredSegment } from "./segment-files.ts";

const WINDOW_BYTES = 1024 * 1024;

export interface SalvageOptions {
  readonly directory: string;
  readonly damage: Damage;
  readonly missing: readonly OffsetRange[];
  /** From the leader epoch checkpoint. */
  readonly epochs: LeaderEpochs;
  readonly startOffset: number;
  /** The log was closed cleanly, so its epoch history and its end offset are exact. */
  readonly clean: boolean;
  readonly gaps: KnownGaps;
  /** Gaps inside a segment are normal. */
  readonly compacted: boolean;
}

export interface Cut extends Span {
  readonly segment: StoredSegment;
  /** An interrupted write explains these bytes. */
  torn: boolean;
  readonly isOneBatch: boolean;
  /** Set if the bytes are a batch with a valid checksum whose offsets do not fit. */
  readonly batch?: Batch;
}

export interface Batch extends Span {
  readonly segment: StoredSegment;
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly offsetCount: number;
  /** The base offset of the next segment. */
  readonly offsetLimit: number;
  readonly leaderEpoch: number;
  /** v0 and v1 store only their last offset. */
  readonly legacy: boolean;
}

interface Findings {
  readonly holes: readonly OffsetRange[];
  readonly cuts: readonly Cut[];
  /** Batches with the base offset and leader epoch that they must have. */
  readonly corrected: readonly Batch[];
  /** The segments after the last valid batch, which must go so that the log ends with that batch. */
  readonly emptied: readonly StoredSegment[];
}

/** Sorts a log's bytes into valid batches and cuts, and collects the offsets that are lost. */
export class Survey {
  readonly epochs: LeaderEpochs;
  readonly #options: SalvageOptions;
  /** With the cuts that have left each. */
  readonly #holes = new Map<OffsetRange, readonly Cut[]>();
  readonly #cuts: Cut[] = [];
  /** The cuts since the last accepted batch. */
  #recent: Cut[] = [];
  /** The offset after the last accepted batch. */
  #next: number;
  /** The checksum does not cover the base offset, so a batch is accepted only once its successor agrees with it. */
  #held: Batch | undefined;
  /** The last two accepted batches. The leader epoch of the later one is not checked yet. */
  #before: Batch | undefined;
  #last: Batch | undefined;
  readonly #corrected: Batch[] = [];

  constructor(options: SalvageOptions, baseOffset: number) {
    this.#options = options;
    this.#next = baseOffset;
    this.epochs = options.damage.epochs.length > 0 ? LeaderEpochs.of(options.damage.epochs) : options.epochs;
  }

  async scan(file: File, segment: StoredSegment, nextBase: number | undefined): Promise<void> {
    const { sizeBytes, baseOffset } = segment;
    for (let position = 0; position < sizeBytes;) {
      const options = { bodies: "all", windowBytes: WINDOW_BYTES } as const;
      const scan = await scanBatches(file, position, sizeBytes, options, (buffer, at, size, start) => {
        if (!isBatchChecksumValid(buffer, at, size)) return true;
        const batch = {
          segment,
          start,
          end: start + size,
          baseOffset: batchBaseOffset(buffer, at),
          lastOffset: batchLastOffset(buffer, at),
          offsetCount: batchMagic(buffer, at) < 2 ? 1 : batchLastOffsetDelta(buffer, at) + 1,
          leaderEpoch: batchLeaderEpoch(buffer, at),
          offsetLimit: nextBase ?? OPEN_END,
          legacy: batchMagic(buffer, at) < 2,
        };
        this.#visit(batch);
        return false;
      });
      if (scan.reason === "end") break;
      this.#acceptHeld();
      this.#settleEpoch(undefined);
      const from = Math.max(this.#next, baseOffset);
      const to = nextBase ?? baseOffset + 2 ** 31;
      const corrupt = await measureCorruptBytes(file, scan.position, sizeBytes, { from, to });
      if (corrupt.complete) this.#sawEpoch(corrupt.leaderEpoch ?? -1, from);
      this.#cut({
        segment,
        start: scan.position,
        end: corrupt.end,
        torn: !corrupt.complete,
        isOneBatch: corrupt.isOneBatch,
      });
      position = corrupt.end;
    }
    if (nextBase === undefined && this.#held !== undefined && this.#hasFlippedOffset(this.#held)) this.#rejectHeld();
    this.#acceptHeld();
  }

  #visit(batch: Batch): void {
    const { baseOffset, lastOffset, offsetLimit, segment } = batch;
    const held = this.#held;
    const overtaken = held !== undefined && held.baseOffset > this.#next && baseOffset <= held.lastOffset;
    if (overtaken && baseOffset > this.#next) this.#rejectHeld();
    this.#acceptHeld();
    this.#held = batch;
    if (baseOffset < Math.max(this.#next, segment.baseOffset) || lastOffset < baseOffset || lastOffset >= offsetLimit)
      this.#rejectHeld();
  }

  /** For the log's last batch, which has no successor: whether an unexplained gap of one bit precedes it. */
  #hasFlippedOffset({ baseOffset, lastOffset, legacy, segment }: Batch): boolean {
    const gap = { from: Math.max(this.#next, segment.baseOffset), to: baseOffset };
    if (this.#isExact && gap.to > gap.from && isPowerOfTwo(lastOffset + 1 - this.#options.damage.knownOffset))
      return true;
    if (legacy || !isPowerOfTwo(gap.to - gap.from)) return false;
    if (this.#options.compacted) return !fitsSegment(segment.baseOffset, lastOffset);
    return this.#recent.length === 0 && !overlaps([...this.#options.missing, ...this.#options.damage.holes], gap);
  }

  #rejectHeld(): void {
    if (this.#held !== undefined) this.#cut({ ...this.#held, torn: false, isOneBatch: true, batch: this.#held });
    this.#held = undefined;
  }

  #cut(cut: Cut): void {
    this.#cuts.push(cut);
    this.#recent.push(cut);
  }

  #acceptHeld(): void {
    const batch = this.#held;
    if (batch === undefined) return;
    const { damage, gaps, startOffset } = this.#options;
    this.#restoreOffset(batch.baseOffset);
    const gap = { from: this.#next, to: batch.baseOffset };
    // Without an fsync, a crash can lose the end of one segment and keep the next.
    const lostSegmentEnd = !gaps.explains({ from: Math.max(gap.from, startOffset), to: batch.segment.baseOffset });
    if (gap.to > gap.from && (this.#recent.length > 0 || lostSegmentEnd || overlaps(damage.holes, gap))) {
      this.#holes.set(gap, this.#recent);
      for (const cut of this.#recent) cut.torn = false;
    }
    this.#accept(batch);
    this.#held = undefined;
  }

  #accept(batch: Batch): void {
    this.#settleEpoch(batch);
    this.#last = batch;
    this.#recent = [];
    this.#next = batch.lastOffset + 1;
  }

  /** Takes back the batch that was just rejected, if it exactly fills the offsets below `to` but for one bit. */
  #restoreOffset(to: number): void {
    const batch = this.#recent.length === 1 ? this.#recent[0]?.batch : undefined;
    const baseOffset = this.#next;
    if (batch === undefined || batch.legacy || baseOffset + batch.offsetCount !== to) return;
    const isOneBit = !Number.isSafeInteger(batch.baseOffset) || isPowerOfTwo(Math.abs(batch.baseOffset - baseOffset));
    if (!isOneBit || baseOffset < batch.segment.baseOffset || to > batch.offsetLimit) return;
    const restored = { ...batch, baseOffset, lastOffset: to - 1 };
    this.#cuts.pop();
    this.#corrected.push(restored);
    this.#accept(restored);
  }

  /** Checks the leader epoch of the last accepted batch, now that the next one is known or there is none. */
  #settleEpoch(after: Batch | undefined): void {
    let batch = this.#last;
    if (batch === undefined) return;
    // Once a repair has begun, the history may lack the epochs of the batches that it has copied.
    const canCheck = this.#isFirstScan && (after !== undefined || this.#isExact);
    const leaderEpoch = canCheck ? correctEpoch(this.epochs, this.#before, batch, after) : batch.leaderEpoch;
    if (leaderEpoch !== batch.leaderEpoch) this.#corrected.push((batch = { ...batch, leaderEpoch }));
    this.#sawEpoch(leaderEpoch, batch.baseOffset);
    this.#before = batch;
    this.#last = undefined;
  }

  /** Whether the epoch history and `knownOffset` describe the log exactly as it was before the damage. */
  get #isExact(): boolean {
    return this.#options.clean && this.#isFirstScan && this.#options.damage.knownOffset > 0;
  }

  get #isFirstScan(): boolean {
    const { holes, epochs } = this.#options.damage;
    return holes.length === 0 && epochs.length === 0;
  }

  /** The checkpoint is written in the background, so it may lack the latest epochs. */
  #sawEpoch(epoch: number, offset: number): void {
    if (epoch > (this.epochs.latestEpoch ?? -1)) this.epochs.assign(epoch, offset);
  }

  /** Empty if the hole has another cause as well. */
  cutsOf(hole: OffsetRange): readonly Cut[] {
    return overlaps(this.#options.damage.holes, hole) ? [] : (this.#holes.get(hole) ?? []);
  }

  finish(segments: readonly StoredSegment[]): Findings {
    const { damage, startOffset, gaps } = this.#options;
    this.#restoreOffset(damage.knownOffset);
    this.#settleEpoch(undefined);
    const wasOpen = overlaps(damage.holes, { from: this.#next, to: OPEN_END });
    const lastGap = { from: Math.max(this.#next, startOffset), to: segments.at(-1)?.baseOffset ?? 0 };
    const keepsEnd = gaps.explains(lastGap) && !wasOpen && this.#recent.length === 0;
    const emptied = keepsEnd ? [] : segments.filter((segment) => segment.baseOffset > this.#next);
    const endOffset = Math.max(this.#next, startOffset, keepsEnd ? (segments.at(-1)?.baseOffset ?? 0) : 0);
    if (wasOpen || endOffset < damage.knownOffset || this.#recent.some((cut) => !cut.torn)) {
      this.#holes.set({ from: endOffset, to: OPEN_END }, this.#recent);
      for (const cut of this.#recent) cut.torn = false;
    }
    const holes = [...this.#holes.keys()].filter((hole) => hole.to > startOffset);
    return { holes, cuts: this.#cuts, corrected: this.#corrected, emptied };
  }
}

function isPowerOfTwo(value: number): boolean {
  return Number.isInteger(Math.log2(value));
}

function overlaps(ranges: readonly OffsetRange[], { from, to }: OffsetRange): boolean {
  return ranges.some((range) => range.from < to && from < range.to);
}
