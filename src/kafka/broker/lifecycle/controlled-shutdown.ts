import type { Timer, Timers } from "../../../host/clock.ts";
import type { Host } from "../../../host/host.ts";
import { within } from "../../../host/wait.ts";
import { isOperational, toError } from "../../../lib/error.ts";
import type { BrokerEndpoint } from "../../client/connection/controller-link.ts";
import type { Link } from "../../client/connection/peer-link.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { controlledShutdown } from "../../protocol/messages/controlled-shutdown.ts";

/** The version that inter.broker.protocol.version 2.7 uses. */
const VERSION = 3;
/** Allows one retry after the default backoff, and leaves time to close the logs within 10 s of a SIGTERM. */
const IDLE_MS_MAX = 6000;
const NO_FOLLOWER = "the remaining partitions have no replica on another live broker";

export interface ControlledShutdownOptions {
  readonly host: Pick<Host, "timers" | "log">;
  readonly brokerId: number;
  brokerEpoch(): number;
  /** The controller, as far as this broker knows. */
  endpoint(): BrokerEndpoint | undefined;
  open(endpoint: BrokerEndpoint): Link;
  /** Reports each sign that a controller is at work. Returns a function that ends the reports. */
  watchProgress(progressed: () => void): () => void;
  /** Whether another replica of the partition is on a live broker, and so may yet catch up and take over. */
  hasLiveFollower(topic: string, partition: number): boolean;
  /** controlled.shutdown.max.retries */
  readonly attempts: number;
  /** controlled.shutdown.retry.backoff.ms */
  readonly backoffMs: number;
}

type Outcome = "done" | Readonly<Record<string, unknown>>;

/**
 * Asks the controller to move this broker's leaderships while the broker still serves. Returns true if none remain, and
 * false, after logging why, if the attempts run out, no follower is left to wait for, or nothing happens for
 * IDLE_MS_MAX.
 * Source: kafka/server/KafkaServer.scala, controlledShutdown, which has no such limit and a backoff after the last
 * attempt.
 */
export async function requestControlledShutdown(options: ControlledShutdownOptions): Promise<boolean> {
  const { host, attempts, backoffMs } = options;
  const log = host.log.child("broker");
  const idle = new IdleLimit(host.timers);
  const stopWatching = options.watchProgress(() => idle.restart());
  let outcome: Outcome = {};
  try {
    for (let attempt = 1; attempt <= attempts && !idle.isReached; attempt++) {
      outcome = await attemptOnce(options, idle);
      if (outcome === "done") {
        log.info("Controlled shutdown succeeded");
        return true;
      }
      if (attempt === attempts || outcome["reason"] === NO_FOLLOWER) break;
      // A working controller is only waiting for followers to catch up, so that backoff is not idle time.
      if (outcome["errorCode"] === ErrorCode.NONE) await idle.suspend(backoffMs);
      else await idle.sleep(backoffMs);
    }
  } finally {
    stopWatching();
    idle.cancel();
  }
  log.warn("Controlled shutdown failed; shutting down anyway", outcome);
  return false;
}

async function attemptOnce(options: ControlledShutdownOptions, idle: IdleLimit): Promise<Outcome> {
  const at = options.endpoint();
  if (at === undefined) return { reason: "no controller is known" };
  const link = options.open(at);
  try {
    const response = await Promise.race([
      link.send(controlledShutdown, VERSION, { brokerId: options.brokerId, brokerEpoch: options.brokerEpoch() }),
      idle.reached,
    ]);
    if (response === undefined)
      return { controller: at.id, reason: "the controller made no progress; it is down, or ZooKeeper has no quorum" };
    const { errorCode: error, remainingPartitions } = response;
    if (error === ErrorCode.NONE && remainingPartitions.length === 0) return "done";
    const isHopeless =
      error === ErrorCode.NONE &&
      !remainingPartitions.some(({ topicName, partitionIndex }) => options.hasLiveFollower(topicName, partitionIndex));
    return {
      controller: at.id,
      errorCode: error,
      ...(isHopeless && { reason: NO_FOLLOWER }),
      remaining: remainingPartitions.map(({ topicName, partitionIndex }) => `${topicName}-${partitionIndex}`),
    };
  } catch (thrown) {
    if (!isOperational(thrown)) throw thrown;
    return { controller: at.id, error: toError(thrown) };
  } finally {
    link.close();
  }
}

/** Reached IDLE_MS_MAX after its creation or its last restart. */
class IdleLimit {
  readonly reached: Promise<undefined>;
  isReached = false;
  readonly #timers: Timers;
  #reach: (value: undefined) => void = () => undefined;
  /** Undefined while suspended. */
  #timer: Timer | undefined;

  constructor(timers: Timers) {
    this.#timers = timers;
    this.reached = new Promise((resolve) => (this.#reach = resolve));
    this.#start();
  }

  restart(): void {
    if (this.#timer === undefined) return;
    this.cancel();
    this.#start();
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Waits for `ms`, or until the limit is reached. */
  async sleep(ms: number): Promise<void> {
    await within(this.#timers, ms, this.reached);
  }

  /** Waits for `ms`, and then counts from zero. */
  async suspend(ms: number): Promise<void> {
    this.cancel();
    await this.sleep(ms);
    this.#start();
  }

  #start(): void {
    this.#timer = this.#timers.after(IDLE_MS_MAX, () => {
      this.isReached = true;
      this.#reach(undefined);
    });
  }
}
