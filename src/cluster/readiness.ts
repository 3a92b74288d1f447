import type { Host } from "../host/host.ts";
import { KafkaClient, type ClusterMetadata, type Endpoint } from "../kafka/client/kafka-client.ts";
import { toError } from "../lib/error.ts";

const POLL_MS = 20;
const REQUEST_TIMEOUT_MS = 5000;

/** So long a cluster that can be reached is given to bring its replicas in sync, before it counts as ready all the same. */
const SYNC_MS_MAX = 10_000;

/** For so long a cluster that is not ready is waited for without a word. */
const SILENT_MS_MAX = 10_000;

/**
 * Resolves with the controller's address when a broker names all of them, and a controller. Errors on the way count as
 * "not yet"; undefined when `signal` is aborted. `onSilence` is told once why no broker answers, where that takes long.
 */
export async function whenReady(
  host: Host,
  brokers: readonly Endpoint[],
  signal: AbortSignal,
  onSilence?: (error: Error) => void,
): Promise<Endpoint | undefined> {
  const told = await askUntil(
    host,
    brokers,
    { topics: [], signal, onSilence },
    (answer) => answer.brokers.length >= brokers.length && controllerOf(answer) !== undefined,
  );
  return told === undefined ? undefined : controllerOf(told);
}

function controllerOf({ brokers, controllerId }: ClusterMetadata): Endpoint | undefined {
  return brokers.find(({ nodeId }) => nodeId === controllerId);
}

/**
 * Resolves when every partition has all its replicas in sync: until then a cluster that has just come back refuses
 * what wants min.insync.replicas, and clients that take this for a failure begin anew. At the latest after a while.
 */
export async function whenInSync(host: Host, brokers: readonly Endpoint[], signal: AbortSignal): Promise<void> {
  const untilMs = host.clock.monotonicMs() + SYNC_MS_MAX;
  await askUntil(host, brokers, { topics: null, signal, untilMs }, ({ topics }) =>
    topics.every(({ partitions }) =>
      partitions.every(({ isrNodes, replicaNodes }) => isrNodes.length === replicaNodes.length),
    ),
  );
}

interface Asking {
  readonly topics: readonly string[] | null;
  readonly signal: AbortSignal;
  readonly untilMs?: number;
  readonly onSilence?: ((error: Error) => void) | undefined;
}

/** The first answer that is as wanted; undefined where the asking was given up. */
async function askUntil(
  host: Host,
  bootstrap: readonly Endpoint[],
  { topics, signal, untilMs = Number.POSITIVE_INFINITY, onSilence }: Asking,
  isWanted: (answer: ClusterMetadata) => boolean,
): Promise<ClusterMetadata | undefined> {
  const client = new KafkaClient({
    host,
    bootstrap,
    clientId: "odradek",
    requestTimeoutMs: REQUEST_TIMEOUT_MS,
    random: host.random,
  });
  // A broker that does not answer is not waited for.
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
    while (!signal.aborted && host.clock.monotonicMs() < untilMs) {
      const answer = await client.metadata(topics).catch(failed);
      if (answer !== undefined && isWanted(answer)) return answer;
      await new Promise<void>((resolve) => host.timers.after(POLL_MS, resolve));
    }
    return undefined;
  } finally {
    signal.removeEventListener("abort", giveUp);
    await client.close();
  }
}
