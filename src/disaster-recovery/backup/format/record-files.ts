import type { File } from "../../../host/disk.ts";
import type { Host } from "../../../host/host.ts";
import {
  BATCH_PREFIX_BYTES,
  batchBaseOffset,
  batchLeaderEpoch,
  batchMagic,
  declaredBatchSize,
  isBatchChecksumValid,
  wholeBatchSize,
} from "../../../kafka/records/batch.ts";
import { extendCrc32c } from "../../../kafka/records/crc.ts";
import type { RecordReader } from "../../../kafka/records/record-reader.ts";
import { isSystemError, OperationalError, plainMessage, toError } from "../../../lib/error.ts";
import { DamagedFile, recordFilePath, type PartitionCopy, type RecordFile } from "./manifest.ts";

const CHUNK_BYTES = 4 * 1024 * 1024;
/** The limit on a batch's decompressed size; the same as the consumer's. */
export const DECOMPRESSED_BYTES_MAX = 0x4000_0000;

/**
 * Yields a file's batches, in chunks of whole batches with valid checksums. A chunk is a pooled buffer that is released
 * when the next one is requested. Throws a DamagedFile; for the checksum of the whole file, after the last chunk.
 */
export function readRecordFile(host: Host, directory: string, entry: RecordFile): AsyncGenerator<Buffer> {
  return readRecordsAt(host, recordFilePath(directory, entry), entry);
}

/** Like `readRecordFile`, for a file of any name. */
export async function* readRecordsAt(host: Host, path: string, entry: RecordFile): AsyncGenerator<Buffer> {
  await requireSize(host, path, entry);
  const file = await host.disk.open(path, "read").catch(unreadable(path));
  try {
    let crc = 0;
    for (let position = 0; position < entry.bytes;) {
      const chunk = await readBatches(host, file, position, entry.bytes);
      crc = extendCrc32c(crc, chunk);
      position += chunk.length;
      yield chunk;
      host.buffers.release(chunk);
    }
    if (crc !== entry.crc32c) throw new DamagedFile(path, "the checksum does not match");
  } finally {
    await file.close();
  }
}

export type BatchVisitor = (buffer: Buffer, at: number, size: number) => void;

/** Verifies the files, and gives `visit` each batch in order. Throws a DamagedFile. */
export async function visitBatches(
  host: Host,
  directory: string,
  files: Iterable<RecordFile>,
  visit?: BatchVisitor,
  onBytes?: (bytes: number) => void,
): Promise<void> {
  for (const file of files)
    for await (const chunk of readRecordFile(host, directory, file)) {
      if (visit !== undefined)
        for (let at = 0, size = 0; at < chunk.length; at += size)
          visit(chunk, at, (size = declaredBatchSize(chunk, at, chunk.length)));
      onBytes?.(chunk.length);
    }
}

/** Verifies the files as it goes. A batch is valid until the next one is requested. */
export async function* readBatchesOf(
  host: Host,
  directory: string,
  files: readonly RecordFile[],
): AsyncGenerator<Buffer> {
  for (const file of files) for await (const chunk of readRecordFile(host, directory, file)) yield* batchesIn(chunk);
}

export function* batchesIn(bytes: Buffer): Generator<Buffer> {
  for (let at = 0; ;) {
    const size = wholeBatchSize(bytes, at, bytes.length);
    if (size <= 0) return;
    yield bytes.subarray(at, at + size);
    at += size;
  }
}

/** A batch with a valid checksum is unreadable only if the source broker accepted it that way. */
export function requireReadable({ problem }: RecordReader, buffer: Buffer, at: number): void {
  if (problem === undefined) return;
  throw new OperationalError(
    "CORRUPT_MESSAGE",
    `the stored batch at offset ${batchBaseOffset(buffer, at)} cannot be decoded: ${problem.message}`,
  );
}

/** Undefined if the partition has no records. Throws a DamagedFile. */
export async function readLastBatch(host: Host, directory: string, copy: PartitionCopy): Promise<Buffer | undefined> {
  const entry = copy.files.at(-1);
  if (entry === undefined || copy.last === undefined) return undefined;
  return readChunkAt(host, recordFilePath(directory, entry), entry.bytes - copy.last.bytes, entry.bytes);
}

/** The source's leader epoch of the last stored batch. */
export async function readLastEpoch(host: Host, directory: string, stored: PartitionCopy): Promise<number> {
  const batch = await readLastBatch(host, directory, stored);
  if (batch === undefined) return 0;
  const epoch = batchLeaderEpoch(batch, 0);
  host.buffers.release(batch);
  return epoch;
}

/** At least one whole batch from `position` on, and at most a chunk, in a pooled buffer. Throws a DamagedFile. */
export async function readChunkAt(
  host: Host,
  path: string,
  position: number,
  end: number,
  bytesMax = CHUNK_BYTES,
): Promise<Buffer> {
  const file = await host.disk.open(path, "read").catch(unreadable(path));
  try {
    return await readBatches(host, file, position, end, Math.max(bytesMax, BATCH_PREFIX_BYTES));
  } finally {
    await file.close();
  }
}

/** A longer file is fine: an interrupted run leaves bytes that the manifest does not count. */
export async function requireSize({ disk }: Host, path: string, entry: RecordFile): Promise<void> {
  const stat = await disk.stat(path).catch(unreadable(path));
  if (stat?.kind !== "file") throw new DamagedFile(path, "the file is missing");
  if (stat.size < entry.bytes) throw new DamagedFile(path, `the file has only ${stat.size} of ${entry.bytes} bytes`);
}

async function readBatches(
  { buffers }: Host,
  file: File,
  position: number,
  end: number,
  bytesMax = CHUNK_BYTES,
): Promise<Buffer> {
  const corrupt = (at: number): Error => new DamagedFile(file.path, `the batch at byte ${position + at} is corrupt`);
  const read = async (bytes: number): Promise<Buffer> => {
    if (bytes < BATCH_PREFIX_BYTES || bytes > end - position) throw corrupt(0);
    const into = buffers.take(bytes);
    if ((await file.read(into, position).catch(unreadable(file.path))) < bytes) throw corrupt(0);
    return into;
  };
  let chunk = await read(Math.min(bytesMax, end - position));
  const firstSize = declaredBatchSize(chunk, 0, chunk.length);
  if (firstSize > chunk.length) {
    buffers.release(chunk);
    chunk = await read(firstSize);
  }
  for (let at = 0; ;) {
    const size = wholeBatchSize(chunk, at, chunk.length);
    if (size === 0 && at > 0) return chunk.subarray(0, at);
    if (size <= 0 || batchMagic(chunk, at) !== 2 || !isBatchChecksumValid(chunk, at, size)) throw corrupt(at);
    at += size;
  }
}

function unreadable(path: string): (error: unknown) => never {
  return (error) => {
    throw isSystemError(error) ? new DamagedFile(path, plainMessage(toError(error))) : error;
  };
}
