import { adminOf } from "../../admin/admin.ts";
import { declareTopic } from "../../admin/declared-topics.ts";
import type { Brokers } from "../../run/local-cluster/readiness.ts";
import type { BrokerPlan } from "../../run/container/translate.ts";
import { Condition } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import { sleep } from "../../host/wait.ts";
import { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { errorCode, isOperational, toError } from "../../lib/error.ts";

const REQUEST_MS_MAX = 10_000;
const RETRY_MS = 500;

/**
 * Creates the declared topics, and keeps trying those that fail. `onProgress` gets the reason why the container is not
 * ready yet, if any. A lack of brokers is none, because the others may be waiting for this one to become ready.
 */
export async function createTopics(
  host: Host,
  brokers: Brokers,
  { topics, isAlone }: BrokerPlan,
  signal: AbortSignal,
  onProgress: (unready: string | undefined) => void,
): Promise<void> {
  const log = host.log.child("container");
  const client = new KafkaClient({
    host,
    ...brokers,
    clientId: "odradek",
    requestTimeoutMs: REQUEST_MS_MAX,
    random: host.random,
  });
  const { cluster } = adminOf(client, REQUEST_MS_MAX);
  const waiting = new Condition(host, log, { graceMs: 5000, lasting: true });
  const pending = new Set(topics);
  while (pending.size > 0 && !signal.aborted) {
    const failures: Error[] = [];
    for (const topic of pending) {
      try {
        if (await declareTopic(cluster, topic)) log.info("Created a declared topic", { topic: topic.name });
        pending.delete(topic);
      } catch (error) {
        if (!isOperational(error)) throw error;
        failures.push(toError(error));
      }
    }
    onProgress(failures.find((error) => isAlone || errorCode(error) !== "INVALID_REPLICATION_FACTOR")?.message);
    if (failures.length === 0) break;
    waiting.holds(() => ({
      message: "Some topics of KAFKA_CREATE_TOPICS do not exist yet",
      reason: failures.map(({ message }) => message).join("; "),
      action: "Start the other brokers, or correct the variable",
    }));
    await sleep(host.timers, RETRY_MS, signal);
  }
  waiting.close();
  await client.close();
}
