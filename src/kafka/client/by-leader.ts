import type { TopicPartition } from "../protocol/topic-partition.ts";
import type { KafkaClient } from "./kafka-client.ts";

/** The partitions of one request. */
export interface LeaderGroup<T> {
  /** -1 if no leader is known. */
  readonly leader: number;
  readonly items: T[];
}

export interface SizeLimit<T> {
  readonly bytesOf: (item: T) => number;
  /** An item that is larger than this gets a request of its own. */
  readonly bytesMax: number;
}

const PARTITIONS_PER_REQUEST = 2000;

/** Gathers the items into one request for each cached leader, or into several where one would be too large. */
export function groupByLeader<T extends TopicPartition>(
  client: Pick<KafkaClient, "partition">,
  items: readonly T[],
  { bytesOf, bytesMax }: SizeLimit<T> = { bytesOf: () => 0, bytesMax: Infinity },
): LeaderGroup<T>[] {
  const groups: LeaderGroup<T>[] = [];
  const unfilled = new Map<number, { readonly items: T[]; bytes: number }>();
  for (const item of items) {
    const leader = client.partition(item)?.leader ?? -1;
    const bytes = bytesOf(item);
    let group = unfilled.get(leader);
    if (group === undefined || group.items.length === PARTITIONS_PER_REQUEST || group.bytes + bytes > bytesMax) {
      group = { items: [], bytes: 0 };
      groups.push({ leader, items: group.items });
      if (bytes < bytesMax) unfilled.set(leader, group);
    }
    group.items.push(item);
    group.bytes += bytes;
  }
  return groups;
}
