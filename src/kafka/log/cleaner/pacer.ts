import type { Host } from "../../../host/host.ts";
import { RateLimiter } from "../../../host/rate-limiter.ts";
import { WORK_KINDS } from "../../../host/scheduler/work-kinds.ts";
import { nextTurn, sleep } from "../../../host/wait.ts";

/** Limits the cleaner's share of the event loop and of the disk. */
export class Pacer {
  readonly #host: Pick<Host, "clock" | "timers">;
  readonly #limiter: RateLimiter;
  #resumedMs = 0;

  /** A rate of 0 or less means no limit. */
  constructor(host: Pick<Host, "clock" | "timers">, bytesPerSecond: () => number) {
    this.#host = host;
    this.#limiter = new RateLimiter(host, bytesPerSecond);
  }

  /** Bytes read and written since the broker started. */
  get ioBytes(): number {
    return this.#limiter.bytes;
  }

  get mustPause(): boolean {
    return this.#host.clock.monotonicMs() - this.#resumedMs >= WORK_KINDS.compaction.msEach;
  }

  /** Resolves in the event loop's next turn. */
  async pause(): Promise<void> {
    await nextTurn(this.#host.timers);
    this.resumed();
  }

  /** Called when the cleaner gets the event loop back. */
  resumed(): void {
    this.#resumedMs = this.#host.clock.monotonicMs();
  }

  /** Called after a read or write. Waits until the rate allows more. `checkAborted` ends the wait by throwing. */
  async transferred(bytes: number, checkAborted: () => void): Promise<void> {
    const sleeper = { isClosed: false, sleep: (ms: number) => sleep(this.#host.timers, ms).then(checkAborted) };
    await this.#limiter.take(bytes, sleeper);
    checkAborted();
    this.resumed();
  }
}
