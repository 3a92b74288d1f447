import { fetchOffsets } from "../kafka/client/group-offsets.ts";
import type { RetryOptions } from "../kafka/client/kafka-client.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../kafka/protocol/topic-partition.ts";
import type { Long } from "../lib/bytes/long.ts";
import { sumOf } from "../lib/collections/lists.ts";
import type { Admin } from "./admin.ts";
import { surveyGroups } from "./applications/group-survey.ts";
import { readRanges, type LogRange } from "./partition-extents.ts";
import { comparePartitions, partitionName } from "./partitions.ts";

/** The offsets and lags of groups of every type, for the commands and the console. An unknown figure is undefined. */

export interface Lag {
  readonly lag: number | undefined;
  /** Also known without a committed offset, when the group may be anywhere in the log. */
  readonly lagMax: number | undefined;
}

/** Each counts from the share group's last reset. */
export interface ShareCounts {
  readonly redeliveries: number | undefined;
  /** The records that were rejected or reached the delivery limit, and how many of them became dead letters. */
  readonly dropped: number | undefined;
  readonly deadLetters: number | undefined;
}

interface Position extends TopicPartition {
  /** In a share group, the start offset. */
  readonly offset?: Long | undefined;
  /** Once a share group has begun. Its coordinator reports the lag, because later records may be finished. */
  readonly share?: ShareCounts & { readonly lag: number | undefined; readonly leaderEpoch: number | undefined };
}

export interface Progress {
  /** A later one replaces an earlier one in the same partition. */
  readonly positions: readonly Position[];
  /** Further topics that the group reads. */
  readonly topics?: readonly string[] | undefined;
}

export interface PartitionLag extends TopicPartition, LogRange, Lag, Pick<Position, "share"> {
  readonly committed: Long | undefined;
}

/** `assigned` are the topics of the members' partitions. Without any, the coordinator may know what the last one read. */
export async function consumerProgress(
  admin: Admin,
  group: string,
  assigned: readonly string[],
  options?: RetryOptions,
): Promise<Progress> {
  const [offsets, [facts]] = await Promise.all([
    fetchOffsets(admin.client, group, null, options),
    surveyGroups(admin, assigned.length === 0 ? [group] : []),
  ]);
  return { positions: offsets.filter(({ offset }) => offset >= 0), topics: facts?.topics ?? assigned };
}

export async function shareProgress({ shareGroups }: Admin, group: string, options?: RetryOptions): Promise<Progress> {
  const offsets = await shareGroups.offsetsOrErrors(group, options);
  const positions = offsets.map(({ topic, partition, errorCode, startOffset, ...figures }): Position => {
    const isRead = errorCode === ErrorCode.NONE;
    if (isRead && startOffset < 0) return { topic, partition };
    const known = (value: number): number | undefined => (isRead && value >= 0 ? value : undefined);
    const share = {
      lag: known(figures.lag),
      redeliveries: known(figures.redeliveries),
      dropped: known(figures.dropped),
      deadLetters: known(figures.deadLetters),
      leaderEpoch: known(figures.leaderEpoch),
    };
    return { topic, partition, offset: known(startOffset), share };
  });
  return { positions };
}

/**
 * For each group, a sorted row for every partition of its topics, also where it has no offset. Each partition is looked
 * up once, however many groups read it.
 */
export async function partitionLags(
  { client }: Admin,
  groups: readonly Progress[],
  options?: RetryOptions,
): Promise<PartitionLag[][]> {
  const topicsOf = ({ positions, topics = [] }: Progress): string[] => [
    ...new Set([...topics, ...positions.map(({ topic }) => topic)]),
  ];
  const names = [...new Set(groups.flatMap(topicsOf))];
  const described = names.length === 0 ? [] : (await client.metadata(names)).topics;
  const partitionsOf = new Map(described.map(({ name, partitions }) => [name, partitions]));
  const completed = groups.map((group): Position[] => {
    const all = topicsOf(group).flatMap((topic) =>
      (partitionsOf.get(topic) ?? []).map(({ partitionIndex: partition }) => ({ topic, partition })),
    );
    return [...new Map([...all, ...group.positions].map((at) => [partitionName(at), at])).values()];
  });
  // Only a group's own positions are worth the wait for a leader.
  const online = names.flatMap((topic) =>
    (partitionsOf.get(topic) ?? [])
      .filter(({ leaderId }) => leaderId >= 0)
      .map(({ partitionIndex: partition }) => ({ topic, partition })),
  );
  const rangeOf = await readRanges(client, [...online, ...groups.flatMap(({ positions }) => positions)], options);
  return completed.map((positions) => positions.toSorted(comparePartitions).map((at) => lagAt(at, rangeOf(at))));
}

/** As in Kafka's tools, the distance to the end, even if some of those records have been deleted. */
export function lagAt({ topic, partition, offset, share }: Position, { start, end }: LogRange): PartitionLag {
  const row = { topic, partition, committed: offset, start, end, ...(share && { share }) };
  // After a loss, an offset may lie in a gap that no record follows yet.
  const distanceFrom = (from: Long | undefined): number | undefined =>
    from === undefined || end === undefined ? undefined : Math.max(0, end - Number(from));
  if (offset === undefined) {
    const lagMax = distanceFrom(start);
    return { ...row, lag: lagMax === 0 ? 0 : undefined, lagMax };
  }
  const lag = share === undefined ? distanceFrom(offset) : share.lag;
  return { ...row, lag, lagMax: lag };
}

export function totalLag(parts: readonly Lag[]): Lag {
  return { lag: totalOf(parts, "lag"), lagMax: totalOf(parts, "lagMax") };
}

/** Undefined if there are no parts, or one is unknown. */
export function totalOf<Key extends string>(
  parts: readonly Readonly<Record<Key, number | undefined>>[],
  figure: Key,
): number | undefined {
  const isKnown = parts.length > 0 && parts.every((part) => part[figure] !== undefined);
  return isKnown ? sumOf(parts, (part) => part[figure] ?? 0) : undefined;
}
