import { longMax } from "../../lib/config/key.ts";
import type { Long } from "../../lib/bytes/long.ts";
import { isClosingLimit } from "../marks/standby.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import {
  BATCH_HEADER_BYTES,
  Codec,
  NO_PRODUCER_ID,
  NO_TIMESTAMP,
  batchBaseOffset,
  batchBaseSequence,
  isBatchChecksumValid,
  batchCodec,
  batchIsControl,
  batchLastOffset,
  batchLastOffsetDelta,
  batchMagic,
  batchProducerId,
  batchRecordCount,
  batchTimestampType,
  batchWithPayload,
  wholeBatchSize,
  type TimestampType,
} from "./batch.ts";
import { skipVarint } from "./batch-builder.ts";
import { DECOMPRESSED_BYTES_MAX, compress, decompress, freeDecompressed, isPortable } from "./compression.ts";
import { RecordCursor } from "./record-cursor.ts";

/** The rules for an appended batch, which depend on the topic's config and the batch's origin. */
export interface ProduceRules {
  /** Coordinators of this broker write control batches and batches without sequence numbers; clients may not. */
  readonly origin: "client" | "coordinator";
  readonly maxMessageBytes: number;
  /** The topic's message.format.version has no batches, so `maxMessageBytes` applies to each uncompressed record. */
  readonly hasOldFormat?: boolean;
  readonly compacted: boolean;
  readonly timestampType: TimestampType;
  readonly timestampBeforeMaxMs: number;
  readonly timestampAfterMaxMs: number;
  /** The codec to store batches with. Without one, they keep the producer's. */
  readonly codec?: number | undefined;
  /** The compression level for `codec`. */
  readonly level?: number;
  /** Applies to the records of compressed batches. */
  readonly decompressedRecordBytesMax?: number;
}

/** A response lists at most this many rejected records. */
export const RECORD_ERRORS_MAX = 1000;

/** One rejected record: an entry of `record_errors` in Produce v8 and later. */
export interface RecordError {
  readonly batchIndex: number;
  readonly message: string;
}

export interface Refusal {
  readonly kind: "refused";
  readonly error: ErrorCode;
  readonly message: string;
  readonly recordErrors?: readonly RecordError[];
  /** The only reason is the limit on decompressed bytes. */
  readonly overLimit?: true;
}

export interface ValidBatch {
  readonly kind: "batch";
  /** The batch to store, if it differs from the produced one in format or codec. */
  readonly rewritten?: Buffer;
  /** `rewritten` holds several batches, which have no producer id. */
  readonly isSplit?: true;
  /** The size of the batch to store. A truncated batch may follow it in the produced records, and must be ignored. */
  readonly size: number;
  readonly recordCount: number;
  /** Computed from the records, regardless of the header; -1 if none has a timestamp. */
  readonly maxTimestamp: Long;
}

/** There is no complete batch, so there is nothing to append. This is not an error. */
export interface NoBatch {
  readonly kind: "empty";
}

export type Validated = ValidBatch | NoBatch | Refusal;

export function refused(error: ErrorCode, message: string, recordErrors?: readonly RecordError[]): Refusal {
  return recordErrors === undefined
    ? { kind: "refused", error, message }
    : { kind: "refused", error, message, recordErrors };
}

export function tooLargeDecompressed(bytesMax: number): Refusal {
  const message = `The records take more than ${bytesMax} bytes when decompressed. Send smaller batches.`;
  return { ...refused(ErrorCode.MESSAGE_TOO_LARGE, message), overLimit: true };
}

/**
 * Checks the format that a Produce version allows: exactly one v2 batch from v3 on, and zstd only from v7 on. Returns
 * undefined if the records are valid. Source: ProduceRequest.validateRecords.
 */
