import crypto from "node:crypto";
import zlib from "node:zlib";

/** Node.js 20.19.4 has functions that 21 and the first releases of 22 lack, because they were backported later. */

const CRC32_POLYNOMIAL = 0xedb8_8320;

/** `URL.parse`, which came in 22.1. */
export function parseUrl(text: string, base?: string): URL | null {
  try {
    return new URL(text, base);
  } catch {
    return null;
  }
}

/** `crypto.hash`, which came in 21.7. */
export function hashOnce(algorithm: string, data: Buffer): Buffer {
  if (typeof crypto.hash === "function") return crypto.hash(algorithm, data, "buffer");
  return crypto.createHash(algorithm).update(data).digest();
}

/** `zlib.crc32`, which came in 22.2. */
export function crc32OfText(text: string): number {
  if (typeof zlib.crc32 === "function") return zlib.crc32(text);
  let crc = -1;
  for (const byte of Buffer.from(text)) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ ((crc & 1) * CRC32_POLYNOMIAL);
  }
  return ~crc >>> 0;
}
