import { sleep } from "../host/wait.ts";
import type { TopicDescription } from "../kafka/client/admin/cluster-admin.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import { someOf } from "../lib/text/wording.ts";
import type { Admin } from "./admin.ts";
import { isOffline, outOfSync } from "./health/predicates.ts";

/** Apache's controller responds to DeleteTopics a moment before it frees the name. */
const GRACE_MS = 2000;
const POLL_MS = 200;

/**
 * DeleteTopics also succeeds for a deletion that waits for a broker. Returns why, for those of these deleted topics whose
 * names stay taken. Only a user who may create a topic can find that out.
 */
export async function waitingDeletions(
  { cluster, client }: Admin,
  deleted: readonly TopicDescription[],
): Promise<Map<string, string>> {
  const { clock, timers } = client.host;
  const deadlineMs = clock.monotonicMs() + GRACE_MS;
  const waiting = new Map<string, string>();
  for (const { name, partitions } of deleted) {
    const missing = new Set(partitions.flatMap((one) => (isOffline(one) ? one.replicas : outOfSync(one))));
    if (missing.size === 0) continue;
    const isTaken = async (): Promise<boolean> => {
      const { code } = await cluster.createTopic({ name, partitions: 1, replicationFactor: 1 }, { validateOnly: true });
      return code === ErrorCode.TOPIC_ALREADY_EXISTS;
    };
    let taken = await isTaken();
    for (; taken && clock.monotonicMs() < deadlineMs; taken = await isTaken()) await sleep(timers, POLL_MS);
    const brokers = someOf([...missing].toSorted((a, b) => a - b));
    if (taken) waiting.set(name, `its deletion waits for broker ${brokers}, and its name stays taken until then`);
  }
  // A client may have created the topic again.
  if (waiting.size > 0) for (const { name } of await cluster.topics({ internal: true })) waiting.delete(name);
  return waiting;
}
