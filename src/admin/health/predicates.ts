import type { PartitionDescription } from "../../kafka/client/admin/cluster-admin.ts";

/* What the commands, the console, the deployer and the test kit mean by each word. Partitions are judged as by
 * core/…/admin/TopicCommand.scala of Apache Kafka 2.7.1. */

export type PartitionReplicas = Pick<PartitionDescription, "leader" | "replicas" | "isr" | "adding">;

/** Excludes the replicas that a reassignment is adding. */
export function replicationFactor({ replicas, adding }: PartitionReplicas): number {
  return replicas.filter((id) => !adding.includes(id)).length;
}

export function isUnderReplicated(partition: PartitionReplicas): boolean {
  return partition.isr.length < replicationFactor(partition);
}

export function isOffline({ leader }: PartitionReplicas): boolean {
  return leader < 0;
}

export function isUnderMinIsr(partition: PartitionReplicas, minIsr: number | undefined): boolean {
  return isOffline(partition) || partition.isr.length < (minIsr ?? 0);
}

/** Whether the leader refuses writes with acks=all. It caps min.insync.replicas at the replication factor. */
export function refusesWrites(partition: PartitionReplicas, minIsr: number | undefined): boolean {
  return !isOffline(partition) && isUnderReplicated(partition) && isUnderMinIsr(partition, minIsr);
}

export function isAtMinIsr({ isr }: PartitionReplicas, minIsr: number | undefined): boolean {
  return isr.length === minIsr;
}

/** The replicas outside the ISR, including those that a reassignment is adding. */
export function outOfSync({ replicas, isr }: PartitionReplicas): number[] {
  return replicas.filter((id) => !isr.includes(id));
}

/** The brokers that the partition waits for. Without a leader, those are its last in-sync replicas. */
export function neededBrokers(partition: PartitionReplicas): readonly number[] {
  if (isOffline(partition) && partition.isr.length > 0) return partition.isr;
  return outOfSync(partition).filter((id) => !partition.adding.includes(id));
}

/** As topic-partition. */
export function partitionsWhere<
  Topic extends { readonly name: string; readonly partitions: readonly PartitionDescription[] },
>(topics: readonly Topic[], holds: (partition: PartitionDescription, topic: Topic) => boolean): string[] {
  return topics.flatMap((topic) =>
    topic.partitions.filter((partition) => holds(partition, topic)).map(({ index }) => `${topic.name}-${index}`),
  );
}

/** `unavailable`: some data cannot be read or written. `degraded`: there is less redundancy, or a disk is full. */
export type HealthLevel = "healthy" | "degraded" | "unavailable" | "unreachable";

export interface Observed {
  /** For each member, whether it serves, and for each broker, whether it is up. */
  readonly services: readonly boolean[];
  readonly hasController: boolean;
  readonly hasFullDisk?: boolean;
  /** Brokers that do not respond. The cluster names them as leaders until their sessions expire. */
  readonly unresponsive?: readonly number[];
  /** Undefined if no broker responds. */
  readonly partitions: readonly PartitionReplicas[] | undefined;
}

export function healthLevel({
  services,
  hasController,
  hasFullDisk,
  unresponsive = [],
  partitions,
}: Observed): HealthLevel {
  if (partitions === undefined) return "unreachable";
  if (partitions.some((partition) => isOffline(partition) || unresponsive.includes(partition.leader)))
    return "unavailable";
  if (hasFullDisk === true) return "degraded";
  return hasController && !services.includes(false) && !partitions.some(isUnderReplicated) ? "healthy" : "degraded";
}
