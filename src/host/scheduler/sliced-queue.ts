import { Heap } from "../../lib/collections/heap.ts";
import type { Clock, Timers } from "../clock.ts";
import type { ChargedQueue } from "./charged-queue.ts";
import { TurnEnd } from "./turn-end.ts";
import { SLICE_MS, type ServerKind, type SlicedPolicy } from "./work-kinds.ts";

/** If other work makes the turns long, a slice still gets this part of each. */
const TURN_PART_MIN = 0.05;
/** How long bulk work gives way to new connections between two slices. */
export const GIVE_WAY_MS = 10;
const RESUMES_MIN = 8;
const BUSY_MS = 1000;

export interface Loop {
  readonly clock: Clock;
  readonly timers: Timers;
  allowsLongSlice: () => boolean;
}

/** One client's standing in one queue. */
export class Share {
  readonly queue: SlicedQueue;
  /** The work that it has had done, in any unit. Its owner adds to it, and the queue keeps it near the other clients'. */
  work = 0;
  /** The number of the last slice that it has entered. */
  slice = -1;

  constructor(queue: SlicedQueue) {
    this.queue = queue;
  }
}

interface Waiter {
  readonly share: Share;
  readonly work: number;
  readonly arrival: number;
  readonly resume: () => void;
}

interface Slice {
  readonly number: number;
  readonly isLong: boolean;
  readonly endMs: number;
  readonly charged: Set<object>;
}

/** Gives one kind of work a slice of elapsed time in each turn. What does not fit waits for a later turn. */
export class SlicedQueue {
  readonly #loop: Loop;
  readonly #policy: SlicedPolicy;
  readonly #fed: ChargedQueue | undefined;
  readonly #turnEnd: TurnEnd;
  readonly #waiting = new Heap<Waiter>((a, b) => (a.work - b.work || a.arrival - b.arrival) < 0);
  #arrivals = 0;
  /** The `work` of the last waiter that was resumed. No waiter has less. */
  #servedWork = 0;
  #sliceCount = 0;
  /** Undefined until a slice begins in this turn. */
  #slice: Slice | undefined;
  #chargedMs = 0;
  /** How many clients the last slice had time for. */
  #enteredCount = 0;
  /** Undefined unless connections keep arriving. */
  #givesWayUntilMs: number | undefined;
  #hasAccepted = false;
  /** When the end of this turn was scheduled. */
  #turnBeganMs = 0;
  #lastTurnMs = 0;
  #busyUntilMs = -Infinity;

  /** `fed` is the queue of `policy.feeds`. */
  constructor(loop: Loop, policy: SlicedPolicy, fed: ChargedQueue | undefined) {
    this.#loop = loop;
    this.#turnEnd = new TurnEnd(loop.timers, () => this.#endTurn());
    this.#policy = policy;
    this.#fed = fed;
  }

  /** Whether a client has lately found a slice used up. */
  get isBusy(): boolean {
    return this.#loop.clock.monotonicMs() < this.#busyUntilMs;
  }

  /**
   * Whether work may start now. If not, it must `wait`. A client that was served in this turn may go on, and must limit
   * itself. While others wait, it may not stretch a short slice.
   */
  admits(share: Share): boolean {
    const slice = this.#slice;
    if (share.slice === slice?.number)
      return slice.isLong || this.#waiting.size === 0 || this.#hasTime(slice, this.#loop.clock.monotonicMs());
    if (this.#waiting.size > 0 || !this.#enter(share)) return false;
    // Its earlier work has delayed nobody who still waits.
    share.work = this.#servedWork;
    return true;
  }

  /**
   * Calls `resume` in a later slice. The client that has had the least work done goes first, and an idle one saves no
   * credit. Waiters without a share go in the order of arrival.
   */
  wait(resume: () => void, share = new Share(this)): void {
    share.work = Math.max(share.work, this.#servedWork) + 1;
    this.#waiting.push({ share, work: share.work, arrival: this.#arrivals++, resume });
    this.#scheduleTurnEnd();
  }

  /** Shortens this slice for work that follows in later turns, once for each `subject`. */
  chargeOnce(subject: object, ms: number): void {
    const slice = this.#slice;
    if (slice === undefined || slice.charged.has(subject)) return;
    slice.charged.add(subject);
    this.#chargedMs += ms;
  }

  /** Work that gives way to this server pauses until a turn brings no new connection. */
  accepted(server: ServerKind): void {
    if (this.#policy.givesWayTo !== server) return;
    this.#hasAccepted = true;
    this.#givesWayUntilMs ??= this.#loop.clock.monotonicMs() + GIVE_WAY_MS;
    this.#scheduleTurnEnd();
  }

  #givesWay(nowMs: number): boolean {
    return this.#givesWayUntilMs !== undefined && nowMs < this.#givesWayUntilMs;
  }

  /** Returns false if this turn has no time for another client. */
  #enter(share: Share): boolean {
    const nowMs = this.#loop.clock.monotonicMs();
    if (this.#givesWay(nowMs)) return false;
    if (this.#slice !== undefined && !this.#hasTime(this.#slice, nowMs)) {
      this.#busyUntilMs = nowMs + BUSY_MS;
      return false;
    }
    this.#slice ??= this.#beginSlice(nowMs);
    share.slice = this.#slice.number;
    this.#enteredCount++;
    return true;
  }

  #hasTime(slice: Slice, nowMs: number): boolean {
    const isPilingUp = this.#fed?.hasWaiters === true;
    return !isPilingUp && nowMs + this.#chargedMs < slice.endMs;
  }

  #beginSlice(startMs: number): Slice {
    const mayBeLong =
      this.#policy.isLong === "ifAllowed" ? this.#loop.allowsLongSlice() : this.#policy.isLong === "always";
    const isLong = mayBeLong && this.#givesWayUntilMs === undefined;
    const sliceMs = Math.max(isLong ? SLICE_MS.long : SLICE_MS.short, TURN_PART_MIN * this.#lastTurnMs);
    this.#enteredCount = 0;
    this.#scheduleTurnEnd();
    return { number: this.#sliceCount++, isLong, endMs: startMs + sliceMs, charged: new Set() };
  }

  #scheduleTurnEnd(): void {
    if (this.#turnEnd.isScheduled) return;
    this.#turnBeganMs = this.#loop.clock.monotonicMs();
    this.#turnEnd.schedule();
  }

  #endTurn(): void {
    const nowMs = this.#loop.clock.monotonicMs();
    const hadSliceAfterGivingWay = this.#slice !== undefined && !this.#givesWay(nowMs);
    if (!this.#hasAccepted || hadSliceAfterGivingWay) this.#givesWayUntilMs = undefined;
    this.#lastTurnMs = nowMs - this.#turnBeganMs;
    this.#hasAccepted = false;
    this.#slice = undefined;
    this.#chargedMs = 0;
    if (!this.#givesWay(nowMs)) this.#resumeWaiters();
    if (this.#waiting.size > 0 || this.#givesWayUntilMs !== undefined) this.#scheduleTurnEnd();
  }

  #resumeWaiters(): void {
    // Each waiter gets a callback of its own, so that its promise jobs and socket writes count as its time.
    const countMax = RESUMES_MIN + 2 * this.#enteredCount;
    for (let count = Math.min(this.#waiting.size, countMax); count > 0; count--)
      this.#loop.timers.soon(this.#resumeNext);
  }

  readonly #resumeNext = (): void => {
    const next = this.#waiting.peek();
    if (next === undefined || !this.#enter(next.share)) return;
    this.#waiting.pop();
    this.#servedWork = next.work;
    next.resume();
  };
}
