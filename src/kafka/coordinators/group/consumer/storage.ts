import { assert } from "../../../../lib/assert.ts";
import type { GroupContext } from "../context.ts";
import type { GroupIdentity } from "../group-base.ts";
import type { LoadedGroup, Now, StoredGroup, StoredRecord } from "../types.ts";
import { append, assignmentOf, type Holdings } from "./assignment.ts";
import { ConsumerGroup } from "./consumer-group.ts";
import { awaitRevocation } from "./reconcile.ts";
import { restartSession, type Scope } from "./scope.ts";
import type { LoadedMember, MemberRecord, StoredPartitions } from "./types.ts";
import type { HeldResponse } from "./unsaved.ts";

/**
 * Writes a consumer group's changes to `__consumer_offsets`, and restores it from there. Coordinators without this
 * protocol take every member record for the group's record, and the last one wins. So each batch ends with the group's
 * real record.
 */

/** A batch takes no further record once it has about this size. */
const BATCH_BYTES = 128 * 1024;
const RECORD_BYTES = 200;
const MEMBERS_PER_TOMBSTONE_BATCH = 100;

/** Sends the response once all changes so far are replicated, so that no member acts on what a failover could undo. */
export function respondWhenSaved(scope: Scope, response: HeldResponse): void {
  const { context, group } = scope;
  if (!group.isCurrent || group.unsaved.isEmpty) return void context.effects.push(response.effect);
  group.unsaved.hold(response);
  save(scope);
}

/** Appends the next batch of changes, unless one is in flight. */
export function save({ context, group, now }: Scope): void {
  const { unsaved } = group;
  const hasNextBatch = !unsaved.isEmpty && unsaved.appending === undefined;
  if (!group.isCurrent || !hasNextBatch) return;
  const records: StoredRecord[] = [];
  let bytes = 0;
  unsaved.beginAppend(({ kind, memberId }) => {
    if (bytes >= (unsaved.isOneByOne ? 1 : BATCH_BYTES)) return false;
    if (kind === "group") return true;
    const record = memberRecord(group, kind, memberId);
    records.push(record);
    bytes += sizeOf(record);
    return true;
  });
  if (group.members.size > 0) group.activeWallMs = now.wallMs;
  records.push({ kind: "group", groupId: group.id, value: storedGroup(group) });
  context.append(group.home.partition, records, context.newToken(), { kind: "consumer group", group });
}

/**
 * To other coordinators the group is empty since the time in its record, and they expire its offsets from then on. So
 * the record of a group with members is rewritten before that time is old. This also retries a failed append.
 */
export function keepRecordFresh(scope: Scope): void {
  const { context, group, now } = scope;
  if (group.members.size > 0 && now.wallMs - group.activeWallMs > context.rules.offsetsRetentionMs / 100)
    group.unsaved.add("group");
  save(scope);
}

export function storedGroup({ epoch, assignmentEpoch, incarnation, activeWallMs }: ConsumerGroup): StoredGroup {
  return {
    protocolType: "consumer",
    generation: epoch,
    protocolName: null,
    leaderId: null,
    stateWallMs: activeWallMs,
    members: [],
    consumer: { incarnation, assignmentEpoch },
  };
}

export function memberRecord(
  { id: groupId, members, incarnation }: ConsumerGroup,
  kind: MemberRecord["kind"],
  memberId: string,
): MemberRecord {
  const member = members.get(memberId);
  if (member === undefined) return { kind, groupId, memberId, value: null };
  if (kind === "subscription") {
    const { names, pattern } = member.subscription;
    return { kind, groupId, memberId, value: { ...member.details, incarnation, topicNames: [...names], pattern } };
  }
  const { epoch, previousEpoch } = member;
  const [assigned, revoking] = [storedPartitions(member.assigned), storedPartitions(member.revoking)];
  return { kind, groupId, memberId, value: { incarnation, epoch, previousEpoch, assigned, revoking } };
}

