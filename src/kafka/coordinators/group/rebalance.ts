import { assert, must } from "../../../lib/assert.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import type { ClassicGroup, Rebalance } from "./classic-group.ts";
import type { GroupContext } from "./context.ts";
import { syncError } from "./context.ts";
import { rejoinTimeoutOf, type Happening } from "./history/occurrences.ts";
import { noBytes, type Member } from "./member.ts";
import type { JoinResult, Now } from "./types.ts";

/**
 * The rebalance, from a membership change to the next generation: wait for members to rejoin, remove those that do not
 * in time, respond to all JoinGroups at once, then wait for the SyncGroups. Source: GroupCoordinator.prepareRebalance,
 * onCompleteJoin, onExpirePendingSync at 3.8.0, DelayedJoin, InitialDelayedJoin, DelayedSync.
 */

/** Starts a rebalance unless the group is already in the join phase. */
export function rebalanceIfNeeded(context: GroupContext, group: ClassicGroup, reason: string, now: Now): void {
  if (group.state !== "PreparingRebalance") prepareRebalance(context, group, reason, now);
}

export function prepareRebalance(context: GroupContext, group: ClassicGroup, reason: string, now: Now): void {
  if (group.state === "CompletingRebalance") abortAssignments(context, group, ErrorCode.REBALANCE_IN_PROGRESS, now);
  endPendingSync(context, group);
  group.assignmentToken = undefined;
  context.histories.begin(group, "other", now);
  const from = group.state;
  group.moveTo("PreparingRebalance", now.wallMs);
  context.log("info", "Rebalancing group", {
    group: group.id,
    partition: group.home.partition,
    state: from,
    generation: group.generation,
    members: group.members.size,
    reason,
  });
  if (from === "Empty") {
    group.newMemberAdded = false;
    const delayMs = context.rules.initialRebalanceDelayMs;
    group.rebalance = initial(context, group, delayMs, Math.max(group.rebalanceTimeoutMs - delayMs, 0), now);
    return;
  }
  group.rebalance = join(context, group, now.ms + group.rebalanceTimeoutMs);
  tryComplete(context, group, now);
}

function initial(
  context: GroupContext,
  group: ClassicGroup,
  delayMs: number,
  remainingMs: number,
  now: Now,
): Rebalance {
  return {
    kind: "initial",
    deadline: context.deadlines.set(now.ms + delayMs, { kind: "join", group }),
    delayMs,
    remainingMs,
  };
}

function join(context: GroupContext, group: ClassicGroup, atMs: number): Rebalance {
  return { kind: "join", deadline: context.deadlines.set(atMs, { kind: "join", group }) };
}

/** Ends the join phase if all members have joined. Call after a member joins or an awaited member is removed. */
export function tryComplete(context: GroupContext, group: ClassicGroup, now: Now): void {
  if (group.rebalance?.kind === "join" && group.allJoined) complete(context, group, now);
}

export function onJoinDeadline(context: GroupContext, group: ClassicGroup, now: Now): void {
  const rebalance = must(group.rebalance, `rebalance of group ${group.id}`);
  if (rebalance.kind === "initial" && group.newMemberAdded && rebalance.remainingMs !== 0) {
    group.newMemberAdded = false;
    const delayMs = Math.min(context.rules.initialRebalanceDelayMs, rebalance.remainingMs);
    group.rebalance = initial(context, group, delayMs, Math.max(rebalance.remainingMs - rebalance.delayMs, 0), now);
    return;
  }
  complete(context, group, now);
}

function complete(context: GroupContext, group: ClassicGroup, now: Now): void {
  assert(
    group.state === "PreparingRebalance",
    `group ${group.id} cannot complete the join phase in state ${group.state}`,
  );
  context.deadlines.cancel(group.rebalance?.deadline);
  group.rebalance = undefined;
  for (const member of group.members.values()) {
    if (member.isStatic || member.joinTicket !== undefined) continue;
    context.log("info", "Removed failed group member", {
      group: group.id,
      member: member.id,
      reason: "it did not rejoin within the rebalance timeout",
    });
    context.dropMember(group, member);
    context.histories.record(group, rejoinTimeoutOf(member), now);
  }
  if (!group.electJoinedLeader() && group.members.size > 0) {
    context.log("warn", "No member rejoined the group; waiting for its static members", {
      group: group.id,
      generation: group.generation,
      members: group.members.size,
    });
    // Wait at least 1 ms: a client may set its rebalance timeout to 0, which would loop forever.
    group.rebalance = join(context, group, now.ms + Math.max(group.rebalanceTimeoutMs, 1));
    return;
  }
  group.beginGeneration(now.wallMs);
  context.histories.settle(group, now);
  if (group.members.size === 0) storeEmpty(context, group);
  else respondToJoins(context, group, now);
}

