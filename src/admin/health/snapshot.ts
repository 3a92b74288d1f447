import { describedTopics, type TopicDescription } from "../../kafka/client/admin/cluster-admin.ts";
import type { ClusterMetadata, KafkaClient } from "../../kafka/client/kafka-client.ts";
import { CONTROLLER_PATIENCE_MS, movesInProgress, type Reassignment } from "../../kafka/client/admin/reassignments.ts";
import { metadata as metadataApi } from "../../kafka/protocol/messages/metadata.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { isUnderReplicated } from "./predicates.ts";

/** What one broker says about the cluster, with the reassignments that explain replicas outside an ISR. */
export interface ClusterSnapshot {
  /** -1 if there is none. */
  readonly controllerId: number;
  /** The registered ones. */
  readonly brokers: ClusterMetadata["brokers"];
  /** Sorted by name. */
  readonly topics: readonly TopicDescription[];
}

export function snapshotOf(metadata: ClusterMetadata, moves: readonly Reassignment[] = []): ClusterSnapshot {
  return { controllerId: metadata.controllerId, brokers: metadata.brokers, topics: describedTopics(metadata, moves) };
}

/** Asks any broker. Rejects if none responds. */
export async function takeSnapshot(client: KafkaClient): Promise<ClusterSnapshot> {
  return withMoves(client, await client.metadata(null));
}

/** Asks the controller only about a cluster that would otherwise look under-replicated. */
export async function withMoves(client: KafkaClient, metadata: ClusterMetadata): Promise<ClusterSnapshot> {
  const plain = snapshotOf(metadata);
  if (shortTopics(plain).length === 0) return plain;
  const moves = await movesInProgress(client);
  if (moves === undefined) return plain;
  const snapshot = snapshotOf(metadata, moves);
  const short = shortTopics(snapshot);
  if (short.length === 0) return snapshot;
  // A move that ended between the two responses is in neither, but has changed its partition's replicas.
  // Without a second response, the first one stands.
  const later = await metadataFrom(client, "controller", short, CONTROLLER_PATIENCE_MS).catch(ignoreOperational);
  const now = new Map((later ? describedTopics(later, moves) : []).map(({ name, partitions }) => [name, partitions]));
  const topics = snapshot.topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions.map((partition, at) => {
      const moved = now.get(topic.name)?.[at] ?? partition;
      return isUnderReplicated(partition) && moved.replicas.length < partition.replicas.length ? moved : partition;
    }),
  }));
  return { ...snapshot, topics };
}

/** Asks one broker, and leaves the client's cache as it is. Null stands for all topics. */
export async function metadataFrom(
  client: KafkaClient,
  broker: number | "controller",
  topics: readonly string[] | null,
  timeoutMs?: number,
): Promise<ClusterMetadata> {
  const request = {
    topics: topics?.map((name) => ({ name })) ?? null,
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  };
  const options = { versions: { first: 1 }, ...(timeoutMs === undefined ? {} : { timeoutMs }) };
  return (await client.send(broker, metadataApi, () => request, options)).response;
}

function shortTopics({ topics }: ClusterSnapshot): string[] {
  return topics.filter(({ partitions }) => partitions.some(isUnderReplicated)).map(({ name }) => name);
}
