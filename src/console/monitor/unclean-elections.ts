import { partitionName } from "../../admin/partitions.ts";
import type { ClusterMetadata } from "../../kafka/client/kafka-client.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";

/** A partition with an election since the last sample. Its leader may have left or joined the ISR in between. */
export interface SuspectElection extends TopicPartition {
  readonly leader: number;
  /** Whether it had no leader at the last sample, and its new one was outside the ISR. */
  readonly wasOffline: boolean;
  readonly epochBefore: number;
  readonly epochAfter: number;
}

export function suspectElections(before: ClusterMetadata, after: ClusterMetadata): SuspectElection[] {
  const oldTopics = new Map(before.topics.map(({ name, partitions }) => [name, partitions]));
  return after.topics.flatMap(({ name: topic, partitions }) => {
    const old = new Map(oldTopics.get(topic)?.map((one) => [one.partitionIndex, one]));
    return partitions.flatMap(({ partitionIndex: partition, leaderId: leader, leaderEpoch: epochAfter }) => {
      const was = old.get(partition);
      if (topic === null || was === undefined || was.isrNodes.length === 0) return [];
      if (leader < 0 || epochAfter <= was.leaderEpoch) return [];
      const wasOffline = was.leaderId < 0 && !was.isrNodes.includes(leader);
      return { topic, partition, leader, wasOffline, epochBefore: was.leaderEpoch, epochAfter };
    });
  });
}

/** `reported` is the controller's UNCLEAN_ELECTIONS_CONFIG, which Apache's brokers lack. */
export function confirmedElections(suspects: readonly SuspectElection[], reported = ""): SuspectElection[] {
  const epochs = new Map(Array.from(reported.matchAll(/([^,:]+):(\d+)/g), ([, name, epoch]) => [name, Number(epoch)]));
  return suspects.filter((suspect) => {
    const { wasOffline, epochBefore, epochAfter } = suspect;
    const hadNoLeaderToFollow = wasOffline && epochAfter === epochBefore + 1;
    const epoch = epochs.get(partitionName(suspect)) ?? -1;
    return hadNoLeaderToFollow || (epochBefore < epoch && epoch <= epochAfter);
  });
}
