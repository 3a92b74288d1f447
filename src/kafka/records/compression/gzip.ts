import { constants, gunzipSync } from "node:zlib";
import { SPARE_BYTES_MAX } from "../../../lib/bytes/free-buffer.ts";

/** A member ends with its decompressed size, as a uint32le. Source: RFC 1952, section 2.3. */
const SIZE_BYTES = 4;
/** The highest compression ratio of deflate. */
const RATIO_MAX = 1032;
/** zlib checks its limit only after each chunk. */
const CHUNK_BYTES_MAX = 2 * 1024 * 1024;

/** Throws if the members are invalid, or with ERR_BUFFER_TOO_LARGE if they hold more than `bytesMax`. */
export function gunzip(bytes: Buffer, bytesMax: number): Buffer {
  // zlib treats a maximum of 0 as no limit.
  return gunzipSync(bytes, { maxOutputLength: Math.max(1, bytesMax), chunkSize: chunkSizeFor(bytes, bytesMax) });
}

/** Lets the output fit one chunk. The stated size is only a hint: it may be false, or that of the last of several members. */
function chunkSizeFor(bytes: Buffer, bytesMax: number): number {
  const stated = bytes.length < SIZE_BYTES ? 0 : bytes.readUInt32LE(bytes.length - SIZE_BYTES);
  const isUsable = stated <= Math.min(CHUNK_BYTES_MAX, bytesMax, bytes.length * RATIO_MAX);
  return Math.max(constants.Z_DEFAULT_CHUNK, isUsable ? stated + SPARE_BYTES_MAX : 0);
}
