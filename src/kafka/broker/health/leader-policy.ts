import { assertNever } from "../../../lib/assert.ts";
import { TRANSACTION_STATE_TOPIC } from "../../protocol/internal-topics.ts";
import type { FollowerStatus, LeaderStatus } from "../../replication/leader-status.ts";
import { faultOf, isCutBetween, successorOf, type Faults } from "../../znodes/demotion-policy.ts";

/** What a leader does about the reported faults, for one partition. See docs/internals/failover.md. */

/** As a multiple of `lagMsMax`. It is longer than a follower takes to back off and reconnect. */
const STARVED_LAGS = 3;
/** Followers that lag by more cannot catch up. With a tick, this keeps the wait of an acks=1 write below 2 s. */
export const CATCH_UP_MS = 1000;

/** catchUp: the leader keeps the partition for now, and its acks=1 writes wait for the followers. */
export type LeaderDecision = "stay" | "catchUp" | "handOver";

export interface LeaderRules {
  /** The partition's min.insync.replicas. */
  readonly inSyncMin: number;
  /** How long a follower with a fault may lag. */
  readonly lagMsMax: number;
  isRegistered(broker: number): boolean;
}

/** The controller may elect any in-sync follower, so a hand-over needs every acknowledged record to be committed. */
export function decideHandOver(faults: Faults, status: LeaderStatus, rules: LeaderRules): LeaderDecision {
  if (!hasBetterLeader(faults, status, rules)) return "stay";
  if (status.leaderOnlyEnd < 0) return "handOver";
  if (status.commitLagMs > CATCH_UP_MS) return "stay";
  return status.hasUncommittedAcks ? "catchUp" : "handOver";
}

/** Whether another replica would serve the partition better. */
function hasBetterLeader(faults: Faults, status: LeaderStatus, rules: LeaderRules): boolean {
  const fault = faultOf(faults, status.leader, status);
  if (fault === undefined) return false;
  const inSync = status.followers.filter(({ id, isInSync }) => isInSync && rules.isRegistered(id));
  const successor = successorOf(faults, status, status.leader, idsOf(inSync));
  if (successor === undefined) return false;

  const successorCanCommit = replicasUnder(successor, faults, status, rules) >= rules.inSyncMin;
  switch (fault) {
    case "full":
      return true;
    case "stalled": {
      if (status.progress === "stuck") return true;
      // A disk may hang in its syncs alone, or in another log directory.
      const servesReads = inSync.some(({ lagMs }) => lagMs <= STARVED_LAGS * rules.lagMsMax);
      const works = status.progress === "steady" && servesReads;
      return !works && successorCanCommit;
    }
    case "cutOff": {
      const fetching = inSync.filter((follower) => !lagsFromFault(follower, faults, status, rules)).length;
      const replicates = fetching > 0 && 1 + fetching >= rules.inSyncMin;
      // A transaction needs the links between its coordinator and its partitions' leaders.
      const needsOtherBrokers = status.hasTransactions || status.topic === TRANSACTION_STATE_TOPIC;
      const works = replicates && !needsOtherBrokers;
      return !works && successorCanCommit;
    }
    default:
      return assertNever(fault);
  }
}

/** The followers for which commits should not wait. An idle partition keeps its ISR, as it does in Apache Kafka. */
export function followersToDrop(faults: Faults, status: LeaderStatus, rules: LeaderRules): number[] {
  const ownFault = faultOf(faults, status.leader, status);
  const needsSuccessor = ownFault === "full" || (ownFault === "stalled" && status.progress !== "steady");
  // Such a leader drops only the followers that hold up the hand-over.
  const neededEnd = needsSuccessor ? status.leaderOnlyEnd : status.endOffset;
  const behind = status.followers.filter(({ endOffset }) => endOffset < neededEnd);
  return idsOf(behind.filter((follower) => lagsFromFault(follower, faults, status, rules)));
}

/** Whether the follower lags, and a reported fault explains that. Neither is enough alone. */
function lagsFromFault(follower: FollowerStatus, faults: Faults, status: LeaderStatus, rules: LeaderRules): boolean {
  const hasFetched = follower.endOffset >= 0;
  const keepsUp = hasFetched && follower.lagMs <= rules.lagMsMax;
  return !keepsUp && !canFollow(follower.id, status.leader, faults, status);
}

function canFollow(follower: number, leader: number, faults: Faults, status: LeaderStatus): boolean {
  return faultOf(faults, follower, status) === undefined && !isCutBetween(faults, follower, leader);
}

/** The size that the ISR could have under this successor, without the present leader. */
function replicasUnder(successor: number, faults: Faults, status: LeaderStatus, rules: LeaderRules): number {
  return status.followers.filter(({ id }) => rules.isRegistered(id) && canFollow(id, successor, faults, status)).length;
}

function idsOf(followers: readonly FollowerStatus[]): number[] {
  return followers.map(({ id }) => id);
}
