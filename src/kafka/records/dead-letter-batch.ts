import { assert } from "../../lib/assert.ts";
import { DeadLetterHeader, DeadLetterMessage, type DropCause } from "../protocol/dead-letters.ts";
import { BatchBuilder, type HeaderToWrite } from "./batch-builder.ts";
import { BATCH_HEADER_BYTES, batchLastOffset, Codec, wholeBatchSize } from "./batch.ts";
import { RecordReader } from "./record-reader.ts";

/** Only a batch of one letter is larger. */
const BATCH_BYTES_TARGET = 1024 * 1024;
/** The most that lengths, attributes and deltas add to a letter. */
const LETTER_OVERHEAD_BYTES = 40;

export interface DeadLetter {
  readonly offset: number;
  readonly deliveries: number;
  readonly cause: DropCause;
}

export interface DeadLetterInput {
  readonly groupId: string;
  readonly topic: string;
  readonly partition: number;
  /** At least one, by ascending offset. */
  readonly letters: readonly DeadLetter[];
  /** Whole batches of the log, from the first letter on. Without any, no record is copied. */
  readonly chunks: readonly Buffer[];
  /** A batch may still hold deleted records, which must not be copied. */
  readonly logStartOffset: number;
  /** The largest batch that the dead-letter topic takes. */
  readonly bytesMax: number;
  /** Whether the topic refuses a batch for one letter without a key. */
  readonly needsKeys: boolean;
  readonly wallMs: number;
}

export interface DeadLetterBatch {
  readonly kind: "letters";
  readonly batch: Buffer;
  /** The batch has this many of the first letters. */
  readonly count: number;
  /** How many of them have their record's key and value. */
  readonly copies: number;
  readonly overLimit?: true;
}

interface Content {
  readonly key: Buffer | null;
  readonly value: Buffer | null;
}

/** A record that is gone, unreadable or too large gets a letter with headers only, as in Kafka 4.4. */
export function buildDeadLetters(input: DeadLetterInput, decompressedBytesMax: number): DeadLetterBatch {
  const { letters, chunks, bytesMax, wallMs } = input;
  const builder = new BatchBuilder(Codec.none);
  const originals = new Originals(chunks, decompressedBytesMax);
  let copies = 0;
  let batchHasKeys: boolean | undefined;
  for (const letter of letters) {
    const mayCopy = chunks.length > 0 && letter.offset >= input.logStartOffset;
    const found = mayCopy ? originals.find(letter.offset) : undefined;
    if (found === "not read" && builder.count > 0) break;
    const headers = headersOf(input, letter);
    const content = typeof found === "object" && bytesAlone(headers, found) <= bytesMax ? found : undefined;
    const fits = builder.uncompressedBytes + bytesAlone(headers, content) <= Math.min(bytesMax, BATCH_BYTES_TARGET);
    if (!fits && builder.count > 0) break;
    const hasKey = content !== undefined && content.key !== null;
    batchHasKeys ??= hasKey;
    if (input.needsKeys && hasKey !== batchHasKeys) break;
    builder.add(builder.count, wallMs, content?.key ?? null, content?.value ?? null, headers);
    if (content !== undefined) copies++;
  }
  const { count } = builder;
  return { kind: "letters", batch: builder.finish(), count, copies, ...(originals.isOverLimit && { overLimit: true }) };
}

function headersOf({ groupId, topic, partition }: DeadLetterInput, letter: DeadLetter): HeaderToWrite[] {
  return [
    header(DeadLetterHeader.topic, topic),
    header(DeadLetterHeader.partition, partition),
    header(DeadLetterHeader.offset, letter.offset),
    header(DeadLetterHeader.group, groupId),
    header(DeadLetterHeader.deliveryCount, letter.deliveries),
    header(DeadLetterHeader.message, DeadLetterMessage[letter.cause]),
  ];
}

function header(key: string, value: string | number): HeaderToWrite {
  return { key, value: Buffer.from(String(value)) };
}

/** An upper bound for a batch with only this letter. */
function bytesAlone(headers: readonly HeaderToWrite[], content: Content | undefined): number {
  const headerBytes = headers.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0);
  const contentBytes = (content?.key?.length ?? 0) + (content?.value?.length ?? 0);
  return BATCH_HEADER_BYTES + LETTER_OVERHEAD_BYTES + headerBytes + contentBytes;
}

/** Finds records by ascending offset, and decompresses only the batches that have one of them. */
class Originals {
  isOverLimit = false;
  readonly #reader = new RecordReader();
  readonly #batches: Iterator<Buffer, undefined>;
  #decompressedBytesLeft: number;
  /** Of the open batch. */
  #lastOffset = -1;
  #hasRecord = false;

  constructor(chunks: readonly Buffer[], decompressedBytesMax: number) {
    this.#batches = batchesOf(chunks);
    this.#decompressedBytesLeft = decompressedBytesMax;
  }

  /** Undefined if the log has no readable record at this offset. */
  find(offset: number): Content | "not read" | undefined {
    const reader = this.#reader;
    if (offset > this.#lastOffset && !this.#openBatchOf(offset)) return "not read";
    while (this.#hasRecord && reader.offset < offset) this.#hasRecord = reader.next();
    return this.#hasRecord && reader.offset === offset ? { key: reader.key(), value: reader.value() } : undefined;
  }

  #openBatchOf(offset: number): boolean {
    const reader = this.#reader;
    let batch = this.#batches.next().value;
    while (batch !== undefined && batchLastOffset(batch, 0) < offset) batch = this.#batches.next().value;
    if (batch === undefined || this.#decompressedBytesLeft <= 0) return false;
    reader.open(batch, 0, batch.length, this.#decompressedBytesLeft);
    if (reader.problem?.kind === "too large") {
      this.isOverLimit = true;
      // The next call begins with this batch, and has the whole limit for it.
      if (this.#lastOffset >= 0) return false;
    }
    this.#decompressedBytesLeft -= reader.decompressedBytes;
    this.#lastOffset = batchLastOffset(batch, 0);
    this.#hasRecord = reader.next();
    return true;
  }
}

function* batchesOf(chunks: readonly Buffer[]): Generator<Buffer, undefined> {
  for (const chunk of chunks) {
    for (let start = 0; start < chunk.length;) {
      const end = start + wholeBatchSize(chunk, start, chunk.length);
      assert(end > start, "a read of the log must consist of whole batches");
      yield chunk.subarray(start, end);
      start = end;
    }
  }
  return undefined;
}
