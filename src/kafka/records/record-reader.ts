import type { Long } from "../../lib/bytes/long.ts";
import {
  BATCH_HEADER_BYTES,
  Codec,
  NO_TIMESTAMP,
  batchBaseOffset,
  batchCodec,
  batchMagic,
  batchMaxTimestamp,
  batchTimestampType,
  wholeBatchSize,
} from "./batch.ts";
import { decompress, type Decompressed } from "./compression.ts";
import { LegacyFields } from "./legacy.ts";
import { RecordCursor } from "./record-cursor.ts";

export interface ReadProblem {
  readonly kind: "corrupt" | "too large";
  readonly message: string;
}

/**
 * Iterates over the records of a batch of any format and codec: a v2 batch, a v0/v1 message or a v0/v1 wrapper. A
 * reader is reusable. It does not verify checksums.
 * Wrappers follow AbstractLegacyRecordBatch.DeepRecordsIterator. In format 0 the inner offsets are absolute. In format
 * 1 they are relative, and the wrapper has the absolute offset of the last message; if the wrapper's offset is 0, as
 * old librdkafka wrote it, the inner offsets are used as they are. Each message is read in its own format, which in
 * some logs differs from the wrapper's (KAFKA-4298). A truncated message ends the wrapper.
 */
export class RecordReader {
  /** Why opening or iteration failed; undefined if it has not. */
  problem: ReadProblem | undefined;
  /** 0 if the batch is not compressed. */
  decompressedBytes = 0;

  readonly #cursor = new RecordCursor();
  readonly #fields = new LegacyFields();
  #decompressed: Decompressed | undefined;
  #v2 = false;
  /** The v0/v1 messages: the original bytes if uncompressed, otherwise the decompressed ones. */
  #buffer: Buffer = EMPTY;
  #at = 0;
  #end = 0;
  #messageAt = 0;
  #baseOffset = 0;
  /** The timestamp of a LogAppendTime wrapper, which applies to each of its v1 messages. */
  #appendTime: Long | undefined;

