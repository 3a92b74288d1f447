import { Heap } from "../lib/collections/heap.ts";
import type { Host } from "./host.ts";

/**
 * How long bulk work may go on starting in one turn of the event loop. A long slice is more efficient, because its
 * requests share writes and followers' fetches. A short one speeds up work that takes one step in each turn.
 */
export const SLICE_MS = { long: 20, short: 3 } as const;
/** If other work makes the turns long, bulk work still gets this part of each. */
const TURN_PART_MIN = 0.05;
/** How long bulk work gives way to new connections between two slices. */
export const GIVE_WAY_MS = 10;
const RESUMES_MIN = 8;
const BUSY_MS = 1000;

interface Waiter {
  readonly servedMs: number;
  readonly arrival: number;
  readonly resume: () => void;
}

interface Slice {
  readonly startMs: number;
  endMs: number;
  readonly charged: Set<object>;
}

/**
 * Keeps the turns of a busy event loop short. Bulk work, such as produce requests, gets a slice of each turn, and what
 * does not fit waits for a later one. All other work therefore waits for one slice, and not for every client.
 * See docs/internals/overload.md.
 */
export class TurnQueue {
  readonly #host: Pick<Host, "clock" | "timers">;
  readonly #allowsLongSlice: () => boolean;
  readonly #waiting = new Heap<Waiter>((a, b) => (a.servedMs - b.servedMs || a.arrival - b.arrival) < 0);
  #arrivals = 0;
  /** Undefined until bulk work starts in this turn. */
  #slice: Slice | undefined;
  /** How many clients the last slice had time for. */
  #enteredCount = 0;
  /** Undefined unless connections keep arriving. */
  #givesWayUntilMs: number | undefined;
  #hasAccepted = false;
  /** When the end of this turn was scheduled. Undefined while there is nothing to do then. */
  #turnBeganMs: number | undefined;
  #lastTurnMs = 0;
  #busyUntilMs = -Infinity;

  constructor(host: Pick<Host, "clock" | "timers">, allowsLongSlice: () => boolean = () => false) {
    this.#host = host;
    this.#allowsLongSlice = allowsLongSlice;
  }

  /** Whether a client has lately found no time in a slice with charged work. */
  get isBusy(): boolean {
    return this.#host.clock.monotonicMs() < this.#busyUntilMs;
  }

  /**
   * Whether a client that was last served at `servedMs` may start bulk work now. If not, it must `wait`. One that was
   * served in this turn may go on, and must limit itself.
   */
  admits(servedMs = -Infinity): boolean {
    if (this.#slice !== undefined && servedMs > this.#slice.startMs) return true;
    return this.#waiting.size === 0 && this.#enterSlice();
  }

  /**
   * Calls `resume` in a later slice. The client with the earliest `servedMs` goes first, so busy clients take turns, and
   * one that asks seldom does not wait for all of them.
   */
  wait(resume: () => void, servedMs = this.#host.clock.monotonicMs()): void {
    this.#waiting.push({ servedMs, arrival: this.#arrivals++, resume });
    this.#scheduleTurnEnd();
  }

  /** Shortens this slice for work that follows in later turns, once for each `subject`. */
  charge(subject: object, ms: number): void {
    const slice = this.#slice;
    if (slice === undefined || slice.charged.has(subject)) return;
    slice.charged.add(subject);
    slice.endMs -= ms;
  }

  /** Call for each new connection. Node accepts one in each turn, so bulk work pauses until a turn brings none. */
  accepted(): void {
    this.#hasAccepted = true;
    this.#givesWayUntilMs ??= this.#host.clock.monotonicMs() + GIVE_WAY_MS;
    this.#scheduleTurnEnd();
  }

  #givesWay(nowMs: number): boolean {
    return this.#givesWayUntilMs !== undefined && nowMs < this.#givesWayUntilMs;
  }

  /** Returns false if this turn has no time for another client. */
  #enterSlice(): boolean {
    const nowMs = this.#host.clock.monotonicMs();
    if (this.#givesWay(nowMs)) return false;
    this.#slice ??= this.#beginSlice(nowMs);
    if (nowMs >= this.#slice.endMs) {
      if (this.#slice.charged.size > 0) this.#busyUntilMs = nowMs + BUSY_MS;
      return false;
    }
    this.#enteredCount++;
    return true;
  }

  #beginSlice(startMs: number): Slice {
    const isLong = this.#givesWayUntilMs === undefined && this.#allowsLongSlice();
    const sliceMs = Math.max(isLong ? SLICE_MS.long : SLICE_MS.short, TURN_PART_MIN * this.#lastTurnMs);
    this.#enteredCount = 0;
    this.#scheduleTurnEnd();
    return { startMs, endMs: startMs + sliceMs, charged: new Set() };
  }

  #scheduleTurnEnd(): void {
    if (this.#turnBeganMs !== undefined) return;
    this.#turnBeganMs = this.#host.clock.monotonicMs();
    this.#host.timers.soon(this.#endTurn);
  }

  readonly #endTurn = (): void => {
    const nowMs = this.#host.clock.monotonicMs();
    const hadSliceAfterGivingWay = this.#slice !== undefined && !this.#givesWay(nowMs);
    if (!this.#hasAccepted || hadSliceAfterGivingWay) this.#givesWayUntilMs = undefined;
    this.#lastTurnMs = nowMs - (this.#turnBeganMs ?? nowMs);
    this.#hasAccepted = false;
    this.#slice = undefined;
    this.#turnBeganMs = undefined;
    if (!this.#givesWay(nowMs)) this.#scheduleResumes();
    if (this.#waiting.size > 0 || this.#givesWayUntilMs !== undefined) this.#scheduleTurnEnd();
  };

  /** Each waiter gets a callback of its own, so that its promise jobs and socket writes count towards the slice. */
  #scheduleResumes(): void {
    const count = Math.min(this.#waiting.size, RESUMES_MIN + 2 * this.#enteredCount);
    for (let index = 0; index < count; index++) this.#host.timers.soon(this.#resumeNext);
  }

  readonly #resumeNext = (): void => {
    if (this.#enterSlice()) this.#waiting.pop()?.resume();
  };
}
