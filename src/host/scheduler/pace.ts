import { toError } from "../../lib/error.ts";
import type { Steps } from "../../lib/async/steps.ts";
import type { Job } from "./round-robin-queue.ts";
import type { RunQueues } from "./run-queues.ts";
import type { Share } from "./sliced-queue.ts";
import { WORK_KINDS, type PacedKind } from "./work-kinds.ts";

/** The work that a request may do in one turn of the event loop, in items. */
export const SLICE_ITEMS: number = WORK_KINDS.longRequest.itemsEach;
/** How many of a request's items may wait for ZooKeeper or a disk at a time. */
export const WAITING_ITEMS_MAX = 128;

/** Counts the work of one request or background job, and pauses it after each slice. One that fits a slice never waits. */
export class Pace implements Job {
  busyMs = 0;
  ticket = 0;
  readonly #queues: RunQueues | undefined;
  readonly #kind: PacedKind;
  readonly #client: string;
  /** Set for a bulk request. */
  readonly #share: Share | undefined;
  #left: number;
  #pause: Promise<void> | undefined;

  /** The scheduler and its accounts pass the arguments. Without them, it never pauses. */
  constructor(queues?: RunQueues, kind: PacedKind = "longRequest", client = "", share?: Share) {
    this.#queues = queues;
    this.#kind = kind;
    this.#client = client;
    this.#share = share;
    this.#left = queues === undefined ? Infinity : itemsEachOf(kind);
  }

  /** Whether the work has needed more than one slice. */
  get isLong(): boolean {
    return this.ticket !== 0 || this.#left <= 0;
  }

  /** Whether producers have lately filled the turns, so that anything that takes one turn for each step is slow. */
  get areTurnsFull(): boolean {
    return this.#queues?.produce.isBusy === true;
  }

  /** Connections that compete with bulk requests get equal amounts, however they divide them into requests. */
  countWork(amount: number): void {
    if (this.#share !== undefined) this.#share.work += amount;
  }

  /** Announces work that a bulk request causes in later turns. The requests of one turn share it for each `subject`. */
  causesLaterWork(subject: object, ms: number): void {
    this.#share?.queue.chargeOnce(subject, ms);
  }

  /** Counts work. Returns true if the slice is used up, and the caller must wait for `pause`. */
  spend(items: number): boolean {
    return (this.#left -= items) <= 0;
  }

  /** Resolves when the next slice begins. */
  pause(): Promise<void> {
    const queue = this.#queues?.[this.#kind];
    if (queue === undefined) return Promise.resolve();
    return (this.#pause ??= new Promise((resolve) => {
      const resume = (): void => {
        this.#pause = undefined;
        this.#left = itemsEachOf(this.#kind);
        resolve();
      };
      queue.pause(this.#client, this, resume);
    }));
  }

  /** `spend` and `pause` in one, to await after each item of a loop. */
  step(items = 1): Promise<void> | undefined {
    return this.spend(items) ? this.pause() : undefined;
  }

  /** Runs `task` for one item after the other. Each counts as one item, and may `spend` more. */
  async forEach<T>(items: Iterable<T>, task: (item: T) => Promise<void> | void): Promise<void> {
    for (const item of items) {
      const pending = task(item);
      if (pending !== undefined) await pending;
      if (this.spend(1)) await this.pause();
    }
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

function itemsEachOf(kind: PacedKind): number {
  return kind === "longRequest" ? SLICE_ITEMS : WORK_KINDS[kind].itemsEach;
}
