import { brokersWithFaults } from "../znodes/demotion-policy.ts";
import type { Step } from "../znodes/requests.ts";
import type { ControllerPartition } from "./context.ts";
import { elections } from "./leader-election.ts";
import { changePartitionStates } from "./partition-states.ts";
import type { ControllerState } from "./state.ts";

/**
 * Moves the partitions that a broker with a fault does not keep to other in-sync replicas. It runs after every event,
 * because a partition may get such a leader, or such a replica, at any time. See docs/internals/failover.md.
 */
export function* handOverFromDemoted(state: ControllerState): Step<void> {
  const { context } = state;
  const changed = context.takeChanged();
  const candidates = context.faults === context.checkedFaults ? changed : context.partitions();
  context.checkedFaults = context.faults;
  const brokers = brokersWithFaults(context.faults);
  if (!state.active || brokers.length === 0) return;
  const mustMove = (partition: ControllerPartition): boolean => {
    const { leadership } = partition;
    if (partition.state !== "online" || leadership === undefined) return false;
    if (!brokers.includes(leadership.leader)) return false;
    if (context.deletionQueued.has(partition.topic)) return false;
    const handOver = elections.demotion(context, partition, leadership, false);
    return handOver.leadership !== undefined;
  };
  const partitions: ControllerPartition[] = [];
  for (const partition of candidates) if (mustMove(partition)) partitions.push(partition);
  if (partitions.length === 0) return;
  state.log("warn", "Moving leaders away from demoted brokers", { brokers, partitions: partitions.length });
  yield* changePartitionStates(state, partitions, "online", "demotion");
  if (partitions.some(mustMove)) context.checkedFaults = undefined;
}