function storedPartitions(holdings: Holdings): StoredPartitions[] {
  const stored: StoredPartitions[] = [];
  for (const [topic, held] of holdings) {
    const byEpoch = new Map<number, number[]>();
    for (const [partition, epoch] of held) append(byEpoch, epoch, partition);
    for (const [epoch, partitions] of byEpoch) stored.push({ topic, epoch, partitions });
  }
  return stored;
}

/** An estimate. */
function sizeOf(record: MemberRecord): number {
  let bytes = RECORD_BYTES + record.groupId.length + record.memberId.length;
  if (record.value === null) return bytes;
  if (record.kind === "assignment") {
    for (const { topic, partitions } of [...record.value.assigned, ...record.value.revoking])
      bytes += topic.length + 4 * partitions.length;
  } else {
    for (const name of record.value.topicNames) bytes += name.length + 1;
    for (const { metadata } of record.value.classic?.protocols ?? []) bytes += metadata.length;
  }
  return bytes;
}

/**
 * Deletes the member records of a group that is no longer a consumer group, and stores `value` as the group's record.
 * Nothing waits for it: records that remain belong to a past incarnation, and the next load deletes them.
 */
export function deleteMemberRecords(
  context: GroupContext,
  { id: groupId, home }: GroupIdentity,
  memberIds: readonly string[],
  value: StoredGroup | null,
): void {
  for (let at = 0; at === 0 || at < memberIds.length; at += MEMBERS_PER_TOMBSTONE_BATCH) {
    const records = memberIds.slice(at, at + MEMBERS_PER_TOMBSTONE_BATCH).flatMap((memberId): StoredRecord[] => [
      { kind: "subscription", groupId, memberId, value: null },
      { kind: "assignment", groupId, memberId, value: null },
    ]);
    records.push({ kind: "group", groupId, value });
    context.effects.push({ kind: "append", partition: home.partition, records, acks: "none", token: 0 });
  }
}

/** Installs a consumer group in its partition, and starts its members' sessions. */
export function restoreConsumerGroup(
  context: GroupContext,
  identity: GroupIdentity,
  loaded: LoadedGroup,
  now: Now,
): ConsumerGroup {
  const { group: stored, members = new Map<string, LoadedMember>() } = loaded;
  assert(stored?.consumer !== undefined, "the record of a consumer group has its suffix");
  const { incarnation, assignmentEpoch } = stored.consumer;
  const group = new ConsumerGroup(identity, incarnation, stored.generation, stored.stateWallMs ?? now.wallMs);
  group.assignmentEpoch = assignmentEpoch;
  group.areTargetsAssumed = true;
  group.home.groups.set(group.id, group);
  const scope = { context, group, now };
  const outdated = [...members].filter(([memberId, member]) => !restoreMember(scope, memberId, member));
  group.unsaved.beginAppend(() => true);
  group.unsaved.appendSucceeded();
  for (const [memberId] of outdated) group.markBothRecords(memberId);
  // The end of the log may not be replicated yet. It is once this append is, which the first response waits for.
  group.unsaved.add("group");
  if (outdated.length > 0) save(scope);
  return group;
}

/**
 * Returns false if the member's records must be rewritten. A change of several batches can be cut short, which may leave
 * a partition or an instance id with two members. No response was sent for it, so either of them may keep it.
 */
function restoreMember(scope: Scope, memberId: string, { subscription, assignment }: LoadedMember): boolean {
  const { group } = scope;
  if (subscription?.incarnation !== group.incarnation) return false;
  const { incarnation, topicNames, pattern, ...details } = subscription;
  if (group.staticMember(details.instanceId) !== undefined) return false;
  const member = group.add(memberId, details, topicNames, pattern);
  restartSession(scope, member);
  if (assignment?.incarnation !== incarnation) return false;
  member.epoch = assignment.epoch;
  member.previousEpoch = assignment.previousEpoch;
  let isWhole = true;
  for (const part of ["assigned", "revoking"] as const)
    for (const { topic, epoch, partitions } of assignment[part])
      for (const partition of partitions) if (!group.acquire(member[part], topic, partition, epoch)) isWhole = false;
  member.target = assignmentOf(member.assigned);
  if (member.revoking.size > 0) awaitRevocation(scope, member);
  return isWhole;
}
