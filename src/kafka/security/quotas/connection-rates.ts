import type { Clock } from "../../../host/clock.ts";
import { maxOf } from "../../../lib/collections/lists.ts";
import type { Admission } from "../../network/connection-quotas.ts";
import { canonicalIp } from "../../protocol/quotas.ts";
import { Buckets, TokenBucket, type Limit } from "./token-bucket.ts";

/** The default of max.connection.creation.rate. */
const UNLIMITED = 2 ** 31 - 1;
/** Clients give up on a connection after about this long, so one that would wait longer is closed. */
const WAIT_MS_MAX = 30_000;

export interface ConnectionRateOptions {
  readonly clock: Clock;
  readonly burstSeconds: number;
  readonly windowSeconds: number;
  /** The broker's rate, which is read for each connection. */
  brokerRate(): number;
  listenerRate(listenerName: string): number | undefined;
  /** The inter-broker listener, if there are others. The broker's rate does not apply to it. */
  readonly protectedListener: string | undefined;
}

/**
 * Limits new connections per second (KIP-612). A connection over the broker's or its listener's rate waits for its
 * turn. One over its address's rate is closed, after a delay that slows a client which reconnects at once.
 * Source: ConnectionQuotas in SocketServer.scala of Kafka 3.8.0.
 */
export class ConnectionRates {
  readonly counts = { delayed: 0, closed: 0 };
  readonly #options: ConnectionRateOptions;
  readonly #broker = new TokenBucket();
  readonly #listeners = new Buckets();
  readonly #addresses = new Buckets();
  /** Null is the default for each address. */
  readonly #ipRates = new Map<string | null, number>();

  constructor(options: ConnectionRateOptions) {
    this.#options = options;
  }

  /** `ip` is canonical. An undefined rate removes the quota. */
  setIpRate(ip: string | null, rate: number | undefined): void {
    if (rate === undefined) this.#ipRates.delete(ip);
    else this.#ipRates.set(ip, rate);
  }

  /** Without `mayWait`, a connection that would be delayed is closed at once. */
  admit(listenerName: string, address: string, mayWait: boolean): Admission {
    const { clock, burstSeconds, windowSeconds, protectedListener } = this.#options;
    const nowMs = clock.monotonicMs();
    const limits: (readonly [TokenBucket, Limit])[] = [];
    const ipRate =
      this.#ipRates.size === 0 ? undefined : (this.#ipRates.get(canonicalIp(address)) ?? this.#ipRates.get(null));
    if (ipRate !== undefined) {
      const [bucket, limit] = [this.#addresses.of(address), { rate: ipRate, burstSeconds }];
      const waitMs = bucket.waitMs(limit, nowMs, 1);
      if (waitMs > 0) return this.#refuse(mayWait ? Math.min(waitMs, windowSeconds * 1000) : 0);
      limits.push([bucket, limit]);
    }
    // Kafka delays each connection by at most one window, so even a rate of 0 lets that many in.
    const limitOf = (rate: number): Limit => ({ rate: Math.max(rate, 1 / windowSeconds), burstSeconds });
    const brokerRate = listenerName === protectedListener ? UNLIMITED : this.#options.brokerRate();
    if (brokerRate < UNLIMITED) limits.push([this.#broker, limitOf(brokerRate)]);
    const listenerRate = this.#options.listenerRate(listenerName) ?? UNLIMITED;
    if (listenerRate < UNLIMITED) limits.push([this.#listeners.of(listenerName), limitOf(listenerRate)]);

    const delayMs = maxOf(
      limits.map(([bucket, limit]) => bucket.waitMs(limit, nowMs, 1)),
      0,
    );
    if (delayMs > (mayWait ? Math.max(WAIT_MS_MAX, windowSeconds * 1000) : 0)) return this.#refuse(0);
    for (const [bucket, limit] of limits) bucket.take(1, limit, nowMs);
    if (delayMs > 0) this.counts.delayed++;
    return { isAdmitted: true, delayMs };
  }

  #refuse(delayMs: number): Admission {
    this.counts.closed++;
    return { isAdmitted: false, delayMs };
  }
}
