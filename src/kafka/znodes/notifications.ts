import type { TopicPartition } from "../protocol/topic-partition.ts";
import { decodeJson, encodeJson, type ZnodeObject } from "./json.ts";
import { paths } from "./paths.ts";

/**
 * A new /isr_change_notification/isr_change_NNNNNNNNNN: partitions whose state a leader has written. Source:
 * ZkData.scala, IsrChangeNotificationSequenceZNode.
 */
export function encodeIsrChange(partitions: readonly TopicPartition[]): Buffer {
  return encodePartitions(partitions);
}

export function decodeIsrChange(path: string, data: Buffer | null): TopicPartition[] {
  return decodeJson(path, data).objects("partitions").map(decodePartition);
}

/**
 * /admin/preferred_replica_election: the partitions for which an administrator requests an election.
 * Source: ZkData.scala, PreferredReplicaElectionZNode.
 */
export function encodePreferredElection(partitions: readonly TopicPartition[]): Buffer {
  return encodePartitions(partitions);
}

export function decodePreferredElection(data: Buffer | null): TopicPartition[] {
  return decodeJson(paths.preferredElection, data).objects("partitions").map(decodePartition);
}

export interface PartitionTarget extends TopicPartition {
  readonly replicas: readonly number[];
}

/**
 * /admin/reassign_partitions: the reassignments that an administrator has requested and that have not finished.
 * Source: ZkData.scala, ReassignPartitionsZNode.
 */
export function encodeReassignments(targets: readonly PartitionTarget[]): Buffer {
  return encodeJson({
    version: 1,
    partitions: targets.map(({ topic, partition, replicas }) => ({ topic, partition, replicas })),
  });
}

export function decodeReassignments(data: Buffer | null): PartitionTarget[] {
  return decodeJson(paths.reassignPartitions, data)
    .objects("partitions")
    .map((json) => ({ ...decodePartition(json), replicas: json.ints("replicas") }));
}

/**
 * A new /log_dir_event_notification/log_dir_event_NNNNNNNNNN: one of a broker's log directories has failed.
 * Source: ZkData.scala, LogDirEventNotificationSequenceZNode.
 */
export function encodeLogDirEvent(brokerId: number): Buffer {
  return encodeJson({ version: 1, broker: brokerId, event: 1 });
}

export function decodeLogDirEvent(path: string, data: Buffer | null): number {
  return decodeJson(path, data).int("broker");
}

function encodePartitions(partitions: readonly TopicPartition[]): Buffer {
  return encodeJson({ version: 1, partitions: partitions.map(({ topic, partition }) => ({ topic, partition })) });
}

function decodePartition(json: ZnodeObject): TopicPartition {
  return { topic: json.text("topic"), partition: json.int("partition") };
}
