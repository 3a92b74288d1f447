import { ErrorCode } from "../../protocol/error-codes.ts";
import type { ClassicGroup } from "./classic-group.ts";
import { checkMember, joinError, type GroupContext } from "./context.ts";
import { rejoinCause } from "./history/occurrences.ts";
import { copyProtocols, Member } from "./member.ts";
import { currentGeneration, rebalanceIfNeeded, removePending, tryComplete } from "./rebalance.ts";
import { replaceStaticMember } from "./static-member.ts";
import type { JoinRequest, Now } from "./types.ts";

/** Handles JoinGroup once the group is looked up. Source: GroupCoordinator.handleJoinGroup at 3.8.0 and its callees. */

/** Bounds the wait of a new member's JoinGroup. It sends no heartbeats yet, so nothing else detects a dead client. */
const newMemberJoinTimeoutMs = 300_000;

/** Above this many assigned but unused member ids, the oldest is dropped. */
const pendingMembersMax = 10_000;

/** A longer member id might not fit a Kafka string, and the group could be neither stored nor described. */
const memberPrefixLengthMax = 10_000;

export function joinGroup(
  context: GroupContext,
  group: ClassicGroup,
  request: JoinRequest,
  ticket: number,
  now: Now,
): void {
  const error =
    request.memberId === ""
      ? joinNew(context, group, request, ticket, now)
      : rejoin(context, group, request, ticket, now);
  if (error !== undefined)
    context.effects.push({ kind: "joined", ticket, result: joinError(error.code, error.memberId) });
  if (group.state === "PreparingRebalance") tryComplete(context, group, now);
}

/** An immediate error response to JoinGroup. */
interface JoinRejection {
  readonly code: ErrorCode;
  readonly memberId: string;
}

function rejected(code: ErrorCode, memberId: string): JoinRejection {
  return { code, memberId };
}

/**
 * Enforces group.max.size. During the join phase only members that have rejoined count, since the others may not
 * return. A group formed under a higher limit therefore loses the members that rejoin last. Source:
 * GroupCoordinator.acceptJoiningMember.
 */
function hasRoom(context: GroupContext, group: ClassicGroup, memberId: string): boolean {
  const { maxSize } = context.rules;
  switch (group.state) {
    case "Empty":
      return true;
    case "PreparingRebalance":
      return group.members.get(memberId)?.joinTicket !== undefined || group.waiting < maxSize;
    case "CompletingRebalance":
    case "Stable":
      return group.members.has(memberId) || group.members.size < maxSize;
  }
}

function joinNew(
  context: GroupContext,
  group: ClassicGroup,
  request: JoinRequest,
  ticket: number,
  now: Now,
): JoinRejection | undefined {
  if (!hasRoom(context, group, "")) return rejected(ErrorCode.GROUP_MAX_SIZE_REACHED, "");
  if (!group.supports(request.protocolType, request.protocols))
    return rejected(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, "");
  const { instanceId } = request;
  const memberId = newMemberId(request);
  if (instanceId === null) {
    if (!request.requireKnownMemberId) {
      add(context, group, request, memberId, ticket, now);
      return undefined;
    }
    addPending(context, group, memberId, request.sessionTimeoutMs, now);
    return rejected(ErrorCode.MEMBER_ID_REQUIRED, memberId);
  }
  const current = group.staticMemberId(instanceId);
  if (current === undefined) add(context, group, request, memberId, ticket, now);
  else replaceStaticMember(context, group, { request, oldId: current, newId: memberId, ticket }, now);
  return undefined;
}

export function newMemberId({ instanceId, clientId, memberSuffix }: JoinRequest): string {
  return `${(instanceId ?? clientId).slice(0, memberPrefixLengthMax)}-${memberSuffix}`;
}

function rejoin(
  context: GroupContext,
  group: ClassicGroup,
  request: JoinRequest,
  ticket: number,
  now: Now,
): JoinRejection | undefined {
  const { memberId, instanceId, protocols } = request;
  if (!hasRoom(context, group, memberId)) {
    const member = group.members.get(memberId);
    if (member === undefined) removePending(context, group, memberId, now);
    else context.dropMember(group, member);
    return rejected(ErrorCode.GROUP_MAX_SIZE_REACHED, "");
  }
  if (!group.supports(request.protocolType, protocols))
    return rejected(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, memberId);
  if (group.pendingMembers.has(memberId)) {
    // Only dynamic members can be pending.
    if (instanceId !== null) return rejected(ErrorCode.UNKNOWN_SERVER_ERROR, memberId);
    context.dropPending(group, memberId);
    add(context, group, request, memberId, ticket, now);
    return undefined;
  }
  const error = checkMember(context, group, memberId, instanceId, "JoinGroup");
  const member = group.members.get(memberId);
  if (error !== ErrorCode.NONE || member === undefined) return rejected(error, memberId);
  // With unchanged metadata, either the response was lost or a follower is checking its membership, so return the
  // current generation. The leader of a stable group rejoins in order to reassign, which needs a rebalance.
  const same = member.matches(protocols);
  if (
    (group.state === "CompletingRebalance" && same) ||
    (group.state === "Stable" && same && group.leaderId !== memberId)
  ) {
    context.effects.push({ kind: "joined", ticket, result: currentGeneration(group, member) });
    return undefined;
  }
  if (group.state !== "PreparingRebalance")
    context.histories.record(group, { cause: rejoinCause(member, protocols), member, reason: request.reason }, now);
  update(context, group, member, request, ticket);
  rebalanceIfNeeded(context, group, `member ${memberId} rejoined: ${reasonOf(request)}`, now);
  return undefined;
}

function add(
  context: GroupContext,
  group: ClassicGroup,
  request: JoinRequest,
  memberId: string,
  ticket: number,
  now: Now,
): void {
  const member = new Member({ ...request, memberId });
  member.protocols = copyProtocols(request.protocols);
  member.isNew = true;
  member.joinedAtMs = now.ms;
  if (group.state === "PreparingRebalance" && group.generation === 0) group.newMemberAdded = true;
  group.add(member, request.protocolType, ticket);
  context.expireAt(group, member, now.ms + newMemberJoinTimeoutMs);
  const { reason, connection } = request;
  context.histories.record(group, { cause: "joined", member, reason, connection }, now);
  rebalanceIfNeeded(context, group, `member ${memberId} joined: ${reasonOf(request)}`, now);
}

function addPending(
  context: GroupContext,
  group: ClassicGroup,
  memberId: string,
  sessionTimeoutMs: number,
  now: Now,
): void {
  if (group.pendingMembers.size >= pendingMembersMax) {
    for (const oldest of group.pendingMembers.keys()) {
      context.dropPending(group, oldest);
      break;
    }
  }
  group.addPending(
    memberId,
    context.deadlines.set(now.ms + sessionTimeoutMs, { kind: "pending member", group, memberId }),
  );
}

/** Updates the member from its request, which then waits for the next generation. */
function update(
  context: GroupContext,
  group: ClassicGroup,
  member: Member,
  request: JoinRequest,
  ticket: number,
): void {
  if (!member.matches(request.protocols)) group.setProtocols(member, copyProtocols(request.protocols));
  member.rebalanceTimeoutMs = request.rebalanceTimeoutMs;
  member.sessionTimeoutMs = request.sessionTimeoutMs;
  const before = group.awaitJoin(member, ticket);
  if (before !== undefined) context.effects.push({ kind: "superseded", ticket: before });
}

/** The client's reason, truncated to 255 characters as Apache's clients do. */
function reasonOf({ reason }: Pick<JoinRequest, "reason">): string {
  return reason?.slice(0, 255) ?? "no reason given";
}
