import { assertNever } from "../../../../lib/assert.ts";
import { ErrorCode } from "../../../protocol/error-codes.ts";
import { ClassicGroup } from "../classic-group.ts";
import type { GroupContext } from "../context.ts";
import { newIdentity } from "../group-base.ts";
import type { Group, GroupsPartition } from "../group.ts";
import { subscriptionCause, type Happening } from "../history/occurrences.ts";
import type { GroupEffect, Now } from "../types.ts";
import { assignmentOf, idOf } from "./assignment.ts";
import { upgrade } from "./conversion.ts";
import type { ConsumerMember } from "./member.ts";
import { finishRevoking, reconcile, updateTargets, type Owned } from "./reconcile.ts";
import { dropMember, leave } from "./removal.ts";
import { restartSession, type Scope } from "./scope.ts";
import { respondWhenSaved } from "./storage.ts";
import {
  MemberEpoch,
  type ConsumerHeartbeat,
  type ConsumerHeartbeatResult,
  type MemberDetails,
  type GroupRefusal,
} from "./types.ts";

/** Handles a valid ConsumerGroupHeartbeat. Source: GroupMetadataManager.consumerGroupHeartbeat at 4.3.1. */

/** A member that waits for partitions is asked to come back this soon, so that they are not left unread for long. */
const WAITING_INTERVAL_MS = 500;

export function consumerHeartbeat(
  context: GroupContext,
  home: GroupsPartition,
  request: ConsumerHeartbeat,
  ticket: number,
  now: Now,
): void {
  const response = (result: ConsumerHeartbeatResult): GroupEffect => ({ kind: "heartbeat", ticket, result });
  const scope = findGroup(context, home, request, now);
  if ("error" in scope) return void context.effects.push(response(scope));
  const member = request.memberEpoch === MemberEpoch.join ? admit(scope, request) : findMember(scope, request);
  if ("error" in member) return void context.effects.push(response(member));
  respondWhenSaved(scope, {
    memberId: member.id,
    effect: response(request.memberEpoch < 0 ? depart(scope, member, request) : update(scope, member, request)),
    failure: (error) => response(storageRefusal(error)),
  });
}

function findGroup(
  context: GroupContext,
  home: GroupsPartition,
  request: ConsumerHeartbeat,
  now: Now,
): Scope | GroupRefusal {
  const { groupId, memberEpoch } = request;
  const known = home.groups.get(groupId);
  if (known === undefined && memberEpoch !== MemberEpoch.join) return notAConsumerGroup(groupId, known);
  const group = known ?? new ClassicGroup(newIdentity(groupId, home), now.wallMs);
  switch (group.kind) {
    case "classic":
      return upgradeOnJoin(context, group, request, now);
    case "consumer":
      return { context, group, now };
    case "share":
      return notAConsumerGroup(groupId, group);
    default:
      return assertNever(group);
  }
}

function upgradeOnJoin(
  context: GroupContext,
  group: ClassicGroup,
  request: ConsumerHeartbeat,
  now: Now,
): Scope | GroupRefusal {
  if (request.memberEpoch !== MemberEpoch.join) {
    // The group turned classic after this member was removed, or a standby has only its offsets.
    const isForConsumers = group.hasConsumerProtocolType || group.protocolType === undefined;
    // Unlike GROUP_ID_NOT_FOUND, this error makes the member rejoin.
    if (isForConsumers && request.memberEpoch > 0) return unknownMember(request);
    return notAConsumerGroup(group.id, group);
  }
  const { maxSize } = context.consumers;
  const isReplacement = request.instanceId !== null && group.staticMemberId(request.instanceId) !== undefined;
  if (group.members.size === maxSize && !isReplacement) return full(maxSize);
  group.home.groups.set(group.id, group);
  return upgrade(context, group, now);
}

export function notAConsumerGroup(groupId: string, group: Group | undefined): GroupRefusal {
  const message = group === undefined ? `Group ${groupId} not found.` : `Group ${groupId} is not a consumer group.`;
  return { error: ErrorCode.GROUP_ID_NOT_FOUND, message };
}

