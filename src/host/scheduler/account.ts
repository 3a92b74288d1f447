import { Pace } from "./pace.ts";
import type { RunQueues } from "./run-queues.ts";
import { Share } from "./sliced-queue.ts";
import { WORK_KINDS, type SlicedKind } from "./work-kinds.ts";

/** Each request counts as at least this long. */
const REQUEST_MS_MIN = 0.005;
/** A gap this long ends a burst. */
const GAP_MS = 1;

/** What one connection has had of the event loop, and what it waits for. */
export class Account {
  /** The long requests of all accounts with the same client share that client's turns. */
  client = "";
  readonly #queues: RunQueues;
  readonly #onResume: () => void;
  readonly #shares: Partial<Record<SlicedKind, Share>> = {};
  /** How long its requests may have held the event loop since it last let go of it. */
  #burstMs = 0;
  #waitsForSlice = false;
  #waitsForTurn = false;

  constructor(queues: RunQueues, onResume: () => void) {
    this.#queues = queues;
    this.#onResume = onResume;
  }

  /** If so, no further request may begin: call `waitForTurn`. */
  get hasUsedItsTurn(): boolean {
    return this.#burstMs >= WORK_KINDS.burst.msEach;
  }

  /** Whether work of that kind may begin now. If not, the account waits for a slice. */
  enter(kind: SlicedKind): boolean {
    const share = this.#shareOf(kind);
    if (!this.#waitsForSlice && share.queue.admits(share)) return true;
    this.waitForSlice(kind);
    return false;
  }

  waitForSlice(kind: SlicedKind): void {
    if (this.#waitsForSlice) return;
    this.#waitsForSlice = true;
    this.#queues[kind].wait(() => {
      this.#waitsForSlice = false;
      this.#resume();
    }, this.#shareOf(kind));
  }

  waitForTurn(): void {
    if (this.#waitsForTurn) return;
    this.#waitsForTurn = true;
    this.#queues.burst.wait(() => {
      this.#waitsForTurn = false;
      this.#resume();
    });
  }

  /** For one request. `kind` is undefined unless it is bulk work. */
  pace(kind: SlicedKind | undefined, client = this.client): Pace {
    return new Pace(this.#queues, "longRequest", client, kind && this.#shareOf(kind));
  }

  /** Accounts that compete for a slice get equal amounts. */
  countWork(kind: SlicedKind, amount: number): void {
    this.#shareOf(kind).work += amount;
  }

  charge(ms: number): void {
    this.#burstMs += ms;
  }

  chargeRequest(ms: number): void {
    this.charge(Math.max(ms, REQUEST_MS_MIN));
  }

  wasIdleFor(ms: number): void {
    if (ms >= GAP_MS && !this.#waitsForTurn) this.#burstMs = 0;
  }

  #resume(): void {
    this.#burstMs = 0;
    this.#onResume();
  }

  #shareOf(kind: SlicedKind): Share {
    return (this.#shares[kind] ??= new Share(this.#queues[kind]));
  }
}
