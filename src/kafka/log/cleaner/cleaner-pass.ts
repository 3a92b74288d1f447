import type { Clock } from "../../../host/clock.ts";
import { must } from "../../../lib/assert.ts";
import { settled } from "../../../lib/error.ts";
import {
  batchBaseOffset,
  batchDeleteHorizon,
  batchIsControl,
  batchLastOffset,
  batchMagic,
  batchProducerEpoch,
  batchProducerId,
  batchRecordCount,
  setMarkerDeleteHorizon,
} from "../../records/batch.ts";
import { isGapMarker } from "../../records/gap-marker.ts";
import { fitsSegment } from "../indexes/offset-index.ts";
import type { AbortedTxn } from "../indexes/txn-index.ts";
import type { PartitionLog } from "../log.ts";
import type { Segment } from "../segments/segment.ts";
import { RecordWorkError } from "../work/record-work.ts";
import { expiredBelow, timesBelow, withPass } from "./compaction-times.ts";
import type { KeyMap, KeyMapLimits } from "./key-map.ts";
import type { Pacer } from "./pacer.ts";
import { PassEnded, uncleanable, type PassOutcome } from "./pass-outcome.ts";
import { PassReader, unreadable } from "./pass-reader.ts";
import { emptyBatch } from "./retain.ts";
import { groupSegments } from "./segment-groups.ts";
import { CleanedTransactions } from "./transactions.ts";

/** The fast path does not pause, so it leaves out batches with more records. */
const FLAGS_AT_ONCE_MAX = 256 * 1024;

export interface PassOptions {
  readonly log: PartitionLog;
  readonly map: KeyMap;
  readonly mapLimits: KeyMapLimits;
  readonly pacer: Pacer;
  readonly clock: Clock;
  /** Keys are unique below this offset. */
  readonly firstDirty: number;
  /** A segment's base offset. Everything below it is durable, replicated and outside any open transaction. */
  readonly firstUncleanable: number;
  /** The log's truncation count when these offsets were read. */
  readonly truncations: number;
  readonly windowBytes: number;
  /** Checked after every read. */
  readonly aborted: () => boolean;
}

/**
 * One compaction pass over a log. Records the last offset of every key in the dirty section, then copies the segments
 * from the start of the log without superseded records, merging adjacent segments, and swaps the copies in. I/O errors
 * propagate unchanged. Source: Cleaner (kafka.log.LogCleaner).
 */
export class CleanerPass {
  readonly #options: PassOptions;
  readonly #log: PartitionLog;
  readonly #reader: PassReader;
  /** Reused for the `Flags` of each batch. */
  #flags = Buffer.allocUnsafe(64);
  /** Whether the records of every mapped batch ascend within its offsets. Some brokers did not check that. */
  #ordered = true;
  /** Whether the copy in progress has so far kept every batch of a single segment as it is. */
  #isVerbatim = false;
  #bytesBefore = 0;
  #bytesAfter = 0;

  constructor(options: PassOptions) {
    this.#options = options;
    this.#log = options.log;
    this.#reader = new PassReader({ ...options, checkAborted: this.#checkAborted });
  }

  async run(): Promise<PassOutcome> {
    try {
      return await this.#run();
    } catch (thrown) {
      if (thrown instanceof PassEnded) return thrown.outcome;
      if (thrown instanceof RecordWorkError)
        return thrown.code === "ERR_STOPPING" ? { kind: "aborted" } : { kind: "uncleanable", problem: thrown.message };
      throw thrown;
    }
  }

