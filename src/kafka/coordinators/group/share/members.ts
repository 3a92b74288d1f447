import { ErrorCode } from "../../../protocol/error-codes.ts";
import { fits } from "../../record-codec.ts";
import { nameOf, NO_PARTITIONS } from "../consumer/assignment.ts";
import { MemberEpoch, type ConsumerHeartbeatResult, type GroupRefusal } from "../consumer/types.ts";
import { SUBSCRIBED_NAMES_MAX } from "../consumer/validate.ts";
import { updateShareTargets } from "./partitions.ts";
import { restartShareSession, type ShareScope } from "./scope.ts";
import { ShareMember, type ShareGroup } from "./share-group.ts";
import type { ShareHeartbeat } from "./types.ts";

/** What a heartbeat does to a group's members. Source: GroupMetadataManager.shareGroupHeartbeat at 4.4.0. */

const MEMBER_ID_CHARS_MAX = 36;
/** A member whose assignment is about to change is asked to come back this soon. */
const WAITING_INTERVAL_MS = 500;

/** Checks a heartbeat by itself. */
export function invalidShareField(request: ShareHeartbeat): string | undefined {
  const { groupId, memberId, rackId, memberEpoch } = request;
  for (const [name, value] of Object.entries({ MemberId: memberId, GroupId: groupId, RackId: rackId })) {
    if (value?.trim() === "") return `${name} can't be empty.`;
    if (!fits(value)) return `${name} is too long to store.`;
  }
  if (memberId.length > MEMBER_ID_CHARS_MAX) return `MemberId can't have more than ${MEMBER_ID_CHARS_MAX} characters.`;
  if (memberEpoch < MemberEpoch.leave) return `MemberEpoch ${memberEpoch} is invalid.`;
  const names = request.topicNames ?? [];
  if (names.length > SUBSCRIBED_NAMES_MAX)
    return `The subscription names ${names.length} topics, but at most ${SUBSCRIBED_NAMES_MAX} are allowed.`;
  if (!fits(request.clientId) || !names.every(fits)) return "The client id or a topic's name is too long to store.";
  if (memberEpoch === MemberEpoch.join && names.length === 0)
    return "A member that joins must send SubscribedTopicNames.";
  return undefined;
}

/** The group is unchanged if this returns a refusal. */
export function applyHeartbeat(scope: ShareScope, request: ShareHeartbeat): GroupRefusal | undefined {
  const { context, group } = scope;
  const { memberId, memberEpoch, topicNames } = request;
  const member = group.members.get(memberId);
  if (member === undefined) return memberEpoch === MemberEpoch.join ? admit(scope, request) : unknownMember(request);
  if (memberEpoch === MemberEpoch.leave) {
    context.log("info", "Member left group", { group: group.id, member: memberId });
    removeShareMember(scope, member);
    return undefined;
  }
  const reason = reasonToFence(member, request);
  if (reason !== undefined)
    return { error: ErrorCode.FENCED_MEMBER_EPOCH, message: `Member ${memberId} must rejoin, because ${reason}.` };
  if (member.isRestored) member.epoch = memberEpoch;
  member.isRestored = false;
  updateDetails(group, member, request);
  if (topicNames !== null) subscribe(group, member, topicNames);
  restartShareSession(scope, member);
  return undefined;
}

export function removeShareMember({ context, group }: ShareScope, member: ShareMember): void {
  context.deadlines.cancel(member.sessionDeadline);
  group.remove(member);
  group.raiseEpoch();
}

/** Moves the member to its latest assignment. Call it once the heartbeat's changes are stored. */
export function heartbeatResponse(scope: ShareScope, request: ShareHeartbeat): ConsumerHeartbeatResult {
  const { context, group } = scope;
  const { memberId, memberEpoch } = request;
  if (memberEpoch === MemberEpoch.leave)
    return { memberId, memberEpoch, heartbeatIntervalMs: 0, assignment: undefined };
  const member = group.members.get(memberId);
  if (member === undefined) return unknownMember(request);
  const { cohort } = member;
  updateShareTargets(scope, cohort);
  if (memberEpoch === MemberEpoch.join) member.target ??= NO_PARTITIONS;
  // A client sends its topics again after an error.
  const mayHaveMissedResponse = memberEpoch !== member.epoch || request.topicNames !== null;
  const needsAssignment = mayHaveMissedResponse || member.assignment !== member.target;
  member.assignment = member.target;
  if (member.epoch !== group.assignmentEpoch) {
    member.previousEpoch = member.epoch;
    member.epoch = group.assignmentEpoch;
  }
  const { heartbeatIntervalMs } = context.shares.timingOf(group.id);
  const isWaiting = cohort.needsAssignment || cohort.uninitialized.length > 0;
  return {
    memberId,
    memberEpoch: member.epoch,
    heartbeatIntervalMs: isWaiting ? Math.min(heartbeatIntervalMs, WAITING_INTERVAL_MS) : heartbeatIntervalMs,
    assignment: needsAssignment ? member.assignment : undefined,
  };
}

function admit(scope: ShareScope, request: ShareHeartbeat): GroupRefusal | undefined {
  const { context, group } = scope;
  const { maxSize } = context.shares;
  if (group.members.size >= maxSize) {
    const message = `The group already has the ${maxSize} members that group.share.max.size allows.`;
    return { error: ErrorCode.GROUP_MAX_SIZE_REACHED, message };
  }
  const { memberId, rackId, clientId, clientHost, topicNames } = request;
  const member = new ShareMember({ memberId, rackId, clientId, clientHost }, group.cohortFor(topicNames));
  group.add(member);
  group.raiseEpoch();
  restartShareSession(scope, member);
  context.log("info", "Member joined group", { group: group.id, member: memberId });
  return undefined;
}

function reasonToFence(member: ShareMember, { memberEpoch, topicNames }: ShareHeartbeat): string | undefined {
  if (member.cohort.topicNames === null && topicNames === null) return "its new coordinator lacks its subscription";
  const accepted = [MemberEpoch.join, member.epoch, member.previousEpoch];
  if (member.isRestored || accepted.includes(memberEpoch)) return undefined;
  return `it sent epoch ${memberEpoch}, but its epoch is ${member.epoch}`;
}

function updateDetails(group: ShareGroup, member: ShareMember, request: ShareHeartbeat): void {
  const { memberId, clientId, clientHost } = request;
  const before = member.details;
  const rackId = request.rackId ?? before.rackId;
  const isSameClient = clientId === before.clientId && clientHost === before.clientHost;
  if (!isSameClient || rackId !== before.rackId) group.setDetails(member, { memberId, rackId, clientId, clientHost });
}

function subscribe(group: ShareGroup, member: ShareMember, topicNames: readonly string[]): void {
  const cohort = group.cohortFor(topicNames);
  if (cohort === member.cohort) return;
  group.remove(member);
  member.cohort = cohort;
  group.add(member);
  group.raiseEpoch();
  if (member.target === undefined) return;
  // The member loses the topics that it gave up at once, even if the assignor runs later.
  const subscribed = new Set(topicNames);
  const kept = [...member.target].filter(([topic]) => subscribed.has(nameOf(topic)));
  if (kept.length < member.target.size) member.target = new Map(kept);
}

function unknownMember({ memberId, groupId }: ShareHeartbeat): GroupRefusal {
  return { error: ErrorCode.UNKNOWN_MEMBER_ID, message: `Member ${memberId} is not a member of group ${groupId}.` };
}
