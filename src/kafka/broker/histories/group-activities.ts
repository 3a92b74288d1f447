import type { Host } from "../../../host/host.ts";
import type { Steps } from "../../../lib/async/steps.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import type { Group } from "../../coordinators/group/group.ts";
import { isUndecided, ofStuckMembers, stallOf } from "../../protocol/group-activity/stalls.ts";
import type { GroupActivity, PartitionProgress, RebalanceEvent } from "../../protocol/group-activity/types.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { PartitionMap } from "../../replication/partition-map.ts";
import { partitionKey } from "../leader-queries.ts";
import type { MetadataCache, PartitionMetadata } from "../metadata/metadata-cache.ts";
import type { PartitionEnds } from "../partition-ends.ts";
import type { WaitingRecords } from "./waiting-records.ts";

export interface ActivitySources {
  readonly host: Pick<Host, "scheduler">;
  readonly groups: Pick<
    GroupCoordinator,
    "rebalanceEvents" | "isNewlyLoaded" | "visitUnmoved" | "visitProgress" | "topicsOf" | "noteStalls" | "pastStalls"
  >;
  readonly metadata: Pick<MetadataCache, "partition">;
  readonly ends: Pick<PartitionEnds, "find">;
  readonly waiting: Pick<WaitingRecords, "find">;
}

/** Each costs its leader a read. Those with the most lag are taken. */
const STALLS_MAX = 1000;

interface Suspect extends PartitionProgress {
  readonly group: Group;
}

/** The offsets that have stood still: the groups that have any, and their partitions. */
interface Unmoved {
  readonly groups: readonly Group[];
  readonly partitions: ReadonlySet<PartitionMetadata>;
}

/** Adds to what this coordinator remembers of the groups what their partitions' leaders know. Omits idle groups. */
export async function findActivities(
  sources: ActivitySources,
  named: Iterable<Group | undefined>,
): Promise<ReadonlyMap<string, GroupActivity>> {
  const { scheduler } = sources.host;
  const events = await scheduler.background().run(eventsOf(sources, named));
  const stalls = await findStalls(sources, events.keys());
  return scheduler.background().run(activitiesOf(sources, events, stalls));
}

function* activitiesOf(
  { groups: coordinator }: ActivitySources,
  eventsByGroup: ReadonlyMap<Group, readonly RebalanceEvent[]>,
  stallsByGroup: ReadonlyMap<string, readonly PartitionProgress[]>,
): Steps<ReadonlyMap<string, GroupActivity>> {
  const activities = new Map<string, GroupActivity>();
  for (const [group, events] of eventsByGroup) {
    const stalls = stallsByGroup.get(group.id) ?? [];
    const stuckNow = new Set(ofStuckMembers(stalls, events).map(partitionKey));
    const seen = coordinator.pastStalls(group);
    const pastStalls = seen.filter((stall) => !stuckNow.has(partitionKey(stall)));
    const topics = coordinator.topicsOf(group);
    const isNewlyLoaded = coordinator.isNewlyLoaded(group);
    if (isNewlyLoaded || [events, stalls, pastStalls, topics].some(({ length }) => length > 0))
      activities.set(group.id, { events, stalls, isNewlyLoaded, pastStalls, topics });
    yield (1 + stalls.length + seen.length + topics.length) / 4;
  }
  return activities;
}

/**
 * By group id, the partitions of the members that are stuck or undecided. Its memory follows the numbers of groups and of
 * partitions, and not their product, because the offsets of idle groups can fill most of the heap.
 */
export async function findStalls(
  sources: ActivitySources,
  groups: Iterable<Group>,
): Promise<ReadonlyMap<string, readonly PartitionProgress[]>> {
  const { scheduler } = sources.host;
  const unmoved = await scheduler.background().run(unmovedIn(sources, groups));
  const ends = await sources.ends.find(unmoved.partitions);
  const suspects = await scheduler.background().run(suspectsAmong(sources, unmoved, ends));
  const waiting = await sources.waiting.find(suspects);
  const waited = suspects.flatMap((suspect) =>
    waiting.has(suspect) ? { ...suspect, waiting: waiting.get(suspect) } : [],
  );
  return scheduler.background().run(
    completeStalls(
      sources,
      Map.groupBy(waited, ({ group }) => group),
    ),
  );
}

/**
 * Adds the stalled members' other partitions, because a client may have committed the very record that blocks it. The
 * coordinator remembers those of the stuck members.
 */
