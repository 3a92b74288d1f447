import { assertNever } from "../../../../lib/assert.ts";
import { ErrorCode, errorName } from "../../../protocol/error-codes.ts";
import { withPackedBatches } from "../../../protocol/packed-share-state.ts";
import type { SharePartitionKey, ShareState, ShareStateWrite } from "../../../protocol/share-state.ts";
import { fits } from "../../record-codec.ts";
import { shareAppendError } from "../append-errors.ts";
import { NO_PARTITIONS, type Assignment } from "../consumer/assignment.ts";
import { MemberEpoch, type GroupRefusal } from "../consumer/types.ts";
import type { GroupContext, ShareAppend, StateChange } from "../context.ts";
import { newIdentity } from "../group-base.ts";
import type { OffsetEntry } from "../group-offsets.ts";
import type { GroupsPartition } from "../group.ts";
import type { CommittedOffset, Now } from "../types.ts";
import { applyHeartbeat, invalidShareField, removeShareMember } from "./members.ts";
import { shareStateOf, stateValue } from "./records.ts";
import { setSessionDeadline, type ShareScope } from "./scope.ts";
import { ShareGroup, type ShareMember } from "./share-group.ts";
import { appendChanges, checkWrite, freshState, positionsOf, settleChange, storedState } from "./states.ts";
import { onShareGroupSaved, saveShareGroup, shareGroupRecord } from "./storage.ts";
import type { OffsetsChange, ShareMemberDetails, SharePosition, StartOffset, WaitingHeartbeat } from "./types.ts";

export interface ShareGroupDescription {
  readonly state: ShareGroup["state"];
  readonly epoch: number;
  readonly assignmentEpoch: number;
  readonly members: readonly {
    readonly details: ShareMemberDetails;
    readonly epoch: number;
    readonly topicNames: readonly string[];
    readonly assignment: Assignment;
  }[];
}

interface FoundState {
  readonly group: ShareGroup;
  readonly entry: OffsetEntry;
  readonly value: CommittedOffset;
}

/** The inputs of `GroupCore` for share groups. A change of state is answered by a "committed" effect with one code. */
export class ShareCore {
  readonly #context: GroupContext;
  readonly #homeOf: (groupId: string) => GroupsPartition | ErrorCode;

  constructor(context: GroupContext, homeOf: (groupId: string) => GroupsPartition | ErrorCode) {
    this.#context = context;
    this.#homeOf = homeOf;
  }

  heartbeat(heartbeat: WaitingHeartbeat, now: Now): void {
    const context = this.#context;
    const { request, ticket } = heartbeat;
    const refuse = (result: GroupRefusal): void => void context.effects.push({ kind: "heartbeat", ticket, result });
    const message = invalidShareField(request);
    if (message !== undefined) return refuse({ error: ErrorCode.INVALID_REQUEST, message });
    const group = this.#group(request.groupId, request.memberEpoch === MemberEpoch.join ? "create" : "refuse");
    if ("error" in group) return refuse(group);
    const scope = { context, group, now };
    const refusal = applyHeartbeat(scope, request);
    if (refusal !== undefined) return refuse(refusal);
    group.waiting.push(heartbeat);
    saveShareGroup(scope);
    context.recount(group);
  }

  describe(groupId: string): ShareGroupDescription | GroupRefusal {
    const group = this.#group(groupId, "refuse");
    if ("error" in group) return group;
    const members = Array.from(group.members.values(), ({ details, epoch, cohort, assignment }) => ({
      details,
      epoch,
      topicNames: cohort.topicNames ?? [],
      assignment: assignment ?? NO_PARTITIONS,
    }));
    return { state: group.state, epoch: group.epoch, assignmentEpoch: group.assignmentEpoch, members };
  }

