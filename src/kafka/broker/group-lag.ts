import type { Clock } from "../../host/clock.ts";
import { sumOf } from "../../lib/collections/lists.ts";
import { family, labels, single, type Family, type Sample } from "../../lib/metrics.ts";
import type { Steps } from "../../lib/async/steps.ts";
import type { GroupCoordinator } from "../coordinators/group/group-coordinator.ts";
import type { Group } from "../coordinators/group/group.ts";
import type { SharePosition } from "../coordinators/group/share/types.ts";
import { isRestoreGroup } from "../marks/marks.ts";
import type { ShareTotals } from "../protocol/share-state.ts";
import { GrowthRanking, largest } from "./compact-metrics.ts";
import { partitionKey } from "./leader-queries.ts";
import type { MetadataCache, PartitionMetadata } from "./metadata/metadata-cache.ts";
import type { PartitionEnds } from "./partition-ends.ts";
import { findBacklogs, shareLag, type Backlog, type BacklogSources } from "./share-fetch/backlogs.ts";

export interface GroupLagSources extends BacklogSources {
  readonly clock: Clock;
  /** The groups that this broker coordinates. */
  groups(): Iterable<Group>;
  readonly sharePositions: GroupCoordinator["sharePositions"];
  readonly topicsOf: GroupCoordinator["topicsOf"];
  readonly metadata: Pick<MetadataCache, "partition" | "partitions" | "partitionCount">;
  readonly ends: Pick<PartitionEnds, "find">;
  /** odradek.metrics.group.offsets.max */
  readonly offsetsMax: number;
  /** odradek.metrics.compact */
  readonly isCompact: boolean;
}

/** The id is repeated in every series of its group, and clients choose it. */
const GROUP_ID_CHARS_MAX = 512;
const GROUP_LABEL_CHARS_MAX = labels({ consumergroup: "" }).length + GROUP_ID_CHARS_MAX;
/** A compact scrape keeps every series about a greater lag. No alert rule looks at a smaller one. */
export const NOTABLE_LAG = 100;

interface Commit {
  readonly partition: PartitionMetadata;
  readonly offset: number;
  /** Set for a share group, whose start offset stands for the commit. */
  readonly share?: SharePosition;
}

interface GroupCommits {
  /** The `consumergroup` label. */
  readonly label: string;
  readonly members: number;
  readonly commits: readonly Commit[];
  /** The topics that it reads, and in which a partition has no commit. */
  readonly partialTopics: readonly string[];
}

interface GroupCommit {
  readonly group: GroupCommits;
  readonly commit: Commit;
}

interface Report {
  readonly groups: readonly GroupCommits[];
  readonly omitted: number;
  readonly ends: ReadonlyMap<string, number>;
  readonly backlogs: ReadonlyMap<SharePosition, Backlog>;
  /** The offsets between a log's start and end, in the groups' partial topics. NaN if a leader did not respond. */
  readonly stored: { readonly byPartition: ReadonlyMap<string, number>; readonly byTopic: ReadonlyMap<string, number> };
}

/** The known lag, and the records of the partitions without a commit. Either is NaN if a leader did not respond. */
interface TopicLag {
  readonly label: string;
  readonly lag: number;
  readonly uncommitted: number;
}

/**
 * The lag of the groups that this broker coordinates, under the names of danielqsj/kafka_exporter, which common
 * dashboards query. Each scrape computes it anew, and nothing runs between scrapes.
 */
