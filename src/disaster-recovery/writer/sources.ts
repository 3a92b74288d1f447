import { DECOMPRESSED_BYTES_MAX, requireReadable } from "../backup/format/record-files.ts";
import type { Host } from "../../host/host.ts";
import { BatchBuilder } from "../../kafka/records/batch-builder.ts";
import { batchBaseOffset, batchCodec, batchTimestampType, declaredBatchSize } from "../../kafka/records/batch.ts";
import { RecordReader } from "../../kafka/records/record-reader.ts";
import { sumOf } from "../../lib/collections/lists.ts";
import { bytesAfter, isListed, readOn, seek, START, type CopiedLog, type Position } from "./stored-log.ts";

/** What a partition is filled from. */
export interface BatchSource {
  /**
   * The next batches at or behind the offset `from`: at least one, and no more than fit into `bytesMax`. The caller may
   * change and release the buffer. Undefined if there are none.
   */
  read(from: number, bytesMax: number): Promise<Buffer | undefined>;
  /** About how much is left to read. */
  readonly bytesLeft: number;
}

/** The stored records at the offsets in [start, end). */
export interface StoredRange extends CopiedLog {
  readonly start: number;
  readonly end: number;
}

/** Its reads throw a DamagedFile. */
export class StoredSource implements BatchSource {
  readonly #host: Host;
  readonly #range: StoredRange;
  /** Behind what it has read. */
  position: Position = START;

  constructor(host: Host, range: StoredRange) {
    this.#host = host;
    this.#range = range;
  }

  get bytesLeft(): number {
    return bytesAfter(this.#range, this.position);
  }

  async read(from: number, bytesMax: number): Promise<Buffer | undefined> {
    const [host, range] = [this.#host, this.#range];
    for (let start = Math.max(from, range.start); start < range.end; start = this.position.offset) {
      if (this.position.offset !== start || !isListed(range, this.position))
        this.position = (await seek(host, range, this.position, start)).position;
      const whole = await readOn(host, range, this.position, range.end, bytesMax);
      // The end may lie within the next batch.
      const read = whole ?? (await readOn(host, range, this.position, Infinity, 0));
      if (read === undefined) break;
      const batches = within(read.batches, start, whole === undefined ? range.end : undefined);
      if (batches !== read.batches) host.buffers.release(read.batches);
      if (whole === undefined) return batches.length === 0 ? undefined : batches;
      this.position = whole.position;
      if (batches.length > 0) return batches;
    }
    return undefined;
  }
}

/** The records of one source after those of another. Their offsets must ascend. */
export function joinedSource(sources: readonly BatchSource[]): BatchSource {
  return {
    get bytesLeft(): number {
      return sumOf(sources, ({ bytesLeft }) => bytesLeft);
    },
    async read(from, bytesMax) {
      for (const source of sources) {
        const batches = await source.read(from, bytesMax);
        if (batches !== undefined) return batches;
      }
      return undefined;
    },
  };
}

/** Only the first batch may have records outside the range. Returns `batches` itself if it has none. */
function within(batches: Buffer, start: number, end: number | undefined): Buffer {
  const firstOffset = batchBaseOffset(batches, 0);
  if (end === undefined && firstOffset >= start) return batches;
  if (end !== undefined && firstOffset >= end) return Buffer.alloc(0);
  const size = declaredBatchSize(batches, 0, batches.length);
  const baseOffset = Math.max(firstOffset, start);
  const builder = new BatchBuilder(batchCodec(batches, 0));
  const reader = new RecordReader();
  reader.open(batches, 0, size, DECOMPRESSED_BYTES_MAX);
  while (reader.next()) {
    const { offset, timestamp, buffer, recordAt, recordEnd } = reader;
    if (offset >= start && offset < (end ?? Infinity))
      builder.addEncoded(offset - baseOffset, timestamp, buffer, recordAt, recordEnd);
  }
  requireReadable(reader, batches, 0);
  const first =
    builder.count === 0 ? [] : [builder.finish({ baseOffset, timestampType: batchTimestampType(batches, 0) })];
  return Buffer.concat([...first, batches.subarray(size)]);
}
