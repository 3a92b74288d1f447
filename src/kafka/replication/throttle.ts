import type { Clock } from "../../host/clock.ts";
import { longMax } from "../../lib/config/key.ts";

/** A throttled transfer checks again after this long at the latest, so that it notices a new rate or replica list. */
const WAIT_MS_MAX = 500;

export interface ThrottleOptions {
  readonly clock: Clock;
  /** The current limit; `longMax` if there is none. */
  bytesPerSecond(): number;
  /** Unused allowance is saved up for one window. */
  readonly windowSeconds: number;
  /** Exempt bytes count for at most this many windows. */
  readonly windows: number;
}

/**
 * Limits a byte rate with a token bucket. A transfer may overdraw it, and the next one waits until that is repaid.
 * Compare ReplicationQuotaManager.scala, which averages over its windows and so alternates long bursts and pauses.
 */
export class Throttle {
  /** All bytes that have counted against a limit. */
  bytes = 0;
  readonly #options: ThrottleOptions;
  #balance = 0;
  #refilledMs: number | undefined;

  constructor(options: ThrottleOptions) {
    this.#options = options;
  }

  /** Undefined if there is no limit. */
  get bytesPerSecond(): number | undefined {
    const rate = this.#options.bytesPerSecond();
    return rate < longMax ? rate : undefined;
  }

  /** The most that one transfer should ask for. */
  get burstBytes(): number {
    return (this.bytesPerSecond ?? Infinity) * this.#options.windowSeconds;
  }

  /** 0 if a transfer may start now, given `unrecorded` bytes that are about to be recorded. */
  waitMs(unrecorded = 0): number {
    const rate = this.#refill();
    if (rate === undefined) return 0;
    if (rate === 0) return WAIT_MS_MAX;
    return Math.min(WAIT_MS_MAX, Math.ceil((Math.max(0, unrecorded - this.#balance) * 1000) / rate));
  }

  /** `isExempt`: the transfer could not have been delayed. Such traffic may exceed the rate for any length of time. */
  record(bytes: number, isExempt = false): void {
    if (this.#refill() === undefined) return;
    this.bytes += bytes;
    const floor = isExempt ? Math.min(this.#balance, -this.burstBytes * this.#options.windows) : -Infinity;
    this.#balance = Math.max(floor, this.#balance - bytes);
  }

  #refill(): number | undefined {
    const rate = this.bytesPerSecond;
    if (rate === undefined) {
      this.#balance = 0;
      this.#refilledMs = undefined;
      return undefined;
    }
    const nowMs = this.#options.clock.monotonicMs();
    this.#balance = Math.min(this.burstBytes, this.#balance + ((nowMs - (this.#refilledMs ?? nowMs)) * rate) / 1000);
    this.#refilledMs = nowMs;
    return rate;
  }
}

export interface ReplicaThrottleOptions extends ThrottleOptions {
  readonly brokerId: number;
  /** The topic's list of throttled replicas. The same array is returned until the config changes. */
  replicasOf(topic: string): readonly string[];
}

/** The leader's or the follower's side of replication throttling (KIP-73). */
export class ReplicaThrottle extends Throttle {
  readonly #options: ReplicaThrottleOptions;
  /** The partitions that each list names for this broker. */
  readonly #parsed = new WeakMap<readonly string[], ReadonlySet<number>>();

  constructor(options: ReplicaThrottleOptions) {
    super(options);
    this.#options = options;
  }

  /** Whether a rate is set and the bytes of this broker's replica count against it. */
  covers({ topic, partition }: { readonly topic: string; readonly partition: number }): boolean {
    if (this.bytesPerSecond === undefined) return false;
    const list = this.#options.replicasOf(topic);
    if (list[0] === "*") return true;
    let partitions = this.#parsed.get(list);
    if (partitions === undefined) {
      const pairs = list.map((item) => item.split(":").map(Number));
      partitions = new Set(pairs.flatMap(([index = -1, broker]) => (broker === this.#options.brokerId ? [index] : [])));
      this.#parsed.set(list, partitions);
    }
    return partitions.has(partition);
  }
}