function storeEmpty(context: GroupContext, group: ClassicGroup): void {
  const { id: groupId, generation } = group;
  context.log("info", "Group is empty", { group: groupId, partition: group.home.partition, generation });
  const value = group.stored(() => noBytes);
  context.append(group.home.partition, [{ kind: "group", groupId, value }], context.newToken(), {
    kind: "empty group",
    group,
    generation,
  });
}

function respondToJoins(context: GroupContext, group: ClassicGroup, now: Now): void {
  context.log("info", "Group started a new generation", {
    group: group.id,
    partition: group.home.partition,
    generation: group.generation,
    members: group.members.size,
    leader: group.leaderId,
  });
  // Kafka 2.7.1 gives a member its session timeout to send SyncGroup, so a shorter rebalance timeout does not count.
  let syncTimeoutMs = group.rebalanceTimeoutMs;
  for (const member of group.members.values()) {
    syncTimeoutMs = Math.max(syncTimeoutMs, member.sessionTimeoutMs);
    context.respondToJoin(group, member, currentGeneration(group, member));
    context.restartSession(group, member, now);
    member.isNew = false;
    group.pendingSync.set(member, true);
  }
  group.syncDeadline = context.deadlines.set(now.ms + syncTimeoutMs, { kind: "sync", group });
}

/** The JoinGroup response for the current generation. The leader's also lists the members to assign to. */
export function currentGeneration(group: ClassicGroup, member: Member): JoinResult {
  return {
    error: ErrorCode.NONE,
    memberId: member.id,
    generation: group.generation,
    protocolType: group.protocolType ?? null,
    protocolName: group.protocolName ?? null,
    leaderId: group.leaderId ?? "",
    skipAssignment: false,
    members: group.leaderId === member.id ? group.memberMetadata() : [],
  };
}

/** Clears all assignments and fails the waiting SyncGroups with `error`. */
export function abortAssignments(context: GroupContext, group: ClassicGroup, error: ErrorCode, now: Now): void {
  for (const member of group.members.values()) {
    group.assign(member, noBytes);
    // Session timeouts are suspended while a member waits, so restart the session.
    if (context.respondToSync(member, syncError(error))) context.restartSession(group, member, now);
  }
}

/** Records that the member has sent its SyncGroup. */
export function endPendingSyncOf(context: GroupContext, group: ClassicGroup, member: Member): void {
  group.pendingSync.delete(member);
  if (group.pendingSync.size === 0) endPendingSync(context, group);
}

function endPendingSync(context: GroupContext, group: ClassicGroup): void {
  group.pendingSync.clear();
  context.deadlines.cancel(group.syncDeadline);
  group.syncDeadline = undefined;
}

/** Removes members that never sent their SyncGroup, since they would block the group (KAFKA-12890). */
export function onSyncDeadline(context: GroupContext, group: ClassicGroup, now: Now): void {
  assert(
    group.state === "CompletingRebalance" || group.state === "Stable",
    `group ${group.id} has a sync deadline in state ${group.state}`,
  );
  const overdue = [...group.pendingSync.keys()];
  if (overdue.length === 0) return;
  context.log("info", "Removing group members that did not send SyncGroup in time", {
    group: group.id,
    generation: group.generation,
    members: overdue.map((member) => member.id),
  });
  for (const member of overdue) {
    context.dropMember(group, member);
    context.histories.record(group, rejoinTimeoutOf(member), now);
  }
  prepareRebalance(context, group, "members did not send SyncGroup in time", now);
}

/** Removes a member that left or timed out, and rebalances. */
export function removeMember(
  context: GroupContext,
  group: ClassicGroup,
  member: Member,
  happening: Happening,
  now: Now,
): void {
  context.dropMember(group, member);
  context.histories.record(group, happening, now);
  const reason = `member ${member.id} ${happening.cause === "session-expired" ? "failed" : "left"}`;
  if (group.state === "PreparingRebalance") tryComplete(context, group, now);
  else prepareRebalance(context, group, reason, now);
}

export function removePending(context: GroupContext, group: ClassicGroup, memberId: string, now: Now): void {
  context.dropPending(group, memberId);
  if (group.state === "PreparingRebalance") tryComplete(context, group, now);
}

/**
 * Removes the member, unless its session was extended or it is waiting for a response.
 * Source: GroupCoordinator.onExpireHeartbeat.
 */
export function onSessionDeadline(context: GroupContext, group: ClassicGroup, member: Member, now: Now): void {
  if (member.expiresAtMs > now.ms) return context.expireAt(group, member, member.expiresAtMs);
  if (!member.isNew && (member.joinTicket !== undefined || member.syncTicket !== undefined))
    return context.expireAt(group, member, Infinity);
  context.log("info", "Removed failed group member", {
    group: group.id,
    member: member.id,
    reason: member.isNew ? "its first JoinGroup timed out" : "its session timed out",
  });
  removeMember(context, group, member, { cause: "session-expired", member, timeoutMs: member.sessionTimeoutMs }, now);
}
