import { maxLong, type Long } from "../../lib/bytes/long.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import {
  Codec,
  NO_TIMESTAMP,
  isBatchChecksumValid,
  batchCodec,
  batchIsControl,
  batchLastOffset,
  batchMagic,
  batchMaxTimestamp,
  batchTimestampType,
  wholeBatchSize,
} from "./batch.ts";
import { BatchBuilder } from "./batch-builder.ts";
import { compress, decompress } from "./compression.ts";
import {
  LegacyFields,
  legacyMessage,
  legacyMessageBytes,
  writeLegacyMessage,
  type LegacyMagic,
  type LegacyMessage,
} from "./legacy.ts";
import { RecordReader } from "./record-reader.ts";
import { refused, tooLargeDecompressed, type NoBatch, type Refusal } from "./validate.ts";

/**
 * The slow path: up-converts messages from old producers to a v2 batch, and down-converts v2 batches for old consumers.
 */
export interface ConversionLimits {
  /** Up-conversion: the maximum batch size (max.message.bytes). Down-conversion: no new output starts beyond this. */
  readonly bytesMax: number;
  /** Maximum decompressed size of all batches or wrappers together. */
  readonly decompressedBytesMax: number;
}

export interface Messages {
  readonly kind: "messages";
  readonly chunks: readonly Buffer[];
  readonly bytes: number;
  /** How many records were converted. */
  readonly converted: number;
  /** The offset after the last batch processed. */
  readonly nextOffset: number;
  /** The output ended early, at the limit on decompressed bytes. */
  readonly overLimit?: true;
}

/** Uncompressed size at which a wrapper is closed, which bounds the memory for building one. */
const WRAPPED_BYTES_MAX = 1024 * 1024;

/**
 * Converts produced v0 or v1 messages into one v2 batch, with `codec` or else their own. Offsets are reassigned,
 * because some clients send incorrect inner offsets. A truncated last message is ignored.
 * Source: LogValidator.validateMessagesAndAssignOffsets, Log.analyzeAndValidateRecords.
 */
export function upConvert(
  records: Buffer,
  limits: ConversionLimits & { readonly messageBytesMax?: number },
  codec?: number,
  level?: number,
): { readonly kind: "batch"; readonly batch: Buffer } | NoBatch | Refusal {
  const size = wholeBatchSize(records, 0, records.length);
  if (size === 0) return { kind: "empty" };
  const outer = checkMessages(records, limits.messageBytesMax ?? limits.bytesMax);
  if (outer.kind === "refused") return outer;
  const builder = new BatchBuilder(codec ?? outer.codec, codec === undefined ? undefined : level);
  let messages = records.subarray(0, outer.size);
  if (outer.codec !== Codec.none) {
    const decompressed = decompressWrapper(messages, outer.codec, limits.decompressedBytesMax);
    if (!Buffer.isBuffer(decompressed)) return decompressed;
    messages = decompressed;
  }
  const problem = addMessages(builder, messages, { magic: outer.magic, wrapped: outer.codec !== Codec.none });
  if (problem !== undefined) return problem;
  if (builder.uncompressedBytes > limits.decompressedBytesMax) return tooLargeDecompressed(limits.decompressedBytesMax);
  const batch = builder.finish();
  return batch.length > limits.bytesMax
    ? tooLarge(`The messages convert to a batch of ${batch.length} bytes`, limits.bytesMax)
    : { kind: "batch", batch };
}

interface Outer {
  readonly kind: "messages";
  readonly magic: number;
  /** The single wrapper's codec, or none. */
  readonly codec: number;
  /** Total size of the complete messages. */
  readonly size: number;
}

/** Runs the checks that need no decompression. */
function checkMessages(records: Buffer, messageBytesMax: number): Outer | Refusal {
  let magic = -1;
  let codec: number = Codec.none;
  let count = 0;
  let at = 0;
  for (;;) {
    const size = wholeBatchSize(records, at, records.length);
    if (size === 0)
      return codec !== Codec.none && count > 1
        ? invalid("A compressed message must be the only one in its message set.")
        : { kind: "messages", magic, codec, size: at };
    if (size < 0) return corrupt("A message has an invalid size or magic byte.");
    if (size > messageBytesMax) return tooLarge(`A message has ${size} bytes`, messageBytesMax);
    if (!isBatchChecksumValid(records, at, size)) return corrupt("A message has an invalid checksum.");
    if (count === 0) magic = batchMagic(records, at);
    if (batchMagic(records, at) !== magic)
      return invalid(`A message of format ${batchMagic(records, at)} follows one of format ${magic}.`);
    if (batchCodec(records, at) > Codec.lz4)
      return invalid(`A message of format ${magic} cannot use codec ${batchCodec(records, at)}.`);
    if (magic === 1 && batchTimestampType(records, at) === "LogAppendTime") {
      return refused(ErrorCode.INVALID_TIMESTAMP, "A producer must not set the timestamp type to LogAppendTime.");
    }
    if (batchCodec(records, at) !== Codec.none) codec = batchCodec(records, at);
    count++;
    at += size;
  }
}

