export function isZeroed(bytes: Buffer): boolean {
  return bytes.every((byte) => byte === 0);
}
