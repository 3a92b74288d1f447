import type { LogFields } from "../../host/log.ts";
import { OperationalError } from "../../lib/error.ts";
import type { BrokerRegistration } from "../znodes/broker.ts";
import { ControllerContext } from "./context.ts";
import type { ControllerEffect } from "./effects.ts";
import { RequestBatch } from "./request-batch.ts";
import { Slices } from "./slices.ts";
import { UncleanElections } from "./unclean-elections.ts";

/** Read on every use, so that dynamic config changes take effect. */
export type TopicEvent = "created" | "grown" | "deleted";

export interface ControllerConfig {
  readonly brokerId: number;
  /** inter.broker.listener.name: where the controller and the brokers reach each other. Upper case. */
  readonly interBrokerListener: string;
  /** delete.topic.enable */
  readonly deleteTopicEnable: boolean;
  /** odradek.topic.protection.enable */
  readonly protectsTopics?: boolean;
  /** unclean.leader.election.enable, the default for topics that do not override it. */
  readonly uncleanLeaderElectionEnable: boolean;
  /** auto.leader.rebalance.enable */
  readonly autoLeaderRebalanceEnable: boolean;
  /** leader.imbalance.per.broker.percentage */
  readonly leaderImbalancePerBrokerPercentage: number;
  /** leader.imbalance.check.interval.seconds, in milliseconds. */
  readonly leaderImbalanceCheckIntervalMs: number;
  /** The leader epoch of a topic's new partitions. It is 0, except in the test kit. */
  readonly firstLeaderEpoch?: ((topic: string) => number) | undefined;
  /** Is told when the znodes show that somebody has changed a topic. It only logs. */
  readonly onTopicEvent?: (event: TopicEvent, topic: string, partitions: number) => void;
  /** Is told when a znode asks for the deletion of a protected topic. It only logs. */
  readonly onDeletionRefused?: (topic: string) => void;
  /** Tests set this, so that even a small event pauses. */
  readonly sliceItems?: number | undefined;
  /** What this broker registers in a new session. */
  readonly registration: BrokerRegistration;
}

/** A write was fenced because /controller_epoch changed: this broker is no longer the controller. */
export class ControllerMovedError extends OperationalError {
  constructor(brokerId: number, epochZkVersion: number) {
    super(
      "ERR_CONTROLLER_MOVED",
      `another broker than ${brokerId} has been elected: /controller_epoch is no longer at version ${epochZkVersion}`,
    );
  }
}

/** Thrown into a step by the driver if the session ends before the reply. The requests' outcome is unknown. */
export class SessionLostError extends OperationalError {
  constructor(cause?: unknown) {
    super("ERR_ZOOKEEPER_SESSION_LOST", "the ZooKeeper session ended while the controller waited for a reply", {
      cause,
    });
  }
}

/** One broker's controller state, whether active or not. Only `handleEvent` and its callees change it. */
export class ControllerState {
  /** The wall-clock time of the event that is being handled. */
  nowMs = 0;
  readonly config: ControllerConfig;
  readonly context = new ControllerContext();
  /** Reused: the driver applies the effects and clears the array. */
  readonly effects: ControllerEffect[] = [];
  readonly batch: RequestBatch;
  readonly slices: Slices;
  readonly uncleanElections = new UncleanElections();
  /** This broker is the controller, in this session. */
  active = false;
  /** The controller's broker id as last read; -1 if there is none. */
  controllerId = -1;
  sessionId: bigint;
  /**
   * The session in which the broker last registered and all in which it has tried since, newest first. Any of them may
   * own the registration: a session reported as expired may be alive, if the report came from a ZooKeeper leader
   * without a quorum.
   */
  sessions: readonly bigint[];

  /** `sessionId` is the session in which the broker has registered. */
  constructor(config: ControllerConfig, sessionId: bigint) {
    this.config = config;
    this.sessionId = sessionId;
    this.sessions = [sessionId];
    this.slices = new Slices(config.sliceItems);
    this.batch = new RequestBatch(config, this.context, this.effects, this.slices);
  }

  reportTopic(event: TopicEvent, topic: string): void {
    this.config.onTopicEvent?.(event, topic, this.context.topics.get(topic)?.size ?? 0);
  }

  log(level: "debug" | "info" | "warn" | "error", message: string, fields: LogFields = {}): void {
    this.effects.push({ kind: "log", level, message, fields });
  }
}
