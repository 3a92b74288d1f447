import { ErrorCode } from "../../protocol/error-codes.ts";
import type { ClassicGroup } from "./classic-group.ts";
import { checkMember, type GroupContext } from "./context.ts";
import { leavingOf } from "./history/occurrences.ts";
import { removeMember, removePending } from "./rebalance.ts";
import type { LeavingMember, MemberRef, Now } from "./types.ts";

/** Handles Heartbeat once the group is looked up. Source: GroupCoordinator.handleHeartbeat at 3.8.0. */
export function heartbeat(context: GroupContext, group: ClassicGroup, request: MemberRef, now: Now): ErrorCode {
  const error = checkMember(context, group, request.memberId, request.instanceId, "Heartbeat");
  const member = group.members.get(request.memberId);
  if (error !== ErrorCode.NONE || member === undefined) return error;
  if (request.generation !== group.generation) return ErrorCode.ILLEGAL_GENERATION;
  context.restartSession(group, member, now);
  // In CompletingRebalance the member has already rejoined and only needs to wait for its assignment.
  return group.state === "PreparingRebalance" ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE;
}

/**
 * Handles one member of a LeaveGroup request. An administrator removes a static member by instance id alone.
 * Source: GroupCoordinator.handleLeaveGroup at 3.8.0.
 */
export function leaveGroup(context: GroupContext, group: ClassicGroup, leaving: LeavingMember, now: Now): ErrorCode {
  const { instanceId } = leaving;
  const memberId =
    leaving.memberId === "" && instanceId !== null ? (group.staticMemberId(instanceId) ?? "") : leaving.memberId;
  if (group.pendingMembers.has(memberId)) {
    removePending(context, group, memberId, now);
    return ErrorCode.NONE;
  }
  const error = checkMember(context, group, memberId, instanceId, "LeaveGroup");
  const member = group.members.get(memberId);
  if (error !== ErrorCode.NONE || member === undefined) return error;
  context.log("info", "Member left group", { group: group.id, member: memberId, instance: instanceId });
  removeMember(context, group, member, leavingOf(member, leaving), now);
  return ErrorCode.NONE;
}
