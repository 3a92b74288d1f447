import { Alarm } from "./alarm.ts";
import type { Host } from "./host.ts";

/** A stall of this process, however long, uses up at most one step of a timeout. */
const STEPS = 8;

/**
 * Times a peer by the time in which this process ran. While the event loop is late, the process neither sends what the
 * peer should answer nor reads the answer, so that time says nothing about the peer. Starting it again is cheap.
 */
export class PeerTimeout {
  readonly #host: Pick<Host, "clock" | "timers">;
  readonly #onTimeout: () => void;
  readonly #alarm: Alarm;
  #alarmAtMs: number | undefined;
  #stepMs = 0;
  /** As of `#countedAtMs`; undefined while it is not running. */
  #leftMs: number | undefined;
  #countedAtMs = 0;

  constructor(host: Pick<Host, "clock" | "timers">, onTimeout: () => void) {
    this.#host = host;
    this.#onTimeout = onTimeout;
    this.#alarm = new Alarm(host, () => this.#step());
  }

  get isRunning(): boolean {
    return this.#leftMs !== undefined;
  }

  /** Starts from zero, also if it is running. */
  start(timeoutMs: number): void {
    this.#leftMs = timeoutMs;
    this.#stepMs = timeoutMs / STEPS;
    this.#countedAtMs = this.#host.clock.monotonicMs();
    if ((this.#alarmAtMs ?? Infinity) > this.#countedAtMs + this.#stepMs) this.#setAlarm(this.#stepMs);
  }

  /** Leaves the timer set, for a caller that will soon start again. */
  stop(): void {
    this.#leftMs = undefined;
  }

  close(): void {
    this.stop();
    this.#alarmAtMs = undefined;
    this.#alarm.set(undefined);
  }

  #setAlarm(afterMs: number): void {
    this.#alarmAtMs = this.#countedAtMs + afterMs;
    this.#alarm.set(this.#alarmAtMs);
  }

  #step(): void {
    this.#alarmAtMs = undefined;
    if (this.#leftMs === undefined) return;
    const now = this.#host.clock.monotonicMs();
    this.#leftMs -= Math.min(now - this.#countedAtMs, this.#stepMs);
    this.#countedAtMs = now;
    if (this.#leftMs > 0) return this.#setAlarm(Math.min(this.#leftMs, this.#stepMs));
    this.#leftMs = undefined;
    this.#onTimeout();
  }
}
