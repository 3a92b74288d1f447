import type { Timers } from "../../host/clock.ts";
import { TurnClient, type TurnQueue } from "../../host/turn-queue.ts";

/** A broker's queues for the requests that carry records. Consumers have their own, so they never wait for producers. */
export type BulkQueues = Readonly<Record<"produce" | "fetch", TurnQueue>>;
export type RequestQueues = BulkQueues & { readonly login: TurnQueue };
export type QueueName = keyof RequestQueues;

/** Once a connection's requests have held the event loop for this long, further ones wait for its next turn. */
const TURN_MS = 10;
/** Each request counts as at least this long. */
const REQUEST_MS_MIN = 0.005;
/** After a gap this long, a connection's requests no longer count as one run. */
const GAP_MS = 1;

/** Lets one connection's requests begin within the slices of their queues. */
export class SliceGate {
  client = "";
  readonly #timers: Timers;
  readonly #queues: RequestQueues;
  readonly #onResume: () => void;
  readonly #clients: Partial<Record<QueueName, TurnClient>> = {};
  #isWaiting = false;
  #heldMs = 0;
  #isYielding = false;

  constructor(timers: Timers, queues: RequestQueues, onResume: () => void) {
    this.#timers = timers;
    this.#queues = queues;
    this.#onResume = onResume;
  }

  /** If this returns false, `onResume` is called when the request may begin. */
  enter(name: QueueName): boolean {
    if (this.#isWaiting) return false;
    const client = this.#clientOf(name);
    if (this.#queues[name].admits(client)) return true;
    this.#isWaiting = true;
    this.#queues[name].wait(() => {
      this.#isWaiting = false;
      this.#heldMs = 0;
      this.#onResume();
    }, client);
    return false;
  }

  get hasUsedItsTurn(): boolean {
    return this.#heldMs >= TURN_MS;
  }

  charge(ms: number): void {
    this.#heldMs += ms;
  }

  chargeRequest(ms: number): void {
    this.charge(Math.max(ms, REQUEST_MS_MIN));
  }

  wasIdleFor(ms: number): void {
    if (ms >= GAP_MS && !this.#isYielding) this.#heldMs = 0;
  }

  waitForTurn(): void {
    if (this.#isYielding) return;
    this.#isYielding = true;
    this.#timers.soon(() => {
      this.#isYielding = false;
      this.#heldMs = 0;
      this.#onResume();
    });
  }

  /** Producers get equal numbers of batches, however they divide them into requests. */
  countBatches(count: number): void {
    this.#clientOf("produce").work += count;
  }

  get produceQueue(): Pick<TurnQueue, "charge" | "isBusy"> {
    return this.#queues.produce;
  }

  #clientOf(name: QueueName): TurnClient {
    return (this.#clients[name] ??= new TurnClient());
  }
}
