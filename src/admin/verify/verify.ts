import { brokerError } from "../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { OperationalError } from "../../lib/error.ts";
import { forEach } from "../../lib/async/for-each.ts";
import type { Admin } from "../admin.ts";
import { verifyPartition, type PartitionResult, type VerifiedPartition } from "./verify-partition.ts";

const PARTITIONS_AT_ONCE = 4;
/** Per partition. A key takes about 200 bytes. */
const KEYS_MAX = 250_000;

export interface VerifyProgress {
  readonly partitions: number;
  readonly partitionsDone: number;
  /** Includes the shares of the partitions that are being read. */
  readonly fraction: number;
  readonly bytes: number;
}

export interface VerifyOptions {
  /** All topics if undefined, internal ones too. */
  readonly topic: string | undefined;
  readonly keysMax?: number;
  onProgress(progress: VerifyProgress): void;
}

export interface Verification {
  /** `incomplete`: nothing differs, but a replica could not be read. */
  readonly verdict: "equal" | "different" | "incomplete";
  /** Read from all replicas together. */
  readonly bytes: number;
  /** Sorted by topic and partition. */
  readonly partitions: readonly PartitionResult[];
}

/** Compares the replicas of a running cluster, using only requests that Apache Kafka 2.7.1 answers too. */
export async function verifyReplicas(admin: Admin, options: VerifyOptions): Promise<Verification> {
  const wanted = await partitionsOf(admin, options.topic);
  const results = new Map<VerifiedPartition, PartitionResult | undefined>();
  const reading = new Map<VerifiedPartition, number>();
  const unreachable = new Map<number, string>();
  const lagging = new Set<number>();
  let bytes = 0;
  const report = (): void => {
    const done = [...reading.values()].reduce((sum, fraction) => sum + fraction, results.size);
    const partitions = wanted.length;
    options.onProgress({ partitions, partitionsDone: results.size, fraction: done / partitions, bytes });
  };
  await forEach(wanted, PARTITIONS_AT_ONCE, async (at) => {
    const context = {
      client: admin.client,
      unreachable,
      lagging,
      keysMax: options.keysMax ?? KEYS_MAX,
      onBytes: (count: number): void => void (bytes += count),
      onProgress: (fraction: number): void => {
        reading.set(at, Math.max(fraction, reading.get(at) ?? 0));
        report();
      },
    };
    results.set(at, await verifyPartition(context, at));
    reading.delete(at);
    report();
  });
  const partitions = wanted.flatMap((at) => results.get(at) ?? []);
  const isComplete = partitions.every(({ unverified }) => unverified.length === 0);
  const differs = partitions.some(({ differences }) => differences.length > 0);
  return { verdict: differs ? "different" : isComplete ? "equal" : "incomplete", bytes, partitions };
}

async function partitionsOf({ client, cluster }: Admin, only: string | undefined): Promise<VerifiedPartition[]> {
  const { topics } = await client.retry({ again: () => false }, () =>
    client.metadata(only === undefined ? null : [only]),
  );
  for (const { name, errorCode } of topics) {
    if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && only !== undefined)
      throw new OperationalError("UNKNOWN_TOPIC_OR_PARTITION", `topic ${only} does not exist`);
    if (errorCode !== ErrorCode.NONE) throw brokerError(`failed to describe topic ${name}`, errorCode);
  }
  const resources = topics.flatMap(({ name }) => (name === null ? [] : { type: "topic" as const, name }));
  const configs = await cluster.describeConfigs(resources, { synonyms: false });
  return configs
    .filter(({ code }) => code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    .toSorted((a, b) => (a.resource.name < b.resource.name ? -1 : 1))
    .flatMap(({ resource: { name: topic }, code, message, entries }) => {
      if (code !== ErrorCode.NONE) throw brokerError(`failed to read cleanup.policy of topic ${topic}`, code, message);
      const isCompacted = entries.some(({ name, value }) => name === "cleanup.policy" && value?.includes("compact"));
      return client.partitionsOf(topic).map((partition) => ({ topic, partition, isCompacted }));
    });
}