  /**
   * Positions the reader before the first record of the complete batch at `at`, decompressing it if necessary.
   * A caller that has already decompressed the batch's `compressedPayload` passes the result as `decompressed`.
   */
  open(bytes: Buffer, at: number, size: number, decompressedBytesMax: number, decompressed?: Decompressed): void {
    this.problem = undefined;
    this.decompressedBytes = 0;
    this.#decompressed = decompressed;
    this.#at = 0;
    this.#end = 0;
    this.#v2 = batchMagic(bytes, at) >= 2;
    if (this.#v2) this.#openBatch(bytes, at, size, decompressedBytesMax);
    else this.#openMessage(bytes, at, size, decompressedBytesMax);
  }

  /** Moves to the next record. Returns false at the end, or on an error, which sets `problem`. */
  next(): boolean {
    if (this.problem !== undefined) return false;
    if (!this.#v2) return this.#nextMessage();
    if (this.#cursor.next()) return true;
    if (this.#cursor.problem !== undefined) this.#fail("corrupt", this.#cursor.problem);
    return false;
  }

  get offset(): number {
    return this.#v2 ? this.#cursor.offset : this.#baseOffset + batchBaseOffset(this.#buffer, this.#messageAt);
  }

  /** Milliseconds since the epoch, or -1 if there is none. */
  get timestamp(): Long {
    if (this.#v2) return this.#cursor.timestamp;
    return batchMagic(this.#buffer, this.#messageAt) === 0
      ? NO_TIMESTAMP
      : (this.#appendTime ?? batchMaxTimestamp(this.#buffer, this.#messageAt));
  }

  /** The key's position in `buffer`. */
  get keyAt(): number {
    return this.#v2 ? this.#cursor.keyAt : this.#fields.keyAt;
  }

  /** Negative for a null key. */
  get keyLength(): number {
    return this.#v2 ? this.#cursor.keyLength : this.#fields.keyLength;
  }

  /** Negative for a null value. */
  get valueLength(): number {
    return this.#v2 ? this.#cursor.valueLength : this.#fields.valueLength;
  }

  /** Null, or a view of its bytes. */
  key(): Buffer | null {
    return this.#v2 ? this.#cursor.key() : view(this.#buffer, this.#fields.keyAt, this.#fields.keyLength);
  }

  value(): Buffer | null {
    return this.#v2 ? this.#cursor.value() : view(this.#buffer, this.#fields.valueAt, this.#fields.valueLength);
  }

  /** Messages of formats 0 and 1 have none. */
  headers(isWanted?: (key: string) => boolean): ReturnType<RecordCursor["headers"]> {
    return this.#v2 ? this.#cursor.headers(isWanted) : [];
  }

  /** The raw record is buffer[recordAt, recordEnd), including a v2 record's length or a v0/v1 message's offset. */
  get buffer(): Buffer {
    return this.#v2 ? this.#cursor.buffer : this.#buffer;
  }

  get recordAt(): number {
    return this.#v2 ? this.#cursor.recordAt : this.#messageAt;
  }

  get recordEnd(): number {
    return this.#v2 ? this.#cursor.recordEnd : this.#at;
  }

  #openBatch(bytes: Buffer, at: number, size: number, bytesMax: number): void {
    const codec = batchCodec(bytes, at);
    if (codec === Codec.none) {
      this.#cursor.open(bytes, at, size);
      return;
    }
    // Compaction can leave a batch without records, which has nothing to decompress.
    const compressed = bytes.subarray(at + BATCH_HEADER_BYTES, at + size);
    const section = compressed.length === 0 ? compressed : this.#decompress(codec, compressed, 2, bytesMax);
    if (section !== undefined) this.#cursor.openSection(bytes, at, section, 0, section.length);
  }

  #openMessage(bytes: Buffer, at: number, size: number, bytesMax: number): void {
    this.#buffer = bytes;
    this.#baseOffset = 0;
    this.#appendTime = undefined;
    const codec = batchCodec(bytes, at);
    if (codec === Codec.none) {
      this.#at = at;
      this.#end = at + size;
      return;
    }
    const magic = batchMagic(bytes, at);
    if (codec > Codec.lz4) return this.#fail("corrupt", `a message of format ${magic} cannot use codec ${codec}`);
    if (!this.#fields.read(bytes, at, size) || this.#fields.valueLength < 0)
      return this.#fail("corrupt", "a compressed message contains no inner messages");
    const messages = this.#decompress(
      codec,
      bytes.subarray(this.#fields.valueAt, this.#fields.valueAt + this.#fields.valueLength),
      magic,
      bytesMax,
    );
    if (messages === undefined) return;
    const last = lastMessage(messages);
    if (last < 0) return this.#fail("corrupt", "a compressed message contains no inner messages");
    const offset = batchBaseOffset(bytes, at);
    if (magic === 1 && offset !== 0) {
      this.#baseOffset = offset - batchBaseOffset(messages, last);
      if (this.#baseOffset < 0)
        return this.#fail(
          "corrupt",
          `a compressed message at offset ${offset} contains inner offsets up to ${batchBaseOffset(messages, last)}`,
        );
    }
    if (batchTimestampType(bytes, at) === "LogAppendTime" && magic === 1)
      this.#appendTime = batchMaxTimestamp(bytes, at);
    this.#buffer = messages;
    this.#end = messages.length;
  }

  #nextMessage(): boolean {
    const at = this.#at;
    const size = wholeBatchSize(this.#buffer, at, this.#end);
    if (size === 0) return false;
    if (size < 0 || batchMagic(this.#buffer, at) > 1 || !this.#fields.read(this.#buffer, at, size)) {
      this.#fail("corrupt", "a message has an invalid size or magic byte");
      return false;
    }
    if (batchCodec(this.#buffer, at) !== Codec.none) {
      this.#fail("corrupt", "compressed messages are nested");
      return false;
    }
    this.#messageAt = at;
    this.#at = at + size;
    return true;
  }

  #decompress(codec: number, compressed: Buffer, magic: number, bytesMax: number): Buffer | undefined {
    const decompressed = this.#decompressed ?? decompress(codec, compressed, { magic, bytesMax });
    if (typeof decompressed !== "string") this.decompressedBytes = decompressed.length;
    if (decompressed === "too large") this.#fail(decompressed, `a batch decompresses to more than ${bytesMax} bytes`);
    else if (decompressed === "corrupt") this.#fail(decompressed, `a batch cannot be decompressed with codec ${codec}`);
    else return decompressed;
    return undefined;
  }

  #fail(kind: ReadProblem["kind"], message: string): void {
    this.problem = { kind, message };
  }
}

/** The compressed bytes of the complete batch at `at`, in any format. Undefined if it has none. */
export function compressedPayload(bytes: Buffer, at: number, size: number): Buffer | undefined {
  if (batchCodec(bytes, at) === Codec.none) return undefined;
  if (batchMagic(bytes, at) >= 2) return bytes.subarray(at + BATCH_HEADER_BYTES, at + size);
  const fields = new LegacyFields();
  return fields.read(bytes, at, size) ? (view(bytes, fields.valueAt, fields.valueLength) ?? undefined) : undefined;
}

const EMPTY = Buffer.alloc(0);

function view(bytes: Buffer, at: number, length: number): Buffer | null {
  return length < 0 ? null : bytes.subarray(at, at + length);
}

/** Position of the last complete message, or -1 if there is none. */
function lastMessage(messages: Buffer): number {
  let last = -1;
  for (let at = 0; ;) {
    const size = wholeBatchSize(messages, at, messages.length);
    if (size <= 0) return last;
    last = at;
    at += size;
  }
}
