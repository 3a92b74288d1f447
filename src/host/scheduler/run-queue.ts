import { must } from "../../lib/assert.ts";
import { Heap } from "../../lib/collections/heap.ts";
import type { Clock, Timers } from "../clock.ts";
import { SLICE_MS, type Policy, type WorkKind } from "./work-kinds.ts";

/** If other work makes the turns long, a slice of elapsed time still gets this part of each. */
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

export type RunQueues = Readonly<Record<WorkKind, RunQueue>>;

/** One client's standing in one queue. */
export class Share {
  readonly queue: RunQueue;
  /** The work that it has had done, in any unit. Its owner adds to it, and the queue keeps it near the other clients'. */
  work = 0;
  /** The number of the last slice that it has entered. */
  slice = -1;

  constructor(queue: RunQueue) {
    this.queue = queue;
  }
}

/** Work that takes several turns. The queue keeps both fields. */
export interface Job {
  /** Orders a client's jobs by their first pause. 0 before it. */
  ticket: number;
  /** The time that it has run after its pauses. */
  busyMs: number;
}

interface Paused {
  readonly job: Job;
  readonly resume: () => void;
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

/** Gives one kind of work its slice of each turn, as its policy says. What does not fit waits for a later turn. */
export class RunQueue {
  readonly #loop: Loop;
  readonly #limitedBy: Policy["limitedBy"];
  readonly #limit: number;
  readonly #isLong: Policy["isLong"];
  readonly #fed: RunQueue | undefined;
  readonly #waiting = new Heap<Waiter>((a, b) => (a.work - b.work || a.arrival - b.arrival) < 0);
  /** By client, and sorted by ticket. Each of these clients is one waiter. */
  readonly #paused = new Map<string, Paused[]>();
  #arrivals = 0;
  /** The `work` of the last waiter that was resumed. No waiter has less. */
  #servedWork = 0;
  /** A job runs between two of the queue's callbacks, which is how its time is measured. */
  #running: { readonly job: Job; readonly sinceMs: number } | undefined;
  #sliceCount = 0;
  /** Undefined until a slice of elapsed time begins in this turn. */
  #slice: Slice | undefined;
  #chargedMs = 0;
  /** How many clients the last slice had time for. */
  #enteredCount = 0;
  /** Undefined unless connections keep arriving. */
  #givesWayUntilMs: number | undefined;
  #hasAccepted = false;
  /** When the end of this turn was scheduled. Undefined while there is nothing to do then. */
  #turnBeganMs: number | undefined;
  #lastTurnMs = 0;
  #busyUntilMs = -Infinity;

