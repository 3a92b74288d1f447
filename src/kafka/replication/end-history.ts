import type { EndSample } from "../protocol/extensions.ts";

/** Samples up to this age are all kept. */
const FINE_MS = 60_000;
/** Older samples may be apart by this fraction of their age. */
const GAP_PART = 0.25;
/** Of the samples above this age, only the newest is kept. */
const HORIZON_MS = 30 * 60_000;

/**
 * Where a partition has ended at some times since this broker became its leader. Times are monotonic. A partition that
 * has not changed lately has no list, because its end and the time at which it got there say everything.
 */
export class EndHistory {
  #end: number;
  #sinceMs: number;
  /** The samples before `#sinceMs`, oldest first. Each is a time followed by an offset, which saves an object. */
  #earlier: number[] | undefined = undefined;

  constructor(end: number, nowMs: number) {
    this.#end = end;
    this.#sinceMs = nowMs;
  }

  get end(): number {
    return this.#end;
  }

  /** Whether the list is too old to be of use. */
  isStale(nowMs: number): boolean {
    return nowMs - this.#sinceMs > HORIZON_MS;
  }

  /** The end has grown since it was last checked, at `checkedMs`. */
  advance(end: number, checkedMs: number, nowMs: number): void {
    const earlier = (this.#earlier ??= []);
    earlier.push(this.#sinceMs, this.#end);
    if (checkedMs > this.#sinceMs) earlier.push(checkedMs, this.#end);
    thinOut(earlier, nowMs);
    this.#end = end;
    this.#sinceMs = nowMs;
  }

  /** Forgets all samples but this one. */
  restart(end: number, nowMs: number): void {
    this.#earlier = undefined;
    this.#end = end;
    this.#sinceMs = nowMs;
  }

  dropEarlier(): void {
    this.#earlier = undefined;
  }

  /** Oldest first. The last one is the present. */
  samples(end: number, checkedMs: number, nowMs: number): EndSample[] {
    const at = (timeMs: number, offset: number): EndSample => ({ ageMs: Math.floor(nowMs - timeMs), offset });
    const samples: EndSample[] = [];
    const earlier = this.#earlier ?? [];
    for (let index = 0; index < earlier.length; index += 2)
      samples.push(at(earlier[index] as number, earlier[index + 1] as number));
    samples.push(at(this.#sinceMs, this.#end));
    if (end > this.#end && checkedMs > this.#sinceMs) samples.push(at(checkedMs, this.#end));
    samples.push(at(nowMs, Math.max(end, this.#end)));
    return samples;
  }
}

/** The histories of one leadership. */
export class LeaderEnds {
  /** Of the high watermark. */
  readonly committed: EndHistory;
  #stable: EndHistory | undefined = undefined;

  constructor(end: number, nowMs: number) {
    this.committed = new EndHistory(end, nowMs);
  }

  /** Of the last stable offset. Undefined until that has been seen below the high watermark. */
  get stable(): EndHistory | undefined {
    return this.#stable;
  }

  beginStable(end: number, nowMs: number): void {
    this.#stable = new EndHistory(end, nowMs);
  }

  has(history: EndHistory): boolean {
    return history === this.committed || history === this.#stable;
  }
}

/**
 * For how long the offset has been in the log. Old samples are far apart, so the age of its record's timestamp counts if
 * it lies between the two samples around the offset. Otherwise the result is a lower bound, because producers choose timestamps.
 */
export function waitedMs(oldestFirst: readonly EndSample[], offset: number, timestampAgeMs = 0): number {
  const index = oldestFirst.findIndex((sample) => sample.offset > offset);
  const leastMs = oldestFirst[index]?.ageMs ?? 0;
  if (leastMs <= FINE_MS) return leastMs;
  const mostMs = oldestFirst[index - 1]?.ageMs ?? (leastMs > HORIZON_MS ? Infinity : leastMs);
  return timestampAgeMs > leastMs && timestampAgeMs <= mostMs ? timestampAgeMs : leastMs;
}

function thinOut(samples: number[], nowMs: number): void {
  let kept = 0;
  for (let index = 0; index < samples.length; index += 2) {
    const nextMs = samples[index + 2] ?? nowMs;
    const nextAgeMs = nowMs - nextMs;
    if (nextAgeMs > HORIZON_MS) continue;
    const gapMs = kept === 0 ? Infinity : nextMs - (samples[kept - 2] as number);
    if (nextAgeMs > FINE_MS && gapMs <= GAP_PART * nextAgeMs) continue;
    samples[kept++] = samples[index] as number;
    samples[kept++] = samples[index + 1] as number;
  }
  samples.length = kept;
}
