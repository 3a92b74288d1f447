import { gzipSync } from "node:zlib";
import { AssertionFailure } from "../../lib/assert.ts";
import { errorCode } from "../../lib/error.ts";
import { ERR_NATIVE_MODULE } from "../../lib/native-module.ts";
import { freeBuffer } from "../../lib/bytes/free-buffer.ts";
import { ZSTD_LEVEL_MAX } from "../../lib/bytes/zstd-level.ts";
import { Codec } from "./batch.ts";
import { gunzip } from "./compression/gzip.ts";
import { lz4, snappy, zstd } from "./compression/native.ts";
import { descriptorChecksum, oldDescriptorChecksum, walkLz4Frame } from "./compression/lz4-frame.ts";
import { XERIAL_BLOCK_BYTES, frameSnappy, snappyBlocks, decompressedLength } from "./compression/xerial.ts";
import { ZSTD_BLOCK_BYTES_MAX, zstdDecompressedBytesMax } from "./compression/zstd-frame.ts";

/**
 * Every codec is called synchronously. A broker calls them through RecordWork, which moves large jobs to a thread.
 * The formats are those of Kafka's CompressionType: gzip members, snappy in xerial's framing (or a bare block), one LZ4
 * frame, Zstandard frames.
 */
export interface UnpackLimits {
  /** The batch's or wrapper's magic: format 0 computes the LZ4 header checksum differently. */
  readonly magic: number;
  /** The limit on the result, checked before decompressing. */
  readonly bytesMax: number;
}

/** The decompressed size that brokers allow for one batch or wrapper; only a corrupt or hostile one exceeds it. */
export const DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024;

export type Decompressed = Buffer | "too large" | "corrupt";

/** Returns a new buffer, which the caller may pass to `freeDecompressed`. Without a codec, it returns `bytes` itself. */
export function decompress(codec: number, bytes: Buffer, limits: UnpackLimits): Decompressed {
  try {
    const unpacked = unpack(codec, bytes, limits);
    return typeof unpacked !== "string" && unpacked.length > limits.bytesMax ? "too large" : unpacked;
  } catch (error) {
    if (errorCode(error) === ERR_NATIVE_MODULE) throw error;
    return errorCode(error) === "ERR_BUFFER_TOO_LARGE" ? "too large" : "corrupt";
  }
}

/** When several larger results are freed together, glibc shrinks its heap, and the next ones fault every page in again. */
const ZSTD_FREED_BYTES_MAX = 128 * 1024;

/** Gives up a result of `decompress`. Neither it nor a view of it may be used afterwards. */
export function freeDecompressed(codec: number, result: Buffer): void {
  if (codec === Codec.none) return;
  if (codec === Codec.zstd && result.length > ZSTD_FREED_BYTES_MAX) return;
  freeBuffer(result);
}

function unpack(codec: number, bytes: Buffer, { magic, bytesMax }: UnpackLimits): Decompressed {
  switch (codec) {
    case Codec.none:
      return bytes;
    case Codec.gzip:
      return gunzip(bytes, bytesMax);
    case Codec.snappy:
      return unpackSnappy(bytes, bytesMax);
    case Codec.lz4:
      return unpackLz4(bytes, magic, bytesMax);
    case Codec.zstd: {
      const most = zstdDecompressedBytesMax(bytes);
      if (most === undefined) return "corrupt";
      return most > bytesMax + ZSTD_BLOCK_BYTES_MAX ? "too large" : new (zstd().Decoder)().decodeSync(bytes);
    }
    default:
      return "corrupt";
  }
}

/** A block takes a call into native code, which costs as much as decompressing this many bytes. */
const SNAPPY_BLOCK_COST_BYTES = 512;

function unpackSnappy(bytes: Buffer, bytesMax: number): Decompressed {
  const blocks = snappyBlocks(bytes);
  if (blocks === undefined) return "corrupt";
  if (blocks.length > 1 + bytesMax / SNAPPY_BLOCK_COST_BYTES) return "too large";
  let total = 0;
  for (const { start, end } of blocks) {
    const length = decompressedLength(bytes, start, end);
    if (length === undefined) return "corrupt";
    total += length;
    if (total > bytesMax) return "too large";
  }
  const unpacked = blocks.map(
    ({ start, end }) => snappy().uncompressSync(bytes.subarray(start, end), { asBuffer: true }) as Buffer,
  );
  return unpacked.length === 1 ? (unpacked[0] as Buffer) : Buffer.concat(unpacked);
}

function unpackLz4(bytes: Buffer, magic: number, bytesMax: number): Decompressed {
  const frame = walkLz4Frame(bytes);
  if (frame === undefined) return "corrupt";
  // The bound may overestimate the last block.
  if (frame.decompressedBytesMax > bytesMax + frame.blockBytesMax) return "too large";
  if (magic > 0) return lz4().decompressFrameSync(bytes);
  // Readers of format 0 ignore the header checksum, because clients disagreed on it.
  const patched = Buffer.from(bytes);
  patched[frame.checksumAt] = descriptorChecksum(patched, frame.checksumAt);
  return lz4().decompressFrameSync(patched);
}

/** Whether every consumer can read a payload that `decompress` can. Its LZ4 library accepts more than theirs do. */
export function isPortable(codec: number, bytes: Buffer): boolean {
  return codec !== Codec.lz4 || walkLz4Frame(bytes)?.portable === true;
}

/** Compresses for a batch or wrapper of format `magic`. Only gzip and zstd have a `level`. */
export function compress(codec: number, bytes: Buffer, magic: number, level?: number): Buffer {
  switch (codec) {
    case Codec.none:
      return bytes;
    case Codec.gzip:
      return gzipSync(bytes, { level });
    case Codec.snappy:
      return packSnappy(bytes);
    case Codec.lz4:
      return packLz4(bytes, magic);
    case Codec.zstd:
      return new (zstd().Encoder)(Math.min(level ?? ZSTD_LEVEL, ZSTD_LEVEL_MAX)).encodeSync(bytes);
    default:
      throw new AssertionFailure(`there is no codec ${codec}`);
  }
}

/** The library's own default, which Kafka's clients use. */
const ZSTD_LEVEL = 3;

function packSnappy(bytes: Buffer): Buffer {
  const blocks: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += XERIAL_BLOCK_BYTES)
    blocks.push(snappy().compressSync(bytes.subarray(at, at + XERIAL_BLOCK_BYTES)));
  return frameSnappy(blocks);
}

function packLz4(bytes: Buffer, magic: number): Buffer {
  const packed = lz4().compressFrameSync(bytes);
  if (magic > 0) return packed;
  const frame = walkLz4Frame(packed);
  if (frame === undefined) throw new AssertionFailure("the LZ4 library wrote no frame");
  packed[frame.checksumAt] = oldDescriptorChecksum(packed, frame.checksumAt);
  return packed;
}
