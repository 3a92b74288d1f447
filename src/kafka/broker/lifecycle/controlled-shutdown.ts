import type { Host } from "../../../host/host.ts";
import { anyWithin, Sleeper } from "../../../host/wait.ts";
import { isOperational, toError } from "../../../lib/error.ts";
import type { BrokerEndpoint } from "../../client/connection/controller-link.ts";
import type { Link } from "../../client/connection/peer-link.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { controlledShutdown } from "../../protocol/messages/controlled-shutdown.ts";
import { ping, sendPing } from "../health/peers/pinger.ts";
import { IdleLimit } from "./idle-limit.ts";

/** The version that inter.broker.protocol.version 2.7 uses. */
const VERSION = 3;
/** Allows one retry after the default backoff, and leaves time to close the logs within 10 s of a SIGTERM. */
const IDLE_MS_MAX = 6000;
const CHECK_EVERY_MS = 1000;
const PING_MS_MAX = 2000;
/** The longest delay of a timer. */
const TOTAL_MS_MAX = 0x7fff_ffff;
const NO_FOLLOWER = "the remaining partitions have no replica on another live broker";
const STALLED = "the controller made no progress; it is down, or ZooKeeper has no quorum";
const ALONE = "ZooKeeper does not respond, and no other broker responds";
const NEW_CONTROLLER = "another broker has become the controller";

export interface ControlledShutdownOptions {
  readonly host: Pick<Host, "clock" | "timers" | "log">;
  readonly brokerId: number;
  brokerEpoch(): number;
  /** The controller, as far as this broker knows. */
  endpoint(): BrokerEndpoint | undefined;
  /** The other live brokers. This is outdated while ZooKeeper has no quorum. */
  others(): readonly BrokerEndpoint[];
  open(endpoint: BrokerEndpoint, timeoutMs: number): Link;
  /** Reports each metadata update from a controller. Returns a function that ends the reports. */
  watchMetadata(updated: () => void): () => void;
  /** Whether ZooKeeper commits transactions. Never rejects. */
  zooKeeperCommits(): Promise<boolean>;
  /** Whether another replica of the partition is on a live broker, and so may yet catch up and take over. */
  hasLiveFollower(topic: string, partition: number): boolean;
  /** controlled.shutdown.max.retries */
  readonly attempts: number;
  /** controlled.shutdown.retry.backoff.ms */
  readonly backoffMs: number;
  /** controller.socket.timeout.ms */
  readonly timeoutMs: number;
}

/** Why an attempt has not moved all leaderships, as the fields of a log line. */
type Failure = Readonly<{
  controller?: number;
  reason?: string;
  error?: Error;
  errorCode?: number;
  remaining?: readonly string[];
}>;

/**
 * Asks the controller to move this broker's leaderships while the broker still serves. Returns true if none remain, and
 * false, after logging why, if the attempts or the time run out, no follower or other broker is left to wait for, or the
 * controller shows no sign of work for IDLE_MS_MAX.
 *
 * Source: kafka/server/KafkaServer.scala, controlledShutdown. The total time is that of all its attempts, but here one
 * request may use all of it, and an attempt that leaves fewer partitions than the last is not counted. Kafka has no idle
 * limit, and a backoff after the last attempt.
 */
