import { isUnderReplicated } from "../../admin/health/predicates.ts";
import { takeSnapshot } from "../../admin/health/snapshot.ts";
import type { Host } from "../../host/host.ts";
import { sleep } from "../../host/wait.ts";
import { KafkaClient, type ClusterMetadata } from "../../kafka/client/kafka-client.ts";
import type { ClientSecurity } from "../../kafka/client/connection/security.ts";
import type { Address } from "../../lib/network/address.ts";
import { toError } from "../../lib/error.ts";
import { memberState } from "../../zookeeper/client/four-letter-word.ts";
import type { AdminAccess } from "./security.ts";

export interface Brokers {
  readonly bootstrap: readonly Address[];
  readonly security: ClientSecurity | undefined;
}

const POLL_MS_MAX = 20;
const REQUEST_TIMEOUT_MS = 5000;

/** How long a reachable cluster may take to get its replicas or its members in sync, before it counts as ready anyway. */
const SYNC_MS_MAX = 10_000;

/** How long to wait before reporting that no broker responds. */
const SILENT_MS_MAX = 10_000;

/**
 * Resolves with the controller's address once a broker lists all brokers and a controller, or with undefined when
 * `signal` is aborted. Errors are retried; `onSilence` is called once if no broker has responded for a long time.
 */
export async function whenReady(
  host: Host,
  brokers: Brokers,
  signal: AbortSignal,
  onSilence?: (error: Error) => void,
): Promise<Address | undefined> {
  const told = await poll(
    host,
    brokers,
    { ask: (client) => client.metadata([]), signal, onSilence },
    (answer) => answer.brokers.length >= brokers.bootstrap.length && controllerOf(answer) !== undefined,
  );
  return told === undefined ? undefined : controllerOf(told);
}

function controllerOf({ brokers, controllerId }: ClusterMetadata): Address | undefined {
  return brokers.find(({ nodeId }) => nodeId === controllerId);
}

/**
 * Resolves when no partition is under-replicated, or after SYNC_MS_MAX. Until then a restarted cluster rejects
 * writes that need min.insync.replicas, which some clients treat as a failure.
 */
export async function whenInSync(host: Host, brokers: Brokers, signal: AbortSignal): Promise<void> {
  const untilMs = host.clock.monotonicMs() + SYNC_MS_MAX;
  await poll(host, brokers, { ask: takeSnapshot, signal, untilMs }, ({ topics }) =>
    topics.every(({ partitions }) => !partitions.some(isUnderReplicated)),
  );
}

/**
 * Resolves when no ZooKeeper member says that it is still joining, or after SYNC_MS_MAX. Brokers need only a majority,
 * so they can all be ready before the last member is.
 */
export async function whenMembersJoined(
  host: Host,
  members: readonly Address[],
  { zookeeperSecurity }: AdminAccess,
  signal: AbortSignal,
): Promise<void> {
  const untilMs = host.clock.monotonicMs() + SYNC_MS_MAX;
  while (!signal.aborted && host.clock.monotonicMs() < untilMs) {
    const states = await Promise.all(members.map((at) => memberState(host, at, REQUEST_TIMEOUT_MS, zookeeperSecurity)));
    if (!states.some(({ kind }) => kind === "waiting")) return;
    await sleep(host.timers, POLL_MS_MAX, signal);
  }
}

interface PollOptions<T> {
  readonly ask: (client: KafkaClient) => Promise<T>;
  readonly signal: AbortSignal;
  readonly untilMs?: number;
  readonly onSilence?: ((error: Error) => void) | undefined;
}

/** The first answer that `isWanted` accepts; undefined after an abort or the deadline. */
async function poll<T>(
  host: Host,
  brokers: Brokers,
  { ask, signal, untilMs = Number.POSITIVE_INFINITY, onSilence }: PollOptions<T>,
  isWanted: (answer: T) => boolean,
): Promise<T | undefined> {
  const client = new KafkaClient({
    host,
    ...brokers,
    clientId: "odradek",
    requestTimeoutMs: REQUEST_TIMEOUT_MS,
    random: host.random,
  });
  // Closing the client ends a request to a broker that does not respond.
  const giveUp = (): void => void client.close();
  signal.addEventListener("abort", giveUp, { once: true });
  const silentMs = host.clock.monotonicMs() + SILENT_MS_MAX;
  let told = false;
  const failed = (error: unknown): undefined => {
    if (told || signal.aborted || host.clock.monotonicMs() < silentMs) return;
    told = true;
    onSilence?.(toError(error));
  };
  try {
    for (let round = 1; !signal.aborted && host.clock.monotonicMs() < untilMs; round++) {
      const answer = await ask(client).catch(failed);
      if (answer !== undefined && isWanted(answer)) return answer;
      await sleep(host.timers, Math.min(2 * round, POLL_MS_MAX), signal);
    }
    return undefined;
  } finally {
    signal.removeEventListener("abort", giveUp);
    await client.close();
  }
}
