import {
  isBatchChecksumValid,
  batchCodec,
  batchIsControl,
  batchLastOffset,
  batchMagic,
  batchProducerEpoch,
  batchProducerId,
  declaredBatchSize,
} from "../../records/batch.ts";
import { DECOMPRESSED_BYTES_MAX } from "../../records/compression.ts";
import { compressedPayload, RecordReader } from "../../records/record-reader.ts";
import type { PartitionLog } from "../log.ts";
import type { Segment } from "../segments/segment.ts";
import { RecordWorkError } from "../work/record-work.ts";
import type { KeyMap } from "./key-map.ts";
import { groupSegments } from "./segment-groups.ts";
import { CleanedTransactions } from "./transactions.ts";

const WINDOW_BYTES_MIN = 1024;
/** The pass lets the event loop run after this many bytes of records. Each record adds the cost of hashing a key. */
const STEP_BYTES = 2 * 1024 * 1024;
const RECORD_COST_BYTES = 1024;

export interface PassOptions {
  readonly log: PartitionLog;
  /** Must be empty. */
  readonly map: KeyMap;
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

export type PassOutcome =
  | {
      readonly kind: "cleaned";
      /** Keys are now unique below this offset. */
      readonly endOffset: number;
      /** Size of the cleaned segments before the pass. */
      readonly bytesBefore: number;
      readonly bytesAfter: number;
    }
  /** The log was truncated or abandoned, or an abort was requested. The cleaner checkpoint does not move. */
  | { readonly kind: "aborted" }
  | { readonly kind: "uncleanable"; readonly problem: string };

/** Thrown to end a pass from inside its nested loops. */
class PassEnded extends Error {
  override readonly name = "PassEnded";
  readonly outcome: PassOutcome;

  constructor(outcome: PassOutcome) {
    super(outcome.kind);
    this.outcome = outcome;
  }
}

/** Returns true to stop the scan. */
type Visitor = (buffer: Buffer, at: number, size: number) => Promise<boolean>;

/**
 * One compaction pass over a log. Records the last offset of every key in the dirty section, then copies the segments
 * from the start of the log without superseded records, merging adjacent segments, and swaps the copies in. I/O errors
 * propagate unchanged. Source: Cleaner (kafka.log.LogCleaner).
 */
export class CleanerPass {
  readonly #options: PassOptions;
  readonly #log: PartitionLog;
  readonly #reader = new RecordReader();
  readonly #window: Buffer;
  #stepBytes = 0;
  #bytesBefore = 0;
  #bytesAfter = 0;

  constructor(options: PassOptions) {
    this.#options = options;
    this.#log = options.log;
    this.#window = Buffer.allocUnsafeSlow(Math.max(WINDOW_BYTES_MIN, options.windowBytes));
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
    const { firstDirty, firstUncleanable } = this.#options;
    const endOffset = await this.#fillMap();
    if (endOffset <= firstDirty)
      throw uncleanable(`the keys of the batch at offset ${firstDirty} do not fit in log.cleaner.dedupe.buffer.size`);
    const horizonMs = await this.#deleteHorizon();
    const sized = [];
    for (const segment of this.#log.segments.filter((one) => one.baseOffset < endOffset)) {
      this.#checkAborted();
      const { offsets, times } = await segment.indexBytes();
      sized.push({ segment, offsetIndexBytes: offsets, timeIndexBytes: times });
    }
    this.#checkAborted();
    // Includes transactions beyond `endOffset`, because the last segment is copied in full.
    const transactions = new CleanedTransactions(this.#log.abortedTransactions(0, firstUncleanable));
    const { segmentBytes, segmentIndexBytes } = this.#log.config;
    for (const group of groupSegments(sized, {
      logBytes: segmentBytes,
      indexBytes: segmentIndexBytes,
      firstUncleanable,
    })) {
      await this.#clean(
        group.map((one) => one.segment),
        { endOffset, horizonMs, transactions },
      );
    }
    return { kind: "cleaned", endOffset, bytesBefore: this.#bytesBefore, bytesAfter: this.#bytesAfter };
  }

  /** Call after each await and before opening a file, because an abandoned log's files are already closed. */
  #checkAborted(): void {
    if (this.#options.aborted() || !this.#log.isOpen || this.#log.truncations !== this.#options.truncations)
      throw new PassEnded({ kind: "aborted" });
  }

  /** Adds the keys of the dirty section to the map until it is full. Returns the end offset of the mapped range. */
  async #fillMap(): Promise<number> {
    const { firstDirty, firstUncleanable, map } = this.#options;
    const { segments } = this.#log;
    const transactions = new CleanedTransactions(this.#log.abortedTransactions(firstDirty, firstUncleanable));
    let endOffset = firstDirty;
    for (const [index, segment] of segments.entries()) {
      const next = segments[index + 1]?.baseOffset ?? firstUncleanable;
      if (next <= firstDirty || segment.baseOffset >= firstUncleanable) continue;
      const full = await this.#walk(segment, firstDirty, async (buffer, at, size) => {
        const lastOffset = batchLastOffset(buffer, at);
        if (batchIsControl(buffer, at)) transactions.onMarker(buffer, at, size);
        else if (
          transactions.onBatch(buffer, at) === "keep" &&
          lastOffset >= firstDirty &&
          !(await this.#mapKeys(buffer, at, size, map))
        )
          return true;
        endOffset = Math.max(endOffset, lastOffset + 1);
        return false;
      });
      if (full) return endOffset;
      // The segment may end with an offset gap.
      endOffset = Math.max(endOffset, next);
    }
    return endOffset;
  }

