import type { MemberSpec } from "../cluster-file/spec.ts";
import { isSameNode, isServing, type ClusterView } from "../survey/facts.ts";

/**
 * One member joins, leaves or moves, and the others learn of it by restarts. Any majority of one list shares a member
 * with any majority of the other, so no mix of the two is unsafe. But a member follows only a leader that is in its own
 * list, and only if a majority of that list does, so some have to wait until more have been restarted.
 */
export interface MemberChange {
  readonly from: readonly MemberSpec[];
  readonly to: readonly MemberSpec[];
  readonly running: readonly MemberSpec[];
  /** The running members that still have `from`. */
  readonly behind: readonly MemberSpec[];
}

export function isAmong(list: readonly MemberSpec[], member: MemberSpec): boolean {
  return list.some((other) => isSameNode(other, member));
}

/** Votes are counted by id, so a member at a new address counts in a list that has its old one. */
export function isMajority(voters: readonly MemberSpec[], list: readonly MemberSpec[]): boolean {
  return 2 * list.filter(({ id }) => voters.some((voter) => voter.id === id)).length > list.length;
}

/** Whether a running member is certain to get into a quorum, so that it is at fault if it does not. */
export function mustServe(cluster: ClusterView, change: MemberChange, member: MemberSpec): boolean {
  const { from, to, running, behind } = change;
  const list = isAmong(behind, member) ? from : to;
  if (list.length === 1) return true;
  if (!behind.some((one) => isAmong(to, one))) return isAmong(to, member) && isMajority(running, to);
  const serving = running.filter((one) => isServing(cluster, one));
  const modeOf = ({ address }: MemberSpec): string | undefined => {
    const state = cluster.members.get(address);
    return state?.kind === "serving" ? state.mode : undefined;
  };
  if (serving.some((one) => modeOf(one) === "standalone")) return false;
  const leader = serving.find((one) => modeOf(one) === "leader");
  return leader === undefined ? mustElect(change) : isAmong(list, leader) && isMajority(serving, list);
}

/** An election can go round in circles when some vote for a member that itself votes for one that they don't list. */
function mustElect({ from, to, running, behind }: MemberChange): boolean {
  const ahead = running.filter((one) => !isAmong(behind, one));
  if (running.some((one) => !isAmong(from, one))) return isMajority(ahead, to);
  if (running.some((one) => !isAmong(to, one))) return ahead.length === 0 && isMajority(running, from);
  return isMajority(running, from) && isMajority(running, to);
}