export function checkProduceFormat(records: Buffer, apiVersion: number): Refusal | undefined {
  if (apiVersion < 3) return undefined;
  const size = wholeBatchSize(records, 0, records.length);
  if (size < 0) return corruptHeader();
  if (size === 0)
    return refused(ErrorCode.INVALID_RECORD, `A produce request of version ${apiVersion} must contain a record batch.`);
  if (batchMagic(records, 0) !== 2) {
    return refused(
      ErrorCode.INVALID_RECORD,
      `A produce request of version ${apiVersion} must contain batches of format 2, not ${batchMagic(records, 0)}.`,
    );
  }
  if (apiVersion < 7 && batchCodec(records, 0) === Codec.zstd) {
    return refused(
      ErrorCode.UNSUPPORTED_COMPRESSION_TYPE,
      `A produce request of version ${apiVersion} must not use zstd.`,
    );
  }
  return wholeBatchSize(records, size, records.length) === 0
    ? undefined
    : refused(
        ErrorCode.INVALID_RECORD,
        `A produce request of version ${apiVersion} must contain exactly one record batch per partition.`,
      );
}

function corruptHeader(): Refusal {
  return refused(ErrorCode.CORRUPT_MESSAGE, "A record batch has an invalid size or magic byte.");
}

/**
 * Validates batches fetched from the leader: checksums must match and offsets must increase. The first `size` bytes are
 * complete batches to append; a truncated one may follow. `lastOffset` is -1 if there is no complete batch. Source:
 * Log.analyzeAndValidateRecords, for followers.
 */
export function checkReplicated(
  records: Buffer,
): { readonly kind: "batches"; readonly size: number; readonly lastOffset: number } | Refusal {
  let lastOffset = -1;
  for (let at = 0; ;) {
    const size = wholeBatchSize(records, at, records.length);
    if (size === 0) return { kind: "batches", size: at, lastOffset };
    if (size < 0) return corruptHeader();
    if (!isBatchChecksumValid(records, at, size))
      return refused(ErrorCode.CORRUPT_MESSAGE, "A record batch has an invalid checksum.");
    const next = batchLastOffset(records, at);
    if (
      batchBaseOffset(records, at) <= lastOffset ||
      next < batchBaseOffset(records, at) ||
      !Number.isSafeInteger(next)
    ) {
      return refused(
        ErrorCode.CORRUPT_MESSAGE,
        `A batch with offsets ${batchBaseOffset(records, at)} to ${next} is out of order after offset ${lastOffset}.`,
      );
    }
    lastOffset = next;
    at += size;
  }
}

/**
 * Validates every record of a produced batch, and recompresses the batch if the rules name another codec. Does not
 * modify `records`.
 * One rule is stricter than in 2.7.1: offset deltas must count up from 0 in every batch (later versions require this of
 * compressed batches), because a reader would otherwise see duplicate or out-of-order offsets.
 * v0 and v1 messages are rejected; they must be up-converted first.
 * Source: Log.analyzeAndValidateRecords and LogValidator.
 */
export function validateRecords(
  records: Buffer,
  rules: ProduceRules,
  wallMs: number,
  decompressedBytesMax = DECOMPRESSED_BYTES_MAX,
): Validated {
  const size = wholeBatchSize(records, 0, records.length);
  if (size === 0) return { kind: "empty" };
  if (size < 0) return corruptHeader();
  const intact = checkIntact(records, rules);
  if (intact !== undefined) return intact;
  if (batchMagic(records, 0) < 2) {
    return refused(
      ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT,
      `Messages of format ${batchMagic(records, 0)} are not accepted; write format 2.`,
    );
  }
  if (wholeBatchSize(records, size, records.length) !== 0)
    return refused(ErrorCode.INVALID_RECORD, "There is more than one record batch.");
  const header = checkHeader(records, rules);
  if (header !== undefined) return header;

  const codec = batchCodec(records, 0);
  if (codec === Codec.none && storedCodecOf(records, rules) === Codec.none) {
    const record = new RecordCursor();
    record.open(records, 0, size);
    return checkRecords(records, size, record, rules, wallMs);
  }
  const payload = records.subarray(BATCH_HEADER_BYTES, size);
  const section = decompress(codec, payload, { magic: 2, bytesMax: decompressedBytesMax });
  if (section === "too large") return tooLargeDecompressed(decompressedBytesMax);
  if (section === "corrupt" || !isPortable(codec, payload))
    return refused(ErrorCode.INVALID_RECORD, `The batch cannot be decompressed with codec ${codec}.`);
  const validated = validateSection(records, size, section, rules, wallMs);
  freeDecompressed(codec, section);
  return validated;
}