  /** Returns false if the map is full. */
  #mapKeys(buffer: Buffer, at: number, size: number, map: KeyMap): Promise<boolean> {
    return this.#everyRecord(buffer, at, size, (record) => {
      const key = record.key();
      return key === null || record.offset < this.#options.firstDirty || map.put(key, record.offset);
    });
  }

  /** Visits the batch's records until `visit` returns false, and returns whether it never did. */
  async #everyRecord(
    buffer: Buffer,
    at: number,
    size: number,
    visit: (record: RecordReader) => boolean,
  ): Promise<boolean> {
    const { work } = this.#log;
    const reader = this.#reader;
    const bytes = compressedPayload(buffer, at, size);
    const decompressed =
      bytes && (await work.run("decompress", { codec: batchCodec(buffer, at), bytes, magic: batchMagic(buffer, at) }));
    reader.open(buffer, at, size, DECOMPRESSED_BYTES_MAX, decompressed?.result);
    while (reader.next()) {
      if (!visit(reader)) return false;
      this.#stepBytes += RECORD_COST_BYTES + reader.recordEnd - reader.recordAt;
      if (this.#stepBytes < STEP_BYTES) continue;
      this.#stepBytes = 0;
      await work.pause();
      this.#checkAborted();
    }
    if (reader.problem !== undefined) throw corruptBatch(buffer, at, reader.problem.message);
    return true;
  }

  /** Tombstones and transaction markers in segments last modified at or before this time may be removed. */
  async #deleteHorizon(): Promise<number> {
    const lastClean = this.#log.segments.findLast((segment) => segment.baseOffset < this.#options.firstDirty);
    return lastClean === undefined ? 0 : (await lastClean.modifiedMs()) - this.#log.config.deleteRetentionMs;
  }

  async #clean(
    sources: readonly Segment[],
    walk: { readonly endOffset: number; readonly horizonMs: number; readonly transactions: CleanedTransactions },
  ): Promise<void> {
    const [first] = sources;
    const last = sources.at(-1);
    if (first === undefined || last === undefined) return;
    this.#checkAborted();
    const cleaned = this.#log.createCleaned(first.baseOffset);
    let replaced = false;
    try {
      for (const source of sources)
        await this.#copy(source, cleaned, { ...walk, retainTombstones: (await source.modifiedMs()) > walk.horizonMs });
      const modifiedMs = await last.modifiedMs();
      cleaned.deactivate();
      await cleaned.sync();
      await cleaned.setModified(modifiedMs);
      replaced = await this.#log.replaceSegments(sources, cleaned, this.#options.truncations);
    } finally {
      // An abandoned log's files are cleaned up at the next startup, or removed with its directory.
      if (!replaced) await (this.#log.isOpen ? cleaned.remove() : cleaned.close());
    }
    if (!replaced) throw new PassEnded({ kind: "aborted" });
    for (const source of sources) this.#bytesBefore += source.sizeBytes;
    this.#bytesAfter += cleaned.sizeBytes;
  }

  async #copy(source: Segment, cleaned: Segment, rules: CopyRules): Promise<void> {
    let kept: Buffer[] = [];
    await this.#walk(
      source,
      source.baseOffset,
      async (buffer, at, size) => {
        const bytes = await this.#retained(buffer, at, size, cleaned, rules);
        if (bytes !== undefined) kept.push(bytes);
        return false;
      },
      async () => {
        const position = cleaned.sizeBytes;
        for (const bytes of kept) cleaned.trackBatch(bytes, 0, bytes.length);
        if (kept.length > 0) await cleaned.file.write(kept, position);
        cleaned.markWritten(cleaned.sizeBytes);
        kept = [];
      },
    );
  }

  async #retained(
    buffer: Buffer,
    at: number,
    size: number,
    cleaned: Segment,
    { endOffset, transactions, retainTombstones }: CopyRules,
  ): Promise<Buffer | undefined> {
    const control = batchIsControl(buffer, at);
    let discard: boolean;
    if (control) {
      const marker = transactions.onMarker(buffer, at, size);
      if (marker.kind === "retained" && marker.aborted !== undefined) cleaned.addAbortedTxn(marker.aborted);
      discard = marker.kind === "removable" && !retainTombstones;
    } else {
      discard = transactions.onBatch(buffer, at) === "discard";
    }
    const retainEmpty = this.#isLastOfProducer(buffer, at, control);
    if (discard && !retainEmpty) return undefined;
    const { map } = this.#options;
    const keep = (record: RecordReader): boolean => {
      if (discard || control || record.offset >= endOffset) return !discard;
      const key = record.key();
      return key !== null && record.offset >= map.get(key) && (retainTombstones || record.value() !== null);
    };
    let flags = Buffer.allocUnsafe(64);
    let count = 0;
    let keptCount = 0;
    await this.#everyRecord(buffer, at, size, (record) => {
      if (count === flags.length) flags = Buffer.concat([flags], 2 * count);
      const flag = keep(record) ? 1 : 0;
      flags[count++] = flag;
      keptCount += flag;
      return true;
    });
    const batch = buffer.subarray(at, at + size);
    if (keptCount === 0 && !retainEmpty) return undefined;
    if (keptCount === count && count > 0) return batch;
    const { bytes, problem } = await this.#log.work.run("retain", {
      batch,
      keep: flags.subarray(0, count),
      retainEmpty,
    });
    if (problem !== undefined) throw corruptBatch(buffer, at, problem);
    return bytes;
  }

  /** A producer's last batch preserves its sequence number. If it has no batch, its last marker preserves its epoch. */
  #isLastOfProducer(buffer: Buffer, at: number, control: boolean): boolean {
    const producer = this.#log.producers.get(batchProducerId(buffer, at));
    if (producer === undefined) return false;
    const last = producer.batches.at(-1);
    return last === undefined
      ? control && batchProducerEpoch(buffer, at) === producer.epoch
      : batchLastOffset(buffer, at) === last.lastOffset;
  }

  /**
   * Visits the segment's batches, starting at or before the one that contains `offset`. Returns true if the visitor
   * stopped the scan.
   */
  #walk(segment: Segment, offset: number, visit: Visitor, afterWindow?: () => Promise<void>): Promise<boolean> {
    this.#checkAborted();
    return segment.use(async (file) => {
      const end = segment.writtenBytes;
      let window = this.#window;
      for (let position = segment.offsetIndex.positionFor(offset); position < end;) {
        const filled = await file.read(window.subarray(0, Math.min(window.length, end - position)), position);
        this.#checkAborted();
        let at = 0;
        let size = declaredBatchSize(window, 0, filled);
        for (; size > 0 && size <= filled - at; size = declaredBatchSize(window, at, filled)) {
          if (!isBatchChecksumValid(window, at, size)) throw corruptBatch(window, at, "checksum mismatch");
          const stop = await visit(window, at, size);
          this.#checkAborted();
          if (stop) return true;
          at += size;
        }
        if (size < 0 || size > end - position - at)
          throw uncleanable(`segment ${segment.baseOffset} has no complete batch at position ${position + at}`);
        if (at === 0 && size === 0)
          throw uncleanable(`segment ${segment.baseOffset} is truncated at position ${position}`);
        await afterWindow?.();
        if (at === 0) window = Buffer.allocUnsafeSlow(size);
        position += at;
      }
      return false;
    });
  }
}

interface CopyRules {
  readonly endOffset: number;
  readonly transactions: CleanedTransactions;
  /** Whether tombstones and transaction markers are retained. */
  readonly retainTombstones: boolean;
}

function corruptBatch(buffer: Buffer, at: number, problem: string): PassEnded {
  return uncleanable(`the batch that ends at offset ${batchLastOffset(buffer, at)} is corrupt: ${problem}`);
}

function uncleanable(problem: string): PassEnded {
  return new PassEnded({ kind: "uncleanable", problem });
}
