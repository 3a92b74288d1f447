import { settled } from "../../../lib/error.ts";
import {
  BATCH_PREFIX_BYTES,
  batchBaseOffset,
  batchCodec,
  batchLastOffset,
  batchMagic,
  declaredBatchSize,
  isBatchChecksumValid,
  wholeBatchSize,
} from "../../records/batch.ts";
import { DECOMPRESSED_BYTES_MAX } from "../../records/compression.ts";
import { compressedPayload, RecordReader } from "../../records/record-reader.ts";
import type { PartitionLog } from "../log.ts";
import type { Segment } from "../segments/segment.ts";
import type { Pacer } from "./pacer.ts";
import { PassEnded, uncleanable } from "./pass-outcome.ts";

const WINDOW_BYTES_MIN = 1024;
/** The clock is read after this many bytes of records. Each record adds the cost of a lookup in the key map. */
const STEP_BYTES = 64 * 1024;
const RECORD_COST_BYTES = 2048;

export interface PassReaderOptions {
  readonly log: PartitionLog;
  readonly pacer: Pacer;
  readonly windowBytes: number;
  /** Throws if the pass must end. */
  readonly checkAborted: () => void;
}

/** Returns true to stop the scan. */
type Visitor = (buffer: Buffer, at: number, size: number) => Promise<boolean>;

/**
 * Reads batches and records for one pass, at the pacer's speed. Every batch is verified before it is visited: a rewrite
 * would give damaged records a valid checksum, and a damaged key or offset could erase other records.
 */
export class PassReader {
  readonly #options: PassReaderOptions;
  readonly #records = new RecordReader();
  /** One is visited while the next read fills the other. They grow to fit a batch. */
  readonly #windows: [Buffer, Buffer] = [Buffer.alloc(0), Buffer.alloc(0)];
  #stepBytes = 0;

  constructor(options: PassReaderOptions) {
    this.#options = options;
  }

  /**
   * Visits the segment's batches, starting at or before the one that contains `offset`. Their bytes stay valid until
   * `afterWindow` ends. Returns true if the visitor stopped the scan.
   */
  batches(segment: Segment, offset: number, visit: Visitor, afterWindow?: () => Promise<void>): Promise<boolean> {
    const { log, pacer, checkAborted } = this.#options;
    checkAborted();
    const offsetLimit = log.baseAfter(segment) ?? Infinity;
    return segment.use(async (file) => {
      const end = segment.writtenBytes;
      let reads = 0;
      const read = async (position: number, bytesMin: number): Promise<Buffer> => {
        // The next batch's prefix tells how large the next read must be.
        const into = this.#window(reads++ % 2, bytesMin + BATCH_PREFIX_BYTES);
        return into.subarray(0, await file.read(into.subarray(0, Math.min(into.length, end - position)), position));
      };
      let nextOffset = segment.baseOffset;
      let position = await segment.indexes.checkedPositionFor(offset);
      let ahead = position < end ? read(position, 0) : undefined;
      try {
        for (let bytesMin = 0; ahead !== undefined;) {
          const window = await ahead;
          await pacer.transferred(window.length, checkAborted);
          const whole = wholeBatchesBytes(window);
          const nextSize = declaredBatchSize(window, whole, window.length);
          const stuck = whole === 0 && (nextSize === 0 || nextSize === bytesMin);
          const incomplete = stuck || nextSize < 0 || nextSize > end - position - whole;
          bytesMin = nextSize;
          ahead = incomplete || position + whole === end ? undefined : read(position + whole, bytesMin);
          // An error is thrown where the read is awaited.
          void settled(ahead);
          for (let at = 0; at < whole;) {
            const size = declaredBatchSize(window, at, whole);
            if (!isBatchChecksumValid(window, at, size)) throw damaged(segment, position + at, "has a wrong checksum");
            // The checksum does not cover the base offset. Gaps are normal, so only the order can be checked.
            if (batchBaseOffset(window, at) < nextOffset || batchLastOffset(window, at) >= offsetLimit)
              throw damaged(segment, position + at, "has an offset that is out of order");
            nextOffset = batchLastOffset(window, at) + 1;
            const stop = await visit(window, at, size);
            if (pacer.mustPause) await pacer.pause();
            checkAborted();
            if (stop) return true;
            at += size;
          }
          position += whole;
          if (incomplete) throw damaged(segment, position, "is incomplete");
          await afterWindow?.();
        }
        return false;
      } finally {
        await ahead;
      }
    });
  }

  #window(index: number, bytesMin: number): Buffer {
    const bytes = Math.max(WINDOW_BYTES_MIN, this.#options.windowBytes, bytesMin);
    if ((this.#windows[index] as Buffer).length < bytes) this.#windows[index] = Buffer.allocUnsafeSlow(bytes);
    return (this.#windows[index] as Buffer).subarray(0, bytes);
  }

  /** Visits the batch's records until `visit` returns false, and returns whether it never did. */
  async records(buffer: Buffer, at: number, size: number, visit: (record: RecordReader) => boolean): Promise<boolean> {
    const { log, pacer, checkAborted } = this.#options;
    const bytes = compressedPayload(buffer, at, size);
    const decompressed =
      bytes &&
      (await log.work.run("decompress", { codec: batchCodec(buffer, at), bytes, magic: batchMagic(buffer, at) }));
    this.#records.open(buffer, at, size, DECOMPRESSED_BYTES_MAX, decompressed?.result);
    let step = this.#step(visit);
    for (; step === "paused"; step = this.#step(visit)) {
      await pacer.pause();
      checkAborted();
    }
    const { problem } = this.#records;
    if (problem !== undefined) throw unreadable(buffer, at, problem.message);
    return step === "ended";
  }

  #step(visit: (record: RecordReader) => boolean): "ended" | "stopped" | "paused" {
    const records = this.#records;
    while (records.next()) {
      if (!visit(records)) return "stopped";
      this.#stepBytes += RECORD_COST_BYTES + records.recordEnd - records.recordAt;
      if (this.#stepBytes < STEP_BYTES) continue;
      this.#stepBytes = 0;
      if (this.#options.pacer.mustPause) return "paused";
    }
    return "ended";
  }
}

function wholeBatchesBytes(bytes: Buffer): number {
  for (let at = 0; ;) {
    const size = wholeBatchSize(bytes, at, bytes.length);
    if (size <= 0) return at;
    at += size;
  }
}

/** The batch has a valid checksum, so every replica has the same bytes. */
export function unreadable(buffer: Buffer, at: number, problem: string): PassEnded {
  return uncleanable(`the batch that ends at offset ${batchLastOffset(buffer, at)} is corrupt: ${problem}`);
}

function damaged({ baseOffset }: Segment, position: number, what: string): PassEnded {
  const problem = `the batch at position ${position} of segment ${baseOffset} ${what}`;
  return new PassEnded({ kind: "uncleanable", problem, damagedSegment: baseOffset });
}
