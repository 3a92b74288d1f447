import type { Admin } from "../../admin/admin.ts";
import { isOffline, isUnderReplicated, refusesWrites, replicationFactor } from "../../admin/health/predicates.ts";
import { takeSnapshot, withMoves } from "../../admin/health/snapshot.ts";
import { deletePartitionRecords, partitionName } from "../../admin/partitions.ts";
import { partitionsIn } from "../../admin/transactions.ts";
import type { TopicDescription } from "../../kafka/client/admin/cluster-admin.ts";
import { brokerError } from "../../kafka/client/kafka-client.ts";
import { replicasOn, type StoredReplica } from "../../kafka/client/admin/log-dirs.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { must } from "../../lib/assert.ts";
import { isOperational, OperationalError } from "../../lib/error.ts";
import { LEADER_WAIT_MS } from "./records.ts";

/** Topics as the console shows them. What a broker cannot report is null, so that the rest can still be shown. */

export interface TopicSummary {
  readonly name: string;
  readonly internal: boolean;
  readonly partitions: number;
  readonly replicationFactor: number;
  readonly underReplicated: number;
  readonly offline: number;
  /** The partitions with a leader that refuses writes with acks=all, if there are any. */
  readonly unwritable?: number | undefined;
}

export interface TopicUsage {
  readonly name: string;
  /** The offsets between start and end. Compaction and transaction markers make the true count lower. */
  readonly records: number | null;
  /** Of all replicas on the brokers that responded. */
  readonly bytes: number | null;
}

export interface PartitionView {
  readonly partition: number;
  /** -1 if there is none. */
  readonly leader: number;
  readonly start: number | null;
  readonly end: number | null;
  /** The first is the preferred leader. */
  readonly replicas: { readonly broker: number; readonly inSync: boolean; readonly bytes: number | null }[];
}

export interface TopicView extends TopicSummary {
  /** The live brokers, and any other that has a replica. */
  readonly brokers: { readonly id: number; readonly live: boolean }[];
  readonly partitionViews: PartitionView[];
}

/** The min.insync.replicas of the under-replicated topics. It is asked for only while there are some. */
export type MinIsrSource = () => Promise<ReadonlyMap<string, number> | undefined>;

/** Sorted by name. */
export async function topicSummaries(
  { client }: Admin,
  source?: MinIsrSource,
): Promise<{ brokers: number; topics: TopicSummary[] }> {
  const { topics, brokers } = await takeSnapshot(client);
  const minIsrs = topics.some(({ partitions }) => partitions.some(isUnderReplicated)) ? await source?.() : undefined;
  return { brokers: brokers.length, topics: topics.map((topic) => summaryOf(topic, minIsrs?.get(topic.name))) };
}

function summaryOf({ name, internal, partitions }: TopicDescription, minIsr: number | undefined): TopicSummary {
  const unwritable = partitions.filter((partition) => refusesWrites(partition, minIsr)).length;
  return {
    name,
    internal,
    partitions: partitions.length,
    replicationFactor: partitions[0] === undefined ? 0 : replicationFactor(partitions[0]),
    underReplicated: partitions.filter(isUnderReplicated).length,
    offline: partitions.filter(isOffline).length,
    ...(unwritable > 0 && { unwritable }),
  };
}

/** Takes three requests to each broker, however many topics there are. */
export async function topicUsages(admin: Admin): Promise<TopicUsage[]> {
  const partitions = await partitionsIn(admin, {});
  const [ranges, stored] = await Promise.all([offsetRanges(admin, partitions), storedReplicas(admin)]);
  const records = new Map<string, number | null>();
  for (const [index, { topic }] of partitions.entries()) {
    const { start, end } = must(ranges[index], "offsets");
    const sum = records.get(topic);
    records.set(topic, sum === null || start === null || end === null ? null : (sum ?? 0) + end - start);
  }
  const bytes = new Map<string, number>();
  for (const replica of stored) bytes.set(replica.topic, (bytes.get(replica.topic) ?? 0) + replica.bytes);
  return [...records].map(([name, count]) => ({ name, records: count, bytes: bytes.get(name) ?? null }));
}

