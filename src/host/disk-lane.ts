import type { Host } from "./host.ts";

/** An operation is slow if it outlasts a whole round: this long, and then the event loop's next look at its input. */
export const ROUND_MS = 25;
/** What a lane holds at most beyond its threads. That is a fetcher's truncations, or a follower's response. */
export const LANE_MAX = { count: 256, bytes: 10 * 1024 * 1024 } as const;
/** After such a pause, quick operations say nothing about the next ones. */
const IDLE_MS = 1000;
/** The event loop is busy if it has run for this share of the last period of at least this length. */
const BUSY_LOOP = { share: 0.5, periodMs: 100 } as const;
/** A search takes a dozen small reads in a row, so those go first. After so many, one large operation has its turn. */
const SMALL = { bytesMax: 64 * 1024, inRowMax: 64 } as const;

type LaneHost = Pick<Host, "clock" | "timers" | "threads">;

interface Waiter {
  readonly bytes: number;
  readonly start: () => void;
}

/**
 * Passes one kind of disk work to the thread pool. Slow operations get only the lane's threads. Quick ones may queue
 * in the pool while the event loop is busy, since it could otherwise start only a few in each turn. That is a risk: a
 * few hits in the page cache do not show that the next reads will be quick too.
 */
export class DiskLane {
  readonly #host: LaneHost;
  readonly #threads: number;
  readonly #firstWidth: number;
  readonly #small: Waiter[] = [];
  readonly #large: Waiter[] = [];
  #smallInRow = 0;
  /** How many operations may run. Slow ones halve it once in a round, and a quick one adds one if a busy loop has more. */
  #width: number;
  #count = 0;
  #bytes = 0;
  #round = 0;
  #lastStartRound = 0;
  /** Rounds go on while a running operation may still turn out to be quick. */
  #isInRound = false;
  #idleSinceMs = 0;
  #slowAtMs = -Infinity;
  #loop: { readonly atMs: number; readonly ranMs: number; readonly isBusy: boolean };

  constructor(host: LaneHost, threads: number, expected: "quick" | "slow") {
    this.#host = host;
    this.#threads = threads;
    this.#firstWidth = expected === "quick" ? LANE_MAX.count : threads;
    this.#width = this.#firstWidth;
    this.#loop = { atMs: host.clock.monotonicMs(), ranMs: host.threads.loopMs(), isBusy: false };
  }

  /** Whether operations are running, and one has lately been slow. */
  get isBusy(): boolean {
    return this.#count > 0 && this.#host.clock.monotonicMs() - this.#slowAtMs < IDLE_MS;
  }

  /** `operation` must not throw, but may reject. */
  run<T>(bytes: number, operation: () => Promise<T>): Promise<T> {
    const wasIdle = this.#count === 0 && this.#host.clock.monotonicMs() - this.#idleSinceMs >= IDLE_MS;
    if (wasIdle) this.#width = Math.min(this.#width, this.#firstWidth);
    if (this.#waiting.length === 0 && this.#hasRoom(bytes)) {
      this.#enter(bytes);
      return this.#runEntered(bytes, operation);
    }
    const waiters = bytes <= SMALL.bytesMax ? this.#small : this.#large;
    return new Promise<void>((start) => waiters.push({ bytes, start })).then(() => this.#runEntered(bytes, operation));
  }

  /** Every fetch from a file comes here, so the result passes through no further promise. */
  #runEntered<T>(bytes: number, operation: () => Promise<T>): Promise<T> {
    const firstRound = this.#round;
    const end = (): void => {
      this.#adapt(this.#isSlow(firstRound));
      this.#leave(bytes);
    };
    const result = operation();
    result.then(end, end);
    return result;
  }

  /** The clock alone would count a long turn of the event loop against the disk. */
  #beginRound(): void {
    const { timers } = this.#host;
    this.#isInRound = true;
    timers.after(ROUND_MS, () =>
      timers.soon(() => {
        this.#round++;
        this.#isInRound = false;
        if (this.#count > 0 && !this.#isSlow(this.#lastStartRound)) this.#beginRound();
      }),
    );
  }

  /** The waiters whose turn it is. Empty only if nothing waits. */
  get #waiting(): Waiter[] {
    const isLargeDue = this.#large.length > 0 && this.#smallInRow >= SMALL.inRowMax;
    return isLargeDue || this.#small.length === 0 ? this.#large : this.#small;
  }

  #isSlow(startRound: number): boolean {
    return this.#round > startRound + 1;
  }

  #hasRoom(bytes: number): boolean {
    if (this.#count < this.#threads) return true;
    return this.#count < this.#width && this.#bytes + bytes <= LANE_MAX.bytes;
  }

  #enter(bytes: number): void {
    this.#smallInRow = bytes <= SMALL.bytesMax ? this.#smallInRow + 1 : 0;
    this.#count++;
    this.#bytes += bytes;
    this.#lastStartRound = this.#round;
    if (!this.#isInRound) this.#beginRound();
  }

  #adapt(wasSlow: boolean): void {
    if (wasSlow) {
      const nowMs = this.#host.clock.monotonicMs();
      // One wait for a core makes all running operations slow, and they end together.
      if (nowMs - this.#slowAtMs < ROUND_MS) return;
      this.#slowAtMs = nowMs;
      this.#width = Math.max(this.#threads, Math.floor(Math.min(this.#width, this.#count) / 2));
    } else if (this.#waiting.length > 0) {
      const widthMax = this.#isLoopBusy() ? LANE_MAX.count : this.#firstWidth;
      this.#width = Math.min(widthMax, this.#width + 1);
    }
  }

  #isLoopBusy(): boolean {
    const atMs = this.#host.clock.monotonicMs();
    const periodMs = atMs - this.#loop.atMs;
    if (periodMs >= BUSY_LOOP.periodMs) {
      const ranMs = this.#host.threads.loopMs();
      this.#loop = { atMs, ranMs, isBusy: ranMs - this.#loop.ranMs >= BUSY_LOOP.share * periodMs };
    }
    return this.#loop.isBusy;
  }

  #leave(bytes: number): void {
    this.#count--;
    this.#bytes -= bytes;
    for (let next = this.#waiting[0]; next !== undefined && this.#hasRoom(next.bytes); next = this.#waiting[0]) {
      this.#waiting.shift();
      this.#enter(next.bytes);
      next.start();
    }
    if (this.#count === 0) this.#idleSinceMs = this.#host.clock.monotonicMs();
  }
}
