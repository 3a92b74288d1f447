import { assert, must } from "../../../lib/assert.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import type { ClassicGroup } from "./classic-group.ts";
import { joinError, syncError, type GroupContext, type Replacement } from "./context.ts";
import { copyProtocols } from "./member.ts";
import { currentGeneration, prepareRebalance } from "./rebalance.ts";
import type { JoinRequest, JoinResult, Now } from "./types.ts";

/**
 * Handles the restart of a static member (KIP-345). It joins without a member id, replaces its previous incarnation,
 * which is fenced, and keeps its assignment. The group rebalances only if it would now choose another protocol or is
 * waiting for assignments that use the old id. Source: GroupCoordinator.updateStaticMemberAndRebalance at 3.8.0.
 */
export function replaceStaticMember(
  context: GroupContext,
  group: ClassicGroup,
  join: { request: JoinRequest; oldId: string; newId: string; ticket: number },
  now: Now,
): void {
  const { request, oldId, newId, ticket } = join;
  const member = must(group.members.get(oldId), `static member ${oldId}`);
  context.log("info", "Replaced static member", {
    group: group.id,
    instance: request.instanceId,
    member: oldId,
    by: newId,
    state: group.state,
  });
  context.respondToJoin(group, member, joinError(ErrorCode.FENCED_INSTANCE_ID, oldId));
  context.respondToSync(member, syncError(ErrorCode.FENCED_INSTANCE_ID));
  const { protocols, rebalanceTimeoutMs, sessionTimeoutMs } = member;
  const before = { memberId: oldId, leaderId: group.leaderId, protocols, rebalanceTimeoutMs, sessionTimeoutMs };
  group.rename(member, newId);
  group.setProtocols(member, copyProtocols(request.protocols));
  member.rebalanceTimeoutMs = request.rebalanceTimeoutMs;
  member.sessionTimeoutMs = request.sessionTimeoutMs;
  member.joinedAtMs = now.ms;
  group.awaitJoin(member, ticket);
  context.restartSession(group, member, now);
  const rebalance = (reason: string): void => {
    context.histories.record(group, { cause: "replaced", member, reason: request.reason }, now);
    prepareRebalance(context, group, reason, now);
  };
  switch (group.state) {
    case "Stable":
      if (group.selectProtocol() === group.protocolName)
        store(context, { group, member, ticket, supportsSkipping: request.supportsSkipping, before });
      else rebalance(`static member ${newId} rejoined with different protocols`);
      return;
    case "CompletingRebalance":
      return rebalance(`static member ${newId} rejoined during CompletingRebalance`);
    case "PreparingRebalance":
      return;
    case "Empty":
      assert(false, `group ${group.id} is Empty but has member ${oldId}`);
  }
}

function store(context: GroupContext, replacement: Replacement): void {
  const { group } = replacement;
  const value = group.stored((member) => member.assignment);
  context.append(group.home.partition, [{ kind: "group", groupId: group.id, value }], context.newToken(), {
    kind: "replacement",
    replacement,
  });
}

/** `error` is already mapped to a client-facing error. */
export function onReplacementStored(context: GroupContext, replacement: Replacement, error: ErrorCode, now: Now): void {
  const { group, member, ticket } = replacement;
  // Meanwhile a rebalance took over this JoinGroup, or the member was removed or replaced again.
  if (group.state !== "Stable" || member.joinTicket !== ticket) return;
  const result = error === ErrorCode.NONE ? stored(replacement) : revert(replacement, error);
  context.respondToJoin(group, member, result);
  context.restartSession(group, member, now);
}

/**
 * Up to JoinGroup version 8, a restarted leader gets its old id as the leader id. Otherwise it would compute an
 * assignment, which a stable group ignores. From version 9 it is told to skip the assignment (KIP-814).
 */
function stored({ group, member, supportsSkipping, before }: Replacement): JoinResult {
  const result = currentGeneration(group, member);
  if (supportsSkipping) return { ...result, skipAssignment: group.leaderId === member.id };
  return { ...result, leaderId: before.leaderId ?? "", members: [] };
}

/** The append failed and the log has only the old id, so undo the replacement. */
function revert({ group, member, before }: Replacement, error: ErrorCode): JoinResult {
  group.rename(member, before.memberId);
  group.setProtocols(member, before.protocols);
  member.rebalanceTimeoutMs = before.rebalanceTimeoutMs;
  member.sessionTimeoutMs = before.sessionTimeoutMs;
  return { ...currentGeneration(group, member), error, memberId: "", leaderId: before.leaderId ?? "", members: [] };
}
