import { must } from "../../lib/assert.ts";
import { toError } from "../../lib/error.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import { decodePreferredElection } from "../znodes/notifications.ts";
import { paths } from "../znodes/paths.ts";
import { sendAll, exists, expectCode, getData, ZkCode, type Step } from "../znodes/requests.ts";
import { isBeingReassigned } from "../znodes/topic.ts";
import type { ControllerContext, ControllerPartition } from "./context.ts";
import { elections } from "./leader-election.ts";
import { changePartitionStates } from "./partition-states.ts";
import type { ControllerState } from "./state.ts";
import { fencedRemove } from "./zookeeper.ts";

/**
 * Preferred leader election: moves leadership back to each partition's first replica.
 * Source: KafkaController.scala (processReplicaLeaderElection, checkAndTriggerAutoLeaderRebalance).
 */

/** Handles the creation of /admin/preferred_replica_election, and watches that path. */
export function* onPreferredElection(state: ControllerState): Step<void> {
  const requests = [exists(paths.preferredElection, true), getData(paths.preferredElection)];
  const [found, data] = yield* sendAll(requests);
  if (expectCode(must(requests[0], "request"), must(found, "reply"), ZkCode.NO_NODE).code === ZkCode.NO_NODE) return;
  if (expectCode(must(requests[1], "request"), must(data, "reply"), ZkCode.NO_NODE).code === ZkCode.NO_NODE) return;
  let requested: TopicPartition[] = [];
  try {
    requested = decodePreferredElection(data?.data ?? null);
  } catch (thrown) {
    state.log("error", "Deleting unreadable preferred leader election request", { error: toError(thrown) });
  }
  const { context } = state;
  const partitions = requested.flatMap(({ topic, partition: index }) => {
    const partition = context.partition(topic, index);
    const eligible = partition?.leadership !== undefined && !context.deletionQueued.has(topic);
    return eligible && partition.leadership?.leader !== partition.assignment.replicas[0] ? [partition] : [];
  });
  yield* changePartitionStates(state, [...new Set(partitions)], "online", "preferred");
  yield* fencedRemove(state, [paths.preferredElection]);
  // The znode may have been created again before a new watch was set.
  state.effects.push({ kind: "enqueue", event: { kind: "preferredElection" } });
}

/** Runs every leader.imbalance.check.interval.seconds if auto.leader.rebalance.enable is set. */
export function* onRebalance(state: ControllerState): Step<void> {
  const { config, context, effects } = state;
  effects.push({ kind: "startTimer", delayMs: config.leaderImbalanceCheckIntervalMs, event: { kind: "rebalance" } });
  const partitions = rebalanceCandidates(context, config.leaderImbalancePerBrokerPercentage);
  context.latelyDemoted = new Set(context.faults.demoted);
  if (partitions.length > 0)
    state.log("info", "Moving leaders back to their preferred replicas", { partitions: partitions.length });
  yield* changePartitionStates(state, partitions, "online", "preferred");
}

/**
 * For each broker whose leader imbalance exceeds `percentage`, returns the partitions that prefer it, that it can lead
 * and that are not being reassigned. Apache's controller skips the whole rebalance during a reassignment. This one does
 * not, because a throttled reassignment can take days.
 */
export function rebalanceCandidates(context: ControllerContext, percentage: number): ControllerPartition[] {
  const byPreferred = new Map<number, ControllerPartition[]>();
  for (const partition of context.partitions()) {
    if (isBeingReassigned(partition.assignment)) continue;
    // Such a leader may have acks=1 records that the preferred replica lacks.
    if (context.faults.demoted.some((id) => id === partition.leadership?.leader)) continue;
    const preferred = partition.assignment.replicas[0];
    if (preferred === undefined || context.deletionQueued.has(partition.topic)) continue;
    byPreferred.getOrInsert(preferred, []).push(partition);
  }
  const candidates: ControllerPartition[] = [];
  for (const [broker, partitions] of byPreferred) {
    // A fault that comes and goes would otherwise move the leaders each time.
    if (context.latelyDemoted.has(broker)) continue;
    const elsewhere = partitions.filter(({ leadership }) => leadership !== undefined && leadership.leader !== broker);
    if (elsewhere.length / partitions.length <= percentage / 100) continue;
    pushAll(
      candidates,
      elsewhere.filter(
        (partition) =>
          elections.preferred(context, partition, must(partition.leadership, "leadership"), false).leadership !==
          undefined,
      ),
    );
  }
  return candidates;
}
