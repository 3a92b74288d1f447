import { must } from "../../../../lib/assert.ts";
import { decodeAssignment, decodeSubscription, encodeAssignment } from "../../../protocol/consumer-protocol.ts";
import { ErrorCode } from "../../../protocol/error-codes.ts";
import { Bytes, holdingBytes } from "../../sizes.ts";
import { ClassicGroup } from "../classic-group.ts";
import { joinError, syncError, type GroupContext } from "../context.ts";
import { Member } from "../member.ts";
import { prepareRebalance } from "../rebalance.ts";
import type { Now } from "../types.ts";
import { assignmentOf, nameOf, topicKey } from "./assignment.ts";
import { ConsumerGroup } from "./consumer-group.ts";
import type { ConsumerMember } from "./member.ts";
import { restartSession, type Scope } from "./scope.ts";
import { deleteMemberRecords } from "./storage.ts";
import { newSubscription, subscriptionBytes } from "./subscriptions.ts";
import type { GroupRefusal } from "./types.ts";

/**
 * Turns a classic group into a consumer group when the first member of that protocol joins, and back when the last one
 * leaves. Source: GroupMetadataManager.convertToConsumerGroup and convertToClassicGroup at 4.3.1.
 */

/** Subscriptions and assignments are parsed in one turn of the event loop. */
const PARSED_BYTES_MAX = 4 * 1024 * 1024;
const CONSUMER_PROTOCOL_VERSION_MAX = 3;

/** The classic group is unchanged if this returns a refusal. */
export function upgrade(context: GroupContext, group: ClassicGroup, now: Now): Scope | GroupRefusal {
  const consumer = new ConsumerGroup(group, now.wallMs, Math.max(group.generation, 1), now.wallMs);
  const refusal = group.members.size === 0 ? undefined : copyMembers(context, group, consumer);
  if (refusal !== undefined) {
    // librdkafka does not show the message.
    if (refusal.message !== null)
      context.log("warn", "Refused a member of the consumer protocol", { group: group.id, reason: refusal.message });
    return refusal;
  }
  if (group.members.size > 0)
    context.log("info", "Converted group to the consumer protocol", { group: group.id, members: group.members.size });
  for (const member of group.members.values()) {
    context.respondToJoin(group, member, joinError(ErrorCode.REBALANCE_IN_PROGRESS, member.id));
    context.respondToSync(member, syncError(ErrorCode.REBALANCE_IN_PROGRESS));
  }
  context.endClassicGroup(group);
  context.replaceGroup(group, consumer);
  const scope = { context, group: consumer, now };
  for (const member of consumer.members.values()) restartSession(scope, member);
  return scope;
}

function copyMembers(context: GroupContext, group: ClassicGroup, consumer: ConsumerGroup): GroupRefusal | undefined {
  const { migrationPolicy, maxSize, topics } = context.consumers;
  const refused = (reason: string): GroupRefusal => ({
    error: ErrorCode.GROUP_ID_NOT_FOUND,
    message:
      `Group ${group.id} has classic members and can't become a consumer group: ` +
      `${reason}. Stop those members first, or set group.protocol=classic.`,
  });
  if (migrationPolicy !== "bidirectional" && migrationPolicy !== "upgrade")
    return refused(`group.consumer.migration.policy is ${migrationPolicy}`);
  if (!group.hasConsumerProtocolType) return refused(`their protocol type is ${group.protocolType}`);
  if (group.members.size > maxSize) return refused(`they exceed group.consumer.max.size (${maxSize})`);
  const claims = [];
  let bytesLeft = PARSED_BYTES_MAX;
  for (const old of group.members.values()) {
    const metadata = currentMetadata(group, old);
    if ((bytesLeft -= metadata.length + old.assignment.length) < 0)
      return refused(`their subscriptions and assignments exceed ${PARSED_BYTES_MAX} bytes`);
    const subscription = decodeSubscription(metadata);
    const assignment = old.assignment.length === 0 ? null : decodeAssignment(old.assignment);
    if (subscription === undefined || assignment === undefined)
      return refused(`the subscription or assignment of member ${old.id} is malformed`);
    if ((assignment?.userData?.length ?? 0) > 0) return refused("their assignor's user data would be lost");
    const { instanceId, clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs, protocols } = old;
    const details = {
      instanceId,
      rackId: subscription.rackId,
      clientId,
      clientHost,
      rebalanceTimeoutMs,
      assignor: null,
    };
    const classic = { sessionTimeoutMs, protocols };
    const member = consumer.add(old.id, { ...details, classic }, subscription.topics, "");
    member.epoch = member.previousEpoch = group.generation;
    claims.push({ member, assigned: assignment?.assignedPartitions ?? [], revoking: subscription.ownedPartitions });
  }
  // A cooperative member may still own partitions that its latest assignment lacks.
  for (const part of ["assigned", "revoking"] as const) {
    for (const claim of claims) {
      for (const { topic, partitions } of claim[part]) {
        const found = topics.find(topic);
        if (found === "pending") return { error: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, message: null };
        if (found === undefined) continue;
        const key = topicKey(found.id, topic);
        for (const partition of partitions) consumer.acquire(claim.member[part], key, partition, group.generation);
      }
    }
  }
  for (const { member } of claims) member.target = assignmentOf(member.assigned);
  consumer.areTargetsAssumed = true;
  return undefined;
}

