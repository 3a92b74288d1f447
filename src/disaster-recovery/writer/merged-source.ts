import { DECOMPRESSED_BYTES_MAX, requireReadable } from "../backup/format/record-files.ts";
import type { Host } from "../../host/host.ts";
import { BatchBuilder } from "../../kafka/records/batch-builder.ts";
import {
  batchBaseOffset,
  batchCodec,
  batchFirstTimestamp,
  batchLastOffset,
  batchRecordCount,
  batchTimestampType,
  Codec,
  declaredBatchSize,
} from "../../kafka/records/batch.ts";
import { RecordReader } from "../../kafka/records/record-reader.ts";
import type { BatchSource } from "./sources.ts";

const TINY_BYTES_MAX = 1024;
/** The Java producer's default for a batch. */
const MERGED_BYTES = 16 * 1024;
const OFFSET_DELTA_MAX = 0x7fff_ffff;

/** Merges tiny uncompressed batches, because a broker spends more on each of those than on its records. */
export function mergedSource({ buffers }: Host, source: BatchSource): BatchSource {
  return {
    get bytesLeft(): number {
      return source.bytesLeft;
    },
    async read(from, bytesMax) {
      const batches = await source.read(from, bytesMax);
      const merged = batches && batches.length >= MERGED_BYTES ? mergeTiny(batches) : undefined;
      if (batches !== undefined && merged !== undefined) buffers.release(batches);
      return merged ?? batches;
    },
  };
}

/** Undefined if most of the bytes are in other batches, which are not worth copying. */
export function mergeTiny(batches: Buffer): Buffer | undefined {
  let tinyBytes = 0;
  for (let at = 0, size = 0; at < batches.length && 2 * tinyBytes < batches.length; at += size) {
    size = declaredBatchSize(batches, at, batches.length);
    if (isTiny(batches, at, size)) tinyBytes += size;
  }
  if (2 * tinyBytes < batches.length) return undefined;

  const parts: Buffer[] = [];
  const reader = new RecordReader();
  let open: { readonly builder: BatchBuilder; readonly baseOffset: number } | undefined;
  const close = (): void => {
    if (open !== undefined) parts.push(open.builder.finish({ baseOffset: open.baseOffset }));
    open = undefined;
  };
  for (let at = 0, size = 0; at < batches.length; at += size) {
    size = declaredBatchSize(batches, at, batches.length);
    if (!isTiny(batches, at, size)) {
      close();
      parts.push(batches.subarray(at, at + size));
      continue;
    }
    if (open !== undefined && batchLastOffset(batches, at) - open.baseOffset > OFFSET_DELTA_MAX) close();
    const { builder, baseOffset } = (open ??= {
      builder: new BatchBuilder(Codec.none, undefined, MERGED_BYTES + 2 * TINY_BYTES_MAX),
      baseOffset: batchBaseOffset(batches, at),
    });
    reader.open(batches, at, size, DECOMPRESSED_BYTES_MAX);
    while (reader.next())
      builder.addEncoded(
        reader.offset - baseOffset,
        reader.timestamp,
        reader.buffer,
        reader.recordAt,
        reader.recordEnd,
      );
    requireReadable(reader, batches, at);
    if (builder.uncompressedBytes >= MERGED_BYTES) close();
  }
  close();
  return Buffer.concat(parts);
}

/** The broker's time belongs to a whole batch. A batch without a time must not age with another one. */
function isTiny(batches: Buffer, at: number, size: number): boolean {
  if (size > TINY_BYTES_MAX || batchCodec(batches, at) !== Codec.none || batchRecordCount(batches, at) === 0)
    return false;
  return batchTimestampType(batches, at) === "CreateTime" && batchFirstTimestamp(batches, at) >= 0;
}
