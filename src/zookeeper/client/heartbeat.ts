import { Alarm } from "../../host/alarm.ts";
import type { Host } from "../../host/host.ts";
import { PeerTimeout } from "../../host/peer-timeout.ts";

/** Shares of the session timeout. Of 6 s, a member is given up after 3.25 s at most, which leaves time for two others. */
const INTERVAL = 1 / 8;
const TIMEOUT_FIRST = 5 / 12;
export const HEARTBEAT_TIMEOUT_MAX = 2;

export interface HeartbeatHandlers {
  /** Queues a sync request. Resolves when it completes, on this connection or a later one. */
  sync(): Promise<unknown>;
  timedOut(afterMs: number): void;
}

/**
 * Checks that a client's member reaches the leader. A follower that is cut from the leader responds to pings until
 * syncLimit, while the leader expires its clients' sessions. A sync goes through the leader, and writes nothing.
 *
 * A sync also waits for earlier writes. The timeout therefore doubles until a sync is fast again; otherwise a client of
 * an ensemble whose disks are all slow would reconnect and resend its write forever.
 */
export class Heartbeat {
  readonly #host: Pick<Host, "clock" | "timers" | "fail">;
  readonly #handlers: HeartbeatHandlers;
  readonly #next: Alarm;
  readonly #timeout: PeerTimeout;
  /** Undefined without a connection. */
  #sessionMs: number | undefined;
  #timeoutShare = TIMEOUT_FIRST;
  #timeoutMs = 0;
  #isPending = false;

  constructor(host: Pick<Host, "clock" | "timers" | "fail">, handlers: HeartbeatHandlers) {
    this.#host = host;
    this.#handlers = handlers;
    this.#next = new Alarm(host, () => void this.#beat().catch((error: Error) => host.fail(error)));
    this.#timeout = new PeerTimeout(host, () => {
      this.#timeoutShare = Math.min(2 * this.#timeoutShare, HEARTBEAT_TIMEOUT_MAX);
      handlers.timedOut(this.#timeoutMs);
    });
  }

  connected(sessionMs: number): void {
    this.#sessionMs = sessionMs;
    if (this.#isPending) this.restartTimeout();
    else this.#next.set(this.#host.clock.monotonicMs() + sessionMs * INTERVAL);
  }

  disconnected(): void {
    this.#sessionMs = undefined;
    this.#next.set(undefined);
    this.#timeout.close();
  }

  /** Called for each response, because the sync may be queued behind many requests. */
  restartTimeout(): void {
    if (!this.#isPending || this.#sessionMs === undefined) return;
    this.#timeoutMs = this.#sessionMs * this.#timeoutShare;
    this.#timeout.start(this.#timeoutMs);
  }

  async #beat(): Promise<void> {
    const { clock } = this.#host;
    const startMs = clock.monotonicMs();
    this.#isPending = true;
    this.restartTimeout();
    await this.#handlers.sync();
    this.#isPending = false;
    this.#timeout.close();
    if (this.#sessionMs === undefined) return;
    const nextMs = startMs + this.#sessionMs * INTERVAL;
    if (clock.monotonicMs() < nextMs) this.#timeoutShare = TIMEOUT_FIRST;
    this.#next.set(nextMs);
  }
}
