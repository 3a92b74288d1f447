import type { CompactionTime } from "../files/side-format.ts";

/**
 * A log's history of passes, from which the retention of tombstones and markers counts. It ascends by offset. An entry that
 * is dropped or lost only makes its records stay longer.
 */

/** Passes within this part of the retention share an entry. That bounds both the history and the extra time. */
const STEPS_PER_RETENTION = 16;

/** The part that still holds. A truncation or a repair moves `firstDirty` back, and the records from there on are new. */
export function timesBelow(times: readonly CompactionTime[], firstDirty: number): readonly CompactionTime[] {
  const index = times.findIndex(({ endOffset }) => endOffset >= firstDirty);
  const cut = times[index];
  return cut === undefined ? times : [...times.slice(0, index), { endOffset: firstDirty, timeMs: cut.timeMs }];
}

/** The records below this offset were first compacted at least `retentionMs` ago. */
export function expiredBelow(times: readonly CompactionTime[], nowMs: number, retentionMs: number): number {
  return times[lastExpired(times, nowMs, retentionMs)]?.endOffset ?? 0;
}

export function withPass(
  times: readonly CompactionTime[],
  pass: CompactionTime,
  retentionMs: number,
): CompactionTime[] {
  const needed = times.slice(Math.max(0, lastExpired(times, pass.timeMs, retentionMs)));
  const beforeLast = needed.at(-2);
  const replacesLast = beforeLast !== undefined && pass.timeMs - beforeLast.timeMs < retentionMs / STEPS_PER_RETENTION;
  return [...(replacesLast ? needed.slice(0, -1) : needed), pass];
}

function lastExpired(times: readonly CompactionTime[], nowMs: number, retentionMs: number): number {
  return times.findLastIndex(({ timeMs }) => nowMs - timeMs >= retentionMs);
}
