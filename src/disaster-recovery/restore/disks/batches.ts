import { closingMarker } from "../../backup/closing-marker.ts";
import { DECOMPRESSED_BYTES_MAX, readRecordFile } from "../../backup/format/record-files.ts";
import { requireReadable } from "../select/selected-records.ts";
import type { Host } from "../../../host/host.ts";
import { BatchBuilder } from "../../../kafka/records/batch-builder.ts";
import {
  batchBaseOffset,
  batchCodec,
  batchLastOffset,
  batchMaxTimestamp,
  batchTimestampType,
  declaredBatchSize,
  NO_TIMESTAMP,
} from "../../../kafka/records/batch.ts";
import { RecordReader } from "../../../kafka/records/record-reader.ts";
import type { Long } from "../../../lib/bytes/long.ts";
import type { SourceLog } from "./selection.ts";
import type { StepBody } from "./steps.ts";

/** The batches of a restored partition. The last one ends at the partition's end. Throws a DamagedFile. */
export async function* batchesOf(host: Host, partition: SourceLog): StepBody {
  const { directory, files, startOffset, endOffset } = partition;
  let reached = startOffset;
  let timestamp: Long = NO_TIMESTAMP;
  for (const [index, file] of files.entries()) {
    const fileEnd = files[index + 1]?.offset ?? Infinity;
    if (fileEnd <= startOffset || file.offset >= endOffset) continue;
    for await (const chunk of readRecordFile(host, directory, file)) {
      const selected = withinRange(chunk, partition);
      if (selected.length === 0) continue;
      const lastAt = lastBatchIn(selected);
      reached = batchLastOffset(selected, lastAt) + 1;
      timestamp = batchMaxTimestamp(selected, lastAt);
      yield selected;
    }
  }
  // With the timestamp of the batch before it, the marker expires with that one.
  if (reached < endOffset) yield closingMarker(endOffset - 1, timestamp);
}

function withinRange(chunk: Buffer, range: SourceLog): Buffer {
  const covers = (first: number, last: number): boolean => first >= range.startOffset && last < range.endOffset;
  if (covers(batchBaseOffset(chunk, 0), batchLastOffset(chunk, lastBatchIn(chunk)))) return chunk;
  const kept: Buffer[] = [];
  for (let at = 0, size = 0; at < chunk.length; at += size) {
    size = declaredBatchSize(chunk, at, chunk.length);
    const [first, last] = [batchBaseOffset(chunk, at), batchLastOffset(chunk, at)];
    if (last < range.startOffset || first >= range.endOffset) continue;
    const batch = chunk.subarray(at, at + size);
    kept.push(covers(first, last) ? batch : trimmed(batch, range));
  }
  return Buffer.concat(kept);
}

/** Empty if no record of the batch is in the range. */
function trimmed(batch: Buffer, { startOffset, endOffset }: SourceLog): Buffer {
  const baseOffset = Math.max(batchBaseOffset(batch, 0), startOffset);
  const builder = new BatchBuilder(batchCodec(batch, 0));
  const reader = new RecordReader();
  reader.open(batch, 0, batch.length, DECOMPRESSED_BYTES_MAX);
  while (reader.next()) {
    const { offset, timestamp, buffer, recordAt, recordEnd } = reader;
    if (offset >= startOffset && offset < endOffset)
      builder.addEncoded(offset - baseOffset, timestamp, buffer, recordAt, recordEnd);
  }
  requireReadable(reader, batch, 0);
  if (builder.count === 0) return Buffer.alloc(0);
  return builder.finish({ baseOffset, timestampType: batchTimestampType(batch, 0) });
}

function lastBatchIn(chunk: Buffer): number {
  for (let at = 0; ;) {
    const nextAt = at + declaredBatchSize(chunk, at, chunk.length);
    if (nextAt >= chunk.length) return at;
    at = nextAt;
  }
}
