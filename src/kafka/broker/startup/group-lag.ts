import type { Family } from "../../../lib/metrics.ts";
import { groupLagFamilies } from "../group-lag.ts";
import { groupActivityFamilies } from "../histories/group-metrics.ts";
import type { StartupContext } from "./context.ts";
import type { Coordinators } from "./coordinators.ts";

/** Creates the metrics of consumer lag, which do nothing until they are scraped. */
export function createGroupLag(
  { host, metadata, config }: StartupContext,
  { groups, partitionEnds, logOutlines, activitySources }: Coordinators,
): Family[] {
  const lag = groupLagFamilies({
    groups: () => groups.core.groups(),
    sharePositions: (groupId) => groups.sharePositions(groupId),
    topicsOf: (group) => groups.topicsOf(group),
    clock: host.clock,
    scheduler: host.scheduler,
    metadata,
    ends: partitionEnds,
    outlines: logOutlines,
    isCompact: config.metricsCompact,
    offsetsMax: config.metricsGroupOffsetsMax,
  });
  if (config.metricsGroupOffsetsMax === 0) return lag;
  return [...lag, ...groupActivityFamilies(activitySources, () => groups.core.groups())];
}
