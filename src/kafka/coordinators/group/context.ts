import type { LogFields } from "../../../host/log.ts";
import { assert, assertNever } from "../../../lib/assert.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { Deadlines } from "../deadlines.ts";
import type { ClassicGroup } from "./classic-group.ts";
import type { ConsumerGroup } from "./consumer/consumer-group.ts";
import type { ConsumerMember } from "./consumer/member.ts";
import type { ConsumerEnvironment } from "./consumer/types.ts";
import type { GroupBase } from "./group-base.ts";
import type { Group } from "./group.ts";
import type { OffsetEntry, StagedOffset } from "./group-offsets.ts";
import type { GroupHistories } from "./history/histories.ts";
import { noBytes, type Member } from "./member.ts";
import type { ShareGroup, ShareMember } from "./share/share-group.ts";
import type { ShareEnvironment, WaitingHeartbeat } from "./share/types.ts";
import type {
  CommittedOffset,
  GroupEffect,
  GroupProtocol,
  JoinResult,
  Now,
  OffsetProducer,
  StoredRecord,
  SyncResult,
} from "./types.ts";

/** The broker config that the coordinator enforces. Source: GroupConfig and OffsetConfig. */
export interface GroupRules {
  readonly minSessionTimeoutMs: number;
  readonly maxSessionTimeoutMs: number;
  readonly initialRebalanceDelayMs: number;
  readonly maxSize: number;
  /** In UTF-16 code units, as Java measures a string, although the key is named offset.metadata.max.bytes. */
  readonly offsetMetadataCharsMax: number;
  readonly offsetsRetentionMs: number;
}

/** What a deadline is for. */
export type DeadlineEvent =
  | { readonly kind: "session"; readonly group: ClassicGroup; readonly member: Member }
  | { readonly kind: "pending member"; readonly group: ClassicGroup; readonly memberId: string }
  | { readonly kind: "join"; readonly group: ClassicGroup }
  | { readonly kind: "sync"; readonly group: ClassicGroup }
  | { readonly kind: "share session"; readonly group: ShareGroup; readonly member: ShareMember }
  | { readonly kind: "consumer session"; readonly group: ConsumerGroup; readonly member: ConsumerMember }
  | {
      readonly kind: "consumer rebalance";
      readonly group: ConsumerGroup;
      readonly member: ConsumerMember;
      readonly reason: string;
    };

/** A static member that has a new member id, and the values to restore if storing the new id fails. */
export interface Replacement {
  readonly group: ClassicGroup;
  readonly member: Member;
  readonly ticket: number;
  readonly supportsSkipping: boolean;
  readonly before: {
    readonly memberId: string;
    readonly leaderId: string | undefined;
    readonly protocols: readonly GroupProtocol[];
    readonly rebalanceTimeoutMs: number;
    readonly sessionTimeoutMs: number;
  };
}

/** The next state of a share partition, or null to delete it. */
export interface StateChange {
  readonly entry: OffsetEntry;
  readonly value: CommittedOffset | null;
}

/** A save of a share group's members, a leader's write, or an operator's change of offsets. */
export type ShareAppend = {
  readonly kind: "share";
  readonly group: ShareGroup;
  readonly changes: readonly StateChange[];
} & (
  | { readonly cause: "save"; readonly heartbeats: readonly WaitingHeartbeat[] }
  | { readonly cause: "write" | "operator"; readonly ticket: number }
);

/** The purpose of an append, kept until its outcome is known. */
export type PendingAppend =
  | ShareAppend
  | { readonly kind: "assignments"; readonly group: ClassicGroup; readonly assignments: ReadonlyMap<string, Buffer> }
  | { readonly kind: "replacement"; readonly replacement: Replacement }
  | { readonly kind: "consumer group"; readonly group: ConsumerGroup }
  | { readonly kind: "empty group"; readonly group: ClassicGroup; readonly generation: number }
  | {
      readonly kind: "commit";
      readonly group: Group;
      readonly ticket: number;
      /** The offset being appended for each entry. */
      readonly values: ReadonlyMap<OffsetEntry, CommittedOffset>;
      /** One per partition of the request: the validation error, or NONE if it waits for the append. */
      readonly errors: ErrorCode[];
    }
  | {
      readonly kind: "transactional commit";
      readonly group: Group;
      readonly ticket: number;
      readonly producerId: number;
      readonly offsets: readonly StagedOffset[];
      readonly errors: ErrorCode[];
    };

