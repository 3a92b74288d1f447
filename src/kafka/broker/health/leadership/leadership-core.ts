import { assertNever } from "../../../../lib/assert.ts";

/** ZooKeeper's leader hears late of its followers' clients, so a session can still expire just after a pause. */
export const DOUBT_MS_MIN = 2000;
/** Longer than a replaced broker takes to learn of the new leaders, and well below clients' usual timeout of 30 s. */
export const DOUBT_MS_MAX = 10_000;

interface Doubt {
  readonly sinceMs: number;
  /** The broker epoch under which the broker was last sure of its roles. */
  readonly sureEpoch: number;
  /** The broker epoch at the last pause or expiry. Roles for that registration may have waited in a socket. */
  readonly staleEpoch: number;
}

/** Whether the broker trusts the roles that it has. This decides about acks=1 writes. */
type Confidence =
  | { readonly kind: "sure" }
  /** The process was paused, or its session has expired. It is too early to ask ZooKeeper. */
  | ({ readonly kind: "woken" } & Doubt)
  /** It has asked ZooKeeper whether it still has the registration of `sureEpoch`. */
  | ({ readonly kind: "checking" } & Doubt);

/** Whether the broker is part of the cluster. This decides about acks=all writes. */
export type Standing =
  | "registered"
  /** It has no working ZooKeeper session. It carries on, because ZooKeeper may be down for everyone. */
  | "disconnected"
  /** It has no session, and another broker no longer lists it and has named the new leaders. */
  | "replaced"
  /** It reaches nobody. It may be the last survivor, so it refuses only the writes that need a follower. */
  | "isolated";

/** What a broker without a session has heard from the others. */
export interface PeerContact {
  /** For how long none has responded. */
  readonly silentMs: number;
  /** Whether one has left this broker out of the cluster. */
  readonly isDropped: boolean;
  /** Whether a follower has fetched lately. It passes over all partitions. */
  wasFetchedWithin(ms: number): boolean;
}

export interface Situation {
  readonly monotonicMs: number;
  readonly wallMs: number;
  readonly brokerEpoch: number;
}

export type LeadershipInput =
  /** Comes regularly, so a gap of `pauseMs` is a pause. */
  | { readonly kind: "tick"; readonly pauseMs: number }
  /** The process runs. The requests that waited during a pause may be handled before the next tick. */
  | { readonly kind: "running" }
  | { readonly kind: "sessionExpired" }
  /** The reply to `checkRegistration`. `epoch` is undefined if the broker is not registered. */
  | { readonly kind: "registrationChecked"; readonly doubtNumber: number; readonly epoch: number | undefined }
  | { readonly kind: "registered" }
  /** The session in which the broker registered works. `wasDropped`: a peer had left it out while it did not. */
  | { readonly kind: "hasSession"; readonly wasDropped: boolean }
  | { readonly kind: "lacksSession"; readonly peers: PeerContact }
  /** No more ticks come. A doubt stays, so the writes that wait fail when their partitions stop. */
  | { readonly kind: "close" };

/** Effects must be performed in order. */
export type LeadershipEffect =
  | { readonly kind: "logPause"; readonly pausedMs: number }
  /** Read the broker's registration. Without a reply, the time limit ends the doubt. */
  | { readonly kind: "checkRegistration"; readonly doubtNumber: number }
  /** Acknowledge the acks=1 writes that wait. */
  | { readonly kind: "endDoubt" }
  /** Fail the writes that wait for a follower. */
  | { readonly kind: "failWaitingWrites" }
  | { readonly kind: "registerAgain" }
  | { readonly kind: "standingChanged"; readonly standing: Standing };

/**
 * Answers "does this broker still lead?" for each write. It does no I/O and reads no clock. See docs/internals/failover.md.
 *
 * Invariants:
 * 1. A pause or an expiry puts all earlier leaderships in doubt, for at least DOUBT_MS_MIN.
 * 2. So are the leaderships that arrive later under the same registration.
 * 3. A doubt ends early only if ZooKeeper still has the old registration, and was asked after the doubt's last cause.
 * 4. Every doubt ends DOUBT_MS_MAX after its last cause.
 */
export class LeadershipCore {
  readonly #isolatedMs: number;
  #confidence: Confidence = { kind: "sure" };
  #standing: Standing = "registered";
  /** The number of the latest doubt. Each cause begins a new one, which replaces the previous. */
  #doubtNumber = 0;
  /** When the process was last seen running. Undefined before the first tick, and after "close". */
  #ran: Situation | undefined;
  #pauseMs = Infinity;

  /** See `HealthTiming.isolatedMs`. */
  constructor(isolatedMs: number) {
    this.#isolatedMs = isolatedMs;
  }

