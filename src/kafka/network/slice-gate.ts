import { TurnClient, type TurnQueue } from "../../host/turn-queue.ts";

/** A broker's queues for the requests that carry records. Consumers have their own, so they never wait for producers. */
export type BulkQueues = Readonly<Record<"produce" | "fetch", TurnQueue>>;
export type RequestQueues = BulkQueues & { readonly login: TurnQueue };
export type QueueName = keyof RequestQueues;

/** Lets one connection's requests begin within the slices of their queues. */
export class SliceGate {
  readonly #queues: RequestQueues;
  readonly #onResume: () => void;
  readonly #clients: Partial<Record<QueueName, TurnClient>> = {};
  #isWaiting = false;

  constructor(queues: RequestQueues, onResume: () => void) {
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
      this.#onResume();
    }, client);
    return false;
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
