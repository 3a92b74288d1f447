import { assertNever } from "../../../lib/assert.ts";
import { TRANSACTION_STATE_TOPIC } from "../../protocol/internal-topics.ts";
import type { FollowerStatus, LeaderStatus } from "../../replication/leader-status.ts";
import { faultOf, isCutBetween, successorOf, type Faults } from "../../znodes/demotion-policy.ts";

/** What a leader does about the reported faults, for one partition. See docs/internals/failover.md. */

/** As a multiple of `lagMsMax`. It is longer than a follower takes to back off and reconnect. */
const STARVED_LAGS = 3;

export interface LeaderRules {
  /** The partition's min.insync.replicas. */
  readonly inSyncMin: number;
  /** How long a follower with a fault may lag. */
  readonly lagMsMax: number;
  /** How long it may take from a fault to the hand-over. No hand-over loses older records. */
  readonly handOverMs: number;
  isRegistered(broker: number): boolean;
}

/** Whether another replica would serve the partition better. Otherwise the leader keeps it. */
export function shouldHandOver(faults: Faults, status: LeaderStatus, rules: LeaderRules): boolean {
  const fault = faultOf(faults, status.leader, status);
  if (fault === undefined) return false;
  const inSync = status.followers.filter(({ id, isInSync }) => isInSync && rules.isRegistered(id));
  const successorId = successorOf(faults, status, status.leader, idsOf(inSync));
  const successor = inSync.find(({ id }) => id === successorId);
  if (successor === undefined) return false;

  const losesNothing = successor.endOffset >= status.leaderOnlyEnd;
  const losesLittle = losesNothing || successor.lagMs <= rules.handOverMs;
  const successorCanCommit = replicasUnder(successor.id, faults, status, rules) >= rules.inSyncMin;
  switch (fault) {
    case "full":
      // The leader takes no more records, so a successor that lags will catch up.
      return losesNothing;
    case "stalled": {
      if (status.progress === "stuck") return losesLittle;
      // A disk may hang in its syncs alone, or in another log directory.
      const servesReads = inSync.some(({ lagMs }) => lagMs <= STARVED_LAGS * rules.lagMsMax);
      const works = status.progress === "steady" && servesReads;
      if (works) return false;
      return losesNothing && successorCanCommit;
    }
    case "cutOff": {
      if (!successorCanCommit) return false;
      const remaining = 1 + inSync.filter((follower) => !lagsFromFault(follower, faults, status, rules)).length;
      const canCommit = remaining >= rules.inSyncMin;
      // A transaction needs the links between its coordinator and its partitions' leaders.
      const needsOtherBrokers = status.hasTransactions || status.topic === TRANSACTION_STATE_TOPIC;
      const replicates = canCommit && remaining > 1;
      if (replicates && !needsOtherBrokers) return false;
      if (losesNothing) return true;
      const needsCommits = status.awaitsFollowers || status.hasTransactions;
      const blocksWrites = needsCommits && !canCommit;
      return blocksWrites && losesLittle;
    }
    default:
      return assertNever(fault);
  }
}

/** The followers for which commits should not wait. An idle partition keeps its ISR, as it does in Apache Kafka. */
export function followersToDrop(faults: Faults, status: LeaderStatus, rules: LeaderRules): number[] {
  // The lag may be due to the leader's own disk, and it will need a successor.
  const ownFault = faultOf(faults, status.leader, status);
  if (ownFault === "full") return [];
  if (ownFault === "stalled" && status.progress !== "steady") return [];
  const behind = status.followers.filter(({ endOffset }) => endOffset < status.endOffset);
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