function* completeStalls(
  { groups: coordinator }: ActivitySources,
  waitedByGroup: ReadonlyMap<Group, readonly Suspect[]>,
): Steps<ReadonlyMap<string, readonly PartitionProgress[]>> {
  const stallsByGroup = new Map<string, readonly PartitionProgress[]>();
  let room = STALLS_MAX;
  for (const [group, waited] of waitedByGroup) {
    const stalls = waited.map(({ group: _group, ...progress }): PartitionProgress => progress);
    const members = new Set(stalls.map(({ memberId }) => memberId));
    const listed = new Set(stalls.map(partitionKey));
    const visit = (progress: PartitionProgress): void => {
      if (!members.has(progress.memberId) || listed.has(partitionKey(progress))) return;
      stalls.push(progress);
      room--;
    };
    yield* coordinator.visitProgress(group, { wantedLag: () => (room > 0 ? 0 : undefined), visit });
    const stuck = ofStuckMembers(stalls, coordinator.rebalanceEvents(group.id));
    if (stuck.length > 0) coordinator.noteStalls(group, stuck);
    stallsByGroup.set(group.id, stalls);
    yield 1 + stalls.length;
  }
  return stallsByGroup;
}

function* eventsOf(
  sources: ActivitySources,
  named: Iterable<Group | undefined>,
): Steps<ReadonlyMap<Group, readonly RebalanceEvent[]>> {
  const events = new Map<Group, readonly RebalanceEvent[]>();
  for (const group of named) {
    yield 0.25;
    if (group === undefined || events.has(group)) continue;
    const own = sources.groups.rebalanceEvents(group.id);
    events.set(group, own);
    yield own.length / 4;
  }
  return events;
}

function* unmovedIn({ groups: coordinator, metadata }: ActivitySources, all: Iterable<Group>): Steps<Unmoved> {
  const groups: Group[] = [];
  const partitions = new Set<PartitionMetadata>();
  for (const group of all) {
    yield 0.25;
    yield* coordinator.visitUnmoved(group, ({ topic, partition }) => {
      const found = metadata.partition(topic, partition);
      if (found === undefined) return;
      partitions.add(found);
      if (groups.at(-1) !== group) groups.push(group);
    });
  }
  return { groups, partitions };
}

/** Suspects are the partitions with lag that are stuck or undecided if a record has waited in them all along. */
function* suspectsAmong(
  { groups: coordinator }: ActivitySources,
  { groups, partitions }: Unmoved,
  endsByKey: ReadonlyMap<string, number>,
): Steps<readonly Suspect[]> {
  const ends = new PartitionMap<number>();
  for (const at of partitions) {
    ends.set(at.topic, at.partition, endsByKey.get(partitionKey(at)) ?? 0);
    yield 0.25;
  }
  const suspects = new MostLagging();
  const wantedLag = ({ topic, partition }: TopicPartition, offset: number): number | undefined => {
    const lag = (ends.get(topic, partition) ?? 0) - offset;
    return suspects.wants(lag) ? lag : undefined;
  };
  for (const group of groups) {
    // An idle group ends here, before its members' assignments are decoded.
    let wantedCount = 0;
    yield* coordinator.visitUnmoved(group, (at, offset) => {
      if (wantedLag(at, offset) !== undefined) wantedCount++;
    });
    if (wantedCount === 0) continue;
    const history = coordinator.rebalanceEvents(group.id);
    const visit = (progress: PartitionProgress): void => {
      if (isSuspect(progress, history)) suspects.add({ ...progress, group });
    };
    yield history.length / 4;
    for (const items of coordinator.visitProgress(group, { wantedLag, visit })) yield items * (1 + history.length / 16);
  }
  return suspects.take();
}

function isSuspect(progress: PartitionProgress, history: readonly RebalanceEvent[]): boolean {
  const atWorst = { ...progress, lag: Infinity, waiting: { offset: progress.offset, waitedMs: Infinity } };
  return isUndecided(atWorst, history) || stallOf(atWorst, history) !== undefined;
}

/** Keeps the STALLS_MAX suspects with the most lag, and never holds more than twice as many. */
class MostLagging {
  #suspects: Suspect[] = [];
  /** A suspect needs more lag than this to be among them. */
  #displacedLag = 0;

  wants(lag: number): boolean {
    return lag > this.#displacedLag;
  }

  add(suspect: Suspect): void {
    if (this.#suspects.push(suspect) < 2 * STALLS_MAX) return;
    this.#suspects = this.take();
    this.#displacedLag = this.#suspects.at(-1)?.lag ?? 0;
  }

  take(): Suspect[] {
    return this.#suspects.toSorted((a, b) => b.lag - a.lag).slice(0, STALLS_MAX);
  }
}
