import { longMax } from "../../lib/config/key.ts";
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
  batchFirstTimestamp,
  batchIsControl,
  batchLastOffset,
  batchLastOffsetDelta,
  batchMagic,
  batchMaxTimestamp,
  batchProducerId,
  batchRecordCount,
  batchTimestampType,
  wholeBatchSize,
  type TimestampType,
} from "./batch.ts";
import { DECOMPRESSED_BYTES_MAX } from "./compression.ts";
import { RecordCursor } from "./record-cursor.ts";
import { RecordReader } from "./record-reader.ts";

/** The rules for an appended batch, which depend on the topic's config and the batch's origin. */
export interface ProduceRules {
  /** Coordinators of this broker write control batches and batches without sequence numbers; clients may not. */
  readonly origin: "client" | "coordinator";
  readonly maxMessageBytes: number;
  readonly compacted: boolean;
  readonly timestampType: TimestampType;
  readonly timestampDifferenceMaxMs: number;
}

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
}

export interface ValidBatch {
  readonly kind: "batch";
  /** The batch is records[0, size). A truncated batch after it must be ignored. */
  readonly size: number;
  readonly recordCount: number;
  /** Computed from the records, regardless of the header; -1 if none has a timestamp. */
  readonly maxTimestamp: number;
}

/** There is no complete batch, so there is nothing to append. This is not an error. */
export interface NoBatch {
  readonly kind: "empty";
}