  /** Grouped by topic. */
  positions(groupId: string): SharePosition[] | GroupRefusal {
    const group = this.#group(groupId, "refuse");
    if ("error" in group) return group;
    return positionsOf(this.#context, group);
  }

  read(key: SharePartitionKey): ShareState | ErrorCode {
    const found = this.#state(key);
    return typeof found === "number" ? found : withPackedBatches(shareStateOf(found.value));
  }

  write(key: SharePartitionKey, write: ShareStateWrite, isLeaderConfirmed: boolean, ticket: number, now: Now): void {
    const found = this.#state(key);
    if (typeof found === "number") return this.#respond(ticket, found);
    const unpacked = { ...write, stateBatches: [...write.stateBatches] };
    const error = checkWrite(found, unpacked, isLeaderConfirmed);
    if (error !== ErrorCode.NONE) return this.#respond(ticket, error);
    const { group, entry } = found;
    const identity = this.#context.shares.identityOf(entry.topic);
    const value = stateValue({ ...unpacked, stateEpoch: write.nextStateEpoch }, identity, now.wallMs);
    appendChanges(this.#context, { kind: "share", cause: "write", group, changes: [{ entry, value }], ticket });
  }

  /** A reset creates the group if necessary. */
  changeOffsets(groupId: string, change: OffsetsChange, ticket: number, now: Now): void {
    const context = this.#context;
    if (!fits(groupId)) return this.#respond(ticket, ErrorCode.INVALID_GROUP_ID);
    // A state without its topic's identity could pass to a later topic of that name.
    const isIdentified = ({ topic }: StartOffset): boolean => typeof context.consumers.topics.find(topic) === "object";
    if (change.kind === "reset" && !change.partitions.every(isIdentified))
      return this.#respond(ticket, ErrorCode.COORDINATOR_NOT_AVAILABLE);
    // A request with only a mistyped topic must not take the group's name.
    const isEmptyReset = change.kind === "reset" && change.partitions.length === 0;
    if (isEmptyReset && this.#isFreeName(groupId)) return this.#respond(ticket, ErrorCode.NONE);
    const group = this.#group(groupId, change.kind === "reset" ? "create" : "refuse");
    if ("error" in group) return this.#respond(ticket, group.error);
    if (group.hasMembers) return this.#respond(ticket, ErrorCode.NON_EMPTY_GROUP);
    if (group.isChangingOffsets) return this.#respond(ticket, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS);
    group.isChangingOffsets = true;
    const scope = { context, group, now };
    const changes = stateChanges(scope, change);
    appendChanges(context, { kind: "share", cause: "operator", group, changes, ticket }, shareGroupRecord(scope));
    context.recount(group);
  }

  /** `logError` is the outcome of the append. */
  onStored(append: ShareAppend, logError: ErrorCode, baseOffset: number, now: Now): void {
    const context = this.#context;
    const { group, changes } = append;
    const error = group.isCurrent ? shareAppendError(logError) : ErrorCode.NOT_COORDINATOR;
    // A leader repeats its write for as long as it fails, and logs that itself.
    if (logError !== ErrorCode.NONE && append.cause !== "write") {
      const fields = { group: group.id, partition: group.home.partition, error: errorName(logError) };
      context.log("warn", "Failed to store share group", fields);
    }
    const appendedOffset = error === ErrorCode.NONE ? baseOffset : undefined;
    const remaining = changes.filter((change) => settleChange(group, change, appendedOffset));
    switch (append.cause) {
      case "write":
        return this.#respond(append.ticket, remaining.length > 0 ? error : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
      case "operator":
        group.statesVersion++;
        group.isChangingOffsets = false;
        return this.#respond(append.ticket, error);
      case "save":
        if (changes.length > 0) group.statesVersion++;
        return onShareGroupSaved({ context, group, now }, append.heartbeats, error);
      default:
        return assertNever(append);
    }
  }

  onSessionDeadline(group: ShareGroup, member: ShareMember, now: Now): void {
    const scope = { context: this.#context, group, now };
    if (member.expiresAtMs > now.ms) return setSessionDeadline(scope, member);
    const fields = { group: group.id, member: member.details.memberId, reason: "its session timed out" };
    this.#context.log("info", "Removed failed group member", fields);
    removeShareMember(scope, member);
    saveShareGroup(scope);
  }

  #respond(ticket: number, error: ErrorCode): void {
    this.#context.effects.push({ kind: "committed", ticket, errors: [error] });
  }

  #isFreeName(groupId: string): boolean {
    const home = this.#homeOf(groupId);
    return typeof home === "object" && !home.groups.has(groupId);
  }

  #group(groupId: string, ifMissing: "create" | "refuse"): ShareGroup | GroupRefusal {
    const home = this.#homeOf(groupId);
    if (typeof home === "number") return { error: home, message: null };
    const known = home.groups.get(groupId);
    if (known?.kind === "share") return known;
    const error = ErrorCode.GROUP_ID_NOT_FOUND;
    if (known !== undefined) return { error, message: `Group ${groupId} is not a share group.` };
    if (ifMissing === "refuse") return { error, message: `Group ${groupId} not found.` };
    const group = new ShareGroup(newIdentity(groupId, home));
    home.groups.set(groupId, group);
    return group;
  }

  #state({ groupId, topicId, partition }: SharePartitionKey): FoundState | ErrorCode {
    const group = this.#group(groupId, "refuse");
    if ("error" in group) return group.error;
    const topic = this.#context.shares.topicNameOf(topicId);
    // This broker may only be behind, so the error must not say that the state is gone.
    if (topic === undefined) return ErrorCode.UNKNOWN_TOPIC_ID;
    const entry = group.offsets.find(topic, partition);
    const value = storedState(this.#context, entry);
    if (entry === undefined || value === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
    return { group, entry, value };
  }
}

function stateChanges(scope: ShareScope, change: OffsetsChange): StateChange[] {
  if (change.kind === "reset") return change.partitions.map((one) => freshState(scope, one));
  const entries = change.partitions.flatMap(({ topic, partition }) => scope.group.offsets.find(topic, partition) ?? []);
  return entries.map((entry) => ({ entry, value: null }));
}
