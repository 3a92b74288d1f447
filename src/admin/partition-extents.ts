import type { PartitionDescription } from "../kafka/client/admin/cluster-admin.ts";
import type { KafkaClient, RetryOptions } from "../kafka/client/kafka-client.ts";
import { replicasOn, type LogDirectory, type StoredReplica } from "../kafka/client/admin/log-dirs.ts";
import { partitionOffsets } from "../kafka/client/partition-offsets.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../kafka/protocol/topic-partition.ts";
import { partitionSetOf, type PartitionSet } from "../kafka/znodes/partition-set.ts";
import { ignoreOperational } from "../lib/error.ts";
import { partitionName } from "./partitions.ts";

/** What a partition's leader holds. A figure is null if the leader did not report it. */
export interface PartitionExtent {
  readonly startOffset: number | null;
  /** The high watermark. */
  readonly endOffset: number | null;
  readonly sizeBytes: number | null;
}

/** An offset is undefined if the leader did not report it. */
export interface LogRange {
  readonly start: number | undefined;
  /** The high watermark. */
  readonly end: number | undefined;
}

type LedPartition = TopicPartition & Pick<PartitionDescription, "leader">;

/** The figures are optional, so a broker that is down or hangs is not waited for long. */
const REQUEST_TIMEOUT_MS = 3000;
const RETRY = { retryTimeoutMs: 500 };

/** Resolves with a lookup. Does not reject for a missing leader or a denied permission. */
export async function readExtents(
  client: KafkaClient,
  partitions: readonly LedPartition[],
  timeoutMs: number,
): Promise<(partition: TopicPartition) => PartitionExtent> {
  const online = partitions.filter(({ leader }) => leader >= 0);
  await using brief = client.fork(Math.min(timeoutMs, REQUEST_TIMEOUT_MS));
  const [rangeOf, sizes] = await Promise.all([
    readRanges(brief, online, RETRY).catch(ignoreOperational),
    leaderSizes(brief, online, RETRY),
  ]);
  return (partition) => ({
    startOffset: rangeOf?.(partition).start ?? null,
    endOffset: rangeOf?.(partition).end ?? null,
    sizeBytes: sizes.get(partitionName(partition)) ?? null,
  });
}

/** Resolves with a lookup. A partition may be named several times. Rejects only if no broker responds. */
export async function readRanges(
  client: KafkaClient,
  partitions: readonly TopicPartition[],
  options?: RetryOptions,
): Promise<(partition: TopicPartition) => LogRange> {
  const distinct = [...new Map(partitions.map((one) => [partitionName(one), one])).values()];
  const offsetsAt = async (at: "earliest" | "latest"): Promise<Map<string, number>> => {
    const queries = distinct.map(({ topic, partition }) => ({ topic, partition, at }));
    const known = (await partitionOffsets(client, queries, options)).filter(({ code }) => code === ErrorCode.NONE);
    return new Map(known.map((result) => [partitionName(result), result.offset]));
  };
  const [starts, ends] = await Promise.all([offsetsAt("earliest"), offsetsAt("latest")]);
  return (at) => ({ start: starts.get(partitionName(at)), end: ends.get(partitionName(at)) });
}

/** Omits future replicas, and the brokers that do not respond or refuse. */
export async function storedReplicas(
  client: KafkaClient,
  brokers: readonly number[],
  options?: RetryOptions,
): Promise<(StoredReplica & { readonly broker: number })[]> {
  const perBroker = brokers.map(async (broker) => {
    const replicas = (await replicasOn(client, broker, options).catch(ignoreOperational)) ?? [];
    return replicas.filter(({ isFuture }) => !isFuture).map((replica) => ({ ...replica, broker }));
  });
  return (await Promise.all(perBroker)).flat();
}

/** By partition name. */
export async function leaderSizes(
  client: KafkaClient,
  partitions: readonly LedPartition[],
  options?: RetryOptions,
): Promise<Map<string, number>> {
  const leaders = new Map(partitions.map((partition) => [partitionName(partition), partition.leader]));
  const stored = await storedReplicas(client, [...new Set(leaders.values())], options);
  const led = stored.filter((replica) => leaders.get(partitionName(replica)) === replica.broker);
  return new Map(led.map((replica) => [partitionName(replica), replica.bytes]));
}

/** Undefined if no directory is full. */
export function fullReplicasIn(directories: readonly LogDirectory[]): PartitionSet | undefined {
  const full = directories.filter(({ isFull }) => isFull);
  if (full.length === 0) return undefined;
  return partitionSetOf(full.flatMap(({ replicas }) => replicas.filter(({ isFuture }) => !isFuture)));
}