export function refused(error: ErrorCode, message: string, recordErrors?: readonly RecordError[]): Refusal {
  return recordErrors === undefined
    ? { kind: "refused", error, message }
    : { kind: "refused", error, message, recordErrors };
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
 * Validates produced records. Uncompressed batches are checked record by record. For compressed batches the header is
 * trusted, whereas Apache decompresses them to verify counts, keys, offsets and timestamps.
 * One rule is stricter than in 2.7.1: the offset deltas of an uncompressed batch must count up from 0 (later versions
 * require this of compressed batches), because a reader would otherwise see duplicate or out-of-order offsets.
 * v0 and v1 messages are rejected; they must be up-converted first.
 * Source: Log.analyzeAndValidateRecords and LogValidator.
 */
export class RecordsValidator {
  readonly #cursor = new RecordCursor();

  validate(records: Buffer, rules: ProduceRules, wallMs: number): ValidBatch | NoBatch | Refusal {
    const size = wholeBatchSize(records, 0, records.length);
    if (size === 0) return { kind: "empty" };
    if (size < 0) return corruptHeader();
    const intact = this.#checkIntact(records, rules);
    if (intact !== undefined) return intact;
    if (batchMagic(records, 0) < 2) {
      return refused(
        ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT,
        `Messages of format ${batchMagic(records, 0)} are not accepted; write format 2.`,
      );
    }
    if (wholeBatchSize(records, size, records.length) !== 0) {
      return refused(ErrorCode.INVALID_RECORD, "There is more than one record batch.");
    }
    const header = checkHeader(records, rules);
    if (header !== undefined) return header;
    return batchCodec(records, 0) === Codec.none
      ? this.#validateRecords(records, size, rules, wallMs)
      : validateCompressedHeader(records, size, rules, wallMs);
  }

  /** Checks the size, checksum and base offset of every batch. */
  #checkIntact(records: Buffer, rules: ProduceRules): Refusal | undefined {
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
      if (size > rules.maxMessageBytes) {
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

  #validateRecords(records: Buffer, size: number, rules: ProduceRules, wallMs: number): ValidBatch | Refusal {
    const record = this.#cursor;
    record.open(records, 0, size);
    const isCreateTime = batchTimestampType(records, 0) === "CreateTime";
    let errors: RecordError[] | undefined;
    let badTime = false;
    let maxTimestamp = NO_TIMESTAMP;
    let count = 0;
    for (; record.next(); count++) {
      if (record.offsetDelta !== count) {
        return refused(
          ErrorCode.INVALID_RECORD,
          `Record ${count} of the batch has the unexpected offset delta ${record.offsetDelta}.`,
        );
      }
      if (rules.compacted && record.keyLength < 0) {
        (errors ??= []).push({ batchIndex: count, message: "A record for a compacted topic must have a key." });
      } else if (!isCreateTime || !timestampAllowed(record.timestamp, rules, wallMs)) {
        badTime = true;
        (errors ??= []).push({
          batchIndex: count,
          message: isCreateTime ? outOfRange(record.timestamp, rules, wallMs) : APPEND_TIME_REFUSED,
        });
      } else if (record.timestamp > maxTimestamp) {
        maxTimestamp = record.timestamp;
      }
    }
    if (record.problem !== undefined)
      return refused(ErrorCode.INVALID_RECORD, `The batch cannot be read: ${record.problem}.`);
    return errors === undefined
      ? { kind: "batch", size, recordCount: count, maxTimestamp }
      : refuseRecords(errors, badTime);
  }
}

/** The checks that need only the header. Source: LogValidator.validateBatch. */
function checkHeader(records: Buffer, rules: ProduceRules): Refusal | undefined {
  const codec = batchCodec(records, 0);
  if (codec > Codec.zstd) return refused(ErrorCode.INVALID_RECORD, `Unknown compression codec ${codec}.`);
  const count = batchRecordCount(records, 0);
  const producerId = batchProducerId(records, 0);
  if (!Number.isSafeInteger(producerId)) return refused(ErrorCode.INVALID_RECORD, "The producer id exceeds 2^53.");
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

function validateCompressedHeader(
  records: Buffer,
  size: number,
  rules: ProduceRules,
  wallMs: number,
): ValidBatch | Refusal {
  if (size === BATCH_HEADER_BYTES) return refused(ErrorCode.INVALID_RECORD, "The compressed batch has no payload.");
  const first = batchFirstTimestamp(records, 0);
  const headerMax = batchMaxTimestamp(records, 0);
  // Some clients omit the max timestamp. Their records would not raise the segment's, and retention would delete them
  // too early.
  const maxTimestamp = headerMax < first ? greatestTimestamp(records, size, first) : headerMax;
  if (batchTimestampType(records, 0) === "LogAppendTime")
    return refuseRecords([{ batchIndex: 0, message: APPEND_TIME_REFUSED }], true);
  for (const timestamp of [first, maxTimestamp]) {
    if (!timestampAllowed(timestamp, rules, wallMs))
      return refuseRecords([{ batchIndex: 0, message: outOfRange(timestamp, rules, wallMs) }], true);
  }
  return { kind: "batch", size, recordCount: batchRecordCount(records, 0), maxTimestamp };
}

/** Decompresses the batch to find its maximum timestamp. Returns `atLeast` if it cannot be decompressed. */
function greatestTimestamp(records: Buffer, size: number, atLeast: number): number {
  const reader = new RecordReader();
  let greatest = atLeast;
  reader.open(records, 0, size, DECOMPRESSED_BYTES_MAX);
  while (reader.next()) greatest = Math.max(greatest, reader.timestamp);
  return greatest;
}

function timestampAllowed(timestamp: number, rules: ProduceRules, wallMs: number): boolean {
  return (
    rules.timestampType === "LogAppendTime" ||
    timestamp === NO_TIMESTAMP ||
    rules.timestampDifferenceMaxMs === longMax ||
    Math.abs(timestamp - wallMs) <= rules.timestampDifferenceMaxMs
  );
}

const APPEND_TIME_REFUSED = "A producer must not set the timestamp type to LogAppendTime.";

function outOfRange(timestamp: number, rules: ProduceRules, wallMs: number): string {
  const difference = rules.timestampDifferenceMaxMs;
  return `The timestamp ${timestamp} is outside the allowed range ${wallMs - difference} to ${wallMs + difference}.`;
}

function refuseRecords(errors: readonly RecordError[], badTime: boolean): Refusal {
  return badTime
    ? refused(ErrorCode.INVALID_TIMESTAMP, "Some records have invalid timestamps; see the record errors.", errors)
    : refused(ErrorCode.INVALID_RECORD, "Some records are invalid; see the record errors.", errors);
}
