import { errorName, ErrorCode } from "../../../protocol/error-codes.ts";
import { groupAppendError } from "../append-errors.ts";
import { leavingOf, type Happening } from "../history/occurrences.ts";
import type { LeavingMember } from "../types.ts";
import { downgrade, mayDowngrade } from "./conversion.ts";
import type { ConsumerMember } from "./member.ts";
import { expireAt, sessionTimeoutOf, type Scope } from "./scope.ts";
import { save } from "./storage.ts";

/** Removes a member without a change of the group's epoch or type. */
export function dropMember({ context, group, now }: Scope, member: ConsumerMember): void {
  context.cancelConsumerDeadlines(member);
  group.remove(member);
  group.activeWallMs = now.wallMs;
}

/** Frees the partitions of a member that left or failed. The group may be classic afterwards. */
function removeMember(scope: Scope, member: ConsumerMember, happening: Happening): void {
  const { context, group, now } = scope;
  dropMember(scope, member);
  context.histories.record(group, happening, now);
  const { size } = group.members;
  const areAllClassic = size > 0 && group.classicMembers === size;
  if (areAllClassic && mayDowngrade(scope, size)) return void downgrade(scope);
  group.raiseEpoch();
  // There is nothing to assign.
  if (size === 0) group.assignmentEpoch = group.epoch;
  context.histories.settle(group, now);
  save(scope);
}

export function leave(scope: Scope, member: ConsumerMember, leaving: LeavingMember): void {
  const { context, group } = scope;
  context.log("info", "Member left group", { group: group.id, member: member.id, instance: member.details.instanceId });
  removeMember(scope, member, leavingOf(member, leaving));
}

export function fence(scope: Scope, member: ConsumerMember, reason: string, happening: Happening): void {
  scope.context.log("info", "Removed failed group member", { group: scope.group.id, member: member.id, reason });
  removeMember(scope, member, happening);
}

export function onConsumerSessionDeadline(scope: Scope, member: ConsumerMember): void {
  if (member.expiresAtMs > scope.now.ms) return expireAt(scope, member, member.expiresAtMs);
  const timeoutMs = sessionTimeoutOf(scope.context.consumers, scope.group, member);
  fence(scope, member, "its session timed out", { cause: "session-expired", member, timeoutMs });
}

/** `error` is the log's. After a failure, the group's next input appends the same changes again. */
export function onChangesStored(scope: Scope, error: ErrorCode): void {
  const { context, group } = scope;
  const { unsaved } = group;
  if (!group.isCurrent) return;
  if (error === ErrorCode.NONE) {
    for (const { effect } of unsaved.appendSucceeded()) context.effects.push(effect);
    return save(scope);
  }
  const changes = (unsaved.appending ?? []).filter(({ kind }) => kind !== "group");
  unsaved.appendFailed();
  const isTooLarge = error === ErrorCode.MESSAGE_TOO_LARGE || error === ErrorCode.RECORD_LIST_TOO_LARGE;
  if (isTooLarge && changes.length > 1) {
    unsaved.isOneByOne = true;
    return save(scope);
  }
  // A member whose record can never be stored would block all others.
  const member = isTooLarge && changes[0] !== undefined ? group.members.get(changes[0].memberId) : undefined;
  for (const effect of unsaved.fail(groupAppendError(error), member?.id)) context.effects.push(effect);
  if (member !== undefined)
    return fence(scope, member, "its subscription or assignment exceeds max.message.bytes of __consumer_offsets", {
      cause: "other",
      member,
    });
  context.log("warn", "Failed to store group metadata", {
    group: group.id,
    partition: group.home.partition,
    error: errorName(error),
  });
}
