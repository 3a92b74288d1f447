import type { Host } from "../../../host/host.ts";
import type { Steps } from "../../../lib/async/steps.ts";
import { grouped } from "../../../lib/collections/lists.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import type { Group } from "../../coordinators/group/group.ts";
import { isUndecided, stallOf } from "../../protocol/group-activity/stalls.ts";
import type { GroupActivity, PartitionProgress, RebalanceEvent } from "../../protocol/group-activity/types.ts";
import { partitionKey } from "../leader-queries.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { PartitionEnds } from "../partition-ends.ts";
import type { WaitingRecords } from "./waiting-records.ts";

export interface ActivitySources {
  readonly host: Pick<Host, "scheduler">;
  readonly groups: Pick<GroupCoordinator, "rebalanceEvents" | "progress">;
  readonly metadata: Pick<MetadataCache, "partition">;
  readonly ends: Pick<PartitionEnds, "find">;
  readonly waiting: Pick<WaitingRecords, "find">;
}

/** Each costs its leader a read. Those with the most lag are taken. */
const STALLS_MAX = 1000;

interface Suspect extends PartitionProgress {
  readonly groupId: string;
}

interface Gathered {
  readonly events: ReadonlyMap<string, readonly RebalanceEvent[]>;
  readonly suspects: readonly Suspect[];
}

/** Adds to what this coordinator remembers of the groups what their partitions' leaders know. Omits idle groups. */
export async function findActivities(
  sources: ActivitySources,
  groups: Iterable<Group | undefined>,
): Promise<ReadonlyMap<string, GroupActivity>> {
  const { events, suspects } = await sources.host.scheduler.background().run(gather(sources, groups));
  const lagging = await withMostLag(sources, suspects);
  const waiting = await sources.waiting.find(lagging);
  const confirmed = lagging.filter((suspect) => waiting.has(suspect));
  const stalls = grouped(
    confirmed.map((suspect) => ({ ...suspect, waiting: waiting.get(suspect) })),
    ({ groupId }) => groupId,
  );
  const ids = new Set([...events.keys(), ...stalls.keys()]);
  return new Map(Array.from(ids, (id) => [id, { events: events.get(id) ?? [], stalls: stalls.get(id) ?? [] }]));
}

/** Suspects are the partitions that are stuck or undecided if a record has waited in them all along. */
function* gather({ groups: coordinator }: ActivitySources, groups: Iterable<Group | undefined>): Steps<Gathered> {
  const events = new Map<string, readonly RebalanceEvent[]>();
  const suspects: Suspect[] = [];
  for (const group of groups) {
    yield 0.25;
    if (group === undefined) continue;
    const history = coordinator.rebalanceEvents(group.id);
    if (history.length > 0) events.set(group.id, history);
    yield history.length / 4;
    for (const progress of yield* coordinator.progress(group)) {
      const atWorst = { ...progress, lag: Infinity, waiting: { offset: progress.offset, waitedMs: Infinity } };
      if (isUndecided(atWorst) || stallOf(atWorst, history) !== undefined)
        suspects.push({ ...progress, groupId: group.id });
      yield (1 + history.length / 16) / 4;
    }
  }
  return { events, suspects };
}

async function withMostLag({ metadata, ends }: ActivitySources, suspects: readonly Suspect[]): Promise<Suspect[]> {
  const found = await ends.find(
    new Set(suspects.flatMap(({ topic, partition }) => metadata.partition(topic, partition) ?? [])),
  );
  return suspects
    .map((suspect) => ({ ...suspect, lag: (found.get(partitionKey(suspect)) ?? 0) - suspect.offset }))
    .filter(({ lag }) => lag > 0)
    .toSorted((a, b) => b.lag - a.lag)
    .slice(0, STALLS_MAX);
}
