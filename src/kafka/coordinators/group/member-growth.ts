import { textBytes } from "../../../lib/bytes/heap-bytes.ts";
import { Bytes, protocolBytes } from "../sizes.ts";
import { classicSubscription } from "./consumer/classic-members.ts";
import type { ConsumerGroup } from "./consumer/consumer-group.ts";
import { upgradeBytes } from "./consumer/conversion.ts";
import { detailsOf } from "./consumer/heartbeat.ts";
import { consumerMemberBytes, type ConsumerMember } from "./consumer/member.ts";
import { Subscriptions, type WantedSubscription } from "./consumer/subscriptions.ts";
import { MemberEpoch, type ConsumerHeartbeat, type TopicCatalog } from "./consumer/types.ts";
import { SUBSCRIBED_NAMES_MAX } from "./consumer/validate.ts";
import type { Group } from "./group.ts";
import { classicMemberBytes } from "./member.ts";
import { Cohort, sharedTopicBytes, shareMemberBytes } from "./share/share-group.ts";
import type { ShareHeartbeat } from "./share/types.ts";
import type { JoinRequest, SyncRequest } from "./types.ts";

/** Estimates what a member's request would add to its group's memory, without changing the group. */

export interface MemberGrowth {
  readonly isNewMember: boolean;
  /** Negative if the member shrinks. */
  readonly memberBytes: number;
  /** What stays when the members have left, apart from a new group itself. */
  readonly groupBytes?: number;
}

type Join = Omit<JoinRequest, "memberSuffix">;

const NO_GROWTH: MemberGrowth = { isNewMember: false, memberBytes: 0 };

export function joinGrowth(group: Group | undefined, request: Join, catalog: TopicCatalog): MemberGrowth {
  if (group?.kind === "share") return NO_GROWTH;
  if (group?.kind === "consumer" && group.hasMembers) return mixedJoinGrowth(group, request, catalog);
  const member = group?.kind === "classic" ? group.members.get(knownId(group, request)) : undefined;
  if (member !== undefined)
    return { isNewMember: false, memberBytes: protocolBytes(request.protocols) - protocolBytes(member.protocols) };
  const groupBytes = textBytes(request.protocolType) - textBytes(group?.protocolType ?? null);
  return { isNewMember: true, memberBytes: classicMemberBytes(request), groupBytes };
}

/** For a classic member of a consumer group. */
function mixedJoinGrowth(group: ConsumerGroup, request: Join, catalog: TopicCatalog): MemberGrowth {
  const member = group.members.get(knownId(group, request));
  const [preferred] = request.protocols;
  const { topics = [], rackId = null } = (preferred && classicSubscription(preferred.metadata)) ?? {};
  const details = { ...request, rackId, classic: request };
  const detailBytes = consumerMemberBytes(member?.id ?? request.memberId, details) - currentBytes(member);
  const topicBytes = group.subscriptions.growth(member?.subscription, { names: topics, pattern: "" }, catalog);
  return { isNewMember: member === undefined, memberBytes: detailBytes + topicBytes };
}

/** Only the first SyncGroup of a generation's leader is stored. It replaces all assignments. */
export function syncGrowth(group: Group | undefined, request: SyncRequest): number {
  if (group?.kind !== "classic") return 0;
  const awaitsAssignments = group.state === "CompletingRebalance" && group.assignmentToken === undefined;
  const isFromLeader = request.memberId === group.leaderId && request.generation === group.generation;
  if (!awaitsAssignments || !isFromLeader) return 0;
  let bytes = 0;
  for (const { memberId, assignment } of request.assignments)
    if (group.members.has(memberId)) bytes += assignment.length;
  for (const { assignment } of group.members.values()) bytes -= assignment.length;
  return bytes;
}

export function consumerHeartbeatGrowth(
  group: Group | undefined,
  request: ConsumerHeartbeat,
  catalog: TopicCatalog,
): MemberGrowth {
  const consumer = group?.kind === "consumer" ? group : undefined;
  const member = consumer?.members.get(knownId(consumer, request));
  if (group?.kind === "share" || !mayGrow(request, member !== undefined)) return NO_GROWTH;
  let memberBytes = consumerMemberBytes(request.memberId, detailsOf(request, member?.details)) - currentBytes(member);
  const wanted = wantedSubscription(request, member);
  const subscriptions = consumer?.subscriptions ?? new Subscriptions();
  if (wanted !== undefined) memberBytes += subscriptions.growth(member?.subscription, wanted, catalog);
  if (group?.kind === "classic") memberBytes += upgradeBytes(group);
  const isNewMember = group === undefined || !group.members.has(knownId(group, request));
  return { isNewMember, memberBytes, groupBytes: consumer === undefined ? Bytes.consumerGroup : 0 };
}

/** Undefined if the heartbeat leaves the subscription as it is. */
function wantedSubscription(
  { memberEpoch, topicNames, pattern, match }: ConsumerHeartbeat,
  member: ConsumerMember | undefined,
): WantedSubscription | undefined {
  const kept = memberEpoch === MemberEpoch.join ? undefined : member?.subscription;
  const wantedPattern = pattern ?? kept?.pattern ?? "";
  if (topicNames === null && wantedPattern === kept?.pattern) return undefined;
  return { names: topicNames ?? kept?.names ?? [], pattern: wantedPattern, matched: match?.topics };
}

function currentBytes(member: ConsumerMember | undefined): number {
  return member === undefined ? 0 : consumerMemberBytes(member.id, member.details);
}

export function shareHeartbeatGrowth(
  group: Group | undefined,
  request: ShareHeartbeat,
  catalog: TopicCatalog,
): MemberGrowth {
  if (group !== undefined && group.kind !== "share") return NO_GROWTH;
  const { memberId, topicNames } = request;
  const member = group?.members.get(memberId);
  if (!mayGrow(request, member !== undefined)) return NO_GROWTH;
  let memberBytes = shareMemberBytes({ ...request, rackId: request.rackId ?? member?.details.rackId ?? null });
  if (member !== undefined) memberBytes -= shareMemberBytes(member.details);
  if (topicNames !== null)
    memberBytes += cohortGrowth(member?.cohort, group?.cohortFor(topicNames) ?? new Cohort(topicNames), catalog);
  return { isNewMember: member === undefined, memberBytes };
}

function cohortGrowth(before: Cohort | undefined, wanted: Cohort, catalog: TopicCatalog): number {
  if (wanted === before) return 0;
  const { size } = wanted.members;
  let bytes = size === 0 ? wanted.bytes : 0;
  for (const name of wanted.topicNames ?? []) {
    const found = catalog.find(name);
    if (typeof found !== "object") continue;
    bytes += sharedTopicBytes(found.partitions, size + 1);
    if (size > 0) bytes -= sharedTopicBytes(found.partitions, size);
  }
  return before?.members.size === 1 ? bytes - before.countedBytes : bytes;
}

/** False for a member that leaves, and for heartbeats that the core rejects with a more useful error. */
function mayGrow({ memberEpoch, topicNames }: ShareHeartbeat | ConsumerHeartbeat, isKnownMember: boolean): boolean {
  if (topicNames !== null && topicNames.length > SUBSCRIBED_NAMES_MAX) return false;
  return isKnownMember ? memberEpoch >= MemberEpoch.join : memberEpoch === MemberEpoch.join;
}

/** A restarted static member is known by its predecessor's id. */
function knownId(group: Group, { memberId, instanceId }: Pick<Join, "memberId" | "instanceId">): string {
  return instanceId === null ? memberId : (group.staticMemberId(instanceId) ?? memberId);
}
