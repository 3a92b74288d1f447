import type { Family } from "../../../lib/metrics.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import { groupLagFamilies } from "../group-lag.ts";
import { PartitionEnds } from "../partition-ends.ts";
import type { StartupContext } from "./context.ts";
import { peersOf } from "./links.ts";
import type { ShutdownSteps } from "./shutdown-steps.ts";

/** Creates the metrics of consumer lag, which do nothing until they are scraped. */
export function createGroupLag(
  context: StartupContext,
  replicas: ReplicaManager,
  groups: GroupCoordinator,
  shutdown: ShutdownSteps,
): Family[] {
  const { metadata, config } = context;
  const ends = new PartitionEnds(peersOf(context), replicas);
  shutdown.add(() => ends.close());
  return groupLagFamilies({
    groups: () => groups.core.groups(),
    timers: context.host.timers,
    metadata,
    ends,
    offsetsMax: config.metricsGroupOffsetsMax,
  });
}