/** State shared by the core's modules: the effect queue, the deadlines, the pending appends and the memory in use. */
export class GroupContext {
  readonly rules: GroupRules;
  readonly consumers: ConsumerEnvironment;
  readonly shares: ShareEnvironment;
  readonly histories: GroupHistories;
  readonly effects: GroupEffect[] = [];
  readonly deadlines = new Deadlines<DeadlineEvent>();
  readonly usage = { groupBytes: 0, memberBytes: 0 };
  readonly #appends = new Map<number, PendingAppend>();
  #nextToken = 1;

  constructor(rules: GroupRules, consumers: ConsumerEnvironment, histories: GroupHistories) {
    this.histories = histories;
    this.consumers = consumers;
    this.shares = consumers.shares;
    this.rules = rules;
  }

  log(level: "info" | "warn" | "error", message: string, fields: LogFields): void {
    this.effects.push({ kind: "log", level, message, fields });
  }

  /** Tokens are allocated before the append, so that what is being appended can refer to its token. */
  newToken(): number {
    return this.#nextToken++;
  }

  append(
    partition: number,
    records: readonly StoredRecord[],
    token: number,
    purpose: PendingAppend,
    producer?: OffsetProducer,
  ): void {
    this.#appends.set(token, purpose);
    const acks = purpose.kind === "share" ? "all" : "required";
    this.effects.push({ kind: "append", partition, records, acks, token, ...(producer && { producer }) });
  }

  pendingAppend(token: number): PendingAppend | undefined {
    return this.#appends.get(token);
  }

  /** Removes and returns the pending append. The driver reports each token's outcome once. */
  takeAppend(token: number): PendingAppend | undefined {
    const purpose = this.#appends.get(token);
    this.#appends.delete(token);
    return purpose;
  }

  /** Gives the member a full session timeout. Called on its requests and on the responses it waited for. */
  restartSession(group: ClassicGroup, member: Member, now: Now): void {
    this.expireAt(group, member, now.ms + member.sessionTimeoutMs);
  }

  expireAt(group: ClassicGroup, member: Member, atMs: number): void {
    member.expiresAtMs = atMs;
    // An earlier timer can stay: when it fires, it sees the later expiry and is set again.
    if (member.deadline !== undefined && !member.deadline.cancelled && member.deadline.atMs <= atMs) return;
    this.deadlines.cancel(member.deadline);
    member.deadline = atMs === Infinity ? undefined : this.deadlines.set(atMs, { kind: "session", group, member });
  }

  respondToJoin(group: ClassicGroup, member: Member, result: JoinResult): void {
    const ticket = group.endJoin(member);
    if (ticket !== undefined) this.effects.push({ kind: "joined", ticket, result });
  }

  /** Returns false if no SyncGroup was waiting. */
  respondToSync(member: Member, result: SyncResult): boolean {
    const ticket = member.syncTicket;
    if (ticket === undefined) return false;
    member.syncTicket = undefined;
    this.effects.push({ kind: "synced", ticket, result });
    return true;
  }

  /** Removes the member. Its waiting requests get UNKNOWN_MEMBER_ID, so a live client rejoins. */
  dropMember(group: ClassicGroup, member: Member): void {
    this.respondToJoin(group, member, joinError(ErrorCode.UNKNOWN_MEMBER_ID, ""));
    this.respondToSync(member, syncError(ErrorCode.UNKNOWN_MEMBER_ID));
    this.deadlines.cancel(member.deadline);
    group.remove(member.id);
  }

  dropPending(group: ClassicGroup, memberId: string): boolean {
    this.deadlines.cancel(group.pendingMembers.get(memberId));
    return group.removePending(memberId);
  }

