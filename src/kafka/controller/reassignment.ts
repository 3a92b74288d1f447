import type { Step } from "../znodes/requests.ts";
import {
  assign,
  isBeingReassigned,
  targetReplicas,
  type LeaderAndIsr,
  type ReplicaAssignment,
} from "../znodes/topic.ts";
import { nameOf, noLeader, type ControllerContext, type ControllerPartition } from "./context.ts";
import { nextLeadership } from "./leader-election.ts";
import { changePartitionStates } from "./partition-states.ts";
import { prepareMoves } from "./planned-moves.ts";
import type { ControllerState } from "./state.ts";
import { readPartitionStates, writeAssignments, writePartitionStates, type StateWrite } from "./zookeeper.ts";

/**
 * Moves partitions between brokers (KIP-455). Source: KafkaController.scala, onPartitionReassignment.
 *
 * 1. The topic's znode lists the old and the new replicas, and which of them are being added and removed.
 * 2. A new leader epoch makes the brokers accept that list, and the new replicas start to fetch.
 * 3. When all target replicas are in sync, the state gets a leader and an ISR from among them.
 * 4. The topic's znode lists only the target replicas, and the others are deleted.
 *
 * Any controller, Apache's too, can continue from the znodes after each step. A replica always leaves the ISR before it
 * leaves the topic's znode. Apache's controller does it the other way round when it cancels a reassignment.
 */

type Assignments = ReadonlyMap<ControllerPartition, ReplicaAssignment>;

/** Why a partition's state was left unchanged. An Error is a failure to read or write it. */
export type Obstacle = "noInSyncReplica" | Error;

/** Starts, replaces or cancels reassignments. Returns the partitions that keep their assignment. */
export function* reassign(
  state: ControllerState,
  wanted: Assignments,
): Step<ReadonlyMap<ControllerPartition, Obstacle>> {
  const dropping = [...wanted].filter(([{ assignment }, { replicas }]) => !includesAll(replicas, assignment.replicas));
  const refused = yield* startEpochs(state, new Map(dropping), includesAny);
  const accepted = new Map([...wanted].filter(([partition]) => !refused.has(partition)));
  yield* state.slices.forEach(accepted, ([partition, assignment]) =>
    state.log("info", "Reassigning partition", { partition: nameOf(partition), ...assignment }),
  );
  yield* changeAssignments(state, accepted);
  yield* state.batch.send();
  const partitions = [...accepted.keys()];
  yield* announce(state, partitions);
  // A partition whose first replicas were never online may now have one that is.
  const unstarted = partitions.filter((partition) => partition.state === "new");
  yield* changePartitionStates(state, unstarted, "online");
  yield* completeReassignments(state);
  return refused;
}

/** At failover. The previous controller may have stopped before a new epoch, or halfway through a cancellation. */
export function* resumeReassignments(state: ControllerState): Step<void> {
  const { context } = state;
  const unfinished = context.partitionsWhere(
    ({ topic, assignment, leadership }) =>
      !context.deletionQueued.has(topic) &&
      (isBeingReassigned(assignment) || !includesAll(assignment.replicas, leadership?.isr ?? [])),
  );
  yield* announce(state, unfinished);
  yield* completeReassignments(state);
}

/** Completes the reassignments whose target replicas are all in sync. Runs after every event. */
export function* completeReassignments(state: ControllerState): Step<void> {
  const { context, batch } = state;
  const ready = new Map<ControllerPartition, ReplicaAssignment>();
  for (const partition of context.caughtUp) {
    if (hasOnlineTarget(context, partition)) ready.set(partition, assign(targetReplicas(partition.assignment)));
  }
  if (ready.size === 0) return;
  for (const partition of (yield* startEpochs(state, ready, includesAll)).keys()) ready.delete(partition);
  yield* changeAssignments(state, ready);
  yield* state.slices.forEach(ready, ([partition, { replicas }]) => {
    batch.addLeaderAndIsr(replicas, partition, false);
    state.log("info", "Completed partition reassignment", { partition: nameOf(partition), replicas });
  });
  yield* batch.send();
  if (ready.size > 0) state.effects.push({ kind: "enqueue", event: { kind: "reassignmentZnode" } });
}

/**
 * Ends the reassignments of topics that are queued for deletion, which then deletes old and new replicas alike. Apache's
 * controller first lets them finish, which may never happen: it elects no leaders for such a topic.
 */
export function* abandonReassignments(state: ControllerState): Step<void> {
  const { context } = state;
  const doomed = [...context.reassigning].filter(({ topic }) => context.deletionQueued.has(topic));
  if (doomed.length === 0) return;
  state.log("info", "Ending reassignments of topics that are being deleted", { partitions: doomed.map(nameOf) });
  yield* changeAssignments(state, new Map(doomed.map((each) => [each, assign(each.assignment.replicas)])));
  state.effects.push({ kind: "enqueue", event: { kind: "reassignmentZnode" } });
}

