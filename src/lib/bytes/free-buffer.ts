/** zlib needs one byte more than its output to see that the output has ended. */
export const SPARE_BYTES_MAX = 1;

/**
 * Returns a buffer's memory to the allocator by the end of the event loop's turn. The buffer and all its views
 * become empty. A buffer that shares its memory, such as a small one from Node's pool, is left to the collector.
 */
export function freeBuffer(bytes: Buffer): void {
  const memory = bytes.buffer as ArrayBuffer;
  const fillsItsMemory = memory.byteLength - bytes.length <= SPARE_BYTES_MAX;
  if (bytes.length > 0 && fillsItsMemory) memory.transfer(0);
}