function decompressWrapper(wrapper: Buffer, codec: number, bytesMax: number): Buffer | Refusal {
  const fields = new LegacyFields();
  if (!fields.read(wrapper, 0, wrapper.length) || fields.valueLength < 0)
    return invalid("A compressed message contains no inner messages.");
  const decompressed = decompress(codec, wrapper.subarray(fields.valueAt, fields.valueAt + fields.valueLength), {
    magic: batchMagic(wrapper, 0),
    bytesMax,
  });
  if (decompressed === "too large") return tooLargeDecompressed(bytesMax);
  return decompressed === "corrupt" ? corrupt(`A message cannot be decompressed with codec ${codec}.`) : decompressed;
}

/** Also validates inner messages, which `checkMessages` could not see. */
function addMessages(
  builder: BatchBuilder,
  messages: Buffer,
  { magic, wrapped }: { readonly magic: number; readonly wrapped: boolean },
): Refusal | undefined {
  const fields = new LegacyFields();
  for (let at = 0; ;) {
    const size = wholeBatchSize(messages, at, messages.length);
    if (size === 0)
      return builder.count === 0 ? invalid("A compressed message contains no inner messages.") : undefined;
    if (size < 0) return corrupt("An inner message has an invalid size or magic byte.");
    if (batchMagic(messages, at) !== magic)
      return invalid(
        `A compressed message of format ${magic} contains a message of format ${batchMagic(messages, at)}.`,
      );
    if (wrapped && batchCodec(messages, at) !== Codec.none) return invalid("Compressed messages cannot be nested.");
    if (wrapped && !isBatchChecksumValid(messages, at, size))
      return corrupt("An inner message has an invalid checksum.");
    if (!fields.read(messages, at, size)) return corrupt("A message's key or value is longer than the message.");
    const timestamp = batchMaxTimestamp(messages, at);
    builder.add(
      builder.count,
      timestamp,
      slice(messages, fields.keyAt, fields.keyLength),
      slice(messages, fields.valueAt, fields.valueLength),
    );
    at += size;
  }
}

function slice(bytes: Buffer, at: number, length: number): Buffer | null {
  return length < 0 ? null : bytes.subarray(at, at + length);
}

function corrupt(message: string): Refusal {
  return refused(ErrorCode.CORRUPT_MESSAGE, message);
}

function invalid(message: string): Refusal {
  return refused(ErrorCode.INVALID_RECORD, message);
}

export function tooLarge(what: string, bytesMax: number): Refusal {
  return refused(ErrorCode.MESSAGE_TOO_LARGE, `${what}; the limit is ${bytesMax} bytes.`);
}

/** Whether any batch has a format newer than `toMagic`. Each chunk must consist of complete batches. */
export function needsDownConversion(chunks: readonly Buffer[], toMagic: LegacyMagic): boolean {
  for (const chunk of chunks) {
    for (let at = 0; ;) {
      const size = wholeBatchSize(chunk, at, chunk.length);
      if (size <= 0) break;
      if (batchMagic(chunk, at) > toMagic) return true;
      at += size;
    }
  }
  return false;
}

/**
 * Converts stored batches to messages of format `magic`. Batches already in that format or an older one are passed
 * through. An uncompressed batch becomes one message per record, starting at `fetchOffset`, because old librdkafka does
 * not skip earlier offsets. A compressed batch becomes one wrapper, or several if it is large. Control batches and
 * headers are dropped, since these formats lack them. The output ends at a zstd or corrupt batch; if there is no output
 * by then, the error is returned.
 * Source: RecordsUtil.downConvert, MemoryRecordsBuilder.appendLegacyRecord.
 */
export function downConvert(
  chunks: readonly Buffer[],
  to: { readonly magic: LegacyMagic; readonly fetchOffset: number } & ConversionLimits,
): Messages | Refusal {
  const out = new MessageSet(to.bytesMax);
  const reader = new RecordReader();
  const state = { out, reader, decompressedBytesLeft: to.decompressedBytesMax };
  let nextOffset = to.fetchOffset;
  for (const chunk of chunks) {
    for (let at = 0; !out.full;) {
      const size = wholeBatchSize(chunk, at, chunk.length);
      if (size === 0) break;
      const problem =
        size < 0 ? unreadable("a batch has an invalid size or magic byte") : convertBatch(chunk, at, size, to, state);
      if (problem?.overLimit === true && nextOffset > to.fetchOffset)
        return { ...out.finish(nextOffset), overLimit: true };
      if (problem !== undefined) return out.bytes === 0 ? problem : out.finish(nextOffset);
      nextOffset = batchLastOffset(chunk, at) + 1;
      at += size;
    }
  }
  return out.finish(nextOffset);
}

interface ConversionState {
  readonly out: MessageSet;
  readonly reader: RecordReader;
  decompressedBytesLeft: number;
}

