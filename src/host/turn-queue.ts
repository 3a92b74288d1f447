import { Heap } from "../lib/collections/heap.ts";
import type { Host } from "./host.ts";

/** How long bulk work may go on starting in one turn of the event loop. */
export const SLICE_MS = 3;
/** If other work makes the turns long, bulk work still gets this part of each. */
const TURN_PART_MIN = 0.05;
/** How long bulk work gives way to new connections between two slices. */
export const GIVE_WAY_MS = 10;
const RESUMES_MIN = 8;

interface Waiter {
  readonly servedMs: number;
  readonly arrival: number;
  readonly resume: () => void;
}

/**
 * Keeps the turns of a busy event loop short. Bulk work, such as produce requests, gets a slice of each turn, and what
 * does not fit waits for a later one. All other work therefore waits for one slice, and not for every client. That
 * matters most to work that takes one step in each turn. See docs/internals/overload.md.
 */
export class TurnQueue {
  readonly #host: Pick<Host, "clock" | "timers">;
  readonly #waiting = new Heap<Waiter>((a, b) => (a.servedMs - b.servedMs || a.arrival - b.arrival) < 0);
  #arrivals = 0;
  #sliceMs = SLICE_MS;
  /** Undefined until bulk work starts in this turn. */
  #sliceEndMs: number | undefined;
  /** Undefined unless connections keep arriving. */
  #givesWayUntilMs: number | undefined;
  #hasAccepted = false;
  /** How many waiters the last slice had time for. */
  #resumedCount = 0;
  /** When the end of this turn was scheduled. Undefined while there is nothing to do then. */
  #turnBeganMs: number | undefined;

  constructor(host: Pick<Host, "clock" | "timers">) {
    this.#host = host;
  }

  /** Whether bulk work may start now. If not, it must `wait`. */
  admits(): boolean {
    return this.#waiting.size === 0 && this.#hasTime();
  }

  /**
   * Calls `resume` in a later slice. The client whose last slice was at the earliest `servedMs` goes first, so busy
   * clients take turns, and one that asks seldom does not wait for all of them.
   */
  wait(resume: () => void, servedMs = this.#host.clock.monotonicMs()): void {
    this.#waiting.push({ servedMs, arrival: this.#arrivals++, resume });
    this.#scheduleTurnEnd();
  }

  /** Shortens this slice by the estimated time of work that follows in later turns. */
  charge(ms: number): void {
    if (this.#sliceEndMs !== undefined) this.#sliceEndMs -= ms;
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

  #hasTime(): boolean {
    const nowMs = this.#host.clock.monotonicMs();
    if (this.#givesWay(nowMs)) return false;
    if (this.#sliceEndMs === undefined) {
      this.#sliceEndMs = nowMs + this.#sliceMs;
      this.#resumedCount = 0;
      this.#scheduleTurnEnd();
    }
    return nowMs < this.#sliceEndMs;
  }

  #scheduleTurnEnd(): void {
    if (this.#turnBeganMs !== undefined) return;
    this.#turnBeganMs = this.#host.clock.monotonicMs();
    this.#host.timers.soon(this.#endTurn);
  }

  readonly #endTurn = (): void => {
    const nowMs = this.#host.clock.monotonicMs();
    const hadSliceAfterGivingWay = this.#sliceEndMs !== undefined && !this.#givesWay(nowMs);
    if (!this.#hasAccepted || hadSliceAfterGivingWay) this.#givesWayUntilMs = undefined;
    this.#sliceMs = Math.max(SLICE_MS, TURN_PART_MIN * (nowMs - (this.#turnBeganMs ?? nowMs)));
    this.#hasAccepted = false;
    this.#sliceEndMs = undefined;
    this.#turnBeganMs = undefined;
    if (!this.#givesWay(nowMs)) this.#scheduleResumes();
    if (this.#waiting.size > 0 || this.#givesWayUntilMs !== undefined) this.#scheduleTurnEnd();
  };

  /** Each waiter gets a callback of its own, so that its promise jobs and socket writes count towards the slice. */
  #scheduleResumes(): void {
    const count = Math.min(this.#waiting.size, RESUMES_MIN + 2 * this.#resumedCount);
    for (let index = 0; index < count; index++) this.#host.timers.soon(this.#resumeNext);
  }

  readonly #resumeNext = (): void => {
    if (!this.#hasTime()) return;
    this.#resumedCount++;
    this.#waiting.pop()?.resume();
  };
}
