import { Alarm } from "../../host/alarm.ts";
import type { Host } from "../../host/host.ts";

/** The memory for responses that clients have not read yet, at its full size. */
export const RESPONSE_BYTES_MAX = 128 * 1024 * 1024;
/** A connection with less than this unsent is not counted. */
export const BEHIND_BYTES_MIN = 16 * 1024;
const CHECK_INTERVAL_MS = 1000;
/** How long a client may take to catch up while the memory is full. */
const BEHIND_MS_MAX = { full: 30_000, twiceFull: 3000 } as const;

export interface SlowClient {
  readonly bufferedBytes: number;
  /** Closes the connection and drops its responses. */
  evict(): void;
}

/** Counts the unsent responses of all APIs and listeners. Beyond the limit, it evicts those longest behind. */
export class UnsentResponses {
  readonly #host: Pick<Host, "clock" | "timers">;
  readonly #bytesMax: number;
  /** When each fell behind, oldest first. */
  readonly #behind = new Map<SlowClient, number>();
  readonly #alarm: Alarm;
  #alarmIsSet = false;

  constructor(host: Pick<Host, "clock" | "timers">, bytesMax: number) {
    this.#host = host;
    this.#bytesMax = bytesMax;
    this.#alarm = new Alarm(host, () => this.#check());
  }

  get bytes(): number {
    let sum = 0;
    for (const { bufferedBytes } of this.#behind.keys()) sum += bufferedBytes;
    return sum;
  }

  /** Call after a write that leaves the client behind. */
  watch(client: SlowClient, hadCaughtUp: boolean, nowMs: number): void {
    if (hadCaughtUp) this.#behind.delete(client);
    if (!this.#behind.has(client)) this.#behind.set(client, nowMs);
    if (!this.#alarmIsSet) this.#setAlarm();
  }

  forget(client: SlowClient): void {
    if (this.#behind.delete(client) && this.#behind.size === 0) this.#setAlarm();
  }

  #check(): void {
    const nowMs = this.#host.clock.monotonicMs();
    let { bytes } = this;
    for (const [client, sinceMs] of this.#behind) {
      const graceMs = bytes > 2 * this.#bytesMax ? BEHIND_MS_MAX.twiceFull : BEHIND_MS_MAX.full;
      if (client.bufferedBytes < BEHIND_BYTES_MIN) this.#behind.delete(client);
      // One response may be larger than the limit.
      else if (bytes > this.#bytesMax && bytes > client.bufferedBytes && nowMs - sinceMs >= graceMs) {
        bytes -= client.bufferedBytes;
        this.#behind.delete(client);
        client.evict();
      }
    }
    this.#setAlarm();
  }

  #setAlarm(): void {
    this.#alarmIsSet = this.#behind.size > 0;
    this.#alarm.set(this.#alarmIsSet ? this.#host.clock.monotonicMs() + CHECK_INTERVAL_MS : undefined);
  }
}
