/** Like `Buffer.readInt32BE`, but cheaper: the caller has checked that the bytes exist. */
export function int32At(buffer: Buffer, at: number): number {
  return (
    ((buffer[at] as number) << 24) |
    ((buffer[at + 1] as number) << 16) |
    ((buffer[at + 2] as number) << 8) |
    (buffer[at + 3] as number)
  );
}

/**
 * A big-endian int64 as a number: exact between -2^53 and 2^53, rounded beyond. Two 32-bit halves, because
 * Buffer.readBigInt64BE costs thirty times as much.
 */
export function readInt64(buffer: Buffer, at: number): number {
  if (!(at >= 0 && at + 8 <= buffer.length)) throw new RangeError(`an int64 at ${at} is outside of its buffer`);
  const high = int32At(buffer, at);
  const low = int32At(buffer, at + 4);
  // A small integer that is computed as a float would be stored as one, in an object of its own.
  return high === low >> 31 ? low : high * 0x1_0000_0000 + (low >>> 0);
}

/** Writes a number as a big-endian int64, clamping values outside its range. */
export function writeInt64(buffer: Buffer, value: number, at: number): void {
  if (value >= 2 ** 63) {
    buffer.writeInt32BE(0x7fff_ffff, at);
    buffer.writeUInt32BE(0xffff_ffff, at + 4);
    return;
  }
  const bounded = Math.max(value, -(2 ** 63));
  const high = Math.floor(bounded / 0x1_0000_0000);
  buffer.writeInt32BE(high, at);
  buffer.writeUInt32BE(bounded - high * 0x1_0000_0000, at + 4);
}
