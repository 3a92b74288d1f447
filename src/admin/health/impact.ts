import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from "../../kafka/protocol/internal-topics.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { isInOneRack, spannedRacks } from "../../lib/network/racks.ts";
import { partitionName } from "../partitions.ts";
import type { TopicFacts } from "./facts.ts";
import {
  isOffline,
  isUnderReplicated,
  refusesWrites,
  replicationFactor,
  type PartitionReplicas,
} from "./predicates.ts";

export interface ObservedCluster {
  readonly partitions: readonly (TopicPartition & PartitionReplicas)[];
  readonly brokers: readonly {
    readonly id: number;
    readonly rack?: string | null | undefined;
    readonly responds: boolean;
    readonly hasFullDisk?: boolean;
  }[];
  /** For each member, whether it serves. */
  readonly members: readonly boolean[];
  /** By topic. Only those of under-replicated topics matter. */
  readonly minIsrs: ReadonlyMap<string, number> | undefined;
}

/** What applications suffer now. */
export interface Impact {
  /** Without a leader that responds. */
  readonly unavailable: readonly TopicPartition[];
  /** These can be read, but writes with acks=all fail. */
  readonly unwritable: readonly TopicPartition[];
  /** Whether an under-replicated topic's min.insync.replicas could not be read, as while ZooKeeper is down. */
  readonly mayRefuseWrites: boolean;
  /** Whether a leader has a full log directory, whose partitions refuse all writes. */
  readonly hasFullLeader: boolean;
  readonly affectsGroups: boolean;
  readonly affectsTransactions: boolean;
  /** These have a leader, but all their in-sync replicas in one of several racks. */
  readonly inOneRack: readonly TopicPartition[];
}

export function impactOf({ partitions, brokers, members, minIsrs }: ObservedCluster): Impact {
  const silent = new Set(brokers.filter(({ responds }) => !responds).map(({ id }) => id));
  const racks = spannedRacks(brokers);
  const lacksQuorum = members.length > 0 && !members.includes(true);
  const isUnavailable = (partition: PartitionReplicas): boolean => isOffline(partition) || silent.has(partition.leader);
  // Without ZooKeeper, a leader cannot remove a dead follower from the ISR, and waits for it.
  const isStalled = ({ isr }: PartitionReplicas): boolean => lacksQuorum && isr.some((id) => silent.has(id));
  const unavailable = partitions.filter(isUnavailable);
  const led = partitions.filter((one) => !isUnavailable(one));
  const unwritable = led.filter((one) => refusesWrites(one, minIsrs?.get(one.topic)) || isStalled(one));
  const affected = new Set([...unavailable, ...unwritable].map(({ topic }) => topic));
  return {
    unavailable,
    unwritable,
    mayRefuseWrites: led.some((one) => isUnderReplicated(one) && minIsrs?.has(one.topic) !== true),
    hasFullLeader: brokers.some(
      ({ id, hasFullDisk }) => hasFullDisk === true && led.some(({ leader }) => leader === id),
    ),
    affectsGroups: affected.has(GROUP_METADATA_TOPIC),
    affectsTransactions: affected.has(TRANSACTION_STATE_TOPIC),
    inOneRack: led.filter((one) => isInOneRack(one.isr, replicationFactor(one), racks)),
  };
}

/** With each partition as topic-partition. */
export type NamedImpact = { readonly [Key in keyof Impact]: Impact[Key] extends boolean ? boolean : readonly string[] };

/** Undefined if there is none. */
export function namedImpactOn(
  topics: readonly Pick<TopicFacts, "name" | "partitions">[],
  cluster: Omit<ObservedCluster, "partitions">,
): NamedImpact | undefined {
  const partitions = topics.flatMap((topic) =>
    topic.partitions.map((one) => ({ ...one, topic: topic.name, partition: one.index })),
  );
  const { unavailable, unwritable, inOneRack, ...flags } = impactOf({ ...cluster, partitions });
  if (unavailable.length + unwritable.length + inOneRack.length === 0 && !Object.values(flags).includes(true))
    return undefined;
  return {
    unavailable: unavailable.map(partitionName),
    unwritable: unwritable.map(partitionName),
    ...flags,
    inOneRack: inOneRack.map(partitionName),
  };
}
