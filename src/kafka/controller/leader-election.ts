import { assert } from "../../lib/assert.ts";
import { TRANSACTION_STATE_TOPIC } from "../protocol/internal-topics.ts";
import { cannotReach, cutCount, faultOf, isFitToLead, successorOf } from "../znodes/demotion-policy.ts";
import { hasPartition } from "../znodes/partition-set.ts";
import type { LeaderAndIsr } from "../znodes/topic.ts";
import type { ControllerContext, ControllerPartition } from "./context.ts";

/**
 * - offline: the leader failed or there was none; picks an out-of-sync replica only if `uncleanAllowed`.
 * - unclean: the same, but always allows an out-of-sync replica; requested by an administrator.
 * - preferred: picks the first replica of the assignment.
 * - controlledShutdown: picks a replica whose broker is not shutting down.
 * - demotion: replaces a leader that has a fault, unless it keeps the partition. Leaves the ISR to the new leader.
 * - renewal: keeps the leader that the state names, in a new epoch. If it cannot lead, picks an in-sync replica.
 */
export type ElectionStrategy = "offline" | "unclean" | "preferred" | "controlledShutdown" | "demotion" | "renewal";

export interface ElectionOutcome {
  /** Undefined: no replica can lead. */
  readonly leadership: LeaderAndIsr | undefined;
  /** The brokers that get LeaderAndIsr. */
  readonly recipients: readonly number[];
}

/** Each change of leader or ISR by the controller increments the leader epoch. */
export function nextLeadership(current: LeaderAndIsr, leader: number, isr: readonly number[]): LeaderAndIsr {
  return { ...current, leader, leaderEpoch: current.leaderEpoch + 1, isr };
}

type Election = (
  context: ControllerContext,
  partition: ControllerPartition,
  current: LeaderAndIsr,
  uncleanAllowed: boolean,
) => ElectionOutcome;

function electOffline(
  context: ControllerContext,
  partition: ControllerPartition,
  current: LeaderAndIsr,
  uncleanAllowed: boolean,
): ElectionOutcome {
  const online = partition.assignment.replicas.filter((replica) => context.isOnline(partition, replica));
  const inSync = online.find((replica) => current.isr.includes(replica));
  if (inSync !== undefined) {
    const isr = current.isr.filter((replica) => context.isOnline(partition, replica));
    return { leadership: nextLeadership(current, inSync, isr), recipients: online };
  }
  const unclean =
    uncleanAllowed && !current.isr.some((replica) => context.isOnline(partition, replica)) ? online[0] : undefined;
  return {
    leadership: unclean === undefined ? undefined : nextLeadership(current, unclean, [unclean]),
    recipients: online,
  };
}

/** Whether the broker has a replica that is online. An edited state may name any broker. */
export function canLead(context: ControllerContext, partition: ControllerPartition, broker: number): boolean {
  return partition.assignment.replicas.includes(broker) && context.isOnline(partition, broker);
}

/** Whoever names a leader by hand declares it to be in sync. */
export function isrWithLeader({ leader, isr }: LeaderAndIsr): readonly number[] {
  return isr.includes(leader) ? isr : [leader, ...isr];
}

function electAgain(
  context: ControllerContext,
  partition: ControllerPartition,
  current: LeaderAndIsr,
): ElectionOutcome {
  if (!canLead(context, partition, current.leader)) return electOffline(context, partition, current, false);
  const isr = isrWithLeader(current).filter((replica) => canLead(context, partition, replica));
  return { leadership: nextLeadership(current, current.leader, isr), recipients: partition.assignment.replicas };
}

function replacementOf(
  context: ControllerContext,
  partition: ControllerPartition,
  { leader, isr }: LeaderAndIsr,
): number | undefined {
  const { faults } = context;
  const named = { topic: partition.topic, partition: partition.index };
  const inSync = partition.assignment.replicas.filter((replica) => isr.includes(replica));
  const followers = inSync.filter((replica) => replica !== leader && context.isOnline(partition, replica));
  if (faultOf(faults, leader, named) !== undefined) {
    const isKept = faults.reports.some(({ id, keeps }) => id === leader && hasPartition(keeps, named));
    return isKept ? undefined : successorOf(faults, named, leader, followers);
  }
  // Like the controller, a transaction coordinator must reach every broker. Its writes use acks=all, so none is lost.
  if (partition.topic === TRANSACTION_STATE_TOPIC && faults.demoted.includes(leader))
    return followers.find((id) => cutCount(faults.links, id) === 0 && isFitToLead(faults, id, named));
  return undefined;
}

/** The suspicion may be wrong, so a hand-over must lose no committed record: it stays within the ISR, and keeps the ISR. */
function electSuccessor(
  context: ControllerContext,
  partition: ControllerPartition,
  current: LeaderAndIsr,
): ElectionOutcome {
  // The reply to this election was lost, so the replicas have not been told.
  if (current.leader !== partition.leadership?.leader) return electAgain(context, partition, current);
  const recipients = partition.assignment.replicas;
  const successor = replacementOf(context, partition, current);
  if (successor === undefined) return { leadership: undefined, recipients };
  assert(successor !== current.leader, "a demoted leader is its own successor");
  assert(current.isr.includes(successor), "the successor of a demoted leader is not in sync");
  assert(!context.faults.suspects.includes(successor), "the successor of a demoted leader is a suspect");
  return { leadership: nextLeadership(current, successor, current.isr), recipients };
}

/** Source: PartitionStateMachine.scala (PartitionLeaderElectionAlgorithms), Election.scala. */
export const elections: Readonly<Record<ElectionStrategy, Election>> = {
  offline: electOffline,
  unclean: (context, partition, current) => electOffline(context, partition, current, true),
  preferred: (context, partition, current) => {
    const preferred = partition.assignment.replicas[0];
    const eligible =
      preferred !== undefined &&
      context.isOnline(partition, preferred) &&
      current.isr.includes(preferred) &&
      isFitToLead(context.faults, preferred, { topic: partition.topic, partition: partition.index }) &&
      !cannotReach(context.faults, preferred, current.leader);
    return {
      leadership: eligible ? nextLeadership(current, preferred, current.isr) : undefined,
      recipients: partition.assignment.replicas,
    };
  },
  demotion: electSuccessor,
  renewal: electAgain,
  controlledShutdown: (context, partition, current) => {
    const online = partition.assignment.replicas.filter((replica) => context.isOnline(partition, replica, true));
    const leader = online.find((replica) => current.isr.includes(replica) && !context.shuttingDown.has(replica));
    const isr = current.isr.filter((replica) => !context.shuttingDown.has(replica));
    return { leadership: leader === undefined ? undefined : nextLeadership(current, leader, isr), recipients: online };
  },
};
