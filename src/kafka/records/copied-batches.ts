import { ErrorCode } from "../protocol/error-codes.ts";
import {
  batchBaseOffset,
  batchIsControl,
  batchIsTransactional,
  batchLastOffset,
  batchMagic,
  batchProducerId,
  declaredBatchSize,
  NO_PRODUCER_ID,
  NO_TIMESTAMP,
} from "./batch.ts";
import { DECOMPRESSED_BYTES_MAX } from "./compression.ts";
import { readEndTxnMarker } from "./control.ts";
import { RecordReader } from "./record-reader.ts";
import { checkReplicated, refused, tooLargeDecompressed, type Refusal, type Validated } from "./validate.ts";

/**
 * Validates every record of batches that a standby copies from another cluster. They keep their offsets, which may have
 * gaps. The topic's limits do not apply, because the source may have accepted the records under other ones.
 */
export function validateCopied(records: Buffer, decompressedBytesMax: number): Validated {
  const checked = checkReplicated(records);
  if (checked.kind === "refused") return checked;
  if (checked.size !== records.length) return invalid("The last batch is incomplete.");
  if (checked.size === 0) return { kind: "empty" };
  const reader = new RecordReader();
  // A lower limit bounds the time of the whole job. The highest one only bounds the memory for a batch.
  const totalBytesMax = decompressedBytesMax < DECOMPRESSED_BYTES_MAX ? decompressedBytesMax : Infinity;
  let [recordCount, totalBytes] = [0, 0];
  for (let at = 0, size = 0; at < records.length; at += size) {
    size = declaredBatchSize(records, at, records.length);
    if (!isPlainOrCommit(records, at, size))
      return invalid("A copied batch must have format 2, and be a commit marker or have no producer.");
    reader.open(records, at, size, decompressedBytesMax);
    totalBytes += reader.decompressedBytes;
    const lastOffset = batchLastOffset(records, at);
    for (let previous = batchBaseOffset(records, at) - 1; reader.next(); recordCount++) {
      const { offset } = reader;
      if (offset <= previous || offset > lastOffset) return invalid(`The record at offset ${offset} is out of order.`);
      previous = offset;
    }
    const { problem } = reader;
    if (problem?.kind === "too large" || totalBytes > totalBytesMax) return tooLargeDecompressed(decompressedBytesMax);
    if (problem !== undefined) return invalid(`The batch cannot be read: ${problem.message}.`);
  }
  return { kind: "batch", size: records.length, recordCount, maxTimestamp: NO_TIMESTAMP };
}

function isPlainOrCommit(records: Buffer, at: number, size: number): boolean {
  if (batchMagic(records, at) !== 2) return false;
  const producerId = batchProducerId(records, at);
  if (!batchIsControl(records, at)) return producerId === NO_PRODUCER_ID && !batchIsTransactional(records, at);
  return Number.isSafeInteger(producerId) && readEndTxnMarker(records, at, size)?.committed === true;
}

function invalid(message: string): Refusal {
  return refused(ErrorCode.INVALID_RECORD, message);
}
