import { DamagedFile, recordFilePath, type PartitionCopy, type RecordFile } from "../backup/format/manifest.ts";
import { batchesIn, readChunkAt } from "../backup/format/record-files.ts";
import { bytesIn } from "../backup/format/snapshots.ts";
import type { Host } from "../../host/host.ts";
import { batchLastOffset, declaredBatchSize } from "../../kafka/records/batch.ts";
import { extendCrc32c } from "../../kafka/records/crc.ts";
import { assert } from "../../lib/assert.ts";

/** Reads a partition's copy from any offset on, without reading what the cluster already has. */

export interface CopiedLog {
  readonly directory: string;
  readonly files: readonly RecordFile[];
}

/** A place between two batches. Those before it lie below `offset`, and no others do. */
export interface Position {
  readonly offset: number;
  /** The beginning of a file, up to the place. Undefined before the first file. */
  readonly prefix: Omit<RecordFile, "records"> | undefined;
}

export const START: Position = { offset: 0, prefix: undefined };

export function positionAtEnd({ next, files }: PartitionCopy): Position {
  return { offset: next, prefix: files.at(-1) };
}

/** The next batches below `end`, in a pooled buffer. Undefined if there are none. Throws a DamagedFile. */
export async function readOn(
  host: Host,
  log: CopiedLog,
  from: Position,
  end: number,
  bytesMax?: number,
): Promise<{ batches: Buffer; position: Position } | undefined> {
  assert(isListed(log, from), "a position is in one of the log's files");
  const index = fileIndex(log, from);
  const unfinished = from.prefix?.bytes === log.files[index]?.bytes ? undefined : from.prefix;
  const file = log.files[unfinished === undefined ? index + 1 : index];
  if (file === undefined || Math.max(from.offset, file.offset) >= end) return undefined;
  const { bytes, crc32c } = unfinished ?? { bytes: 0, crc32c: 0 };
  const path = recordFilePath(log.directory, file);
  const chunk = await readChunkAt(host, path, bytes, file.bytes, bytesMax);
  const isLastChunk = bytes + chunk.length === file.bytes;
  const chunkCrc = extendCrc32c(crc32c, chunk);
  if (isLastChunk && chunkCrc !== file.crc32c) throw new DamagedFile(path, "the checksum does not match");

  let [size, offset] = [0, from.offset];
  while (size < chunk.length && batchLastOffset(chunk, size) < end) {
    offset = batchLastOffset(chunk, size) + 1;
    size += declaredBatchSize(chunk, size, chunk.length);
  }
  if (size === 0) {
    const read = { ...file, bytes: bytes + chunk.length, crc32c: chunkCrc };
    host.buffers.release(chunk);
    // Only the file's checksum covers a batch's offset. A damaged one must not pass for the end of the cut.
    await verifyRest(host, path, read, file);
    return undefined;
  }
  const batches = chunk.subarray(0, size);
  const crc = size === chunk.length ? chunkCrc : extendCrc32c(crc32c, batches);
  return { batches, position: { offset, prefix: { ...file, bytes: bytes + size, crc32c: crc } } };
}

async function verifyRest(host: Host, path: string, read: RecordFile, file: RecordFile): Promise<void> {
  let { bytes, crc32c } = read;
  while (bytes < file.bytes) {
    const chunk = await readChunkAt(host, path, bytes, file.bytes);
    bytes += chunk.length;
    crc32c = extendCrc32c(crc32c, chunk);
    host.buffers.release(chunk);
  }
  if (crc32c !== file.crc32c) throw new DamagedFile(path, "the checksum does not match");
}

/** Finds the position of `offset`, from the `known` one if that is in the same file. `last` is the last batch that it read. */
export async function seek(
  host: Host,
  log: CopiedLog,
  known: Position,
  offset: number,
): Promise<{ position: Position; last: Buffer | undefined }> {
  if (known.offset === offset && isListed(log, known)) return { position: known, last: undefined };
  const index = log.files.findLastIndex((file) => file.offset < offset);
  const isNear = known.offset < offset && index >= 0 && fileIndex(log, known) === index;
  let position = isNear ? known : { offset: 0, prefix: log.files[index - 1] };
  let last: Buffer | undefined;
  for (let read; (read = await readOn(host, log, position, offset)) !== undefined; position = read.position) {
    last = Buffer.concat([...batchesIn(read.batches)].slice(-1));
    host.buffers.release(read.batches);
  }
  return { position: { ...position, offset }, last };
}

/** What the files hold behind the position, which may reach beyond a cut. */
export function bytesAfter(log: CopiedLog, position: Position): number {
  return bytesIn(log.files.slice(Math.max(0, fileIndex(log, position)))) - (position.prefix?.bytes ?? 0);
}

/** False if pruning has removed the position's file. */
export function isListed(log: CopiedLog, position: Position): boolean {
  return position.prefix === undefined || fileIndex(log, position) >= 0;
}

function fileIndex({ files }: CopiedLog, { prefix }: Position): number {
  return files.findLastIndex(({ offset, generation }) => offset === prefix?.offset && generation === prefix.generation);
}
