import type { File } from "../../../host/disk.ts";
import {
  BATCH_PREFIX_BYTES,
  batchBaseOffset,
  batchLeaderEpoch,
  declaredBatchSize,
  isBatchChecksumValid,
} from "../../records/batch.ts";
import { scanBatches } from "../segments/scan.ts";
import type { OffsetRange } from "./damage-file.ts";

const WINDOW_BYTES = 1024 * 1024;
const LENGTH_AT = 8;
const LENGTH_END = 12;
/** A batch is never longer than a request, and socket.request.max.bytes is 100 MiB by default. */
const BATCH_BYTES_MAX = 128 * 1024 * 1024;

/** A run of bytes in a segment file that is not a valid batch. */
export interface CorruptBytes {
  /** The position of the next valid batch, or the end of the file. */
  readonly end: number;
  /** The bytes start with a batch that was written in full, so an interrupted write does not explain them. */
  readonly complete: boolean;
  /** The bytes are that batch and nothing more. */
  readonly isOneBatch: boolean;
  /** The leader epoch in that batch's header, if the header is in place. */
  readonly leaderEpoch: number | undefined;
}

/** Measures the corrupt bytes at `start`. `offsets` is where the base offset of the next batch must lie. */
export async function measureCorruptBytes(
  file: File,
  start: number,
  fileBytes: number,
  offsets: OffsetRange,
): Promise<CorruptBytes> {
  const header = Buffer.alloc(BATCH_PREFIX_BYTES);
  if ((await file.read(header, start)) < header.length || header.every((byte) => byte === 0))
    return {
      end: await findBatch(file, start + 1, fileBytes, offsets),
      complete: false,
      isOneBatch: false,
      leaderEpoch: undefined,
    };
  const inPlace = batchBaseOffset(header, 0) === offsets.from;
  const leaderEpoch = inPlace && declaredBatchSize(header, 0, header.length) > 0 ? batchLeaderEpoch(header, 0) : -1;
  const found = (end: number, complete: boolean, isOneBatch = complete): CorruptBytes => ({
    end,
    complete,
    isOneBatch,
    leaderEpoch: leaderEpoch < 0 ? undefined : leaderEpoch,
  });
  const declaredEnd = start + LENGTH_END + header.readInt32BE(LENGTH_AT);
  const fits = declaredEnd >= start + BATCH_PREFIX_BYTES && declaredEnd <= fileBytes;
  if (fits && declaredEnd === fileBytes) return found(declaredEnd, true);
  const end = await findBatch(file, start + 1, fileBytes, offsets);
  // The checksum does not cover the length field, so it still matches if only that is wrong.
  if (await hasValidChecksum(file, start, end)) return found(end, true);
  // A record's value may itself contain a batch. Prefer the header's word that the bytes belong to this batch.
  if (fits && (await isBatchAt(file, declaredEnd, fileBytes))) return found(declaredEnd, true);
  if (inPlace && declaredEnd > fileBytes && declaredEnd - start <= BATCH_BYTES_MAX) return found(fileBytes, false);
  return found(end, fits && inPlace, false);
}

/** The position of the first valid batch from `start` on whose base offset is in range; `fileBytes` if none is. */
async function findBatch(file: File, start: number, fileBytes: number, offsets: OffsetRange): Promise<number> {
  const window = Buffer.allocUnsafe(Math.min(WINDOW_BYTES, Math.max(0, fileBytes - start)));
  const zeros = Buffer.alloc(window.length);
  for (let position = start; position + BATCH_PREFIX_BYTES <= fileBytes;) {
    const filled = await file.read(window, position);
    const starts = filled - BATCH_PREFIX_BYTES + 1;
    if (starts <= 0) break;
    // The unused part of a preallocated segment.
    const candidates = window.compare(zeros, 0, filled, 0, filled) === 0 ? 0 : starts;
    for (let at = 0; at < candidates; at++) {
      if (declaredBatchSize(window, at, filled) <= 0) continue;
      const baseOffset = batchBaseOffset(window, at);
      if (baseOffset >= offsets.from && baseOffset < offsets.to && (await isBatchAt(file, position + at, fileBytes)))
        return position + at;
    }
    position += starts;
  }
  return fileBytes;
}

async function isBatchAt(file: File, position: number, fileBytes: number): Promise<boolean> {
  let valid = false;
  const end = Math.min(fileBytes, position + BATCH_BYTES_MAX);
  await scanBatches(file, position, end, { bodies: "all", windowBytes: 0 }, (buffer, at, size) => {
    valid = isBatchChecksumValid(buffer, at, size);
    return true;
  });
  return valid;
}

async function hasValidChecksum(file: File, start: number, end: number): Promise<boolean> {
  if (end - start > BATCH_BYTES_MAX || end - start < BATCH_PREFIX_BYTES) return false;
  const bytes = Buffer.allocUnsafe(end - start);
  await file.read(bytes, start);
  bytes.writeInt32BE(bytes.length - LENGTH_END, LENGTH_AT);
  return declaredBatchSize(bytes, 0, bytes.length) > 0 && isBatchChecksumValid(bytes, 0, bytes.length);
}
