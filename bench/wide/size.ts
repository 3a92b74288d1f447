import { BROKERS } from "../busy/scenario.ts";
import { digits } from "../report.ts";

export const ENGINES = ["odradek", "apache"] as const;
export type Engine = (typeof ENGINES)[number];

export const TOPIC_PREFIX = "wide-";

export interface Size {
  readonly topics: number;
  /** Of each topic. */
  readonly partitions: number;
  readonly replicas: number;
}

export function titleOf({ topics, partitions, replicas }: Size): string {
  return `${digits(topics * partitions)} partitions in ${digits(topics)} topics, replication factor ${replicas}`;
}

export function topicNames({ topics }: Size): string[] {
  return Array.from({ length: topics }, (_, index) => `${TOPIC_PREFIX}${index}`);
}

/** What one process may have, and the machine's memory. */
export interface Resources {
  readonly openFiles: number;
  readonly maps: number;
  readonly memoryMib: number;
}

/** For connections, jars, threads and the offsets topic. */
const OTHER_FILES_OR_MAPS = 2500;
/** The ZooKeeper members, and what the JVMs use outside their heaps. */
const OTHER_MEMORY_MIB = 4096;

function replicasPerBroker({ topics, partitions, replicas }: Size): number {
  // While a tenth of the partitions move, they have an extra replica, unless every broker has one already.
  const moving = replicas < BROKERS.length ? 0.1 : 0;
  return Math.ceil((topics * partitions * (replicas + moving)) / BROKERS.length);
}

/** Kafka's usual 1 GiB, and as much again for each further 10,000 replicas. */
export function apacheHeapMib(size: Size): number {
  return 1024 * Math.ceil(replicasPerBroker(size) / 10_000);
}

/** Apache Kafka keeps a file open and maps two indexes for each replica. */
export function whatApacheLacks(size: Size, has: Resources): string[] {
  const replicas = replicasPerBroker(size);
  const needs = [
    [replicas + OTHER_FILES_OR_MAPS, has.openFiles, "open files for each broker (ulimit -Hn)"],
    [2 * replicas + OTHER_FILES_OR_MAPS, has.maps, "memory maps for each broker (sysctl vm.max_map_count)"],
    [BROKERS.length * apacheHeapMib(size) + OTHER_MEMORY_MIB, has.memoryMib, "MiB of memory"],
  ] as const;
  return needs
    .filter(([needed, available]) => needed > available)
    .map(([needed, available, what]) => `it needs ${digits(needed)} ${what}, and the machine has ${digits(available)}`);
}
