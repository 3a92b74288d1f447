import { decodeSubscription, type ConsumerSubscription } from "../../../protocol/consumer-protocol.ts";
import { ErrorCode } from "../../../protocol/error-codes.ts";
import type { ClassicGroup } from "../classic-group.ts";
import { joinError, syncError } from "../context.ts";
import { newMemberId } from "../join.ts";
import { copyProtocols } from "../member.ts";
import type {
  GroupEffect,
  JoinRequest,
  JoinResult,
  LeavingMember,
  MemberRef,
  SyncRequest,
  SyncResult,
} from "../types.ts";
import { fits } from "../../record-codec.ts";
import { nameOf } from "./assignment.ts";
import { classicAssignment, downgrade, firstOf, mayDowngrade } from "./conversion.ts";
import { addMember, noteSubscription, replaceStaticMember } from "./heartbeat.ts";
import type { ConsumerMember } from "./member.ts";
import { reconcile, updateTargets } from "./reconcile.ts";
import { dropMember, leave } from "./removal.ts";
import { endRebalanceTimeout, restartSession, startRebalanceTimeout, type Scope } from "./scope.ts";
import { respondWhenSaved, save } from "./storage.ts";

/**
 * Serves the classic members of a consumer group. Each has a rebalance of its own, without a leader: its generation is
 * its member epoch, JoinGroup reconciles it, and SyncGroup returns its partitions.
 * Source: GroupMetadataManager.classicGroupJoinToConsumerGroup and its siblings at 4.3.1.
 */

/** A subscription is parsed in one turn of the event loop, and must fit a record. */
const SUBSCRIPTION_BYTES_MAX = 1024 * 1024;

/** If the request converts the group, returns the classic group, which must then handle it. */
export function classicJoin(scope: Scope, request: JoinRequest, ticket: number): ClassicGroup | undefined {
  const converted = request.memberId === "" ? downgradeOnJoin(scope, request) : undefined;
  if (converted !== undefined) return converted;
  const response = (result: JoinResult): GroupEffect => ({ kind: "joined", ticket, result });
  const memberId = request.memberId === "" ? newMemberId(request) : request.memberId;
  const result = join(scope, request, memberId);
  if (typeof result === "number") {
    const knownId = result === ErrorCode.MEMBER_ID_REQUIRED ? memberId : request.memberId;
    scope.context.effects.push(response(joinError(result, knownId)));
  } else {
    const failure = (error: ErrorCode): GroupEffect => response(joinError(error, memberId));
    respondWhenSaved(scope, { memberId, effect: response(result), failure });
  }
  return undefined;
}

/** A new member converts a group that is empty, or whose last member of the consumer protocol it replaces. */
function downgradeOnJoin(scope: Scope, request: JoinRequest): ClassicGroup | undefined {
  const { group } = scope;
  const { size } = group.members;
  if (size > 0) {
    const replaced = group.staticMember(request.instanceId);
    const isLast = replaced?.details.classic === null && group.classicMembers === size - 1;
    if (!isLast) return undefined;
    if (!mayDowngrade(scope, size) || !isCompatible(scope, request)) return undefined;
    dropMember(scope, replaced);
  }
  return downgrade(scope);
}

function isCompatible({ group }: Scope, { protocolType, protocols }: JoinRequest): boolean {
  return protocolType === "consumer" && protocols.some(({ name }) => group.isCommonProtocol(name));
}

/** Undefined if the metadata is malformed or too large. */
export function classicSubscription(metadata: Buffer): ConsumerSubscription | undefined {
  return metadata.length > SUBSCRIPTION_BYTES_MAX ? undefined : decodeSubscription(metadata);
}