  /** Removes the group and cancels its deadlines. The caller has already responded to its classic members. */
  dropGroup(group: Group): void {
    switch (group.kind) {
      case "classic":
        this.endClassicGroup(group);
        break;
      case "consumer":
        this.endConsumerGroup(group, ErrorCode.NOT_COORDINATOR);
        break;
      case "share":
        // Its waiting heartbeats get their responses when the pending save ends.
        for (const member of group.members.values()) this.deadlines.cancel(member.sessionDeadline);
        break;
      default:
        assertNever(group);
    }
    group.home.groups.delete(group.id);
    group.home.inTransaction.delete(group);
    this.histories.forget(group.id);
    this.recount(group);
  }

  /** Completes a conversion. The old group must already have been ended. */
  replaceGroup(old: Group, converted: Group): void {
    assert(old.isCurrent, `group ${old.id} is converted after its removal`);
    assert(converted.offsets === old.offsets, `group ${old.id} loses its offsets in a conversion`);
    const { groups, inTransaction } = old.home;
    groups.set(old.id, converted);
    if (inTransaction.delete(old)) inTransaction.add(converted);
    this.recount(old);
  }

  /** Brings `usage` up to date. Call it after each input that may have changed, converted or removed the group. */
  recount(group: Group | undefined): void {
    if (group === undefined) return;
    const current = group.home.groups.get(group.id);
    if (current !== group) this.count(group, 0, 0);
    if (current !== undefined) this.count(current, current.bytes, current.memberBytes);
  }

  count(group: GroupBase, bytes: number, memberBytes: number): void {
    this.usage.groupBytes += bytes - group.countedBytes;
    this.usage.memberBytes += memberBytes - group.countedMemberBytes;
    group.countedBytes = bytes;
    group.countedMemberBytes = memberBytes;
  }

  /** Stops all that the consumer protocol waits for. Held responses get `error`. */
  endConsumerGroup(group: ConsumerGroup, error: ErrorCode): void {
    for (const member of group.members.values()) this.cancelConsumerDeadlines(member);
    for (const effect of group.unsaved.fail(error)) this.effects.push(effect);
  }

  cancelConsumerDeadlines(member: ConsumerMember): void {
    this.deadlines.cancel(member.sessionDeadline);
    this.deadlines.cancel(member.rebalanceDeadline);
  }

  /** Stops all that the classic protocol waits for. */
  endClassicGroup(group: ClassicGroup): void {
    for (const member of group.members.values()) this.deadlines.cancel(member.deadline);
    for (const deadline of group.pendingMembers.values()) this.deadlines.cancel(deadline);
    this.deadlines.cancel(group.rebalance?.deadline);
    this.deadlines.cancel(group.syncDeadline);
    group.assignmentToken = undefined;
  }
}

export function joinError(error: ErrorCode, memberId: string): JoinResult {
  return {
    error,
    memberId,
    generation: -1,
    protocolType: null,
    protocolName: null,
    leaderId: "",
    skipAssignment: false,
    members: [],
  };
}

export function syncError(error: ErrorCode): SyncResult {
  return { error, protocolType: null, protocolName: null, assignment: noBytes };
}

/**
 * Validates the member that a request names. A static member has one member id at a time, and requests with an earlier
 * id are fenced. Source: GroupCoordinator.validateCurrentMember at 3.8.0.
 */
export function checkMember(
  context: GroupContext,
  group: ClassicGroup,
  memberId: string,
  instanceId: string | null,
  api: string,
): ErrorCode {
  if (instanceId !== null) {
    const current = group.staticMemberId(instanceId);
    if (current === undefined) return ErrorCode.UNKNOWN_MEMBER_ID;
    if (current !== memberId) {
      context.log("info", "Fenced static member", {
        group: group.id,
        instance: instanceId,
        member: memberId,
        current,
        api,
      });
      return ErrorCode.FENCED_INSTANCE_ID;
    }
  }
  return group.members.has(memberId) ? ErrorCode.NONE : ErrorCode.UNKNOWN_MEMBER_ID;
}
