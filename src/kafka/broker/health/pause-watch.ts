import type { Clock } from "../../../host/clock.ts";
import type { Logger } from "../../../host/log.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import { isOperational } from "../../../lib/error.ts";
import type { LeadershipDoubt } from "../../replication/ports.ts";
import { paths } from "../../znodes/paths.ts";
import { exists, sendAfterSync } from "../../znodes/requests.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import { healthTiming } from "./timing.ts";

/** ZooKeeper's leader hears late of its followers' clients, so a session can still expire just after a pause. */
const CHECK_AFTER_MS = 2000;
/** Longer than a replaced broker takes to learn of the new leaders, and well below clients' usual timeout of 30 s. */
const DOUBT_MS_MAX = 10_000;

export interface PauseWatchOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly brokerId: number;
  readonly zookeeper: ZooKeeperSession;
  readonly tasks: TaskGroup;
  /** zookeeper.session.timeout.ms */
  readonly sessionTimeoutMs: number;
  readonly membership: { readonly brokerEpoch: number };
  /** While this holds, no leadership is in doubt. */
  readonly trustsRoles: (() => boolean) | undefined;
}

interface Doubt {
  readonly sinceMs: number;
  /** That of the registration under which the broker was last sure of its roles. */
  readonly brokerEpoch: number;
  hasAskedZooKeeper: boolean;
}

/** Notices when this process has not run for so long that it may have been replaced. See docs/internals/failover.md. */
export class PauseWatch implements LeadershipDoubt {
  readonly #options: PauseWatchOptions;
  readonly #waiters = new Set<() => void>();
  readonly #unlisten: () => void;
  /** When the process was last seen running, by both clocks. Undefined before the first tick, and after `close`. */
  #ran: { monotonicMs: number; wallMs: number } | undefined;
  #pauseMsMin = Infinity;
  #doubt: Doubt | undefined;
  #doubtsBegun = 0;
  /** During a doubt, the broker epoch at the last pause, if any. Roles for that registration may have waited in a socket. */
  #pausedEpoch: number | undefined;

  constructor(options: PauseWatchOptions) {
    this.#options = options;
    // Some hypervisors stop both clocks with the machine.
    this.#unlisten = options.zookeeper.client.listen({ expired: () => this.#doubtRegistration() });
  }

  /** Reads the clocks, because the requests that waited during a pause may be handled before the next tick. */
  isInDoubt(stamp: number): boolean {
    this.#noticePause();
    return this.#doubt !== undefined && stamp < this.#doubtsBegun && this.#options.trustsRoles?.() !== true;
  }

  /** The number of doubts that are older than the controller's decision. */
  stamp(): number {
    this.#noticePause();
    const mayBeStale = this.#options.membership.brokerEpoch <= (this.#pausedEpoch ?? -Infinity);
    return mayBeStale ? 0 : this.#doubtsBegun;
  }

  beginDoubt(): void {
    const { clock, membership } = this.#options;
    const brokerEpoch = this.#doubt?.brokerEpoch ?? membership.brokerEpoch;
    this.#doubtsBegun++;
    this.#doubt = { sinceMs: clock.monotonicMs(), brokerEpoch, hasAskedZooKeeper: false };
  }

  whenOver(callback: () => void): () => void {
    this.#waiters.add(callback);
    return () => this.#waiters.delete(callback);
  }

  /** Call every `HealthTiming.tickMs`. */
  tick(): void {
    const { clock, tasks, zookeeper, sessionTimeoutMs } = this.#options;
    // ZooKeeper may have granted a shorter session than the configured one.
    this.#pauseMsMin = healthTiming(Math.min(sessionTimeoutMs, zookeeper.client.sessionTimeoutMs)).pauseMs;
    this.#noticePause();
    this.#ran = { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() };
    const doubt = this.#doubt;
    if (doubt === undefined) return;
    const lastedMs = this.#ran.monotonicMs - doubt.sinceMs;
    if (lastedMs >= DOUBT_MS_MAX) return this.#endDoubt();
    if (lastedMs < CHECK_AFTER_MS || doubt.hasAskedZooKeeper) return;
    // A probe announces an election, but casts no doubt on the registration.
    if (this.#pausedEpoch === undefined) return this.#endDoubt();
    doubt.hasAskedZooKeeper = true;
    tasks.run(() => this.#checkRegistration(doubt));
  }

  /** A doubt stays, so the writes that wait fail when their partitions stop. */
  close(): void {
    this.#unlisten();
    this.#noticePause();
    this.#ran = undefined;
  }

  #noticePause(): void {
    if (this.#ran === undefined) return;
    const { clock, log } = this.#options;
    const monotonicMs = clock.monotonicMs();
    const wallMs = clock.wallMs();
    // The monotonic clock stands still while a machine is suspended.
    const pausedMs = Math.max(monotonicMs - this.#ran.monotonicMs, wallMs - this.#ran.wallMs);
    if (pausedMs < this.#pauseMsMin) return;
    this.#ran = { monotonicMs, wallMs };
    log.warn("Broker was paused, or its clock jumped; acks=1 writes wait for followers until it knows that it leads", {
      pausedMs: Math.round(pausedMs),
    });
    this.#doubtRegistration();
  }

  #doubtRegistration(): void {
    this.#pausedEpoch = this.#options.membership.brokerEpoch;
    this.beginDoubt();
  }

  async #checkRegistration(doubt: Doubt): Promise<void> {
    const { zookeeper, brokerId } = this.#options;
    try {
      const [registration] = await zookeeper.run(sendAfterSync([exists(paths.broker(brokerId))]));
      // A reply from before another pause proves nothing.
      this.#noticePause();
      if (this.#doubt === doubt && registration?.stat?.czxid === doubt.brokerEpoch) this.#endDoubt();
    } catch (error) {
      // Without ZooKeeper, the time limit ends the doubt.
      if (!isOperational(error)) throw error;
    }
  }

  #endDoubt(): void {
    this.#doubt = undefined;
    this.#pausedEpoch = undefined;
    for (const callback of this.#waiters) callback();
    this.#waiters.clear();
  }
}
