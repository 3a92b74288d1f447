import { isOffline, outOfSync } from "../../../admin/health/predicates.ts";
import { metadataFrom, snapshotOf, type ClusterSnapshot } from "../../../admin/health/snapshot.ts";
import type { ClusterMetadata } from "../../../kafka/client/kafka-client.ts";
import { Refusal, type Session } from "./session.ts";

/** Judges the cluster by the metadata of every available node, because a client may ask any of them. */

export async function viewsOf(session: Session, topics: readonly string[] | null): Promise<ClusterMetadata[]> {
  // This rejects if no node is available.
  if (session.availableNodes.length === 0) await session.client.metadata([]);
  return Promise.all(session.availableNodes.map((id) => metadataFrom(session.client, id, topics)));
}

/** Resolves with the names of all topics. */
export async function untilHealthy(session: Session): Promise<string[]> {
  let views: ClusterMetadata[] = [];
  await session.until(async () => {
    views = await viewsOf(session, null);
    const problem = views
      .map((view) => problemOf(snapshotOf(view), session.availableNodes))
      .find((found) => found !== undefined);
    if (problem !== undefined) return problem;
    return new Set(views.map(leadershipOf)).size > 1 ? "the brokers disagree about topics or leaders" : undefined;
  });
  return views[0]?.topics.flatMap(({ name }) => name ?? []) ?? [];
}

function problemOf({ brokers, controllerId, topics }: ClusterSnapshot, nodes: readonly number[]): string | undefined {
  const registered: number[] = brokers.map(({ nodeId }) => nodeId);
  const missing = nodes.find((id) => !registered.includes(id));
  if (missing !== undefined) return `broker ${missing} is not registered`;
  const stale = registered.find((id) => !nodes.includes(id));
  if (stale !== undefined) return `node ${stale} is down, paused or isolated, but its broker is still registered`;
  if (!nodes.includes(controllerId)) return "there is no controller";
  for (const { name, partitions } of topics) {
    for (const partition of partitions) {
      const at = `${name}-${partition.index}`;
      if (isOffline(partition)) return `${at} has no leader`;
      // A test must not go on while a reassignment is still going to change a leader.
      const behind = outOfSync(partition).find((id) => nodes.includes(id));
      if (behind !== undefined) return `replica ${behind} of ${at} is not in the ISR`;
      const gone = partition.isr.find((id) => !nodes.includes(id));
      if (gone !== undefined) return `replica ${gone} of ${at} is still in the ISR`;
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
