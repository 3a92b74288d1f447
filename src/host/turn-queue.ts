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

/** One client's account with one queue. */
export class TurnClient {
  /** The work that it has had done, in any unit. Its owner adds to it, and the queue keeps it near the other clients'. */
  work = 0;
  /** The number of the last slice that it has entered. */
  slice = -1;
}

interface Waiter {
  readonly client: TurnClient;
  readonly work: number;
  readonly arrival: number;
  readonly resume: () => void;
}

interface Slice {
  readonly number: number;
  readonly isLong: boolean;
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
  readonly #waiting = new Heap<Waiter>((a, b) => (a.work - b.work || a.arrival - b.arrival) < 0);
  #arrivals = 0;
  /** The `work` of the last waiter that was resumed. No waiter has less. */
  #servedWork = 0;
  #sliceCount = 0;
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

  /** Whether a client has lately found a slice used up. */
  get isBusy(): boolean {
    return this.#host.clock.monotonicMs() < this.#busyUntilMs;
  }

  /**
   * Whether the client may start bulk work now. If not, it must `wait`. One that was served in this turn may go on, and
   * must limit itself. While others wait, it may not stretch a short slice.
   */
  admits(client: TurnClient): boolean {
    const slice = this.#slice;
    if (client.slice === slice?.number)
      return slice.isLong || this.#waiting.size === 0 || this.#host.clock.monotonicMs() < slice.endMs;
    if (this.#waiting.size > 0 || !this.#enterSlice(client)) return false;
    // Its earlier work has delayed nobody who still waits.
    client.work = this.#servedWork;
    return true;
  }

  /** Calls `resume` in a later slice. The client that has had the least work done goes first, and an idle one saves no credit. */
  wait(resume: () => void, client = new TurnClient()): void {
    client.work = Math.max(client.work, this.#servedWork) + 1;
    this.#waiting.push({ client, work: client.work, arrival: this.#arrivals++, resume });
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
  #enterSlice(client: TurnClient): boolean {
    const nowMs = this.#host.clock.monotonicMs();
    if (this.#givesWay(nowMs)) return false;
    this.#slice ??= this.#beginSlice(nowMs);
    if (nowMs >= this.#slice.endMs) {
      this.#busyUntilMs = nowMs + BUSY_MS;
      return false;
    }
    client.slice = this.#slice.number;
    this.#enteredCount++;
    return true;
  }

  #beginSlice(startMs: number): Slice {
    const isLong = this.#givesWayUntilMs === undefined && this.#allowsLongSlice();
    const sliceMs = Math.max(isLong ? SLICE_MS.long : SLICE_MS.short, TURN_PART_MIN * this.#lastTurnMs);
    this.#enteredCount = 0;
    this.#scheduleTurnEnd();
    return { number: this.#sliceCount++, isLong, endMs: startMs + sliceMs, charged: new Set() };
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
    const next = this.#waiting.peek();
    if (next === undefined || !this.#enterSlice(next.client)) return;
    this.#waiting.pop();
    this.#servedWork = next.work;
    next.resume();
  };
}
