import type { File } from "../../../host/disk.ts";
import {
  batchBaseOffset,
  batchLastOffset,
  batchLeaderEpoch,
  batchMagic,
  isBatchChecksumValid,
} from "../../records/batch.ts";
import { LeaderEpochs } from "../files/leader-epochs.ts";
import { fitsSegment } from "../indexes/offset-index.ts";
import type { LogContext } from "../log-context.ts";
import { scanBatches } from "../segments/scan.ts";
import { measureCorruptBytes } from "./corrupt-bytes.ts";
import { OPEN_END, formatRanges, writeDamageFile, type Damage, type OffsetRange } from "./damage-file.ts";
import { SegmentFiles, type Span, type StoredSegment } from "./segment-files.ts";

const WINDOW_BYTES = 1024 * 1024;

export interface SalvageOptions {
  readonly directory: string;
  readonly damage: Damage;
  readonly missing: readonly OffsetRange[];
  /** From the leader epoch checkpoint. */
  readonly epochs: LeaderEpochs;
  readonly startOffset: number;
  /** Gaps between offsets are normal. */
  readonly compacted: boolean;
}

/**
 * Removes the corrupt bytes from a log's files and keeps every valid batch, so that what is lost becomes a gap in the
 * offsets. Records those holes first, and copies the bytes aside unless they are only a torn tail: an incomplete write
 * with no valid batch after it, above everything known to be flushed or committed.
 */
export async function salvage(context: LogContext, options: SalvageOptions): Promise<Damage> {
  const { directory, missing } = options;
  const files = new SegmentFiles(context.disk, directory);
  const segments = await files.from(options.damage.recoverFrom);
  const survey = new Survey(options, segments[0]?.baseOffset ?? options.startOffset);
  for (const [index, segment] of segments.entries()) {
    const file = await context.disk.open(segment.path, "read");
    try {
      await survey.scan(file, segment, segments[index + 1]?.baseOffset);
    } finally {
      await file.close();
    }
  }
  const { holes, cuts, emptied } = survey.finish(segments);
  const damage = { ...options.damage, holes, epochs: survey.epochs.entries };
  await writeDamageFile(context.disk, directory, { damage, missing });
  const keptIn: string[] = [];
  for (const segment of segments.toReversed()) {
    const own = cuts.filter((cut) => cut.segment === segment);
    for (const cut of own) if (!cut.torn) keptIn.push(await files.setAside(segment, cut, context.clock.wallMs()));
    if (emptied.includes(segment)) await files.remove(segment);
    else if (own.length > 0) await files.rewrite(segment, spansAround(own, segment.sizeBytes));
  }
  const fields = { log: directory, bytesCut: cuts.reduce((sum, cut) => sum + cut.end - cut.start, 0) };
  if (keptIn.length > 0 || (holes.length > 0 && options.damage.holes.length === 0))
    context.log.error("Found damage in a log; this replica is out of service until it is repaired", {
      ...fields,
      lostOffsets: formatRanges(holes),
      keptIn,
    });
  else if (cuts.length > 0) context.log.warn("Truncated log at an incomplete write", fields);
  return damage;
}

function spansAround(cuts: readonly Span[], sizeBytes: number): Span[] {
  return [...cuts, { start: sizeBytes }].map(({ start }, index) => ({ start: cuts[index - 1]?.end ?? 0, end: start }));
}

interface Cut extends Span {
  readonly segment: StoredSegment;
  /** An interrupted write explains these bytes. */
  torn: boolean;
}

interface Batch extends Span {
  readonly segment: StoredSegment;
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly leaderEpoch: number;
  /** v0 and v1 store only their last offset. */
  readonly legacy: boolean;
}