  /** `fed` is the queue of `policy.feeds`. */
  constructor(loop: Loop, policy: Policy, fed: RunQueue | undefined) {
    this.#loop = loop;
    this.#limitedBy = policy.limitedBy;
    this.#limit = policy.limit;
    this.#isLong = policy.isLong;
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
  wait(resume: () => void, share?: Share): void {
    if (this.#limitedBy === "nothing") return this.#loop.timers.soon(resume);
    share ??= new Share(this);
    share.work = Math.max(share.work, this.#servedWork) + 1;
    this.#waiting.push({ share, work: share.work, arrival: this.#arrivals++, resume });
    const hasUnusedTurn = this.#limitedBy === "clients" && this.#turnBeganMs === undefined;
    if (hasUnusedTurn) this.#resumeWaiters();
    this.#scheduleTurnEnd();
  }

  /** Like `wait`, but clients take turns. Each one's oldest job runs first, so that the others hold no half-finished results. */
  pause(client: string, job: Job, resume: () => void): void {
    job.ticket ||= ++this.#arrivals;
    if (this.#limitedBy === "nothing") return this.wait(resume);
    const paused = this.#paused.get(client) ?? [];
    this.#paused.set(client, paused);
    paused.splice(paused.findLastIndex((other) => other.job.ticket < job.ticket) + 1, 0, { job, resume });
    if (paused.length === 1) this.wait(() => this.#resumeOldest(client, paused));
  }

  /** Counts time that work has taken. */
  charge(ms: number): void {
    this.#chargedMs += ms;
    // Scheduled early, so that time spent over many turns does not add up to a wait.
    if (this.#chargedMs >= this.#limit / 2) this.#scheduleTurnEnd();
  }

  /** Shortens this slice for work that follows in later turns, once for each `subject`. */
  chargeOnce(subject: object, ms: number): void {
    const slice = this.#slice;
    if (slice === undefined || slice.charged.has(subject)) return;
    slice.charged.add(subject);
    this.#chargedMs += ms;
  }

  /** Pauses the work until a turn brings no new connection. */
  giveWay(): void {
    this.#hasAccepted = true;
    this.#givesWayUntilMs ??= this.#loop.clock.monotonicMs() + GIVE_WAY_MS;
    this.#scheduleTurnEnd();
  }

  #givesWay(nowMs: number): boolean {
    return this.#givesWayUntilMs !== undefined && nowMs < this.#givesWayUntilMs;
  }

  /** Returns false if this turn has no time for another client. */
  #enter(share: Share): boolean {
    if (this.#limitedBy === "chargedMs") return this.#chargedMs < this.#limit;
    if (this.#limitedBy !== "elapsedMs") return true;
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
    const isPilingUp = this.#fed !== undefined && this.#fed.#waiting.size > 0;
    return !isPilingUp && nowMs + this.#chargedMs < slice.endMs;
  }

  #beginSlice(startMs: number): Slice {
    const mayBeLong = this.#isLong === "ifAllowed" ? this.#loop.allowsLongSlice() : this.#isLong === "always";
    const isLong = mayBeLong && this.#givesWayUntilMs === undefined;
    const sliceMs = Math.max(isLong ? SLICE_MS.long : this.#limit, TURN_PART_MIN * this.#lastTurnMs);
    this.#enteredCount = 0;
    this.#scheduleTurnEnd();
    return { number: this.#sliceCount++, isLong, endMs: startMs + sliceMs, charged: new Set() };
  }

  #scheduleTurnEnd(): void {
    if (this.#turnBeganMs !== undefined) return;
    this.#turnBeganMs = this.#loop.clock.monotonicMs();
    this.#loop.timers.soon(this.#endTurn);
  }

  readonly #endTurn = (): void => {
    const nowMs = this.#loop.clock.monotonicMs();
    const hadSliceAfterGivingWay = this.#slice !== undefined && !this.#givesWay(nowMs);
    if (!this.#hasAccepted || hadSliceAfterGivingWay) this.#givesWayUntilMs = undefined;
    this.#switchTo(undefined, nowMs);
    this.#lastTurnMs = nowMs - (this.#turnBeganMs ?? nowMs);
    this.#hasAccepted = false;
    this.#slice = undefined;
    this.#chargedMs = 0;
    this.#turnBeganMs = undefined;
    if (!this.#givesWay(nowMs)) this.#resumeWaiters();
    if (this.#waiting.size > 0 || this.#givesWayUntilMs !== undefined) this.#scheduleTurnEnd();
  };

  #resumeWaiters(): void {
    if (this.#limitedBy === "chargedMs") {
      while (this.#waiting.size > 0 && this.#chargedMs < this.#limit) this.#resumeNext();
      return;
    }
    // Each waiter gets a callback of its own, so that its promise jobs and socket writes count as its time.
    const countMax = this.#limitedBy === "clients" ? this.#limit : RESUMES_MIN + 2 * this.#enteredCount;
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

  #resumeOldest(client: string, paused: Paused[]): void {
    const { job, resume } = must(paused.shift(), "a paused job");
    if (paused.length === 0) this.#paused.delete(client);
    else this.wait(() => this.#resumeOldest(client, paused));
    this.#switchTo(job, this.#loop.clock.monotonicMs());
    resume();
  }

  #switchTo(job: Job | undefined, nowMs: number): void {
    if (this.#running !== undefined) this.#running.job.busyMs += nowMs - this.#running.sinceMs;
    this.#running = job && { job, sinceMs: nowMs };
  }
}