function join(scope: Scope, request: JoinRequest, memberId: string): JoinResult | ErrorCode {
  const { context, group } = scope;
  const { instanceId, clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs } = request;
  const isNew = request.memberId === "";
  if (group.members.size === 0 || !fits(memberId)) return ErrorCode.UNKNOWN_MEMBER_ID;
  if (context.consumers.migrationPolicy === "disabled" || !isCompatible(scope, request))
    return ErrorCode.INCONSISTENT_GROUP_PROTOCOL;
  const { name: protocolName, metadata } = firstOf(request.protocols);
  const subscription = classicSubscription(metadata);
  if (subscription === undefined) return ErrorCode.INCONSISTENT_GROUP_PROTOCOL;
  let member = group.staticMember(instanceId) ?? group.members.get(memberId);
  if (!isNew && (member !== undefined || instanceId !== null)) {
    const found = findClassicMember(scope, request);
    if (typeof found === "number") return found;
  }
  if (member === undefined && group.members.size >= context.consumers.maxSize) return ErrorCode.GROUP_MAX_SIZE_REACHED;
  if (isNew && request.requireKnownMemberId) return ErrorCode.MEMBER_ID_REQUIRED;

  const details = {
    instanceId: member?.details.instanceId ?? instanceId,
    rackId: subscription.rackId,
    clientId,
    clientHost,
    rebalanceTimeoutMs,
    assignor: null,
    classic: { sessionTimeoutMs, protocols: copyProtocols(request.protocols) },
  };
  if (member === undefined) member = addMember(scope, memberId, details, request);
  else if (isNew) member = replaceStaticMember(scope, member, memberId);
  group.setDetails(member, details);
  const namesBefore = member.subscription.names;
  const hasNewSubscription = group.subscribe(member, subscription.topics, "");
  if (hasNewSubscription) noteSubscription(scope, member, namesBefore);
  updateTargets(scope, hasNewSubscription);
  const owned = new Map(subscription.ownedPartitions.map(({ topic, partitions }) => [topic, partitions]));
  reconcile(scope, member, { epoch: member.epoch, owned: (topic) => owned.get(nameOf(topic)), hasNewSubscription });
  restartSession(scope, member);
  endRebalanceTimeout(scope, member);
  startRebalanceTimeout(scope, member, "it did not send SyncGroup in time");
  return { ...joinError(ErrorCode.NONE, memberId), generation: member.epoch, protocolType: "consumer", protocolName };
}

export function classicSync(scope: Scope, request: SyncRequest, ticket: number): void {
  const response = (result: SyncResult): GroupEffect => ({ kind: "synced", ticket, result });
  const failure = (error: ErrorCode): GroupEffect => response(syncError(error));
  const reject = (error: ErrorCode): void => void scope.context.effects.push(failure(error));
  const member = currentMember(scope, request);
  if (typeof member === "number") return reject(member);
  const { name: protocolName } = firstOf(member.details.classic?.protocols ?? []);
  if ((request.protocolType ?? "consumer") !== "consumer" || (request.protocolName ?? protocolName) !== protocolName)
    return reject(ErrorCode.INCONSISTENT_GROUP_PROTOCOL);
  restartSession(scope, member);
  endRebalanceTimeout(scope, member);
  // A member that is revoking needs its assignment in order to do so.
  if (member.epoch < scope.group.assignmentEpoch && member.revoking.size === 0)
    return reject(askToRejoin(scope, member));
  const result = {
    error: ErrorCode.NONE,
    protocolType: "consumer",
    protocolName,
    assignment: classicAssignment(member),
  };
  respondWhenSaved(scope, { memberId: member.id, effect: response(result), failure });
}

export function classicHeartbeat(scope: Scope, request: MemberRef): ErrorCode {
  const { group } = scope;
  const member = currentMember(scope, request);
  if (typeof member === "number") return member;
  restartSession(scope, member);
  updateTargets(scope, false);
  save(scope);
  const isDue = member.epoch < group.assignmentEpoch || member.revoking.size > 0 || isDoneWaiting(scope, member);
  return isDue ? askToRejoin(scope, member) : ErrorCode.NONE;
}

/** Each rejoin may stop the member's consumption, so it waits until all of its target is free. */
function isDoneWaiting({ group }: Scope, { isWaiting, target, assigned }: ConsumerMember): boolean {
  if (!isWaiting) return false;
  for (const [topic, partitions] of target)
    if (partitions.some((each) => assigned.get(topic)?.has(each) !== true && group.isHeld(topic, each))) return false;
  return true;
}

function askToRejoin(scope: Scope, member: ConsumerMember): ErrorCode {
  startRebalanceTimeout(scope, member, "it did not rejoin within the rebalance timeout");
  return ErrorCode.REBALANCE_IN_PROGRESS;
}

/** Administrators remove members of either protocol with LeaveGroup, static ones by instance id alone. */
export function classicLeave(scope: Scope, leaving: LeavingMember): ErrorCode {
  const { group } = scope;
  const { memberId, instanceId } = leaving;
  const member = instanceId === null ? group.members.get(memberId) : group.staticMember(instanceId);
  if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID;
  if (memberId !== "" && member.id !== memberId) return ErrorCode.FENCED_INSTANCE_ID;
  leave(scope, member, leaving);
  return ErrorCode.NONE;
}

function findClassicMember(
  { group }: Scope,
  { memberId, instanceId }: Pick<MemberRef, "memberId" | "instanceId">,
): ConsumerMember | ErrorCode {
  const member = instanceId === null ? group.members.get(memberId) : group.staticMember(instanceId);
  if (member !== undefined && member.id !== memberId) return ErrorCode.FENCED_INSTANCE_ID;
  return member === undefined || member.details.classic === null ? ErrorCode.UNKNOWN_MEMBER_ID : member;
}

function currentMember(scope: Scope, request: MemberRef): ConsumerMember | ErrorCode {
  const member = findClassicMember(scope, request);
  return typeof member === "number" || member.epoch === request.generation ? member : ErrorCode.ILLEGAL_GENERATION;
}
