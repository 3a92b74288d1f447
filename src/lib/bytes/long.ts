import { readInt64, writeInt64 } from "./int64.ts";

/**
 * An exact int64, for values that users choose, such as timestamps in nanoseconds. It is a number if it is a safe
 * integer and a bigint only otherwise, so ordinary values cost nothing, and `===`, `<` and `>` work on any two.
 */
export type Long = number | bigint;

/** Wraps around at 64 bits, as Java's long does. */
export function toLong(value: bigint): Long {
  const wrapped = BigInt.asIntN(64, value);
  const rounded = Number(wrapped);
  return Number.isSafeInteger(rounded) ? rounded : wrapped;
}

export function readLong(buffer: Buffer, at: number): Long {
  const rounded = readInt64(buffer, at);
  return Number.isSafeInteger(rounded) ? rounded : buffer.readBigInt64BE(at);
}

export function writeLong(buffer: Buffer, value: Long, at: number): void {
  if (typeof value === "bigint") buffer.writeBigInt64BE(value, at);
  else writeInt64(buffer, value, at);
}

export function addLongs(a: Long, b: Long): Long {
  if (typeof a === "number" && typeof b === "number" && Number.isSafeInteger(a + b)) return a + b;
  return toLong(BigInt(a) + BigInt(b));
}

export function subtractLongs(a: Long, b: Long): Long {
  return addLongs(a, -b);
}

export function maxLong(a: Long, b: Long): Long {
  return b > a ? b : a;
}