  async #run(): Promise<PassOutcome> {
    const { firstDirty, firstUncleanable, map, mapLimits, pacer, clock } = this.#options;
    for (const steps = map.reset(mapLimits); steps.next().done !== true;) if (pacer.mustPause) await pacer.pause();
    const endOffset = await this.#fillMap();
    const sized = [];
    for (const segment of this.#log.segments.filter((one) => one.baseOffset < endOffset)) {
      this.#checkAborted();
      const { offsets, times } = await segment.indexBytes();
      if (pacer.mustPause) await pacer.pause();
      sized.push({ segment, offsetIndexBytes: offsets, timeIndexBytes: times });
    }
    this.#checkAborted();
    const { segmentBytes, segmentIndexBytes, deleteRetentionMs } = this.#log.config;
    const limits = { logBytes: segmentBytes, indexBytes: segmentIndexBytes, firstUncleanable };
    const groups = groupSegments(sized, limits).map((group) => group.map((one) => one.segment));
    // After a crash, a gap is suspect if the manifest is final, or if it is above the recovery point's checkpoint.
    await this.#log.saveManifest();
    await this.#log.saveCheckpoints();
    const times = timesBelow(this.#log.sideFiles.state.compactions ?? [], firstDirty);
    const startedMs = clock.wallMs();
    await this.#clean(groups, {
      endOffset,
      startedMs,
      expiredBelow: expiredBelow(times, startedMs, deleteRetentionMs),
      transactions: new CleanedTransactions(),
    });
    this.#checkAborted();
    await this.#log.saveManifest();
    this.#checkAborted();
    // This precedes the checkpoint, whose advance would otherwise revive the times that a truncation has voided.
    const pass = { endOffset, timeMs: Math.floor(clock.wallMs()) };
    await this.#log.sideFiles.update({ compactions: withPass(times, pass, deleteRetentionMs) });
    this.#checkAborted();
    return { kind: "cleaned", endOffset, bytesBefore: this.#bytesBefore, bytesAfter: this.#bytesAfter };
  }

  /** Call after each await and before opening a file, because an abandoned log's files are already closed. */
  readonly #checkAborted = (): void => {
    const log = this.#log;
    const changed = log.truncations !== this.#options.truncations || !log.config.cleanupPolicy.includes("compact");
    if (this.#options.aborted() || !log.isOpen || changed) throw new PassEnded({ kind: "aborted" });
  };

  /** Adds the keys of the dirty section to the map until it is full. Returns the end offset of the mapped range. */
  async #fillMap(): Promise<number> {
    const { firstDirty, firstUncleanable, map } = this.#options;
    const { segments } = this.#log;
    const transactions = new CleanedTransactions();
    let endOffset = firstUncleanable;
    for (const [index, segment] of segments.entries()) {
      const next = segments[index + 1]?.baseOffset ?? firstUncleanable;
      if (next <= firstDirty || segment.baseOffset >= firstUncleanable) continue;
      transactions.startSegment(await this.#abortedTransactions(segment.baseOffset, next));
      const full = await this.#reader.batches(segment, firstDirty, async (buffer, at, size) => {
        if (batchIsControl(buffer, at)) {
          transactions.onMarker(buffer, at, size);
          return false;
        }
        if (transactions.onBatch(buffer, at) === "discard" || batchLastOffset(buffer, at) < firstDirty) return false;
        const lastOffset = batchLastOffset(buffer, at);
        let previous = batchMagic(buffer, at) >= 2 ? batchBaseOffset(buffer, at) - 1 : -1;
        return !(await this.#reader.records(buffer, at, size, (record) => {
          const { offset } = record;
          if (offset <= previous || offset > lastOffset) this.#ordered = false;
          previous = offset;
          if (record.keyLength < 0 || offset < firstDirty || map.put(record, offset)) return true;
          endOffset = offset;
          return false;
        }));
      });
      if (!full) continue;
      if (map.size > 0) break;
      throw uncleanable("no key fits in log.cleaner.dedupe.buffer.size at this log.cleaner.io.buffer.load.factor");
    }
    return endOffset;
  }

  async #abortedTransactions(from: number, to: number): Promise<AbortedTxn[]> {
    const found = await this.#log.readAbortedTransactions(from, to);
    if (!Array.isArray(found)) throw new PassEnded({ kind: "aborted" });
    return found;
  }

  /** Writes each group's copy while the previous one is swapped in. The swaps themselves must stay in order. */
  async #clean(groups: readonly (readonly Segment[])[], rules: CopyRules): Promise<void> {
    let swapping = Promise.resolve();
    try {
      for (const sources of groups) {
        this.#checkAborted();
        const cleaned = this.#log.createCleaned(must(sources[0], "a group's first segment").baseOffset);
        let isSwapping = false;
        try {
          const differs = await this.#write(sources, cleaned, rules);
          for (const source of sources) this.#bytesBefore += source.sizeBytes;
          this.#bytesAfter += cleaned.sizeBytes;
          if (!differs) continue;
          await swapping;
          isSwapping = true;
          swapping = this.#swap(sources, cleaned);
          // An error is thrown where the swap is awaited.
          void settled(swapping);
        } finally {
          if (!isSwapping) await this.#discard(cleaned);
        }
      }
    } finally {
      await swapping;
    }
  }

  /** Makes `cleaned` complete and durable. Returns false without the latter if it equals its only source. */
  async #write(sources: readonly Segment[], cleaned: Segment, rules: CopyRules): Promise<boolean> {
    let modifiedMs = 0;
    this.#isVerbatim = sources.length === 1;
    for (const source of sources) {
      modifiedMs = await source.modifiedMs();
      await this.#copy(source, cleaned, rules);
    }
    if (this.#isVerbatim && cleaned.txns.table.count === sources[0]?.txns.table.count) return false;
    cleaned.deactivate();
    await cleaned.sync();
    await cleaned.setModified(modifiedMs);
    return true;
  }

  async #swap(sources: readonly Segment[], cleaned: Segment): Promise<void> {
    let replaced = false;
    try {
      replaced = await this.#log.replaceSegments(sources, cleaned, this.#options.truncations);
    } finally {
      if (!replaced) await this.#discard(cleaned);
    }
    if (!replaced) throw new PassEnded({ kind: "aborted" });
  }

  /** An abandoned log's files are cleaned up at the next startup, or removed with its directory. */
  #discard(cleaned: Segment): Promise<void> {
    return this.#log.isOpen ? cleaned.remove() : cleaned.close();
  }

  async #copy(source: Segment, cleaned: Segment, rules: CopyRules): Promise<void> {
    const { pacer, firstUncleanable } = this.#options;
    const next = this.#log.baseAfter(source) ?? firstUncleanable;
    rules.transactions.startSegment(await this.#abortedTransactions(source.baseOffset, next));
    let kept: Buffer[] = [];
    await this.#reader.batches(
      source,
      source.baseOffset,
      async (buffer, at, size) => {
        const bytes = await this.#retained(buffer, at, size, cleaned, rules);
        this.#isVerbatim &&= bytes?.equals(buffer.subarray(at, at + size)) === true;
        if (bytes === undefined) return false;
        if (!fitsSegment(cleaned.baseOffset, batchLastOffset(bytes, 0)))
          throw uncleanable(`segment ${source.baseOffset} has offsets that are too far from its base offset to index`);
        cleaned.trackBatch(bytes, 0, bytes.length);
        append(kept, bytes);
        return false;
      },
      async () => {
        if (kept.length === 0) return;
        const position = cleaned.writtenBytes;
        const { reserve } = this.#log;
        const bytes = cleaned.sizeBytes - position;
        if (!reserve.fits(bytes)) throw new PassEnded({ kind: "noRoom" });
        reserve.writing(bytes);
        await cleaned.file.write(kept, position).finally(() => reserve.written(bytes));
        cleaned.markWritten(cleaned.sizeBytes);
        kept = [];
        await pacer.transferred(bytes, this.#checkAborted);
      },
    );
  }

  /** What remains of the batch, if anything. */
  async #retained(
    buffer: Buffer,
    at: number,
    size: number,
    cleaned: Segment,
    rules: CopyRules,
  ): Promise<Buffer | undefined> {
    if (isGapMarker(buffer, at, size)) {
      // The copy counts as verified, and may be sent unread.
      this.#checkAborted();
      this.#log.gaps.addBatch(buffer, at, size, batchBaseOffset(buffer, at));
      return buffer.subarray(at, at + size);
    }
    const control = batchIsControl(buffer, at);
    let discard: boolean;
    if (control) {
      const marker = rules.transactions.onMarker(buffer, at, size);
      if (marker.kind === "retained" && marker.aborted !== undefined) cleaned.addAbortedTxn(marker.aborted);
      discard = marker.kind === "removable" && this.#ageMarker(buffer, at, size, rules) === "expired";
    } else {
      discard = rules.transactions.onBatch(buffer, at) === "discard";
    }
    const v2 = batchMagic(buffer, at) >= 2;
    if (!discard && !(v2 && batchRecordCount(buffer, at) === 0)) {
      const unmapped = control || (v2 && batchBaseOffset(buffer, at) >= rules.endOffset);
      const bytes = unmapped ? buffer.subarray(at, at + size) : await this.#filter(buffer, at, size, rules);
      if (bytes !== undefined) return bytes;
    }
    // Without the log's last batch, readers would never reach the end offset. For consumers, that may be a gap's start.
    const batchEnd = batchLastOffset(buffer, at) + 1;
    const { highWatermark, lastStableOffset } = this.#log;
    const endsBeforeOpenTransaction = batchEnd < lastStableOffset && batchEnd === this.#log.beforeGap(lastStableOffset);
    const isLast = batchEnd >= this.#log.beforeGap(highWatermark) || endsBeforeOpenTransaction;
    return v2 && (isLast || this.#isLastOfProducer(buffer, at, control)) ? emptyBatch(buffer, at) : undefined;
  }

  /**
   * For a marker whose transaction has no batch left. That may be so only long after the marker's first compaction, and a
   * reader may just have got the last of those batches. So the retention begins again, with a horizon in the marker.
   */
  #ageMarker(buffer: Buffer, at: number, size: number, rules: CopyRules): "expired" | "kept" {
    if (batchRecordCount(buffer, at) === 0) return "expired";
    const latestMs = this.#options.clock.wallMs() + this.#log.config.deleteRetentionMs;
    const horizonMs = Math.min(Math.floor(latestMs), Number.MAX_SAFE_INTEGER);
    // A later horizon is from a retention that has been lowered since.
    if ((batchDeleteHorizon(buffer, at) ?? Infinity) <= horizonMs)
      return batchLastOffset(buffer, at) < expiredIn(buffer, at, rules) ? "expired" : "kept";
    setMarkerDeleteHorizon(buffer, at, size, horizonMs);
    this.#isVerbatim = false;
    return "kept";
  }

  /** The batch without its superseded records, keyless records and expired tombstones. Undefined if none is left. */
  async #filter(buffer: Buffer, at: number, size: number, rules: CopyRules): Promise<Buffer | undefined> {
    const { pacer } = this.#options;
    const { keep, keptCount } =
      this.#flagByOffset(buffer, at, rules) ?? (await this.#flagByKey(buffer, at, size, rules));
    if (keptCount === 0) return undefined;
    const batch = buffer.subarray(at, at + size);
    if (keptCount === keep.length) return batch;
    if (pacer.mustPause) await pacer.pause();
    const { bytes, problem } = await this.#log.work.run("retain", { batch, keep });
    if (problem !== undefined) throw unreadable(buffer, at, problem);
    return bytes;
  }

  /** The fast path, for a batch without gaps whose keys were all mapped, so that none has expired. Undefined for any other. */
  #flagByOffset(buffer: Buffer, at: number, { endOffset }: CopyRules): Flags | undefined {
    if (!this.#ordered || batchMagic(buffer, at) < 2) return undefined;
    const baseOffset = batchBaseOffset(buffer, at);
    const count = batchLastOffset(buffer, at) + 1 - baseOffset;
    if (count !== batchRecordCount(buffer, at) || count > FLAGS_AT_ONCE_MAX || baseOffset + count > endOffset)
      return undefined;
    if (count > this.#flags.length) this.#flags = Buffer.allocUnsafe(2 * count);
    const keep = this.#flags.subarray(0, count);
    const keptCount = this.#options.map.flagLastOffsets(baseOffset, keep);
    return keptCount === undefined ? undefined : { keep, keptCount };
  }

  async #flagByKey(buffer: Buffer, at: number, size: number, rules: CopyRules): Promise<Flags> {
    const { map } = this.#options;
    const { endOffset } = rules;
    const tombstonesFrom = expiredIn(buffer, at, rules);
    let count = 0;
    let keptCount = 0;
    await this.#reader.records(buffer, at, size, (record) => {
      const { offset } = record;
      const keep =
        offset >= endOffset ||
        (record.keyLength >= 0 && (offset >= tombstonesFrom || record.valueLength >= 0) && offset >= map.get(record));
      if (count === this.#flags.length) this.#flags = Buffer.concat([this.#flags], 2 * count);
      this.#flags[count++] = keep ? 1 : 0;
      if (keep) keptCount++;
      return true;
    });
    return { keep: this.#flags.subarray(0, count), keptCount };
  }

  /** A producer's last batch preserves its sequence number. If it has no batch, its last marker preserves its epoch. */
  #isLastOfProducer(buffer: Buffer, at: number, control: boolean): boolean {
    const producer = this.#log.producers.get(batchProducerId(buffer, at));
    if (producer === undefined) return false;
    return producer.lastOffset < 0
      ? control && batchProducerEpoch(buffer, at) === producer.epoch
      : batchLastOffset(buffer, at) === producer.lastOffset;
  }
}

interface Flags {
  /** For each record of a batch, 1 if it is kept. */
  readonly keep: Buffer;
  readonly keptCount: number;
}

interface CopyRules {
  readonly endOffset: number;
  /** On the wall clock. */
  readonly startedMs: number;
  /** The records below this offset were first compacted at least delete.retention.ms ago. */
  readonly expiredBelow: number;
  readonly transactions: CleanedTransactions;
}

/** The offset below which the batch's tombstones, or its marker, have expired. */
function expiredIn(buffer: Buffer, at: number, rules: CopyRules): number {
  return (batchDeleteHorizon(buffer, at) ?? 0) > rules.startedMs ? 0 : rules.expiredBelow;
}

/** Joins adjacent views of one buffer, because a write of thousands of small buffers is slow. */
function append(chunks: Buffer[], bytes: Buffer): void {
  const last = chunks.at(-1);
  if (last?.buffer === bytes.buffer && last.byteOffset + last.length === bytes.byteOffset)
    chunks[chunks.length - 1] = Buffer.from(last.buffer, last.byteOffset, last.length + bytes.length);
  else chunks.push(bytes);
}