/** A replica that is being added may go to any of its broker's log directories, until it is in sync. */
export function isNewReplica({ assignment, leadership }: ControllerPartition, broker: number): boolean {
  return assignment.adding.includes(broker) && leadership?.isr.includes(broker) !== true;
}

function hasOnlineTarget(context: ControllerContext, partition: ControllerPartition): boolean {
  return targetReplicas(partition.assignment).some((broker) => context.isOnline(partition, broker));
}

/** Sends the current assignments to their replicas in a new leader epoch; brokers ignore them in the same one. */
function* announce(state: ControllerState, partitions: readonly ControllerPartition[]): Step<void> {
  yield* startEpochs(state, new Map(partitions.map((each) => [each, each.assignment])), includesAny);
  yield* state.slices.forEach(partitions, (partition) => {
    if (partition.leadership === undefined) return;
    for (const broker of partition.assignment.replicas)
      state.batch.addLeaderAndIsr([broker], partition, isNewReplica(partition, broker));
  });
  yield* state.batch.send();
}

/** Writes the assignments, and adds the deletion of the replicas that they drop to the request batch. */
function* changeAssignments(state: ControllerState, assignments: Assignments): Step<void> {
  const { context, batch } = state;
  yield* writeAssignments(state, assignments);
  yield* state.slices.forEach(assignments, ([partition, assignment]) => {
    for (const broker of partition.assignment.replicas) {
      if (assignment.replicas.includes(broker)) continue;
      batch.addStopReplica(broker, partition, true);
      partition.replicaStates.delete(broker);
      partition.offlineDirs.delete(broker);
    }
    for (const broker of assignment.replicas) {
      if (!partition.replicaStates.has(broker))
        partition.replicaStates.set(broker, context.isLive(broker) ? "online" : "offline");
    }
    context.setAssignment(partition, assignment);
  });
}

/**
 * Writes a new leader epoch whose leader and ISR are among the given replicas, if the stored ISR `suffices`. Sends
 * nothing. Skips partitions that have no state yet, and returns those that it failed to change.
 */
function* startEpochs(
  state: ControllerState,
  assignments: Assignments,
  suffices: (isr: readonly number[], replicas: readonly number[]) => boolean,
): Step<Map<ControllerPartition, Obstacle>> {
  const { context } = state;
  const obstacles = new Map<ControllerPartition, Obstacle>();
  for (let remaining: readonly ControllerPartition[] = [...assignments.keys()]; remaining.length > 0;) {
    const stored = yield* readPartitionStates(remaining);
    const writes: StateWrite[] = [];
    yield* state.slices.forEach(remaining, (partition, index) => {
      const found = stored[index];
      if (found === undefined) return;
      if (found instanceof Error) obstacles.set(partition, found);
      else {
        const replicas = assignments.get(partition)?.replicas ?? [];
        const leadership = suffices(found.isr, replicas) ? confine(context, partition, found, replicas) : undefined;
        if (leadership === undefined) obstacles.set(partition, "noInSyncReplica");
        else writes.push({ partition, leadership });
      }
    });
    const { ready } = yield* prepareMoves(state, writes, false);
    const { written, failed, retry } = yield* writePartitionStates(state, ready);
    for (const { partition, leadership } of written) {
      if (leadership.leader !== partition.leadership?.leader)
        state.log("info", "Reassignment has moved a leader", { partition: nameOf(partition), ...leadership });
      context.setLeadership(partition, leadership);
      if (context.isOnline(partition, leadership.leader)) context.setState(partition, "online");
    }
    for (const { partition, error } of failed) obstacles.set(partition, error);
    remaining = retry;
  }
  for (const [partition, error] of obstacles) {
    if (error instanceof Error)
      state.log("error", "Failed to change the state of a reassigned partition", {
        partition: nameOf(partition),
        error,
      });
  }
  return obstacles;
}

/** Undefined if the leader is not among `replicas` and none of them can replace it. */
function confine(
  context: ControllerContext,
  partition: ControllerPartition,
  current: LeaderAndIsr,
  replicas: readonly number[],
): LeaderAndIsr | undefined {
  const isr = current.isr.filter((broker) => replicas.includes(broker));
  const stays = current.leader === noLeader || replicas.includes(current.leader);
  const leader = stays
    ? current.leader
    : replicas.find((broker) => isr.includes(broker) && context.isOnline(partition, broker));
  return leader === undefined ? undefined : nextLeadership(current, leader, isr);
}

function includesAll(brokers: readonly number[], others: readonly number[]): boolean {
  return others.every((broker) => brokers.includes(broker));
}

function includesAny(brokers: readonly number[], others: readonly number[]): boolean {
  return others.some((broker) => brokers.includes(broker));
}