/** A member that joins owns no partitions, whether or not the group knows it. */
function admit(scope: Scope, request: ConsumerHeartbeat): ConsumerMember | GroupRefusal {
  const { context, group } = scope;
  const { memberId, instanceId } = request;
  const known = group.members.get(memberId);
  if (known?.details.instanceId === instanceId) return known;
  const previous = group.staticMember(instanceId);
  if (previous !== undefined && previous.epoch !== MemberEpoch.away && previous.details.classic === null)
    return {
      error: ErrorCode.UNRELEASED_INSTANCE_ID,
      message:
        `Instance id ${instanceId} is still in use by member ${previous.id}. ` +
        "Stop that consumer, or wait until its session times out.",
    };
  const { maxSize } = context.consumers;
  if (known === undefined && previous === undefined && group.members.size >= maxSize) return full(maxSize);
  if (known !== undefined) {
    dropMember(scope, known);
    group.raiseEpoch();
  }
  if (previous !== undefined) return replaceStaticMember(scope, previous, memberId);
  context.log("info", "Member joined group", { group: group.id, member: memberId, instance: instanceId });
  return addMember(scope, memberId, detailsOf(request, undefined), request);
}

export function addMember(
  { context, group, now }: Scope,
  memberId: string,
  details: MemberDetails,
  { reason, connection }: Pick<Happening, "reason" | "connection">,
): ConsumerMember {
  const member = group.add(memberId, details, [], "");
  member.joinedAtMs = now.ms;
  context.histories.record(group, { cause: "joined", member, reason, connection }, now);
  return member;
}

export function replaceStaticMember(scope: Scope, previous: ConsumerMember, memberId: string): ConsumerMember {
  const { context, group } = scope;
  const instance = previous.details.instanceId;
  context.log("info", "Replaced static member", { group: group.id, instance, member: previous.id, by: memberId });
  context.cancelConsumerDeadlines(previous);
  const member = group.replace(previous, memberId);
  member.joinedAtMs = scope.now.ms;
  return member;
}

function findMember({ group }: Scope, request: ConsumerHeartbeat): ConsumerMember | GroupRefusal {
  const { memberId, instanceId, memberEpoch } = request;
  const member = instanceId === null ? group.members.get(memberId) : group.staticMember(instanceId);
  if (member !== undefined && member.id !== memberId)
    return {
      error: ErrorCode.FENCED_INSTANCE_ID,
      message: `Member ${member.id} has taken over instance id ${instanceId} from member ${memberId}.`,
    };
  if (member === undefined || member.details.classic !== null) return unknownMember(request);
  if (memberEpoch < 0 || memberEpoch === member.epoch || hasMissedResponse(member, request)) return member;
  return {
    error: ErrorCode.FENCED_MEMBER_EPOCH,
    message: `Member ${memberId} sent epoch ${memberEpoch}, but its epoch is ${member.epoch}. It must give up its partitions and rejoin.`,
  };
}

/** The previous epoch is accepted if the member owns nothing that it has lost since. */
function hasMissedResponse(member: ConsumerMember, { memberEpoch, owned }: ConsumerHeartbeat): boolean {
  if (memberEpoch !== member.previousEpoch || memberEpoch > member.epoch || owned === null) return false;
  const held = new Map<string, ReadonlySet<number>>();
  for (const [topic, partitions] of assignmentOf(member.assigned, member.revoking))
    held.set(idOf(topic), new Set(partitions));
  return owned.every(({ topicId, partitions }) => partitions.every((each) => held.get(topicId)?.has(each) === true));
}

function depart(scope: Scope, member: ConsumerMember, request: ConsumerHeartbeat): ConsumerHeartbeatResult {
  const { memberEpoch } = request;
  if (memberEpoch === MemberEpoch.leave) leave(scope, member, request);
  else {
    // Its partitions wait for the next member with its instance id, until its session times out.
    member.epoch = MemberEpoch.away;
    finishRevoking(scope, member);
    scope.group.unsaved.add("assignment", member.id);
  }
  return { memberId: member.id, memberEpoch, heartbeatIntervalMs: 0, assignment: undefined };
}

