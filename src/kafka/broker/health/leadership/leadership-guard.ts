import { Condition } from "../../../../host/condition.ts";
import type { Host } from "../../../../host/host.ts";
import type { Logger } from "../../../../host/log.ts";
import { assertNever, must } from "../../../../lib/assert.ts";
import type { TaskGroup } from "../../../../lib/async/task-group.ts";
import { isOperational } from "../../../../lib/error.ts";
import { paths } from "../../../znodes/paths.ts";
import { exists, sendAfterSync } from "../../../znodes/requests.ts";
import type { ZooKeeperSession } from "../../../znodes/zookeeper-session.ts";
import { healthTiming } from "../timing.ts";
import { LeadershipCore, type LeadershipEffect, type LeadershipInput, type Standing } from "./leadership-core.ts";
import type { PeerLeaders } from "./peer-leaders.ts";

export interface LeadershipGuardOptions {
  readonly host: Pick<Host, "clock" | "timers">;
  readonly log: Logger;
  readonly brokerId: number;
  readonly zookeeper: ZooKeeperSession;
  readonly tasks: TaskGroup;
  /** zookeeper.session.timeout.ms */
  readonly sessionTimeoutMs: number;
  /** odradek.fast.failover.enable. Without it, the broker's standing is always "registered". */
  readonly asksPeers: boolean;
  readonly membership: { readonly brokerEpoch: number };
  onDoubtEnded(): void;
}

/** These are no options, because they need the replicas, which need the guard. */
export interface CutOffActions {
  askPeers(): PeerLeaders;
  failWaitingWrites(): void;
  registerAgain(): void;
}

/** The driver of `LeadershipCore`: reads the clocks and the ZooKeeper session, and performs the core's effects. */
export class LeadershipGuard {
  readonly #options: LeadershipGuardOptions;
  readonly #core: LeadershipCore;
  readonly #cutOff: Condition;
  readonly #unlisten: () => void;
  #joined: { readonly sessionId: bigint; readonly actions: CutOffActions } | undefined;
  /** From the loss of the session until the broker is registered again. */
  #peers: PeerLeaders | undefined;

  constructor(options: LeadershipGuardOptions) {
    this.#options = options;
    this.#core = new LeadershipCore(healthTiming(options.sessionTimeoutMs).isolatedMs);
    this.#cutOff = new Condition(options.host, options.log);
    this.#unlisten = options.zookeeper.client.listen({ expired: () => this.#step({ kind: "sessionExpired" }) });
  }

  stamp(): number {
    this.#step({ kind: "running" });
    return this.#core.stamp(this.#options.membership.brokerEpoch);
  }

  /** Whether the leadership that has this stamp may have been lost. */
  doubts(stamp: number): boolean {
    this.#step({ kind: "running" });
    return this.#core.doubts(stamp);
  }

  /** An isolated broker refuses the writes that need a follower. */
  get isIsolated(): boolean {
    return this.#core.isIsolated;
  }

  /** Call after every registration. */
  join(sessionId: bigint, actions: CutOffActions): void {
    this.#joined = { sessionId, actions };
    this.#step({ kind: "registered" });
  }

  /** Call every `HealthTiming.tickMs`, after the first `join`. */
  tick(elapsedMs: number): void {
    const { zookeeper, sessionTimeoutMs, asksPeers } = this.#options;
    if (asksPeers) this.#observeSession(elapsedMs);
    // ZooKeeper may have granted a shorter session than the configured one.
    const { pauseMs } = healthTiming(Math.min(sessionTimeoutMs, zookeeper.client.sessionTimeoutMs));
    this.#step({ kind: "tick", pauseMs });
  }

  close(): void {
    this.#stopAskingPeers();
    this.#cutOff.close();
    this.#unlisten();
    this.#step({ kind: "close" });
  }

  get #actions(): CutOffActions {
    return must(this.#joined, "a registration").actions;
  }

  #observeSession(elapsedMs: number): void {
    const { zookeeper } = this.#options;
    const hasSession = zookeeper.client.state === "connected" && zookeeper.sessionId === this.#joined?.sessionId;
    if (hasSession) return this.#step({ kind: "hasSession", wasDropped: this.#peers?.isDropped === true });
    this.#peers ??= this.#actions.askPeers();
    this.#step({ kind: "lacksSession", peers: this.#peers.tick(elapsedMs) });
  }

  #stopAskingPeers(): void {
    this.#peers?.close();
    this.#peers = undefined;
  }

  #step(input: LeadershipInput): void {
    const { clock } = this.#options.host;
    const { brokerEpoch } = this.#options.membership;
    const now = { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs(), brokerEpoch };
    for (const effect of this.#core.step(input, now)) this.#perform(effect);
  }

  #perform(effect: LeadershipEffect): void {
    const { log, tasks } = this.#options;
    switch (effect.kind) {
      case "logPause":
        return log.warn(
          "Broker was paused, or its clock jumped; acks=1 writes wait for followers until it knows that it leads",
          { pausedMs: Math.round(effect.pausedMs) },
        );
      case "checkRegistration":
        return tasks.run(() => this.#checkRegistration(effect.doubtNumber));
      case "endDoubt":
        return this.#options.onDoubtEnded();
      case "failWaitingWrites":
        return this.#actions.failWaitingWrites();
      case "registerAgain":
        return this.#actions.registerAgain();
      case "standingChanged":
        return this.#onStanding(effect.standing);
      default:
        return assertNever(effect);
    }
  }

  async #checkRegistration(doubtNumber: number): Promise<void> {
    const { zookeeper, brokerId } = this.#options;
    try {
      const [registration] = await zookeeper.run(sendAfterSync([exists(paths.broker(brokerId))]));
      this.#step({ kind: "registrationChecked", doubtNumber, epoch: registration?.stat?.czxid });
    } catch (error) {
      if (!isOperational(error)) throw error;
    }
  }

  #onStanding(standing: Standing): void {
    switch (standing) {
      case "registered":
        this.#stopAskingPeers();
        return this.#cutOff.end("Broker is part of the cluster again");
      case "disconnected":
        return this.#cutOff.end("Broker reaches other brokers again");
      case "replaced":
        return this.#reportCutOff("it has lost its ZooKeeper session, and the other brokers have replaced it");
      case "isolated":
        return this.#reportCutOff("it reaches neither ZooKeeper nor any other broker");
      default:
        return assertNever(standing);
    }
  }

  #reportCutOff(reason: string): void {
    const action = "Check this server's network, firewall and disk, and whether the other servers run";
    this.#cutOff.holds(
      () => ({ message: "Broker is cut off from the cluster; sending producers to other brokers", reason, action }),
      reason,
    );
  }
}