/** Sorts a log's bytes into valid batches and cuts, and collects the offsets that are lost. */
class Survey {
  readonly epochs: LeaderEpochs;
  readonly #options: SalvageOptions;
  readonly #holes: OffsetRange[] = [];
  readonly #cuts: Cut[] = [];
  /** The cuts since the last accepted batch. */
  #recent: Cut[] = [];
  /** The offset after the last accepted batch. */
  #next: number;
  /** The checksum does not cover the base offset, so a batch is accepted only once its successor agrees with it. */
  #held: Batch | undefined;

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
          leaderEpoch: batchLeaderEpoch(buffer, at),
          legacy: batchMagic(buffer, at) < 2,
        };
        this.#visit(batch, nextBase ?? OPEN_END);
        return false;
      });
      if (scan.reason === "end") break;
      this.#acceptHeld();
      const from = Math.max(this.#next, baseOffset);
      const to = nextBase ?? baseOffset + 2 ** 31;
      const corrupt = await measureCorruptBytes(file, scan.position, sizeBytes, { from, to });
      if (corrupt.complete) this.#sawEpoch(corrupt.leaderEpoch ?? -1, from);
      this.#cut({ segment, start: scan.position, end: corrupt.end, torn: !corrupt.complete });
      position = corrupt.end;
    }
    if (nextBase === undefined && this.#held !== undefined && this.#hasFlippedOffset(this.#held)) this.#rejectHeld();
    this.#acceptHeld();
  }

  #visit(batch: Batch, offsetLimit: number): void {
    const { baseOffset, lastOffset, segment } = batch;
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
    if (legacy || !Number.isInteger(Math.log2(gap.to - gap.from))) return false;
    if (this.#options.compacted) return !fitsSegment(segment.baseOffset, lastOffset);
    return this.#recent.length === 0 && !overlaps([...this.#options.missing, ...this.#options.damage.holes], gap);
  }

  #rejectHeld(): void {
    if (this.#held !== undefined) this.#cut({ ...this.#held, torn: false });
    this.#held = undefined;
  }

  #cut(cut: Cut): void {
    this.#cuts.push(cut);
    this.#recent.push(cut);
  }

  #acceptHeld(): void {
    const batch = this.#held;
    if (batch === undefined) return;
    const { damage, missing, compacted } = this.#options;
    const gap = { from: this.#next, to: batch.baseOffset };
    // Without an fsync, a crash can lose the end of one segment and keep the next.
    const lostSegmentEnd = !compacted && batch.segment.baseOffset > gap.from && !overlaps(missing, gap);
    if (gap.to > gap.from && (this.#recent.length > 0 || lostSegmentEnd || overlaps(damage.holes, gap))) {
      this.#holes.push(gap);
      for (const cut of this.#recent) cut.torn = false;
    }
    this.#sawEpoch(batch.leaderEpoch, batch.baseOffset);
    this.#recent = [];
    this.#next = batch.lastOffset + 1;
    this.#held = undefined;
  }

  /** The checkpoint is written in the background, so it may lack the latest epochs. */
  #sawEpoch(epoch: number, offset: number): void {
    if (epoch > (this.epochs.latestEpoch ?? -1)) this.epochs.assign(epoch, offset);
  }

  /** `emptied`: the segments after the last valid batch, which must go so that the log ends with that batch. */
  finish(segments: readonly StoredSegment[]): { holes: OffsetRange[]; cuts: Cut[]; emptied: StoredSegment[] } {
    const { damage, startOffset, compacted } = this.#options;
    const wasOpen = overlaps(damage.holes, { from: this.#next, to: OPEN_END });
    const keepsEnd = compacted && !wasOpen && this.#recent.length === 0;
    const emptied = keepsEnd ? [] : segments.filter((segment) => segment.baseOffset > this.#next);
    const endOffset = Math.max(this.#next, startOffset, keepsEnd ? (segments.at(-1)?.baseOffset ?? 0) : 0);
    if (wasOpen || endOffset < damage.knownOffset || this.#recent.some((cut) => !cut.torn)) {
      this.#holes.push({ from: endOffset, to: OPEN_END });
      for (const cut of this.#recent) cut.torn = false;
    }
    return { holes: this.#holes.filter((hole) => hole.to > startOffset), cuts: this.#cuts, emptied };
  }
}

function overlaps(ranges: readonly OffsetRange[], { from, to }: OffsetRange): boolean {
  return ranges.some((range) => range.from < to && from < range.to);
}