  /** For a leadership that begins now: the number of the last doubt that is known to be older. Report "running" first. */
  stamp(brokerEpoch: number): number {
    const confidence = this.#confidence;
    const mayBeStale = confidence.kind !== "sure" && brokerEpoch <= confidence.staleEpoch;
    return mayBeStale ? 0 : this.#doubtNumber;
  }

  /** Whether the leadership that has this stamp may have been lost. Report "running" first. */
  doubts(stamp: number): boolean {
    return this.#confidence.kind !== "sure" && stamp < this.#doubtNumber;
  }

  get isIsolated(): boolean {
    return this.#standing === "isolated";
  }

  step(input: LeadershipInput, now: Situation): LeadershipEffect[] {
    switch (input.kind) {
      case "tick":
        return this.#onTick(input.pauseMs, now);
      case "running":
        return this.#noticePause(now);
      case "sessionExpired":
        // Some hypervisors stop both clocks with the machine, so this may be the only sign of a pause.
        this.#beginDoubt(now);
        return [];
      case "registrationChecked":
        // A reply from before another pause proves nothing.
        return [...this.#noticePause(now), ...this.#onChecked(input.doubtNumber, input.epoch)];
      case "registered":
        return this.#become("registered");
      case "hasSession":
        return this.#onSession(input.wasDropped);
      case "lacksSession":
        return this.#become(this.#standingAmong(input.peers));
      case "close":
        return this.#onClose(now);
      default:
        return assertNever(input);
    }
  }

  // ---- confidence

  #onTick(pauseMs: number, now: Situation): LeadershipEffect[] {
    this.#pauseMs = pauseMs;
    const effects = this.#noticePause(now);
    this.#ran = now;
    return [...effects, ...this.#ageDoubt(now)];
  }

  #onClose(now: Situation): LeadershipEffect[] {
    const effects = this.#noticePause(now);
    this.#ran = undefined;
    return effects;
  }

  #noticePause(now: Situation): LeadershipEffect[] {
    if (this.#ran === undefined) return [];
    // The monotonic clock stands still while a machine is suspended.
    const pausedMs = Math.max(now.monotonicMs - this.#ran.monotonicMs, now.wallMs - this.#ran.wallMs);
    if (pausedMs < this.#pauseMs) return [];
    this.#ran = now;
    this.#beginDoubt(now);
    return [{ kind: "logPause", pausedMs }];
  }

  #beginDoubt({ monotonicMs, brokerEpoch }: Situation): void {
    const before = this.#confidence;
    const sureEpoch = before.kind === "sure" ? brokerEpoch : before.sureEpoch;
    this.#doubtNumber++;
    this.#confidence = { kind: "woken", sinceMs: monotonicMs, sureEpoch, staleEpoch: brokerEpoch };
  }

  #ageDoubt(now: Situation): LeadershipEffect[] {
    const doubt = this.#confidence;
    if (doubt.kind === "sure") return [];
    const lastedMs = now.monotonicMs - doubt.sinceMs;
    if (lastedMs < DOUBT_MS_MIN) return [];
    if (lastedMs >= DOUBT_MS_MAX) return this.#endDoubt();
    if (doubt.kind === "checking") return [];
    this.#confidence = { ...doubt, kind: "checking" };
    return [{ kind: "checkRegistration", doubtNumber: this.#doubtNumber }];
  }

  #onChecked(doubtNumber: number, epoch: number | undefined): LeadershipEffect[] {
    const doubt = this.#confidence;
    const isAwaited = doubt.kind === "checking" && doubtNumber === this.#doubtNumber;
    return isAwaited && epoch === doubt.sureEpoch ? this.#endDoubt() : [];
  }

  #endDoubt(): LeadershipEffect[] {
    this.#confidence = { kind: "sure" };
    return [{ kind: "endDoubt" }];
  }

  // ---- standing

  #onSession(wasDropped: boolean): LeadershipEffect[] {
    const effects = this.#become("registered");
    // The peer may have been out of date. After a new registration, the controller corrects what it has said.
    return wasDropped ? [{ kind: "registerAgain" }, ...effects] : effects;
  }

  #standingAmong(peers: PeerContact): Standing {
    const reachesNobody = peers.silentMs >= this.#isolatedMs;
    // Open connections may work although new ones fail, as when DNS is down or a certificate has expired.
    if (reachesNobody && !peers.wasFetchedWithin(this.#isolatedMs)) return "isolated";
    return peers.isDropped ? "replaced" : "disconnected";
  }

  #become(standing: Standing): LeadershipEffect[] {
    if (standing === this.#standing) return [];
    this.#standing = standing;
    const changed: LeadershipEffect = { kind: "standingChanged", standing };
    return standing === "isolated" ? [{ kind: "failWaitingWrites" }, changed] : [changed];
  }
}
