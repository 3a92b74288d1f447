import { must } from "../../lib/assert.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import type { Step } from "../znodes/requests.ts";
import { noLeader, type ControllerPartition } from "./context.ts";
import type { ControllerEvent, Elected } from "./effects.ts";
import { changePartitionStates } from "./partition-states.ts";
import type { ControllerState } from "./state.ts";

/**
 * Handles ElectLeaders (KIP-183, KIP-460): elects the preferred replicas, or any live replica for partitions without a
 * live leader. Source: KafkaController.scala, processReplicaLeaderElection.
 */
export function* onElectLeaders(state: ControllerState, event: ControllerEvent & { kind: "electLeaders" }): Step<void> {
  const { context, effects } = state;
  const { partitions: requested, strategy, ticket } = event;
  const known = requested.map((named) => ({ named, partition: context.partition(named.topic, named.partition) }));
  const validated = known.map(({ named, partition }) => ({
    named,
    partition,
    rejection: rejectionOf(state, partition, strategy),
  }));
  const eligible = new Set(
    validated.flatMap(({ partition, rejection }) =>
      partition === undefined || rejection !== undefined ? [] : [partition],
    ),
  );
  const failures = yield* changePartitionStates(state, [...eligible], "online", strategy);
  const unavailable =
    strategy === "preferred" ? ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE : ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE;
  const elected = validated.map(({ named, partition, rejection }): Elected => {
    const failure = partition === undefined ? undefined : failures.get(partition);
    if (rejection !== undefined) return { ...named, outcome: { kind: "failed", ...rejection } };
    if (failure !== undefined)
      return { ...named, outcome: { kind: "failed", errorCode: unavailable, message: failure.message } };
    return { ...named, outcome: { kind: "leader", leader: must(partition?.leadership, "leadership").leader } };
  });
  effects.push({ kind: "answer", ticket, answer: { api: "electLeaders", elected } });
}

function rejectionOf(
  state: ControllerState,
  partition: ControllerPartition | undefined,
  strategy: "preferred" | "unclean",
): { errorCode: ErrorCode; message: string | null } | undefined {
  const { context } = state;
  if (partition === undefined)
    return { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, message: "there is no such partition" };
  if (context.deletionQueued.has(partition.topic))
    return { errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION, message: "the topic is being deleted" };
  const leader = partition.leadership?.leader;
  // A partition that never had a leader gets one anyway as soon as a replica is online.
  if (leader === undefined)
    return {
      errorCode:
        strategy === "preferred" ? ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE : ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE,
      message: "the partition has had no leader yet",
    };
  const isNeeded =
    strategy === "preferred"
      ? leader !== partition.assignment.replicas[0]
      : leader === noLeader || !context.isLive(leader);
  return isNeeded ? undefined : { errorCode: ErrorCode.ELECTION_NOT_NEEDED, message: null };
}