export function groupLagFamilies(sources: GroupLagSources): Family[] {
  if (sources.offsetsMax === 0) return [];
  let report: Report = {
    groups: [],
    omitted: 0,
    ends: new Map(),
    backlogs: new Map(),
    stored: storedIn([], new Map(), new Map()),
  };
  let preparing: Promise<void> | undefined;
  const refresh = async (): Promise<void> => {
    // Commits are read first, so that none is beyond the end that it is compared with.
    const { groups, omitted } = await sources.scheduler.background().run(readCommits(sources));
    const partialTopics = new Set(groups.flatMap((group) => group.partialTopics));
    const partial = [...partialTopics].flatMap((topic) => sources.metadata.partitions(topic));
    const committed = groups.flatMap(({ commits }) => commits.map(({ partition }) => partition));
    const positions = groups.flatMap(({ commits }) => commits.flatMap(({ share }) => share ?? []));
    const [ends, backlogs, logs] = await Promise.all([
      sources.ends.find(new Set([...committed, ...partial])),
      findBacklogs(sources, positions),
      sources.outlines.find(partial.map((partition) => ({ ...partition, epochs: [] }))),
    ]);
    report = { groups, omitted, ends, backlogs, stored: storedIn(partial, logs, ends) };
  };
  const { isCompact } = sources;
  const kept = <T>(items: readonly T[], valueOf: (item: T) => number, isNotable: (item: T) => boolean): Iterable<T> =>
    isCompact ? new Set([...items.filter(isNotable), ...largest(items, valueOf)]) : items;
  const lags = (commit: Commit, current: Report): boolean => (lagOf(commit, current) ?? 0) > NOTABLE_LAG;
  const ranking = new GrowthRanking<GroupCommit>(
    sources.clock,
    ({ group, commit }) => `${group.label} ${partitionKey(commit.partition)}`,
  );
  const laggingOrBusy = (current: Report): Set<GroupCommit> => {
    const all = commitsIn(current);
    const busy = ranking.fastest(all, ({ commit }) => offsetOf(commit, current));
    return new Set([...all.filter(({ commit }) => lags(commit, current)), ...busy]);
  };
  const topicSamples = (isWanted: (topic: TopicLag) => boolean): Iterable<Sample> => {
    const topics = report.groups.flatMap((group) => topicLags(group, report));
    const wanted = topics.filter((topic) => isWanted(topic) && !Number.isNaN(topic.lag));
    return kept(
      wanted.map(({ label, lag, uncommitted }): Sample => [label, lag + uncommitted]),
      ([, lag]) => lag,
      ([, lag]) => lag > NOTABLE_LAG,
    );
  };
  const totals = (name: keyof ShareTotals): Iterable<Sample> => shareTotals(report, name, isCompact ? 1 : 0);
  const gauge = (name: string, help: string, samples: (report: Report) => Iterable<Sample>): Family =>
    family("gauge", `kafka_consumergroup_${name}`, help, () => samples(report));
  return [
    {
      ...gauge(
        "lag",
        "High watermark minus the group's committed offset; for a share group, its unfinished records",
        function* (current) {
          for (const { group, commit } of commitsIn(current)) {
            const lag = lagOf(commit, current);
            if (lag !== undefined && (!isCompact || lag > NOTABLE_LAG)) yield [commitLabels(group.label, commit), lag];
          }
        },
      ),
      prepare: () => (preparing ??= refresh().finally(() => (preparing = undefined))),
    },
    gauge("lag_sum", "The group's lag on all partitions of a topic; absent if one of them is unknown", () =>
      topicSamples(({ uncommitted }) => uncommitted === 0),
    ),
    family(
      "gauge",
      "odradek_group_lag_max",
      "The most that a group's lag on a topic can be, if it is unknown because a partition with records has no commit",
      () => topicSamples(({ uncommitted }) => uncommitted > 0),
    ),
    gauge("current_offset", "The group's committed offset, or a share group's start offset", function* (current) {
      const listed = isCompact ? laggingOrBusy(current) : commitsIn(current);
      for (const { group, commit } of listed) yield [commitLabels(group.label, commit), offsetOf(commit, current)];
    }),
    gauge("members", "Members of the group", (current) => {
      const listed = kept(
        current.groups,
        ({ members }) => members,
        ({ commits }) => commits.some((commit) => lags(commit, current)),
      );
      return Array.from(listed, ({ label, members }) => [label, members]);
    }),
    family(
      "counter",
      "odradek_share_group_redeliveries_total",
      "Deliveries to a share group other than a record's first, since its offset was last reset",
      () => totals("redeliveries"),
    ),
    family(
      "counter",
      "odradek_share_group_dropped_total",
      "Records that a share group has rejected or delivered too often, since its offset was last reset",
      () => totals("dropped"),
    ),
    family(
      "counter",
      "odradek_share_group_dead_letters_total",
      "The dropped records of a share group that were written to its dead-letter topic",
      () => totals("deadLetters"),
    ),
    single(
      "gauge",
      "odradek_group_lag_unknown_offsets",
      "Committed offsets without a lag, because the partition's leader is missing or did not respond",
      () =>
        report.groups.flatMap(({ commits }) => commits.filter((commit) => lagOf(commit, report) === undefined)).length,
    ),
    single(
      "gauge",
      "odradek_group_lag_omitted_groups",
      "Groups that are not reported, because of odradek.metrics.group.offsets.max or an overlong id",
      () => report.omitted,
    ),
  ];
}

/** The `consumergroup` label, or undefined if the id is too long. Escapes count, because they can multiply its length. */
export function groupLabel(id: string): string | undefined {
  if (id.length > GROUP_ID_CHARS_MAX) return undefined;
  const label = labels({ consumergroup: id });
  return label.length > GROUP_LABEL_CHARS_MAX ? undefined : label;
}

