import {
  BATCH_HEADER_BYTES,
  Codec,
  NO_PRODUCER_ID,
  batchCodec,
  batchLastOffset,
  batchMagic,
  batchProducerId,
  setBatchOffsetAndEpoch,
  setBatchTimestamp,
  wholeBatchSize,
} from "./batch.ts";
import { BatchBuilder } from "./batch-builder.ts";
import { tooLarge, upConvert } from "./conversion.ts";
import { legacyMessageBytes } from "./legacy.ts";
import { RecordCursor } from "./record-cursor.ts";
import { validateRecords, type ProduceRules, type Validated, type ValidBatch } from "./validate.ts";

/** In another batch, a record's timestamp delta and its length may take more bytes. */
const RECORD_GROWTH_BYTES_MAX = 10;

/**
 * Validates produced records of any format, and rewrites them if their format or codec is not the one to store.
 * Source: Log.append, where each uncompressed message of formats 0 and 1 counts as a batch.
 */
export function validateProduced(
  records: Buffer,
  rules: ProduceRules,
  wallMs: number,
  decompressedBytesMax: number,
): Validated {
  const size = wholeBatchSize(records, 0, records.length);
  if (size <= 0) return validateRecords(records, rules, wallMs, decompressedBytesMax);
  const limitsEach = rules.hasOldFormat === true && isLimitedByMessage(records, size, rules);
  const batchRules = limitsEach ? { ...rules, maxMessageBytes: Infinity } : rules;
  const valid =
    batchMagic(records, 0) >= 2
      ? validateRecords(records, batchRules, wallMs, decompressedBytesMax)
      : validateMessages(records, batchRules, wallMs, { messageBytesMax: rules.maxMessageBytes, decompressedBytesMax });
  if (valid.kind !== "batch" || valid.rewritten === undefined || valid.size <= rules.maxMessageBytes) return valid;
  // A wrapper was within the limit, and has only grown through our conversion.
  if (batchCodec(valid.rewritten, 0) !== Codec.none) return valid;
  return split(valid, valid.rewritten, rules.maxMessageBytes);
}

/** Whether Apache Kafka would store these records as they are, or as single messages, in a topic with an old format. */
function isLimitedByMessage(records: Buffer, size: number, { codec, maxMessageBytes }: ProduceRules): boolean {
  if (size > maxMessageBytes) return false;
  if (batchMagic(records, 0) >= 2) return codec === Codec.none && batchProducerId(records, 0) === NO_PRODUCER_ID;
  return codec === undefined || codec === Codec.none || codec === batchCodec(records, 0);
}

function validateMessages(
  messages: Buffer,
  rules: ProduceRules,
  wallMs: number,
  limits: { readonly messageBytesMax: number; readonly decompressedBytesMax: number },
): Validated {
  const converted = upConvert(messages, { ...limits, bytesMax: rules.maxMessageBytes }, rules.codec, rules.level);
  if (converted.kind !== "batch") return converted;
  const valid = validateRecords(converted.batch, rules, wallMs, limits.decompressedBytesMax);
  return valid.kind === "batch" ? { ...valid, rewritten: converted.batch } : valid;
}

/** Splits an uncompressed batch. Only a batch of one record can exceed `bytesMax`, by its larger header. */
function split(valid: ValidBatch, batch: Buffer, bytesMax: number): Validated {
  const batches: Buffer[] = [];
  let builder = new BatchBuilder(Codec.none);
  const record = new RecordCursor();
  record.open(batch, 0, batch.length);
  while (record.next()) {
    const { recordAt, recordEnd } = record;
    const recordBytes = recordEnd - recordAt;
    // Record headers count only towards the first of these.
    const messageBytes = Math.max(recordBytes, legacyMessageBytes(0, record.key(), record.value()));
    if (messageBytes > bytesMax) return tooLarge(`A decompressed message has ${messageBytes} bytes`, bytesMax);
    const grownBytes = BATCH_HEADER_BYTES + builder.uncompressedBytes + recordBytes + RECORD_GROWTH_BYTES_MAX;
    if (builder.count > 0 && grownBytes > bytesMax) {
      batches.push(builder.finish());
      builder = new BatchBuilder(Codec.none);
    }
    builder.addEncoded(builder.count, record.timestamp, batch, recordAt, recordEnd);
  }
  const rewritten = Buffer.concat([...batches, builder.finish()]);
  return { ...valid, rewritten, size: rewritten.length, isSplit: true };
}

/** Gives split batches consecutive offsets, the epoch, and the time of the append if the topic uses that. */
export function stampSplitBatches(batches: Buffer, firstOffset: number, epoch: number, appendMs?: number): void {
  for (let at = 0, offset = firstOffset; at < batches.length;) {
    const size = wholeBatchSize(batches, at, batches.length);
    setBatchOffsetAndEpoch(batches, at, offset, epoch);
    if (appendMs !== undefined) setBatchTimestamp(batches, at, size, "LogAppendTime", appendMs);
    offset = batchLastOffset(batches, at) + 1;
    at += size;
  }
}