function storedCodecOf(batch: Buffer, rules: ProduceRules): number {
  const codec = batchCodec(batch, 0);
  // Control batches are never compressed.
  return batchIsControl(batch, 0) ? codec : (rules.codec ?? codec);
}

/** Checks a batch's decompressed records, and recompresses them if needed. The result holds no view of `section`. */
function validateSection(
  records: Buffer,
  size: number,
  section: Buffer,
  rules: ProduceRules,
  wallMs: number,
): Validated {
  const codec = batchCodec(records, 0);
  const storedCodec = storedCodecOf(records, rules);
  const record = new RecordCursor();
  record.openSection(records, 0, section, 0, section.length);
  const valid = checkRecords(records, size, record, rules, wallMs);
  if (valid.kind === "refused") return valid;
  const oversized = codec === Codec.none ? undefined : checkRecordSizes(records, section, rules);
  if (oversized !== undefined || storedCodec === codec) return oversized ?? valid;
  const rewrittenPayload = compress(storedCodec, section, 2, rules.level);
  const rewrittenSize = BATCH_HEADER_BYTES + rewrittenPayload.length;
  if (rewrittenSize > rules.maxMessageBytes) {
    return refused(
      ErrorCode.MESSAGE_TOO_LARGE,
      `With the topic's compression.type the batch has ${rewrittenSize} bytes, ` +
        `which is more than max.message.bytes, ${rules.maxMessageBytes}.`,
    );
  }
  return { ...valid, size: rewrittenSize, rewritten: batchWithPayload(records, storedCodec, rewrittenPayload) };
}

/** Checks the size, checksum and base offset of every batch. */
function checkIntact(records: Buffer, rules: ProduceRules): Refusal | undefined {
  for (let at = 0; ;) {
    const size = wholeBatchSize(records, at, records.length);
    if (size === 0) return undefined;
    if (size < 0) return corruptHeader();
    if (rules.origin === "client" && batchMagic(records, at) === 2 && batchBaseOffset(records, at) !== 0) {
      return refused(
        ErrorCode.INVALID_RECORD,
        `The base offset of a produced batch must be 0, not ${batchBaseOffset(records, at)}.`,
      );
    }
    const isClosed = isClosingLimit(rules.maxMessageBytes);
    if (isClosed && rules.origin === "client") {
      return refused(
        ErrorCode.POLICY_VIOLATION,
        "The topic has moved to another cluster. Write there, or run odradek standby reopen.",
      );
    }
    // A transaction whose writes a closed topic has refused still needs its marker.
    if (size > rules.maxMessageBytes && !isClosed) {
      return refused(
        ErrorCode.MESSAGE_TOO_LARGE,
        `A batch of ${size} bytes is larger than max.message.bytes, ${rules.maxMessageBytes}.`,
      );
    }
    if (!isBatchChecksumValid(records, at, size)) {
      return refused(ErrorCode.CORRUPT_MESSAGE, "A record batch has an invalid checksum.");
    }
    at += size;
  }
}

/** Source: LogValidator.validateRecord. */
function checkRecords(
  batch: Buffer,
  size: number,
  record: RecordCursor,
  rules: ProduceRules,
  wallMs: number,
): ValidBatch | Refusal {
  const isCreateTime = batchTimestampType(batch, 0) === "CreateTime";
  let errors: RecordError[] | undefined;
  let badTime = false;
  let maxTimestamp: Long = NO_TIMESTAMP;
  /** Neighbouring records usually have the same timestamp, which is then checked only once. */
  let acceptedDelta: Long | undefined;
  let count = 0;
  for (; record.next(); count++) {
    if (record.offsetDelta !== count) {
      return refused(
        ErrorCode.INVALID_RECORD,
        `Record ${count} of the batch has the unexpected offset delta ${record.offsetDelta}.`,
      );
    }
    const lacksKey = rules.compacted && record.keyLength < 0;
    if (!lacksKey && acceptedDelta !== undefined && record.timestampDelta === acceptedDelta) continue;
    const { timestamp } = record;
    if (lacksKey) {
      if ((errors ??= []).length < RECORD_ERRORS_MAX)
        errors.push({ batchIndex: count, message: "A record for a compacted topic must have a key." });
    } else if (!isCreateTime || !timestampAllowed(timestamp, rules, wallMs)) {
      badTime = true;
      if ((errors ??= []).length < RECORD_ERRORS_MAX) {
        const message = isCreateTime ? outOfRange(timestamp, rules, wallMs) : APPEND_TIME_REFUSED;
        errors.push({ batchIndex: count, message });
      }
    } else {
      acceptedDelta = record.timestampDelta;
      if (timestamp > maxTimestamp) maxTimestamp = timestamp;
    }
  }
  if (record.problem !== undefined)
    return refused(ErrorCode.INVALID_RECORD, `The batch cannot be read: ${record.problem}.`);
  return errors === undefined
    ? { kind: "batch", size, recordCount: count, maxTimestamp }
    : refuseRecords(errors, badTime);
}

