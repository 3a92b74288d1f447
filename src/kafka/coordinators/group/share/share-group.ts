import { stringBytes } from "../../../../lib/bytes/heap-bytes.ts";
import { LazyMap } from "../../../../lib/collections/lazy-map.ts";
import type { DeadlineHandle } from "../../deadlines.ts";
import { Bytes } from "../../sizes.ts";
import type { Assignment, TopicKey } from "../consumer/assignment.ts";
import { GroupBase } from "../group-base.ts";
import { FIRST_GROUP_EPOCH } from "./records.ts";
import { SHARE_PROTOCOL_TYPE, type ShareMemberDetails, type WaitingHeartbeat } from "./types.ts";

const APPEND_BYTES = 256 * 1024;

export class ShareMember {
  details: ShareMemberDetails;
  cohort: Cohort;
  epoch = 0;
  previousEpoch = 0;
  /** True from a load until the member's next heartbeat, which tells its epoch. */
  isRestored = false;
  /** Undefined until the assignor has run for this member. */
  target: Assignment | undefined;
  /** What the member was last told. */
  assignment: Assignment | undefined;
  expiresAtMs = 0;
  sessionDeadline: DeadlineHandle | undefined;

  constructor(details: ShareMemberDetails, cohort: Cohort) {
    this.details = details;
    this.cohort = cohort;
  }
}

/** The members that subscribe to the same topics. Each cohort is assigned all partitions of its topics. */
export class Cohort {
  readonly key: string;
  /** Sorted. Null for loaded members whose subscription was not stored. */
  readonly topicNames: readonly string[] | null;
  readonly members = new Set<ShareMember>();
  /** For each topic, how many partitions from 0 on have stored state. */
  assignable: ReadonlyMap<TopicKey, number> = new Map();
  /** The topics that have further partitions. */
  uninitialized: readonly string[] = [];
  /** The version of the topics and the states that those two reflect. Undefined while a topic's id is being looked up. */
  surveyed: string | undefined;
  needsAssignment = true;
  assignedAtMs = -Infinity;
  countedBytes = 0;

  constructor(topicNames: readonly string[] | null) {
    this.topicNames = topicNames && [...new Set(topicNames)].toSorted();
    this.key = JSON.stringify(this.topicNames);
  }

  get bytes(): number {
    let bytes = Bytes.cohort + stringBytes(this.key);
    for (const name of this.topicNames ?? []) bytes += stringBytes(name);
    for (const partitions of this.assignable.values()) bytes += sharedTopicBytes(partitions, this.members.size);
    return bytes;
  }
}

/** A share group's members. The states of its partitions are in `offsets`. */
export class ShareGroup extends GroupBase {
  readonly kind = "share";
  readonly protocolType = SHARE_PROTOCOL_TYPE;
  readonly isStored = true;
  /** A share group stays until it is deleted. */
  readonly isUnused = false;
  readonly members = new LazyMap<string, ShareMember>();
  readonly cohorts = new LazyMap<string, Cohort>();
  epoch = FIRST_GROUP_EPOCH;
  assignmentEpoch = FIRST_GROUP_EPOCH;
  /** Whether the epoch or the members have changed since the last append of the group's record began. */
  hasUnsavedChanges = true;
  isSaving = false;
  /** The heartbeats that arrived during the current save. */
  readonly waiting: WaitingHeartbeat[] = [];
  /** About how much a save may take for the members, and again for new partitions. It shrinks if the log refuses that. */
  appendBytes = APPEND_BYTES;
  /** The newly subscribed topic whose partitions did not all fit in the last save. */
  partlyInitialized: string | undefined;
  /** Whether an operator's change of offsets is being appended. */
  isChangingOffsets = false;
  /** Increases when partitions have been initialized, reset or deleted. */
  statesVersion = 0;
  #memberBytes = 0;

  get state(): "Empty" | "Stable" {
    return this.hasMembers ? "Stable" : "Empty";
  }

  get hasMembers(): boolean {
    return this.members.size > 0;
  }

  get memberBytes(): number {
    return this.#memberBytes;
  }

  staticMemberId(): undefined {
    return undefined;
  }

  raiseEpoch(): void {
    this.epoch++;
    this.hasUnsavedChanges = true;
    if (!this.hasMembers) this.assignmentEpoch = this.epoch;
  }

  /** A new cohort becomes part of the group with its first member. */
  cohortFor(topicNames: readonly string[] | null): Cohort {
    const cohort = new Cohort(topicNames);
    return this.cohorts.get(cohort.key) ?? cohort;
  }

  add(member: ShareMember): void {
    const { cohort, details } = member;
    this.members.set(details.memberId, member);
    this.cohorts.set(cohort.key, cohort);
    cohort.members.add(member);
    if (cohort.members.size === 1) this.recount(cohort);
    cohort.needsAssignment = true;
    this.#memberBytes += shareMemberBytes(details);
  }

  remove(member: ShareMember): void {
    const { cohort, details } = member;
    this.members.delete(details.memberId);
    cohort.members.delete(member);
    cohort.needsAssignment = true;
    this.#memberBytes -= shareMemberBytes(details);
    if (cohort.members.size > 0) return;
    this.cohorts.delete(cohort.key);
    this.#memberBytes -= cohort.countedBytes;
  }

  setDetails(member: ShareMember, details: ShareMemberDetails): void {
    this.#memberBytes += shareMemberBytes(details) - shareMemberBytes(member.details);
    member.details = details;
    this.hasUnsavedChanges = true;
  }

  /** Brings `memberBytes` up to date with a cohort that is new or newly assigned. */
  recount(cohort: Cohort): void {
    const { bytes } = cohort;
    this.#memberBytes += bytes - cohort.countedBytes;
    cohort.countedBytes = bytes;
  }
}

export function shareMemberBytes({ memberId, rackId, clientId, clientHost }: ShareMemberDetails): number {
  return (
    Bytes.shareMember + stringBytes(memberId) + stringBytes(rackId) + stringBytes(clientId) + stringBytes(clientHost)
  );
}

/** What one topic adds to a cohort's assignments. */
export function sharedTopicBytes(partitions: number, members: number): number {
  return Math.min(partitions, members) * Bytes.subscribedTopic + partitions * Bytes.sharedPartition;
}