function convertBatch(
  chunk: Buffer,
  at: number,
  size: number,
  to: { readonly magic: LegacyMagic; readonly fetchOffset: number } & ConversionLimits,
  state: ConversionState,
): Refusal | undefined {
  const { out, reader } = state;
  if (batchIsControl(chunk, at)) return undefined;
  if (batchMagic(chunk, at) <= to.magic) {
    out.keep(chunk.subarray(at, at + size));
    return undefined;
  }
  const codec = batchCodec(chunk, at);
  if (codec === Codec.zstd)
    return refused(ErrorCode.UNSUPPORTED_COMPRESSION_TYPE, "Consumers of this version cannot read zstd.");
  // Converted messages get new checksums, which would hide existing corruption.
  if (!isBatchChecksumValid(chunk, at, size)) return unreadable("a batch has an invalid checksum");
  reader.open(chunk, at, size, state.decompressedBytesLeft);
  if (reader.problem?.kind === "too large") return { ...unreadable(reader.problem.message), overLimit: true };
  state.decompressedBytesLeft -= reader.decompressedBytes;
  const appendTime = batchTimestampType(chunk, at) === "LogAppendTime";
  const keep = ({ lastOffset, maxTimestamp, messages }: Wrapper): void => {
    // If compaction removed the batch's last records, nothing may be left at or after the fetch offset.
    if (lastOffset < to.fetchOffset) return;
    const timestamp = appendTime ? batchMaxTimestamp(chunk, at) : maxTimestamp;
    out.keep(
      legacyMessage({
        magic: to.magic,
        offset: lastOffset,
        codec,
        timestamp,
        appendTime,
        key: null,
        value: compress(codec, messages.bytes, to.magic),
      }),
    );
  };
  let wrapper = codec === Codec.none ? undefined : new Wrapper(to.magic);
  // Convert all of a compressed batch regardless of the limit: resuming in the middle would decompress it again.
  while ((wrapper !== undefined || !out.full) && reader.next()) {
    const message = {
      magic: to.magic,
      offset: reader.offset,
      codec: Codec.none,
      timestamp: reader.timestamp,
      appendTime,
      key: reader.key(),
      value: reader.value(),
    };
    if (message.offset >= to.fetchOffset) out.converted++;
    if (wrapper !== undefined) wrapper.add(message);
    else if (message.offset >= to.fetchOffset) out.add(message);
    if (wrapper !== undefined && wrapper.messages.length >= WRAPPED_BYTES_MAX) {
      keep(wrapper);
      wrapper = new Wrapper(to.magic);
    }
  }
  if (reader.problem !== undefined) return unreadable(reader.problem.message);
  if (wrapper === undefined) return undefined;
  keep(wrapper);
  return undefined;
}

function unreadable(what: string): Refusal {
  return corrupt(`The log contains unreadable data: ${what}.`);
}

/** A growable buffer of consecutive messages. */
class MessageBuffer {
  #buffer = Buffer.allocUnsafe(1024);
  length = 0;

  add(message: LegacyMessage): void {
    const end = this.length + legacyMessageBytes(message.magic, message.key, message.value);
    if (end > this.#buffer.length) {
      const larger = Buffer.allocUnsafe(Math.max(2 * this.#buffer.length, end));
      this.#buffer.copy(larger, 0, 0, this.length);
      this.#buffer = larger;
    }
    writeLegacyMessage(this.#buffer, this.length, message);
    this.length = end;
  }

  /** Nothing may be added afterwards. */
  get bytes(): Buffer {
    return this.#buffer.subarray(0, this.length);
  }
}

/** Collects a wrapper's inner messages. In format 1 their offsets are relative to the first. */
class Wrapper {
  lastOffset = -1;
  maxTimestamp: Long = NO_TIMESTAMP;
  readonly messages = new MessageBuffer();
  readonly #magic: LegacyMagic;
  #baseOffset: number | undefined;

  constructor(magic: LegacyMagic) {
    this.#magic = magic;
  }

  add(message: LegacyMessage): void {
    this.#baseOffset ??= this.#magic === 0 ? 0 : message.offset;
    this.lastOffset = message.offset;
    this.maxTimestamp = maxLong(this.maxTimestamp, message.timestamp);
    this.messages.add({ ...message, offset: message.offset - this.#baseOffset });
  }
}

/** The output. It is full once it reaches the limit, but always accepts the first message. */
class MessageSet {
  bytes = 0;
  converted = 0;
  readonly #bytesMax: number;
  readonly #chunks: Buffer[] = [];
  #plain: MessageBuffer | undefined;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get full(): boolean {
    return this.bytes > 0 && this.bytes >= this.#bytesMax;
  }

  add(message: LegacyMessage): void {
    const plain = (this.#plain ??= new MessageBuffer());
    const before = plain.length;
    plain.add(message);
    this.bytes += plain.length - before;
  }

  keep(bytes: Buffer): void {
    this.#flush();
    this.#chunks.push(bytes);
    this.bytes += bytes.length;
  }

  finish(nextOffset: number): Messages {
    this.#flush();
    return { kind: "messages", chunks: this.#chunks, bytes: this.bytes, converted: this.converted, nextOffset };
  }

  #flush(): void {
    if (this.#plain !== undefined) this.#chunks.push(this.#plain.bytes);
    this.#plain = undefined;
  }
}