/** For a batch whose records are valid. As in Kafka, a record's size does not include its length prefix. */
function checkRecordSizes(batch: Buffer, section: Buffer, rules: ProduceRules): Refusal | undefined {
  const { decompressedRecordBytesMax: bytesMax = Infinity } = rules;
  if (section.length <= bytesMax) return undefined;
  const record = new RecordCursor();
  record.openSection(batch, 0, section, 0, section.length);
  for (let index = 0, hasNext = record.next(); hasNext; index++) {
    const bodyAt = skipVarint(section, record.recordAt);
    hasNext = record.next();
    const size = (hasNext ? record.recordAt : section.length) - bodyAt;
    if (size > bytesMax)
      return refused(
        ErrorCode.INVALID_RECORD,
        `Record ${index} of the batch has ${size} bytes, which is more than max.decompressed.message.bytes, ${bytesMax}.`,
      );
  }
  return undefined;
}

/** The checks that need only the header. Source: LogValidator.validateBatch. */
function checkHeader(records: Buffer, rules: ProduceRules): Refusal | undefined {
  const codec = batchCodec(records, 0);
  if (codec > Codec.zstd) return refused(ErrorCode.INVALID_RECORD, `Unknown compression codec ${codec}.`);
  const count = batchRecordCount(records, 0);
  const producerId = batchProducerId(records, 0);
  if (!Number.isSafeInteger(producerId))
    return refused(
      ErrorCode.INVALID_RECORD,
      "The producer id is outside the supported range, up to 2^53 - 1. Use an id from InitProducerId.",
    );
  if (rules.origin !== "client") return undefined;
  if (count <= 0 || count !== batchLastOffsetDelta(records, 0) + 1) {
    return refused(
      ErrorCode.INVALID_RECORD,
      `The batch has an invalid record count: ${count}, with a last offset delta of ${batchLastOffsetDelta(records, 0)}.`,
    );
  }
  if (batchIsControl(records, 0)) return refused(ErrorCode.INVALID_RECORD, "Clients may not write control records.");
  if (producerId > NO_PRODUCER_ID && batchBaseSequence(records, 0) < 0) {
    return refused(
      ErrorCode.INVALID_RECORD,
      `Producer ${producerId} sent the invalid sequence number ${batchBaseSequence(records, 0)}.`,
    );
  }
  return undefined;
}

function timestampAllowed(timestamp: Long, rules: ProduceRules, wallMs: number): boolean {
  return (
    rules.timestampType === "LogAppendTime" ||
    timestamp === NO_TIMESTAMP ||
    ((rules.timestampBeforeMaxMs === longMax || wallMs - Number(timestamp) <= rules.timestampBeforeMaxMs) &&
      (rules.timestampAfterMaxMs === longMax || Number(timestamp) - wallMs <= rules.timestampAfterMaxMs))
  );
}

const APPEND_TIME_REFUSED = "A producer must not set the timestamp type to LogAppendTime.";

function outOfRange(timestamp: Long, rules: ProduceRules, wallMs: number): string {
  return (
    `The timestamp ${timestamp} is outside the allowed range ` +
    `${wallMs - rules.timestampBeforeMaxMs} to ${wallMs + rules.timestampAfterMaxMs}.`
  );
}

function refuseRecords(errors: readonly RecordError[], badTime: boolean): Refusal {
  return badTime
    ? refused(ErrorCode.INVALID_TIMESTAMP, "Some records have invalid timestamps; see the record errors.", errors)
    : refused(ErrorCode.INVALID_RECORD, "Some records are invalid; see the record errors.", errors);
}