export async function requestControlledShutdown(options: ControlledShutdownOptions): Promise<boolean> {
  const { host, attempts, backoffMs, timeoutMs } = options;
  const log = host.log.child("broker");
  const untilMs = host.clock.monotonicMs() + Math.min(attempts * (timeoutMs + backoffMs) - backoffMs, TOTAL_MS_MAX);
  const leftMs = (): number => Math.ceil(untilMs - host.clock.monotonicMs());
  const idle = new IdleLimit(host, IDLE_MS_MAX);
  const stopWatching = options.watchMetadata(() => idle.restart());
  let failure: Failure = {};
  try {
    for (let attemptsLeft = attempts; attemptsLeft > 0 && !idle.isReached;) {
      const outcome = await attemptOnce(options, idle, Math.max(1, leftMs()));
      if (outcome === "done") {
        log.info("Controlled shutdown succeeded");
        return true;
      }
      const isStalled = outcome.reason === STALLED;
      if (!isStalled && !hasMovedMore(failure, outcome)) attemptsLeft--;
      failure = outcome;
      if (attemptsLeft === 0 || failure.reason === NO_FOLLOWER || leftMs() <= backoffMs) break;
      if (isStalled && (await isAlone(options, idle))) {
        failure = { ...failure, reason: ALONE };
        break;
      }
      // A working controller is only waiting for followers to catch up, so that backoff is not idle time.
      if (failure.errorCode === ErrorCode.NONE) await idle.suspend(backoffMs);
      else if (isStalled) await idle.sleep(CHECK_EVERY_MS);
      else if (failure.reason !== NEW_CONTROLLER) await idle.sleep(backoffMs);
    }
  } finally {
    stopWatching();
    idle.close();
  }
  log.warn("Controlled shutdown failed; shutting down anyway", failure);
  return false;
}

function hasMovedMore(before: Failure, now: Failure): boolean {
  if (before.errorCode !== ErrorCode.NONE || now.errorCode !== ErrorCode.NONE) return false;
  return (now.remaining?.length ?? 0) < (before.remaining?.length ?? 0);
}

/** In a cluster that stops all at once, the quorum may end before the last broker learns that the others have gone. */
async function isAlone(options: ControlledShutdownOptions, idle: IdleLimit): Promise<boolean> {
  if (idle.isReached) return false;
  const links = options.others().map((other) => options.open(other, PING_MS_MAX));
  try {
    const anyResponds = anyWithin(options.host.timers, PING_MS_MAX, links.map(sendPing));
    return (await Promise.race([anyResponds, idle.reached])) === false;
  } finally {
    for (const link of links) link.close();
  }
}

async function attemptOnce(
  options: ControlledShutdownOptions,
  idle: IdleLimit,
  timeoutMs: number,
): Promise<"done" | Failure> {
  const at = options.endpoint();
  if (at === undefined) return { reason: "no controller is known" };
  const link = options.open(at, timeoutMs);
  const watch = watchController(options, at, () => idle.restart());
  try {
    const response = await Promise.race([
      link.send(controlledShutdown, VERSION, { brokerId: options.brokerId, brokerEpoch: options.brokerEpoch() }),
      idle.reached,
      watch.replaced,
    ]);
    if (response === "replaced") return { controller: at.id, reason: NEW_CONTROLLER };
    if (response === undefined || response.errorCode === ErrorCode.REQUEST_TIMED_OUT)
      return { controller: at.id, reason: STALLED };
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
    watch.close();
    link.close();
  }
}

/**
 * A controller sends nothing while it handles earlier events, or reads and writes thousands of partitions' states. It is
 * taken to be at work for as long as it answers pings and ZooKeeper commits.
 */
function watchController(
  options: ControlledShutdownOptions,
  controller: BrokerEndpoint,
  isAtWork: () => void,
): { readonly replaced: Promise<"replaced">; close(): void } {
  const link = options.open(controller, IDLE_MS_MAX);
  const pause = new Sleeper(options.host.timers);
  const check = async (): Promise<void> => {
    for (await pause.sleep(CHECK_EVERY_MS); !pause.isClosed; await pause.sleep(CHECK_EVERY_MS)) {
      const [responds, commits] = await Promise.all([ping(link), options.zooKeeperCommits()]);
      if (responds && commits && !pause.isClosed) isAtWork();
    }
  };
  let stopWatching = (): void => undefined;
  const replaced = new Promise<"replaced">((resolve, reject) => {
    stopWatching = options.watchMetadata(() => {
      if ((options.endpoint() ?? controller).id !== controller.id) resolve("replaced");
    });
    check().catch(reject);
  });
  return {
    replaced,
    close: () => {
      stopWatching();
      pause.close();
      link.close();
    },
  };
}
