import type { Steps } from "../../../lib/async/steps.ts";
import { family, labels, type Family, type Sample } from "../../../lib/metrics.ts";
import type { Group } from "../../coordinators/group/group.ts";
import { instabilityOf, recentRebalances } from "../../protocol/group-activity/rules.ts";
import { stallOf } from "../../protocol/group-activity/stalls.ts";
import type { PartitionProgress } from "../../protocol/group-activity/types.ts";
import { groupLabel } from "../group-lag.ts";
import { findStalls, type ActivitySources } from "./group-activities.ts";

const UNSTABLE_GROUPS_MAX = 1000;

/** By their labels, because two ids can have the same label if one spells out the other's control characters. */
interface Report {
  readonly unstable: Map<string, number>;
  readonly stuck: Map<string, number>;
}

/** Only groups in trouble have series. Each scrape decides anew, by the same rules as the tools' findings. */
export function groupActivityFamilies(sources: ActivitySources, groups: () => Iterable<Group>): Family[] {
  let report: Report = { unstable: new Map(), stuck: new Map() };
  let preparing: Promise<void> | undefined;
  const refresh = async (): Promise<void> => {
    const stalls = await findStalls(sources, groups());
    report = await sources.host.scheduler.background().run(reportOf(sources, groups(), stalls));
  };
  return [
    {
      ...family(
        "gauge",
        "odradek_group_unstable_rebalances",
        "Rebalances in the last 30 minutes, for each group that keeps rebalancing; 0 without labels if none does",
        () => orZero(report.unstable),
      ),
      prepare: () => (preparing ??= refresh().finally(() => (preparing = undefined))),
    },
    family(
      "gauge",
      "odradek_group_stuck_seconds",
      "How long a record has waited while the group's offset stood still, for each stuck partition; 0 without labels if there is none",
      () => orZero(report.stuck),
    ),
  ];
}

/** Otherwise a healthy broker would look like one that lacks the metric. */
function orZero(samples: ReadonlyMap<string, number>): Iterable<Sample> {
  return samples.size === 0 ? [["", 0]] : samples;
}

function* reportOf(
  sources: ActivitySources,
  groups: Iterable<Group>,
  stallsByGroup: ReadonlyMap<string, readonly PartitionProgress[]>,
): Steps<Report> {
  const report: Report = { unstable: new Map(), stuck: new Map() };
  for (const { id } of groups) {
    yield 0.25;
    const events = sources.groups.rebalanceEvents(id);
    const stalls = stallsByGroup.get(id) ?? [];
    if (events.length === 0 && stalls.length === 0) continue;
    yield 1 + events.length / 4 + stalls.length;
    const label = groupLabel(id);
    if (label === undefined) continue;
    if (report.unstable.size < UNSTABLE_GROUPS_MAX && instabilityOf(events) !== undefined)
      report.unstable.set(label, recentRebalances(events).count);
    for (const progress of stalls) {
      const { topic, partition } = progress;
      const stall = stallOf(progress, events);
      if (stall !== undefined) report.stuck.set(`${label},${labels({ partition, topic })}`, stall.stalledMs / 1000);
    }
  }
  return report;
}
