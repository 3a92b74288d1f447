import fs from "node:fs";
import { errorCode } from "../../../lib/error.ts";

/** O_DIRECT needs positions, lengths and memory addresses that are multiples of the disk's block size. */
const BLOCK_BYTES = 4096;

/** A resizable ArrayBuffer is mapped in whole pages, which is the only way to aligned memory in JavaScript. */
const Resizable = ArrayBuffer as new (bytes: number, options: { maxByteLength: number }) => ArrayBuffer;
/** Kept for the next read. */
let spare: Uint8Array | undefined;

export async function readUncached(path: string, into: Buffer, position: number): Promise<number> {
  try {
    return await readDirect(path, into, position);
  } catch (error) {
    // The file system has no O_DIRECT, or larger blocks.
    if (errorCode(error) !== "EINVAL") throw error;
    return read(path, 0, into, position);
  }
}

async function readDirect(path: string, into: Buffer, position: number): Promise<number> {
  const skipped = position % BLOCK_BYTES;
  const bytes = Math.ceil((skipped + into.length) / BLOCK_BYTES) * BLOCK_BYTES;
  const aligned =
    spare !== undefined && spare.length >= bytes
      ? spare
      : new Uint8Array(new Resizable(bytes, { maxByteLength: bytes }), 0, bytes);
  spare = undefined;
  try {
    // O_DIRECT is undefined on macOS and Windows, which adds no flag.
    const count = await read(path, fs.constants.O_DIRECT, aligned.subarray(0, bytes), position - skipped);
    const found = aligned.subarray(skipped, Math.min(count, skipped + into.length));
    into.set(found);
    return found.length;
  } finally {
    spare = aligned;
  }
}

async function read(path: string, flags: number, into: Uint8Array, position: number): Promise<number> {
  const file = await fs.promises.open(path, fs.constants.O_RDONLY | flags);
  try {
    let total = 0;
    for (;;) {
      const { bytesRead } = await file.read(into, total, into.length - total, position + total);
      total += bytesRead;
      // A direct read that ends inside a block has reached the end of the file.
      if (bytesRead === 0 || total === into.length || (flags !== 0 && total % BLOCK_BYTES !== 0)) return total;
    }
  } finally {
    await file.close();
  }
}
