import { OperationalError } from "../lib/error.ts";
import type { Environment } from "../lib/java-options.ts";
import { parseSize } from "../lib/size.ts";

const MIB = 2 ** 20;
/** What a server takes before it has clients: code, stacks and young generations. */
const BASE_BYTES = 128 * MIB;
const HEAP_BYTES_MIN = 32 * MIB;
const SETTING_MIB_MIN = 256;

/** How much memory a server may use (docs/operate/sizing.md). */
export interface Memory {
  /** For the whole process. */
  readonly bytes: number;
  /** The part for long-lived objects. */
  readonly heapBytes: number;
  /** What this thread's heap held after the last full garbage collection. */
  liveHeapBytes?(): number;
}

/** ODRADEK_MEMORY in bytes, rounded down to whole MiB. Throws ERR_CONFIG. */
export function memorySetting(environment: Environment): number | undefined {
  const text = environment["ODRADEK_MEMORY"] ?? "";
  if (text === "") return undefined;
  const mib = Math.floor((parseSize(text) ?? 0) / MIB);
  if (mib >= SETTING_MIB_MIN) return mib * MIB;
  throw new OperationalError(
    "ERR_CONFIG",
    `ODRADEK_MEMORY is ${JSON.stringify(text)}: set it to a size such as 512m or 4g, and to at least ${SETTING_MIB_MIN}m`,
  );
}

/** The Node.js option that gives half of ODRADEK_MEMORY to the heap, or "" if that is not set. */
export function heapOption(environment: Environment): string {
  const bytes = memorySetting(environment);
  return bytes === undefined ? "" : `--max-old-space-size=${Math.floor(bytes / 2 / MIB)}`;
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