/** Takes whole groups up to the limit. Those with members come first, so that abandoned ones cannot displace them. */
function* readCommits(sources: GroupLagSources): Steps<Pick<Report, "groups" | "omitted">> {
  const taken = new Map<string, GroupCommits>();
  let [room, omitted] = [sources.offsetsMax, 0];
  for (const isEmpty of [false, true])
    for (const group of sources.groups()) {
      yield 0.25;
      const { id, offsets, members } = group;
      if (isRestoreGroup(id)) continue;
      if ((members.size === 0) !== isEmpty) continue;
      const topics = sources.topicsOf(group).filter((topic) => sources.metadata.partitionCount(topic) > 0);
      yield topics.length / 16;
      const size = Math.max(offsets.size, topics.length);
      if (size === 0) continue;
      const label = size > room ? undefined : groupLabel(id);
      // Two ids can have the same label if one spells out the other's control characters.
      if (label === undefined || taken.has(label)) {
        omitted += 1;
        continue;
      }
      const commits = group.kind === "share" ? shareCommitsOf(sources, id) : commitsOf(sources, group);
      room -= Math.max(size, commits.length);
      const byTopic = Map.groupBy(commits, ({ partition }) => partition.topic);
      const partialTopics = [...new Set([...topics, ...byTopic.keys()])].filter(
        (topic) => (byTopic.get(topic)?.length ?? 0) < sources.metadata.partitionCount(topic),
      );
      taken.set(label, { label, members: members.size, commits, partialTopics });
    }
  return { groups: [...taken.values()], omitted };
}

function commitsOf({ metadata }: GroupLagSources, { offsets }: Group): Commit[] {
  const commits: Commit[] = [];
  for (const { topic, partition: index, committed } of offsets.entries()) {
    const partition = metadata.partition(topic, index);
    const offset = Number(committed?.offset ?? -1);
    if (partition !== undefined && offset >= 0) commits.push({ partition, offset });
  }
  return commits;
}

function shareCommitsOf({ metadata, sharePositions }: GroupLagSources, groupId: string): Commit[] {
  const positions = sharePositions(groupId);
  if ("error" in positions) return [];
  return positions.flatMap((share) => {
    const partition = metadata.partition(share.topic, share.partition);
    return partition !== undefined && share.startOffset >= 0 ? { partition, offset: share.startOffset, share } : [];
  });
}

function* shareTotals({ groups }: Report, name: keyof ShareTotals, least: number): Iterable<Sample> {
  for (const { label, commits } of groups)
    for (const commit of commits)
      if (commit.share !== undefined && commit.share[name] >= least)
        yield [commitLabels(label, commit), commit.share[name]];
}

function offsetOf({ offset, share }: Commit, { backlogs }: Report): number {
  return (share && backlogs.get(share)?.startOffset) ?? offset;
}

function lagOf({ partition, offset, share }: Commit, { ends, backlogs }: Report): number | undefined {
  const end = ends.get(partitionKey(partition));
  if (share !== undefined) return shareLag(backlogs.get(share), end);
  return end === undefined ? undefined : Math.max(0, end - offset);
}

function commitLabels(group: string, { partition: { topic, partition } }: Commit): string {
  return `${group},${labels({ partition, topic })}`;
}

function commitsIn({ groups }: Report): GroupCommit[] {
  return groups.flatMap((group) => group.commits.map((commit) => ({ group, commit })));
}

/** Sums are taken once for a topic, because very many groups may each have few commits in it. */
function storedIn(
  partitions: readonly PartitionMetadata[],
  logs: ReadonlyMap<string, { readonly startOffset: number }>,
  ends: Report["ends"],
): Report["stored"] {
  const [byPartition, byTopic] = [new Map<string, number>(), new Map<string, number>()];
  for (const partition of partitions) {
    const key = partitionKey(partition);
    const stored = Math.max(0, (ends.get(key) ?? Number.NaN) - (logs.get(key)?.startOffset ?? Number.NaN));
    byPartition.set(key, stored);
    byTopic.set(partition.topic, (byTopic.get(partition.topic) ?? 0) + stored);
  }
  return { byPartition, byTopic };
}

function topicLags({ label, commits, partialTopics }: GroupCommits, report: Report): TopicLag[] {
  const { byPartition, byTopic } = report.stored;
  const partial = new Set(partialTopics);
  const commitsOfTopic = Map.groupBy(commits, ({ partition }) => partition.topic);
  return Array.from(new Set([...commitsOfTopic.keys(), ...partial]), (topic) => {
    const own = commitsOfTopic.get(topic) ?? [];
    const covered = sumOf(own, ({ partition }) => byPartition.get(partitionKey(partition)) ?? 0);
    return {
      label: `${label},${labels({ topic })}`,
      lag: sumOf(own, (commit) => lagOf(commit, report) ?? Number.NaN),
      uncommitted: partial.has(topic) ? (byTopic.get(topic) ?? 0) - covered : 0,
    };
  });
}
