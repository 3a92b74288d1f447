import type { Timer } from "../../host/clock.ts";
import type { Host } from "../../host/host.ts";
import { Backoff, nextTurn, Sleeper } from "../../host/wait.ts";
import { toError } from "../../lib/error.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import {
  isTemporaryStateError,
  type SharePartitionKey,
  type ShareState,
  type ShareStateStore,
  type ShareStateWrite,
  type StateWriter,
} from "../protocol/share-state.ts";
import type { ShareWindow } from "./share-window.ts";

const RETRY = { firstMs: 20, maxMs: 500 } as const;

/** Orders a broker's requests and writes. A clock could show the same time for both. */
export class Sequence {
  #last = 0;

  next(): number {
    return ++this.#last;
  }
}

export interface SavedWindowOptions {
  readonly host: Pick<Host, "clock" | "timers" | "random" | "fail">;
  readonly key: SharePartitionKey;
  readonly store: ShareStateStore;
  readonly sequence: Sequence;
  writer(): StateWriter;
  open(stored: ShareState): Promise<ShareWindow | ErrorCode>;
  /** Called after each read and write, and when there is no more to do. */
  onProgress(): void;
}

interface Waiter {
  readonly since: number;
  readonly timer: Timer;
  readonly resolve: (error: ErrorCode) => void;
}

/** Loads a window from the group's coordinator and saves it there, with one request at a time. */
export class SavedWindow {
  /** Undefined until it is loaded, and once someone else has changed the stored state. */
  window: ShareWindow | undefined;
  /** When the last successful write ended. */
  savedMs = -Infinity;
  readonly #options: SavedWindowOptions;
  readonly #waiters = new Set<Waiter>();
  readonly #sleeper: Sleeper;
  #stateEpoch = -1;
  /** Where in the sequence the last successful write began. */
  #savedAt = 0;
  /** The write whose outcome is open. It is repeated unchanged, because a late copy of it may still arrive. */
  #pending: { readonly write: ShareStateWrite; readonly begunAt: number } | undefined;
  #isBusy = false;
  #isClosed = false;

  constructor(options: SavedWindowOptions) {
    this.#options = options;
    this.#sleeper = new Sleeper(options.host.timers);
  }

  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** If so, all changes before that point of the sequence are durable, and nobody else had changed the state by then. */
  isSavedSince(since: number): boolean {
    return this.window !== undefined && this.#savedAt > since;
  }

  /** Resolves with NONE once `isSavedSince` holds. All callers that arrive during one write share the next. */
  save(since: number, timeoutMs: number): Promise<ErrorCode> {
    if (this.isSavedSince(since)) return Promise.resolve(ErrorCode.NONE);
    if (this.#isClosed) return Promise.resolve(ErrorCode.NOT_LEADER_OR_FOLLOWER);
    return new Promise((resolve) => {
      const timer = this.#options.host.timers.after(timeoutMs, () =>
        this.#settle(waiter, ErrorCode.COORDINATOR_NOT_AVAILABLE),
      );
      const waiter: Waiter = { since, timer, resolve };
      this.#waiters.add(waiter);
      this.saveChanges();
    });
  }

  saveChanges(): void {
    if (this.#isBusy || !this.#hasWork()) return;
    this.#isBusy = true;
    this.#work().catch((error: unknown) => this.#options.host.fail(toError(error)));
  }

  /** What has been acknowledged is still saved, unless that fails once. */
  close(): void {
    this.#isClosed = true;
    this.#sleeper.wake();
  }

  #hasWork(): boolean {
    if (this.#waiters.size > 0 || this.#pending !== undefined) return true;
    return this.window?.hasChanged === true;
  }

  async #work(): Promise<void> {
    const backoff = new Backoff(RETRY.firstMs, RETRY.maxMs);
    // The requests of one turn share a write.
    await nextTurn(this.#options.host.timers);
    while (this.#hasWork()) {
      const error = await (this.window === undefined ? this.#load() : this.#write(this.window));
      if (error === ErrorCode.NONE) backoff.reset();
      else if (this.#isClosed) this.#discard(ErrorCode.NOT_LEADER_OR_FOLLOWER);
      else if (isTemporaryStateError(error)) await this.#sleeper.sleep(backoff.next());
      else this.#discard(error);
      this.#options.onProgress();
    }
    this.#isBusy = false;
    this.#options.onProgress();
  }

  async #load(): Promise<ErrorCode> {
    const stored = await this.#options.store.read(this.#options.key);
    if (typeof stored === "number") return stored;
    const window = await this.#options.open(stored);
    if (typeof window === "number") return window;
    // A follower's log says nothing about where the group's state ends.
    if (this.#isClosed) return ErrorCode.NOT_LEADER_OR_FOLLOWER;
    this.window = window;
    this.#stateEpoch = stored.stateEpoch;
    return ErrorCode.NONE;
  }

  async #write(window: ShareWindow): Promise<ErrorCode> {
    const { host, store, key, sequence } = this.#options;
    this.#pending ??= {
      begunAt: sequence.next(),
      write: {
        ...window.snapshot(),
        ...this.#options.writer(),
        stateEpoch: this.#stateEpoch,
        nextStateEpoch: host.random.below(2 ** 31),
      },
    };
    const { write, begunAt } = this.#pending;
    const error = await store.write(key, write);
    if (error !== ErrorCode.NONE) return error;
    this.#pending = undefined;
    this.#stateEpoch = write.nextStateEpoch;
    this.#savedAt = begunAt;
    this.savedMs = host.clock.monotonicMs();
    for (const waiter of this.#waiters) if (this.isSavedSince(waiter.since)) this.#settle(waiter, ErrorCode.NONE);
    return ErrorCode.NONE;
  }

  #discard(error: ErrorCode): void {
    this.window = undefined;
    this.#pending = undefined;
    this.#savedAt = 0;
    for (const waiter of this.#waiters) this.#settle(waiter, error);
  }

  #settle(waiter: Waiter, error: ErrorCode): void {
    this.#waiters.delete(waiter);
    waiter.timer.cancel();
    waiter.resolve(error);
  }
}
