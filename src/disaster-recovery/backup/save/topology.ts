import { ZERO_UUID } from "../../../codec/model.ts";
import { describedTopics, type TopicDescription } from "../../../kafka/client/admin/cluster-admin.ts";
import type { ClusterMetadata } from "../../../kafka/client/kafka-client.ts";
import { isReservation } from "../../../kafka/marks/replacement.ts";
import { ignoreOperational, OperationalError } from "../../../lib/error.ts";
import type { Transfer } from "../transfer.ts";

export interface Topology {
  /** Every topic that any broker lists, including the internal ones. A move does not see those outside its selection. */
  readonly topics: ReadonlyMap<string, TopicDescription>;
  /** The names of the topics outside a move's selection. */
  readonly unselected: readonly string[];
  /** Registered brokers that did not respond. The others may be cut off from them, and out of date. */
  readonly silent: readonly number[];
  /** Whether every broker that responded knows topics by their IDs. During a change of the engine, only some do. */
  readonly hasTopicIds: boolean;
}

const PATIENCE_MS = 5000;

/**
 * Asks every broker, since one that is starting or cut off lacks topics and partitions. The client's cache is left with
 * the newest leader of each partition. Rejects if no broker responds.
 */
export function readTopology({ admin: { client }, options }: Transfer): Promise<Topology> {
  const patienceMs = Math.min(PATIENCE_MS, options.timeoutMs);
  return client.retry({ again: () => false }, async () => {
    const ask = (from: number): Promise<ClusterMetadata | undefined> =>
      client.metadata(null, { from, channel: "topology" }).catch(ignoreOperational);
    // Saves a round trip. Only the brokers that are still registered are waited for.
    const early = new Map(client.brokerIds.map((id) => [id, ask(id)]));
    const first = await client.metadata(null);
    if (first.brokers.length === 0)
      throw new OperationalError("BROKER_NOT_AVAILABLE", "the broker has no cluster metadata yet. Try again later");
    const responses = new Map<number, ClusterMetadata | undefined>();
    const askBrokersOf = async ({ brokers }: ClusterMetadata): Promise<void> => {
      const asking = brokers.map(async ({ nodeId: from }) => {
        if (responses.has(from)) return;
        responses.set(from, undefined);
        const response = await client.whileReceiving(patienceMs, early.get(from) ?? ask(from));
        if (response === undefined || response.brokers.length === 0) return;
        responses.set(from, response);
        await askBrokersOf(response);
      });
      await Promise.all(asking);
    };
    await askBrokersOf(first);
    const topics = new Map<string, TopicDescription>();
    const unselected = new Set<string>();
    for (const response of [responses.get(first.controllerId), first, ...responses.values()])
      for (const topic of response === undefined ? [] : describedTopics(response, [])) {
        const { name, internal, partitions } = topic;
        if (isReservation(name)) continue;
        if (!internal && options.isSelected?.(name) === false) unselected.add(name);
        else if (partitions.length > (topics.get(name)?.partitions.length ?? -1)) topics.set(name, topic);
      }
    const silent = [...responses.keys()].filter((id) => responses.get(id) === undefined);
    const hasTopicIds = [...responses.values()].every(
      (response) => response?.topics.every(({ topicId }) => topicId !== ZERO_UUID) ?? true,
    );
    return { topics, unselected: [...unselected], silent, hasTopicIds };
  });
}