/** About how much `upgrade` would add to the members' memory. Parsed metadata is far larger than its bytes. */
export function upgradeBytes(group: ClassicGroup): number {
  if (!group.hasConsumerProtocolType) return 0;
  const subscriptionKeys = new Set<string>();
  let bytes = 0;
  let bytesLeft = PARSED_BYTES_MAX;
  for (const member of group.members.values()) {
    const metadata = currentMetadata(group, member);
    if ((bytesLeft -= metadata.length + member.assignment.length) < 0) break;
    const { topics = [], ownedPartitions = [] } = decodeSubscription(metadata) ?? {};
    const { assignedPartitions = [] } = decodeAssignment(member.assignment) ?? {};
    const partitions = Math.max(partitionCount(ownedPartitions), partitionCount(assignedPartitions));
    bytes += Bytes.consumerMember - Bytes.member + holdingBytes(0, partitions);
    const subscription = newSubscription(topics, "");
    if (!subscriptionKeys.has(subscription.key)) bytes += subscriptionBytes(subscription);
    subscriptionKeys.add(subscription.key);
  }
  return bytes;
}

function partitionCount(topics: readonly { readonly partitions: readonly number[] }[]): number {
  return topics.reduce((sum, { partitions }) => sum + partitions.length, 0);
}

function currentMetadata({ protocolName }: ClassicGroup, { protocols }: Member): Buffer {
  return (protocols.find(({ name }) => name === protocolName) ?? firstOf(protocols)).metadata;
}

/** Whether the group can turn classic once it has `size` members, all of them classic. */
export function mayDowngrade({ context }: Scope, size: number): boolean {
  const { migrationPolicy } = context.consumers;
  return (migrationPolicy === "bidirectional" || migrationPolicy === "downgrade") && size <= context.rules.maxSize;
}

/** All members must be classic. They keep their partitions until the rebalance that this starts. */
export function downgrade({ context, group: consumer, now }: Scope): ClassicGroup {
  const all = [...consumer.members.values()];
  const protocols = all[0]?.details.classic?.protocols;
  const protocolName = protocols?.find(({ name }) => consumer.isCommonProtocol(name))?.name ?? null;
  const members = all.map((old) => {
    const classic = must(old.details.classic, `classic details of member ${old.id}`);
    const member = new Member({ ...old.details, memberId: old.id, sessionTimeoutMs: classic.sessionTimeoutMs });
    member.protocols = classic.protocols;
    member.assignment = classicAssignment(old);
    return member;
  });
  const memberIds = new Set([...consumer.members.keys(), ...consumer.unsaved.memberIds]);
  context.endConsumerGroup(consumer, ErrorCode.REBALANCE_IN_PROGRESS);
  const group = new ClassicGroup(consumer, now.wallMs);
  const generation = consumer.assignmentEpoch;
  group.restore(
    { protocolType: "consumer", generation, protocolName, leaderId: null, stateWallMs: now.wallMs, members: [] },
    members,
  );
  context.replaceGroup(consumer, group);
  const stored = group.stored((member) => member.assignment);
  deleteMemberRecords(context, group, [...memberIds], stored);
  if (members.length === 0) return group;
  context.log("info", "Converted group to the classic protocol", { group: group.id, members: members.length });
  for (const member of members) context.restartSession(group, member, now);
  prepareRebalance(context, group, "the last member of the consumer protocol left", now);
  return group;
}

/** The member's assignment in the version of its subscription. */
export function classicAssignment({ details, assigned }: ConsumerMember): Buffer {
  const { metadata } = firstOf(details.classic?.protocols ?? []);
  const version = metadata.length < 2 ? 0 : Math.max(0, metadata.readInt16BE(0));
  const assignedPartitions = Array.from(assignmentOf(assigned), ([key, partitions]) => ({
    topic: nameOf(key),
    partitions,
  }));
  return encodeAssignment({ assignedPartitions }, Math.min(version, CONSUMER_PROTOCOL_VERSION_MAX));
}

export function firstOf<T>(protocols: readonly T[]): T {
  return must(protocols[0], "protocol of a classic member");
}
