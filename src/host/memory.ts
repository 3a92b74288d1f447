const MIB = 2 ** 20;
/** What a server takes before it has clients: code, stacks and young generations. */
const BASE_BYTES = 128 * MIB;
const HEAP_BYTES_MIN = 32 * MIB;

/** How much memory a server may use (docs/operate/sizing.md). */
export interface Memory {
  /** For the whole process. */
  readonly bytes: number;
  /** The part for long-lived objects. */
  readonly heapBytes: number;
  /** What this thread's heap held after the last full garbage collection. */
  liveHeapBytes?(): number;
}

export function memoryOf(bytes: number, heapBytesMax = Infinity): Memory {
  const heapBytes = Math.max(HEAP_BYTES_MIN, Math.min(bytes / 2, ((bytes - BASE_BYTES) * 2) / 3));
  return { bytes, heapBytes: Math.floor(Math.min(heapBytes, heapBytesMax)) };
}

/** A buffer or cache has its full size on a server with this much memory, and shrinks in proportion below it. */
const FULL_SIZE_FROM_BYTES = 2048 * MIB;

export function scaledTo({ bytes }: Memory, fullSize: number): number {
  return Math.floor(fullSize * Math.min(1, bytes / FULL_SIZE_FROM_BYTES));
}
