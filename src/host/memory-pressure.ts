import type { Memory } from "./memory.ts";
import { Fill, STATE_KINDS, type StateKind, type StatePool } from "./state-limits.ts";

/** Not a setting: a broker describes it while it has a value, so that `doctor` needs no metrics port. */
export const PRESSURE_CONFIG = "odradek.memory.pressure";

/** A kind is named if it takes this part of the pool. In a pool that is nearly full, at least one does. */
const LARGE_KIND = 0.08;
const HOLDERS_NAMED = 3;
const NAME_CHARS_MAX = 200;

export interface MemoryPressure {
  readonly kind: StateKind | "heap";
  /** How full the heap is, or the pool of which the kind takes much. */
  readonly percent: number;
  /** Largest first. */
  readonly holders: readonly { readonly name: string; readonly bytes: number }[];
}

/**
 * What is near its limit, such as `groups=93%,groups:NAME=BYTES,heap=81%`, with holders' names in base64url.
 * Undefined if nothing is.
 */
export function formatPressure(memory: Memory, pool: StatePool): string | undefined {
  const parts: string[] = [];
  const large = pool.fill < Fill.near ? [] : pool.limits.filter((one) => one.pooledBytes >= LARGE_KIND * pool.bytes);
  for (const limit of large) {
    parts.push(`${limit.kind}=${Math.round(100 * pool.fill)}%`);
    for (const { name, bytes } of limit.holders().slice(0, HOLDERS_NAMED)) {
      const encoded = Buffer.from(name.slice(0, NAME_CHARS_MAX)).toString("base64url");
      parts.push(`${limit.kind}:${encoded}=${Math.round(bytes)}`);
    }
  }
  const heapFill = (memory.liveHeapBytes?.() ?? 0) / memory.heapBytes;
  if (heapFill >= Fill.near) parts.push(`heap=${Math.round(100 * heapFill)}%`);
  return parts.length === 0 ? undefined : parts.join();
}

/** Leaves out kinds that this release does not know. */
export function parsePressure(text: string | null | undefined): MemoryPressure[] | undefined {
  const parts = text?.split(",");
  return parts?.flatMap((part) => {
    const [, kind = "", percent] = /^(\w+)=(\d{1,9})%$/.exec(part) ?? [];
    if (kind !== "heap" && !Object.hasOwn(STATE_KINDS, kind)) return [];
    return [{ kind: kind as MemoryPressure["kind"], percent: Number(percent), holders: parseHolders(parts, kind) }];
  });
}

function parseHolders(parts: readonly string[], kind: string): MemoryPressure["holders"] {
  return parts.flatMap((part) => {
    const [, heldKind, encoded = "", bytes] = /^(\w+):([\w-]+)=(\d{1,15})$/.exec(part) ?? [];
    return heldKind === kind ? [{ name: Buffer.from(encoded, "base64url").toString(), bytes: Number(bytes) }] : [];
  });
}
