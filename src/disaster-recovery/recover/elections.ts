import { partitionName } from "../../kafka/log/files/names.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import type { LogEnd } from "../../kafka/replication/repair/peer.ts";
import { compareEnds } from "../../kafka/replication/repair/plan.ts";
import {
  assign,
  decodeGapEnds,
  decodeTopic,
  encodePartitionState,
  encodeTopic,
  withGapEnds,
} from "../../kafka/znodes/topic.ts";
import type { Election, Gap, HostOf } from "./orders.ts";

/** Choosing a partition's leader, for a stopped cluster and for a running one. */

/** The first of the best. High watermarks do not count: an unclean election overrules those of earlier epochs. */
export function mostComplete<T extends LogEnd>(logs: readonly T[]): T | undefined {
  return logs.toSorted((a, b) => compareEnds(b, a))[0];
}

export function rotated<T>(items: readonly T[], by: number): T[] {
  return [...items.slice(by % items.length), ...items.slice(0, by % items.length)];
}

/** Adds spare brokers until there are `count` replicas, but none on a host that has one. */
export function withSpareBrokers(
  replicas: readonly number[],
  spare: readonly number[],
  count: number,
  hostOf: HostOf = (id) => id,
): number[] {
  const chosen = [...new Set(replicas)];
  for (const id of spare)
    if (chosen.length < count && !chosen.some((other) => hostOf(other) === hostOf(id))) chosen.push(id);
  return chosen;
}

export function ascending(ids: Iterable<number>): number[] {
  return [...new Set(ids)].toSorted((a, b) => a - b);
}

export function nameOf({ topic, partition }: TopicPartition): string {
  return partitionName(topic, partition);
}

/** It names no leader yet. The controller elects the only in-sync replica once that broker runs. */
export function encodeElection({ leader, leaderEpoch }: Election, controllerEpoch: number): Buffer {
  return encodePartitionState({ leader: -1, isr: [leader], leaderEpoch, controllerEpoch });
}

/** The topic's znode with these replicas and gaps. A reassignment goes on where the replicas are unchanged. */
export function withElections(
  topic: string,
  data: Buffer | null,
  elections: readonly (Gap & Partial<Election>)[],
): Buffer {
  const { partitions: before, rest } = decodeTopic(topic, data);
  const partitions = new Map(before);
  const gapEnds = decodeGapEnds(topic, data);
  for (const { partition, replicas, gapEnd } of elections) {
    if (replicas !== undefined && before.get(partition)?.replicas.join() !== replicas.join())
      partitions.set(partition, assign(replicas));
    if (gapEnd !== undefined) gapEnds.set(partition, gapEnd);
  }
  return encodeTopic(withGapEnds({ partitions, rest }, gapEnds));
}
