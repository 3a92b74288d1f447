import { xxhash32 } from "./xxhash32.ts";

/**
 * What is known about an LZ4 frame without decompressing it. Layout: uint32le magic number · FLG · BD · [int64le
 * content size] · HC · blocks, each a uint32le size (highest bit: uncompressed), its bytes and [a checksum] · uint32le
 * 0 · [a checksum]. Source: lz4_Frame_format.md; KafkaLZ4BlockInputStream and KafkaLZ4BlockOutputStream.
 */
export interface Lz4Frame {
  /** Position of HC, the descriptor checksum. */
  readonly checksumAt: number;
  readonly blockBytesMax: number;
  /** Upper bound on the decompressed size. */
  readonly decompressedBytesMax: number;
  /** Java's clients need independent blocks, and librdkafka needs the frame to end with the input. */
  readonly portable: boolean;
}

const MAGIC = 0x184d_2204;
const MAGIC_BYTES = 4;
const FLG_AT = 4;
const BD_AT = 5;
const VERSION_MASK = 0xc0;
const VERSION = 0x40;
const INDEPENDENT_BLOCKS = 0x20;
const BLOCK_CHECKSUM = 0x10;
const CONTENT_SIZE = 0x08;
const CONTENT_CHECKSUM = 0x04;
const RESERVED_OR_DICTIONARY = 0x03;
const STORED = 0x8000_0000;
/** Maximum compression ratio: one input byte adds at most 255 to a match length. */
const RATIO_MAX = 255;

/** Returns undefined if the frame is invalid, truncated or needs a dictionary. Ignores bytes after the frame. */
export function walkLz4Frame(bytes: Buffer): Lz4Frame | undefined {
  if (bytes.length < BD_AT + 2 || bytes.readUInt32LE(0) !== MAGIC) return undefined;
  const flags = bytes.readUInt8(FLG_AT);
  if ((flags & VERSION_MASK) !== VERSION || (flags & RESERVED_OR_DICTIONARY) !== 0) return undefined;
  const sizeCode = (bytes.readUInt8(BD_AT) >> 4) & 7;
  if (sizeCode < 4) return undefined;
  const blockBytesMax = 2 ** (8 + 2 * sizeCode);
  const checksumAt = (flags & CONTENT_SIZE) === 0 ? BD_AT + 1 : BD_AT + 9;
  const blockChecksumBytes = (flags & BLOCK_CHECKSUM) === 0 ? 0 : 4;
  let decompressedBytesMax = 0;
  for (let at = checksumAt + 1; at + 4 <= bytes.length;) {
    const word = bytes.readUInt32LE(at);
    if (word === 0) {
      const end = at + ((flags & CONTENT_CHECKSUM) === 0 ? 4 : 8);
      const portable = (flags & INDEPENDENT_BLOCKS) !== 0 && end === bytes.length;
      return { checksumAt, blockBytesMax, decompressedBytesMax, portable };
    }
    const stored = word >= STORED;
    const size = stored ? word - STORED : word;
    decompressedBytesMax += stored ? size : Math.min(blockBytesMax, size * RATIO_MAX);
    at += 4 + size + blockChecksumBytes;
  }
  return undefined;
}

/** The checksum as specified, over the descriptor only. */
export function descriptorChecksum(bytes: Buffer, checksumAt: number): number {
  return (xxhash32(bytes.subarray(MAGIC_BYTES, checksumAt)) >>> 8) & 0xff;
}

/**
 * The incorrect checksum that Kafka clients write and expect for format 0: it includes the magic number (KAFKA-3160).
 */
export function oldDescriptorChecksum(bytes: Buffer, checksumAt: number): number {
  return (xxhash32(bytes.subarray(0, checksumAt)) >>> 8) & 0xff;
}