/** Rejects with UNKNOWN_TOPIC_OR_PARTITION if the topic does not exist. */
export async function topicView(admin: Admin, topic: string, source?: MinIsrSource): Promise<TopicView> {
  const metadata = await admin.client.metadata([topic]);
  const found = must(metadata.topics[0], `the metadata of topic ${topic}`);
  if (found.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    throw new OperationalError("UNKNOWN_TOPIC_OR_PARTITION", `topic ${topic} does not exist`);
  if (found.errorCode !== ErrorCode.NONE) throw brokerError(`failed to describe topic ${topic}`, found.errorCode);
  const { topics, brokers } = await withMoves(admin.client, metadata);
  const described = must(topics[0], `topic ${topic}`);
  const { partitions } = described;
  const [ranges, stored, minIsrs] = await Promise.all([
    offsetRanges(
      admin,
      partitions.map(({ index: partition }) => ({ topic, partition })),
    ),
    storedReplicas(admin),
    partitions.some(isUnderReplicated) ? source?.() : undefined,
  ]);
  const sizes = new Map(
    stored.filter((one) => one.topic === topic).map((one) => [`${one.partition} ${one.broker}`, one.bytes]),
  );
  const live = new Set<number>(brokers.map(({ nodeId }) => nodeId));
  const ids = new Set([...live, ...partitions.flatMap(({ replicas }) => replicas)]);
  return {
    ...summaryOf(described, minIsrs?.get(topic)),
    brokers: [...ids].toSorted((a, b) => a - b).map((id) => ({ id, live: live.has(id) })),
    partitionViews: partitions.map(({ index: partition, leader, replicas, isr }, index) => ({
      partition,
      leader,
      ...must(ranges[index], "offsets"),
      replicas: replicas.map((broker) => ({
        broker,
        inSync: live.has(broker) && isr.includes(broker),
        bytes: sizes.get(`${partition} ${broker}`) ?? null,
      })),
    })),
  };
}

/** Deletes all records of a topic, or of one partition. Offsets continue where they were. */
export async function purgeTopic(
  admin: Admin,
  scope: { readonly topic: string; readonly partition?: number | undefined },
  timeoutMs: number,
): Promise<void> {
  const deletions = (await partitionsIn(admin, scope)).map((at) => ({ ...at, offset: -1 }));
  const failures = (await deletePartitionRecords(admin.client, deletions, timeoutMs)).filter(({ code }) => code !== 0);
  const [first] = failures;
  if (first === undefined) return;
  if (first.code === ErrorCode.POLICY_VIOLATION)
    throw new OperationalError(
      "POLICY_VIOLATION",
      `topic ${scope.topic} cannot be purged, because it is only compacted: add delete to its cleanup.policy first`,
    );
  throw brokerError(
    `failed to purge ${failures.length} of ${deletions.length} partitions, such as ${partitionName(first)}`,
    first.code,
  );
}

export async function offsetRanges(
  { cluster }: Admin,
  partitions: readonly TopicPartition[],
): Promise<{ readonly start: number | null; readonly end: number | null }[]> {
  const offsets = async (at: "earliest" | "latest"): Promise<(number | null)[]> =>
    (await cluster.offsets(partitions, at, { retryTimeoutMs: LEADER_WAIT_MS })).map(({ code, offset }) =>
      code === ErrorCode.NONE ? offset : null,
    );
  const [starts, ends] = await Promise.all([offsets("earliest"), offsets("latest")]);
  return starts.map((start, index) => ({ start, end: ends[index] ?? null }));
}

async function storedReplicas({ client }: Admin): Promise<(StoredReplica & { readonly broker: number })[]> {
  const perBroker = await Promise.all(
    client.brokerIds.map(async (broker) => {
      try {
        const replicas = await replicasOn(client, broker, { retryTimeoutMs: 0 });
        return replicas.filter(({ isFuture }) => !isFuture).map((replica) => ({ ...replica, broker }));
      } catch (error) {
        if (!isOperational(error)) throw error;
        return [];
      }
    }),
  );
  return perBroker.flat();
}
