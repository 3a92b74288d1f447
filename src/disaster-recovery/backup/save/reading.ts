import { partitionName } from "../../../admin/partitions.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import type { TopicCopy } from "../format/manifest.ts";
import type { ZooKeeperOffsets } from "../zookeeper-offsets.ts";
import type { Cut } from "./cut.ts";

/** The groups' offsets as one run has read them, and the ends of the partitions that it read right after them. */
export interface Reading {
  readonly startedMs: number;
  readonly hasAllGroups: boolean;
  /** Without the end of every partition, nothing says when a copy has all that the groups had written. */
  readonly hasAllEnds: boolean;
  /** By the numbers of their copies. */
  readonly topics: ReadonlyMap<number, ReadTopic>;
}

interface ReadTopic extends Pick<TopicCopy, "name" | "groups" | "zookeeperGroups"> {
  /** Undefined for a partition that was unavailable. */
  readonly ends: readonly (ReadEnd | undefined)[];
}

interface ReadEnd {
  readonly highWatermark: number;
  /** No committed record lay at this offset or beyond. It is lower if only open transactions followed. */
  readonly committedEnd: number;
}

export function readingOf(
  startedMs: number,
  cut: Cut,
  zookeeper: ZooKeeperOffsets | undefined,
  { copies, isComplete }: { readonly copies: readonly TopicCopy[]; readonly isComplete: boolean },
): Reading {
  const blocked = new Set(cut.blocked.map(partitionName));
  const boundsByName = new Map(cut.topics.map(({ name, bounds }) => [name, bounds]));
  const inZooKeeper = Map.groupBy(zookeeper?.offsets ?? [], ({ topic }) => topic);
  const readTopic = ({ name, partitions }: TopicCopy): ReadTopic => ({
    name,
    groups: cut.groups.byTopic.get(name) ?? [],
    zookeeperGroups: inZooKeeper.get(name)?.map(({ group, partition, offset }) => ({ group, partition, offset })),
    ends: partitions.map((_, index) => {
      const bounds = boundsByName.get(name)?.[index];
      if (bounds?.code !== ErrorCode.NONE) return undefined;
      const { highWatermark, end } = bounds;
      return { highWatermark, committedEnd: blocked.has(partitionName(bounds)) ? highWatermark : end };
    }),
  });
  const topics = new Map(copies.map((copy) => [copy.number, readTopic(copy)]));
  const hasAllEnds = isComplete && [...topics.values()].every(({ ends }) => !ends.includes(undefined));
  return { startedMs, hasAllGroups: cut.groups.problems.length === 0, hasAllEnds, topics };
}
