import type { Decoded } from "../../../codec/schema.ts";
import { ignoreCodes, ignoreOperational } from "../../../lib/error.ts";
import { ErrorCode, errorName } from "../../protocol/error-codes.ts";
import { alterReplicaLogDirs } from "../../protocol/messages/alter-replica-log-dirs.ts";
import { describeLogDirs } from "../../protocol/messages/describe-log-dirs.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { perTopic } from "../group-offsets.ts";
import { brokerError, type KafkaClient, type RetryOptions } from "../kafka-client.ts";

export interface ReplicaDirectory extends TopicPartition {
  readonly directory: string;
}

export interface StoredReplica extends ReplicaDirectory {
  readonly bytes: number;
  /** Whether this is the copy that a move between log directories is writing. */
  readonly isFuture: boolean;
}

export interface LogDirectory {
  readonly path: string;
  /** The name of the error of a directory that is offline. */
  readonly error: string | null;
  readonly isFull: boolean;
  readonly replicas: readonly StoredReplica[];
}

export async function logDirsOf(
  client: KafkaClient,
  broker: number,
  options: RetryOptions = {},
): Promise<Decoded<typeof describeLogDirs.response>["results"]> {
  const { response } = await client.retry({ again: () => false, retryTimeoutMs: options.retryTimeoutMs }, () =>
    client.send(broker, describeLogDirs, () => ({ topics: null }), options),
  );
  // Before version 3, a broker reports a lack of authorization as an empty list.
  const code = response.errorCode || (response.results.length === 0 ? ErrorCode.CLUSTER_AUTHORIZATION_FAILED : 0);
  if (code !== ErrorCode.NONE) throw brokerError(`failed to describe the log directories of broker ${broker}`, code);
  return response.results;
}

/** Before version 4 the size is unknown, which is -1. */
function isFullDirectory({ usableBytes }: { readonly usableBytes: number }): boolean {
  return usableBytes === 0;
}

/** The log directories that take no more records. Empty if the broker does not tell. */
export async function fullDirectoriesOf(client: KafkaClient, broker: number): Promise<string[]> {
  return (await readFullDirectories(client, broker).catch(ignoreOperational)) ?? [];
}

/** Like `fullDirectoriesOf`, but rejects if the request fails. Empty for a broker that does not know its free space. */
export async function readFullDirectories(client: KafkaClient, broker: number): Promise<string[]> {
  const sent = await client
    .send(broker, describeLogDirs, () => ({ topics: [] }), { versions: { first: 4 } })
    .catch(ignoreCodes("ERR_UNSUPPORTED_VERSION"));
  const code = sent?.response.errorCode ?? ErrorCode.NONE;
  if (code !== ErrorCode.NONE) throw brokerError(`failed to describe the log directories of broker ${broker}`, code);
  return sent?.response.results.filter(isFullDirectory).map(({ logDir }) => logDir) ?? [];
}

export async function directoriesOn(
  client: KafkaClient,
  broker: number,
  options?: RetryOptions,
): Promise<LogDirectory[]> {
  return (await logDirsOf(client, broker, options)).map(({ logDir: directory, errorCode, topics, usableBytes }) => ({
    path: directory,
    error: errorCode === ErrorCode.NONE ? null : errorName(errorCode),
    isFull: isFullDirectory({ usableBytes }),
    replicas: topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partitionIndex: partition, partitionSize: bytes, isFutureKey: isFuture }) => ({
        topic,
        partition,
        directory,
        bytes,
        isFuture,
      })),
    ),
  }));
}

export async function replicasOn(
  client: KafkaClient,
  broker: number,
  options?: RetryOptions,
): Promise<StoredReplica[]> {
  return (await directoriesOn(client, broker, options)).flatMap(({ replicas }) => replicas);
}

/** Starts to move replicas between a broker's log directories. Returns each one's error code. */
export async function moveToLogDirs(
  client: KafkaClient,
  broker: number,
  replicas: readonly ReplicaDirectory[],
): Promise<(TopicPartition & { readonly code: number })[]> {
  const dirs = [...new Set(replicas.map(({ directory }) => directory))].map((path) => ({
    path,
    topics: perTopic(
      replicas.filter(({ directory }) => directory === path),
      ({ partition }) => partition,
    ),
  }));
  const { response } = await client.retry({ again: () => false }, () =>
    client.send(broker, alterReplicaLogDirs, () => ({ dirs })),
  );
  return response.results.flatMap(({ topicName: topic, partitions }) =>
    partitions.map(({ partitionIndex: partition, errorCode: code }) => ({ topic, partition, code })),
  );
}
