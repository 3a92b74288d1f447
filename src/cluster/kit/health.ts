import type { ClusterMetadata } from "../../kafka/client/kafka-client.ts";
import { metadata } from "../../kafka/protocol/messages/metadata.ts";
import { Refusal, type Session } from "./session.ts";

/** Judges the cluster by the metadata of every available node, because a client may ask any of them. */

export async function viewsOf(session: Session, topics: readonly string[] | null): Promise<ClusterMetadata[]> {
  const request = {
    topics: topics?.map((name) => ({ name })) ?? null,
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  };
  // This rejects if no node is available.
  if (session.availableNodes.length === 0) await session.client.metadata([]);
  return Promise.all(
    session.availableNodes.map(async (id) => (await session.client.send(id, metadata, () => request)).response),
  );
}

/** Resolves with the names of all topics. */
export async function untilHealthy(session: Session): Promise<string[]> {
  let views: ClusterMetadata[] = [];
  await session.until(async () => {
    views = await viewsOf(session, null);
    const problem = views.map((view) => problemOf(view, session.availableNodes)).find((found) => found !== undefined);
    if (problem !== undefined) return problem;
    return new Set(views.map(leadershipOf)).size > 1 ? "the brokers disagree about topics or leaders" : undefined;
  });
  return views[0]?.topics.flatMap(({ name }) => name ?? []) ?? [];
}

function problemOf({ brokers, controllerId, topics }: ClusterMetadata, nodes: readonly number[]): string | undefined {
  const registered: number[] = brokers.map(({ nodeId }) => nodeId);
  const missing = nodes.find((id) => !registered.includes(id));
  if (missing !== undefined) return `broker ${missing} is not registered`;
  const stale = registered.find((id) => !nodes.includes(id));
  if (stale !== undefined) return `node ${stale} is down, paused or isolated, but its broker is still registered`;
  if (!nodes.includes(controllerId)) return "there is no controller";
  for (const { name, partitions } of topics) {
    for (const { partitionIndex, leaderId, replicaNodes, isrNodes } of partitions) {
      if (!nodes.includes(leaderId)) return `${name}-${partitionIndex} has no leader`;
      const wrong = replicaNodes.find((id) => nodes.includes(id) !== isrNodes.includes(id));
      if (wrong !== undefined)
        return `replica ${wrong} of ${name}-${partitionIndex} is ${nodes.includes(wrong) ? "not" : "still"} in the ISR`;
    }
  }
  return undefined;
}

function leadershipOf({ controllerId, topics }: ClusterMetadata): string {
  const leaders = topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex, leaderId }) => `${name} ${partitionIndex} ${leaderId}`),
  );
  return [controllerId, ...leaders.toSorted()].join();
}

/** Waits until all available nodes name the same leader, and that one is available. */
export async function leaderOf(session: Session, topic: string, partition: number): Promise<number> {
  let leader = -1;
  await session.until(async () => {
    const leaders = (await viewsOf(session, [topic])).map(
      ({ topics }) => topics[0]?.partitions.find(({ partitionIndex }) => partitionIndex === partition)?.leaderId,
    );
    if (leaders.every((id) => id === undefined)) throw noSuchPartition(topic, partition);
    leader = leaders[0] ?? -1;
    if (leaders.some((id) => id !== leader)) return `the brokers disagree about the leader of ${topic}-${partition}`;
    return session.availableNodes.includes(leader) ? undefined : `${topic}-${partition} has no available leader`;
  });
  return leader;
}

export function noSuchPartition(topic: string, partition: number | undefined): Refusal {
  const what = partition === undefined ? `topic ${topic}` : `partition ${partition} of topic ${topic}`;
  return new Refusal("UNKNOWN_TOPIC_OR_PARTITION", `${what} does not exist`);
}
