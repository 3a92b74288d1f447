import type { Host } from "../../host/host.ts";
import { PeerTimeout } from "../../host/peer-timeout.ts";

/** Longer than a normal leader election, and short compared with the timeouts of Kafka clients and init systems. */
const STALLED_AFTER_MS = 2000;

/** Measures how long a client has waited for a connection or for the next response. */
export class StallClock {
  readonly #host: Pick<Host, "timers">;
  readonly #timeout: PeerTimeout;
  readonly #callbacks = new Set<() => void>();
  #isStalled = false;
  #isClosed = false;

  constructor(host: Pick<Host, "clock" | "timers">) {
    this.#host = host;
    this.#timeout = new PeerTimeout(host, () => {
      this.#isStalled = true;
      this.#notify();
    });
  }

  get isStalled(): boolean {
    return this.#isStalled;
  }

  /** Has no effect if the client is waiting already. */
  beginWaiting(): void {
    if (!this.#isStalled && !this.#isClosed && !this.#timeout.isRunning) this.#timeout.start(STALLED_AFTER_MS);
  }

  endWaiting(): void {
    this.#isStalled = false;
    this.#timeout.stop();
  }

  whenStalled(stalled: () => void): () => void {
    const callback = (): void => stalled();
    this.#callbacks.add(callback);
    if (this.#isStalled) this.#host.timers.soon(() => this.#notify());
    return () => this.#callbacks.delete(callback);
  }

  close(): void {
    this.#isClosed = true;
    this.#timeout.close();
  }

  #notify(): void {
    for (const callback of this.#callbacks) {
      if (!this.#isStalled) return;
      this.#callbacks.delete(callback);
      callback();
    }
  }
}
