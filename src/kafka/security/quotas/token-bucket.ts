/** A rate per second, and how many seconds of unused allowance are saved up. */
export interface Limit {
  readonly rate: number;
  readonly burstSeconds: number;
}

/** throttle_time_ms is an int32, and this is also the longest delay of a timer. */
const WAIT_MS_MAX = 0x7fff_ffff;

/**
 * Starts full, and may be overdrawn. The limit is given on each use, because it can change. Kafka averages over sampled
 * windows instead, which allows the same first burst but holds the rate less evenly.
 */
export class TokenBucket {
  #balance = Infinity;
  #refilledMs = 0;

  balance({ rate, burstSeconds }: Limit, nowMs: number): number {
    this.#balance = Math.min(rate * burstSeconds, this.#balance + ((nowMs - this.#refilledMs) * rate) / 1000);
    this.#refilledMs = nowMs;
    return this.#balance;
  }

  /** Debt beyond `debtMax` is forgiven. */
  take(amount: number, limit: Limit, nowMs: number, debtMax = Infinity): void {
    this.#balance = Math.max(-debtMax, this.balance(limit, nowMs) - amount);
  }

  /** The time until the balance is `wanted`. Less than a millisecond counts as none, because timers can be early. */
  waitMs(limit: Limit, nowMs: number, wanted = 0): number {
    const missing = wanted - this.balance(limit, nowMs);
    const ms = missing > 0 ? (missing * 1000) / limit.rate : 0;
    return ms < 1 ? 0 : Math.min(Math.ceil(ms), WAIT_MS_MAX);
  }
}

export const GENERATION_SIZE = 20_000;

/** Buckets by key. Keeps those of the last GENERATION_SIZE keys in use, and at most twice as many. */
export class Buckets {
  #current = new Map<string, TokenBucket>();
  #previous = new Map<string, TokenBucket>();

  get size(): number {
    return this.#current.size + this.#previous.size;
  }

  of(key: string): TokenBucket {
    let bucket = this.#current.get(key);
    if (bucket !== undefined) return bucket;
    bucket = this.#previous.get(key) ?? new TokenBucket();
    this.#previous.delete(key);
    if (this.#current.size >= GENERATION_SIZE) [this.#previous, this.#current] = [this.#current, new Map()];
    this.#current.set(key, bucket);
    return bucket;
  }
}