function update(scope: Scope, member: ConsumerMember, request: ConsumerHeartbeat): ConsumerHeartbeatResult {
  const { context, group } = scope;
  const { memberEpoch: epoch, topicNames, pattern, match } = request;
  const { assignors } = context.consumers;
  const isBehind = epoch !== member.epoch;
  const assignorBefore = group.assignor(assignors);
  const details = detailsOf(request, member.details);
  if (!isSame(details, member.details)) group.setDetails(member, details);
  const namesBefore = member.subscription.names;
  const hasNewSubscription = subscribe(scope, member, request);
  if (hasNewSubscription) noteSubscription(scope, member, namesBefore);
  const hasNewMatch = match !== undefined && group.subscriptions.setMatch(match);
  updateTargets(scope, hasNewSubscription || hasNewMatch || group.assignor(assignors) !== assignorBefore);
  const isChanged = reconcile(scope, member, { epoch, owned: ownedOf(request), hasNewSubscription });
  restartSession(scope, member);
  // A client sends every field when it joins and after an error, when it may have missed an assignment.
  const isFull = request.rebalanceTimeoutMs !== -1 && (topicNames ?? pattern) !== null && request.owned !== null;
  const { heartbeatIntervalMs } = context.consumers.timingOf(group.id);
  const isWaiting = member.isWaiting || (group.epoch > group.assignmentEpoch && member.assigned.size === 0);
  return {
    memberId: member.id,
    memberEpoch: member.epoch,
    heartbeatIntervalMs: isWaiting ? Math.min(heartbeatIntervalMs, WAITING_INTERVAL_MS) : heartbeatIntervalMs,
    assignment: isChanged || isFull || isBehind ? assignmentOf(member.assigned) : undefined,
  };
}

/** A new member's first subscription is part of its joining. */
export function noteSubscription(
  { context, group, now }: Scope,
  member: ConsumerMember,
  namesBefore: ReadonlySet<string>,
): void {
  if (member.epoch === MemberEpoch.join) return;
  context.histories.record(group, { cause: subscriptionCause(namesBefore, member.subscription.names), member }, now);
}

/** A restarted static member does not inherit the half of its predecessor's subscription that it leaves out. */
function subscribe({ group }: Scope, member: ConsumerMember, request: ConsumerHeartbeat): boolean {
  const { topicNames, pattern } = request;
  return request.memberEpoch === MemberEpoch.join
    ? group.subscribe(member, topicNames ?? [], pattern ?? "")
    : group.subscribe(member, topicNames, pattern);
}

export function detailsOf(request: ConsumerHeartbeat, before: MemberDetails | undefined): MemberDetails {
  const { instanceId, rackId, clientId, clientHost, rebalanceTimeoutMs, assignor } = request;
  return {
    instanceId: instanceId ?? before?.instanceId ?? null,
    rackId: rackId ?? before?.rackId ?? null,
    clientId,
    clientHost,
    rebalanceTimeoutMs: rebalanceTimeoutMs === -1 ? (before?.rebalanceTimeoutMs ?? 0) : rebalanceTimeoutMs,
    assignor: assignor ?? (request.memberEpoch === MemberEpoch.join ? null : (before?.assignor ?? null)),
    classic: null,
  };
}

function isSame(one: MemberDetails, other: MemberDetails): boolean {
  return (Object.keys(one) as (keyof MemberDetails)[]).every((key) => one[key] === other[key]);
}

function ownedOf({ owned }: ConsumerHeartbeat): Owned | undefined {
  if (owned === null) return undefined;
  const byId = new Map(owned.map(({ topicId, partitions }) => [topicId, partitions]));
  return (topic) => byId.get(idOf(topic));
}

function unknownMember({ memberId, groupId }: ConsumerHeartbeat): GroupRefusal {
  return { error: ErrorCode.UNKNOWN_MEMBER_ID, message: `Member ${memberId} is not a member of group ${groupId}.` };
}

function full(maxSize: number): GroupRefusal {
  const message = `The group already has the ${maxSize} members that group.consumer.max.size allows.`;
  return { error: ErrorCode.GROUP_MAX_SIZE_REACHED, message };
}

/** `error` is what a classic member would get. */
function storageRefusal(error: ErrorCode): GroupRefusal {
  if (error === ErrorCode.UNKNOWN_SERVER_ERROR)
    return {
      error,
      message: "The member's subscription or assignment exceeds max.message.bytes of __consumer_offsets.",
    };
  return {
    error: error === ErrorCode.REBALANCE_IN_PROGRESS ? ErrorCode.COORDINATOR_NOT_AVAILABLE : error,
    message: null,
  };
}
