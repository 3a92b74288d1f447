import { toError } from "../../lib/error.ts";
import type { Steps } from "../../lib/async/steps.ts";
import type { Host } from "../host.ts";

/** The work that a request may do in one turn of the event loop, in items. */
export const SLICE_ITEMS = 2000;
/** How many of a request's items may wait for ZooKeeper or a disk at a time. */
export const WAITING_ITEMS_MAX = 128;
/** How many clients get a slice in the same turn. */
const CLIENTS_PER_TURN = 4;

interface Paused {
  readonly ticket: number;
  resume(): void;
  /** Called after the turn, with its duration. */
  charge(ms: number): void;
}

/**
 * Shares the event loop among the requests that need more than one slice of it. Clients take turns. Of one client's
 * requests the oldest runs first, so that the others do not hold half-finished results in memory.
 */
export class RequestPacer {
  readonly #host: Pick<Host, "clock" | "timers">;
  /** The next client comes first. Each one's requests are sorted by ticket. */
  readonly #paused = new Map<string, Paused[]>();
  #lastTicket = 0;
  #isScheduled = false;

  constructor(host: Pick<Host, "clock" | "timers">) {
    this.#host = host;
  }

  nextTicket(): number {
    return ++this.#lastTicket;
  }

  enqueue(client: string, paused: Paused): void {
    const queue = this.#paused.get(client) ?? [];
    this.#paused.set(client, queue);
    const before = queue.findIndex(({ ticket }) => ticket > paused.ticket);
    queue.splice(before < 0 ? queue.length : before, 0, paused);
    this.#schedule();
  }

  /** A request runs between two of these callbacks, which is how its time is measured. */
  #schedule(): void {
    if (this.#isScheduled || this.#paused.size === 0) return;
    this.#isScheduled = true;
    const { clock, timers } = this.#host;
    const served = new Set<string>();
    let running: Paused | undefined;
    let sinceMs = 0;
    const switchTo = (next: Paused | undefined): void => {
      const nowMs = clock.monotonicMs();
      running?.charge(nowMs - sinceMs);
      [running, sinceMs] = [next, nowMs];
      next?.resume();
    };
    for (let count = Math.min(this.#paused.size, CLIENTS_PER_TURN); count > 0; count--)
      timers.soon(() => switchTo(this.#take(served)));
    timers.soon(() => {
      switchTo(undefined);
      this.#isScheduled = false;
      this.#schedule();
    });
  }

  #take(served: Set<string>): Paused | undefined {
    for (const [client, queue] of this.#paused) {
      if (served.has(client)) continue;
      served.add(client);
      this.#paused.delete(client);
      if (queue.length > 1) this.#paused.set(client, queue);
      return queue.shift();
    }
    return undefined;
  }
}

/** Counts one request's work, and pauses it after each slice. A request that fits one slice never waits. */
export class Pace {
  /** The time of all slices but the first. */
  busyMs = 0;
  readonly #pacer: RequestPacer | undefined;
  readonly #client: string;
  #left: number;
  #ticket = 0;
  #pause: Promise<void> | undefined;

  /** Without a pacer, it never pauses. */
  constructor(pacer?: RequestPacer, client = "") {
    this.#pacer = pacer;
    this.#client = client;
    this.#left = pacer === undefined ? Infinity : SLICE_ITEMS;
  }

  /** Whether the request has needed more than one slice. */
  get isLong(): boolean {
    return this.#ticket !== 0 || this.#left <= 0;
  }

  /** Counts work. Returns true if the slice is used up, and the caller must wait for `pause`. */
  spend(items: number): boolean {
    return (this.#left -= items) <= 0;
  }

  /** Resolves when the next slice begins. */
  pause(): Promise<void> {
    const pacer = this.#pacer;
    if (pacer === undefined) return Promise.resolve();
    this.#ticket ||= pacer.nextTicket();
    return (this.#pause ??= new Promise((resolve) => {
      const resume = (): void => {
        this.#pause = undefined;
        this.#left = SLICE_ITEMS;
        resolve();
      };
      pacer.enqueue(this.#client, { ticket: this.#ticket, resume, charge: (ms) => (this.busyMs += ms) });
    }));
  }

  async run<T>(steps: Steps<T | Promise<T>>): Promise<T> {
    for (;;) {
      if (this.#left <= 0) await this.pause();
      const step = steps.next();
      if (step.done === true) return step.value;
      this.spend(step.value);
    }
  }

  /**
   * Starts `task` for each item in order, and resolves with all results. Each counts as one item, and may `spend` more.
   * With `atOnce`, no more than that many tasks wait at a time. The first failure rejects, and starts no further task.
   */
  async map<T, R>(
    items: Iterable<T>,
    task: (item: T, index: number) => R | Promise<R>,
    atOnce = Infinity,
  ): Promise<R[]> {
    const results: (R | undefined)[] = [];
    const waiting = { count: 0, failure: undefined as Error | undefined, wake: (): void => undefined };
    const fail = (error: unknown): void => {
      waiting.failure ??= toError(error);
      waiting.wake();
    };
    const whenAllSettled = async (): Promise<void> => {
      if (waiting.failure === undefined) await new Promise<void>((resolve) => (waiting.wake = resolve));
      if (waiting.failure !== undefined) throw waiting.failure;
    };
    for (const item of items) {
      if (waiting.count >= atOnce) await whenAllSettled();
      while (this.#left <= 0) await this.pause();
      if (waiting.failure !== undefined) throw waiting.failure;
      this.#left--;
      const index = results.length;
      const result = task(item, index);
      if (!(result instanceof Promise)) {
        results.push(result);
        continue;
      }
      results.push(undefined);
      waiting.count++;
      const settle = (value: R): void => {
        results[index] = value;
        if (--waiting.count === 0) waiting.wake();
      };
      result.then(settle, fail);
    }
    if (waiting.count > 0) await whenAllSettled();
    return results as R[];
  }

  /** Each result counts as a quarter of an item. */
  async flatMap<T, R>(items: Iterable<T>, expand: (item: T) => readonly R[]): Promise<R[]> {
    const results: R[] = [];
    for (const item of items) {
      for (const result of expand(item)) {
        results.push(result);
        if (this.spend(0.25)) await this.pause();
      }
      if (this.spend(1)) await this.pause();
    }
    return results;
  }

  /** Passes the items to `task` in batches of `size`, one batch after the other, and joins the results. */
  async inBatches<T, R>(
    items: readonly T[],
    size: number,
    task: (batch: T[]) => readonly R[] | Promise<readonly R[]>,
  ): Promise<R[]> {
    const results = [...(await task(items.slice(0, size)))];
    for (let at = size; at < items.length; at += size) {
      await this.pause();
      for (const result of await task(items.slice(at, at + size))) results.push(result);
    }
    return results;
  }

  async filter<T>(items: Iterable<T>, keeps: (item: T) => boolean): Promise<T[]> {
    const kept: T[] = [];
    await this.map(items, (item) => keeps(item) && kept.push(item));
    return kept;
  }
}
