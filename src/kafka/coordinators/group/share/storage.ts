import { must } from "../../../../lib/assert.ts";
import { unshiftAll } from "../../../../lib/collections/lists.ts";
import { ErrorCode } from "../../../protocol/error-codes.ts";
import { deleteMemberRecords } from "../consumer/storage.ts";
import type { GroupContext, StateChange } from "../context.ts";
import type { GroupIdentity } from "../group-base.ts";
import type { LoadedGroup, Now, StoredRecord } from "../types.ts";
import { heartbeatResponse } from "./members.ts";
import { partitionsToInitialize } from "./partitions.ts";
import { FIRST_GROUP_EPOCH, shareGroupValue } from "./records.ts";
import { restartShareSession, type ShareScope } from "./scope.ts";
import { ShareGroup, ShareMember } from "./share-group.ts";
import { appendChanges, freshState } from "./states.ts";
import type { StoredCohort, WaitingHeartbeat } from "./types.ts";

/**
 * Saves a group's members and the first states of its partitions, one append at a time, and restores the group from the
 * log. A heartbeat gets its response when what it changed is replicated.
 */

const APPEND_BYTES_MIN = 256;

/** Starts the next save. If there is nothing to save, it responds to the waiting heartbeats. */
export function saveShareGroup(scope: ShareScope): void {
  const { context, group } = scope;
  if (group.isSaving) return;
  let heartbeats = group.waiting.splice(0);
  const changes = firstStates(scope, heartbeats);
  if (changes.length === 0 && !group.hasUnsavedChanges) {
    respond(scope, heartbeats);
    heartbeats = [];
  }
  // A response may have raised the epoch.
  if (changes.length === 0 && !group.hasUnsavedChanges) return;
  group.isSaving = true;
  group.hasUnsavedChanges = false;
  appendChanges(context, { kind: "share", cause: "save", group, changes, heartbeats }, shareGroupRecord(scope));
}

/** After a failure, the group's next heartbeat or the periodic check saves it again. */
export function onShareGroupSaved(scope: ShareScope, heartbeats: readonly WaitingHeartbeat[], error: ErrorCode): void {
  const { context, group } = scope;
  group.isSaving = false;
  if (error === ErrorCode.NONE) {
    respond(scope, heartbeats);
    return saveShareGroup(scope);
  }
  group.hasUnsavedChanges = true;
  unshiftAll(group.waiting, heartbeats);
  const isTooLarge = error === ErrorCode.MESSAGE_TOO_LARGE;
  if (isTooLarge && group.appendBytes > APPEND_BYTES_MIN) {
    group.appendBytes /= 4;
    return saveShareGroup(scope);
  }
  const result = isTooLarge
    ? { error: ErrorCode.UNKNOWN_SERVER_ERROR, message: "The group exceeds max.message.bytes of __consumer_offsets." }
    : { error, message: null };
  for (const { ticket } of group.waiting.splice(0)) context.effects.push({ kind: "heartbeat", ticket, result });
}

function respond(scope: ShareScope, heartbeats: readonly WaitingHeartbeat[]): void {
  for (const { request, ticket } of heartbeats) {
    const result = heartbeatResponse(scope, request);
    scope.context.effects.push({ kind: "heartbeat", ticket, result });
  }
}

/** One save initializes partitions for one heartbeat. Members that still lack some are asked to come back soon. */
function firstStates(scope: ShareScope, heartbeats: readonly WaitingHeartbeat[]): StateChange[] {
  for (const heartbeat of heartbeats) {
    const member = scope.group.members.get(heartbeat.request.memberId);
    const wanted = member === undefined ? [] : partitionsToInitialize(scope, member.cohort);
    if (wanted.length > 0 && heartbeat.admitsPartitions(wanted)) return wanted.map((one) => freshState(scope, one));
  }
  return [];
}

export function shareGroupRecord({ group, now }: ShareScope): StoredRecord {
  return { kind: "group", groupId: group.id, value: shareGroupValue(group.epoch, storedCohorts(group), now.wallMs) };
}

/** Of a cohort that does not fit, only the member ids are stored. Those members rejoin after a failover. */
function storedCohorts(group: ShareGroup): StoredCohort[] {
  let bytesLeft = group.appendBytes;
  return Array.from(group.cohorts.values(), (cohort) => {
    const members = Array.from(cohort.members, ({ details }) => details);
    let bytes = cohort.key.length;
    for (const { rackId, clientId, clientHost } of members)
      bytes += (rackId?.length ?? 0) + clientId.length + clientHost.length;
    if (bytes > bytesLeft) {
      const ids = members.map(({ memberId }) => ({ memberId, rackId: null, clientId: "", clientHost: "" }));
      return { topicNames: null, members: ids };
    }
    bytesLeft -= bytes;
    return { topicNames: cohort.topicNames, members };
  });
}

/**
 * Installs a share group in its partition, and starts its members' sessions. With members it counts as unsaved, because the
 * end of the log may not be replicated yet. It is after the next save, which the first heartbeat waits for.
 */
export function restoreShareGroup(
  context: GroupContext,
  identity: GroupIdentity,
  loaded: LoadedGroup,
  now: Now,
): ShareGroup {
  const stored = must(loaded.group, "the record of a share group");
  const group = new ShareGroup(identity);
  group.epoch = group.assignmentEpoch = Math.max(stored.generation, FIRST_GROUP_EPOCH);
  group.home.groups.set(group.id, group);
  for (const { topicNames, members } of stored.shareMembers ?? []) {
    const cohort = group.cohortFor(topicNames);
    for (const details of members) {
      const member = new ShareMember(details, cohort);
      member.epoch = group.epoch;
      member.isRestored = true;
      group.add(member);
      restartShareSession({ context, group, now }, member);
    }
  }
  group.hasUnsavedChanges = group.hasMembers;
  // These records are from a consumer group of the same name. Kafka 4 could not load them beside a share group.
  const leftBehind = [...(loaded.members?.keys() ?? [])];
  if (leftBehind.length > 0) deleteMemberRecords(context, group, leftBehind, stored);
  return group;
}
