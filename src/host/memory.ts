import { OperationalError } from "../lib/error.ts";
import type { Environment } from "../lib/java/java-options.ts";
import { parseSize } from "../lib/text/size.ts";

const MIB = 2 ** 20;
/** What a server takes before it has clients: code, stacks and young generations. */
const BASE_BYTES = 128 * MIB;
const HEAP_BYTES_MIN = 32 * MIB;
const SETTING_MIB_MIN = 256;

/** How much memory a server may use (docs/operate/sizing.md). */
export interface Memory {
  /** For the whole process. */
  readonly bytes: number;
  /**
   * The part for long-lived objects. The hard limit is half as much again, because some state is briefly held twice: a
   * member's tree while it loads the leader's, and a partition's producers while its log is truncated.
   */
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

/** The Node.js option that fits the heap's hard limit to ODRADEK_MEMORY, or "" if that is not set. */
export function heapOption(environment: Environment): string {
  const bytes = memorySetting(environment);
  return bytes === undefined ? "" : `--max-old-space-size=${(bytes - BASE_BYTES) / MIB}`;
}

/** With less memory, Node.js may choose a smaller young generation by itself. */
const LARGE_MACHINE_BYTES = 4096 * MIB;

/** By default Node.js takes four times as much, and collecting that stops a busy broker for longer. */
export function youngGenerationOption(machineBytes: number, nodeOptions: string): string {
  const isChosen = /--m(ax|in)[-_]semi[-_]space[-_]size/.test(nodeOptions);
  return isChosen || machineBytes < LARGE_MACHINE_BYTES ? "" : "--max-semi-space-size=16";
}

export function memoryOf(bytes: number, hardLimitBytes = Infinity): Memory {
  const heapBytes = (Math.min(bytes - BASE_BYTES, hardLimitBytes) * 2) / 3;
  return { bytes, heapBytes: Math.floor(Math.max(HEAP_BYTES_MIN, heapBytes)) };
}

/** A buffer or cache has its full size on a server with this much memory, and shrinks in proportion below it. */
const FULL_SIZE_FROM_BYTES = 2048 * MIB;

export function scaledTo({ bytes }: Memory, fullSize: number): number {
  return Math.floor(fullSize * Math.min(1, bytes / FULL_SIZE_FROM_BYTES));
}
