import type { Memory } from "./memory.ts";
import { Fill, STATE_KINDS, type StateKind, type StateLimit } from "./state-limits.ts";

/** Not a setting: a broker describes it while it has a value, so that `doctor` needs no metrics port. */
export const PRESSURE_CONFIG = "odradek.memory.pressure";

export interface MemoryPressure {
  readonly kind: StateKind | "heap";
  readonly percent: number;
}

/** What is near its limit, such as `groups=93%,heap=81%`. Undefined if nothing is. */
export function formatPressure(memory: Memory, limits: readonly StateLimit[]): string | undefined {
  const heap = { kind: "heap", fill: (memory.liveHeapBytes?.() ?? 0) / memory.heapBytes };
  const near = [...limits, heap].filter(({ fill }) => fill >= Fill.near);
  return near.length === 0 ? undefined : near.map(({ kind, fill }) => `${kind}=${Math.round(100 * fill)}%`).join();
}

/** Leaves out kinds that this release does not know. */
export function parsePressure(text: string | null | undefined): MemoryPressure[] | undefined {
  return text?.split(",").flatMap((part) => {
    const [, kind = "", percent] = /^(\w+)=(\d{1,9})%$/.exec(part) ?? [];
    const isKnown = kind === "heap" || Object.hasOwn(STATE_KINDS, kind);
    return isKnown ? [{ kind: kind as MemoryPressure["kind"], percent: Number(percent) }] : [];
  });
}
