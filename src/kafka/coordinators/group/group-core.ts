import { assert, assertNever } from "../../../lib/assert.ts";
import type { Steps } from "../../../lib/async/steps.ts";
import { errorName, ErrorCode } from "../../protocol/error-codes.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { partitionForKey } from "../../protocol/internal-topics.ts";
import { Sweeps } from "../sweeps.ts";
import { groupAppendError } from "./append-errors.ts";
import { ClassicGroup } from "./classic-group.ts";
import { classicHeartbeat, classicJoin, classicLeave, classicSync } from "./consumer/classic-members.ts";
import { consumerHeartbeat, notAConsumerGroup } from "./consumer/heartbeat.ts";
import { checkConsumerFetch } from "./consumer/offset-checks.ts";
import { fence, onChangesStored, onConsumerSessionDeadline } from "./consumer/removal.ts";
import { keepRecordFresh } from "./consumer/storage.ts";
import type {
  ConsumerEnvironment,
  ConsumerGroupDescription,
  ConsumerHeartbeat,
  GroupRefusal,
} from "./consumer/types.ts";
import { heartbeatProblem } from "./consumer/validate.ts";
import { GroupContext, joinError, syncError, type GroupRules, type PendingAppend } from "./context.ts";
import { newIdentity } from "./group-base.ts";
import { restoreGroup } from "./group-restore.ts";
import type { Group, GroupsPartition } from "./group.ts";
import { GroupHistories } from "./history/histories.ts";
import { rejoinTimeoutOf } from "./history/occurrences.ts";
import { joinGroup } from "./join.ts";
import { heartbeat, leaveGroup } from "./membership.ts";
import type { MissedDeletion } from "./missed-deletions.ts";
import { commitOffsets, fetchOffsets, onCommitStored, rejectCommit } from "./offset-commits.ts";
import { deleteGroup, deleteOffsets, expireOffsets, Removal, removeMissed, TopicDeletions } from "./offset-removal.ts";
import { onJoinDeadline, onSessionDeadline, onSyncDeadline, removePending } from "./rebalance.ts";
import { ShareCore } from "./share/share-core.ts";
import { saveShareGroup } from "./share/storage.ts";
import { onReplacementStored } from "./static-member.ts";
import { onAssignmentsStored, syncGroup } from "./sync.ts";
import type {
  CommitRequest,
  FetchedOffset,
  GroupEffect,
  JoinRequest,
  LeavingMember,
  LoadedGroup,
  MemberRef,
  Now,
  StoredMember,
  SyncRequest,
} from "./types.ts";

export type { GroupRules } from "./context.ts";

/** After a load, the sessions of all members that are gone end in the same moment. */
const DEADLINES_AT_ONCE = 200;

/** The offsets topic partition that stores a group. Its leader is the group's coordinator. */
export function groupPartition(groupId: string, count: number): number {
  return partitionForKey(groupId, count);
}

export interface ListedGroup {
  readonly groupId: string;
  readonly protocolType: string;
  readonly state: string;
  readonly type: Group["kind"];
}

export interface GroupDescription {
  readonly error: ErrorCode;
  /** "Dead" if there is no classic group with the id, "" if `error` is set. */
  readonly state: string;
  readonly protocolType: string;
  /** Set only while the group is stable, as are the members' metadata and assignments. */
  readonly protocolName: string;
  readonly members: readonly StoredMember[];
}

/**
 * The group coordinator's state machine for the `__consumer_offsets` partitions that this broker leads. It does no I/O
 * and reads no clock: each input changes the state in place and adds to `effects`, which the driver applies in order
 * and clears. A ticket identifies a waiting request and is settled exactly once. A token identifies an append, whose
 * outcome the driver reports once. Source: core/src/main/scala/kafka/coordinator/group at 3.8.0; docs/internals/groups.md
 * lists the differences.
 */
export class GroupCore {
  readonly shares: ShareCore;
  readonly #context: GroupContext;
  readonly #partitionCount: number;
  readonly #sweeps = new Sweeps();
  readonly #deletions: TopicDeletions;
  /** The partitions whose check for expired offsets is not over. */
  readonly #expiring = new Set<GroupsPartition>();
  readonly #partitions = new Map<number, GroupsPartition>();

  constructor(options: {
    rules: GroupRules;
    consumers: ConsumerEnvironment;
    partitionCount: number;
    histories?: GroupHistories;
  }) {
    this.#context = new GroupContext(options.rules, options.consumers, options.histories ?? new GroupHistories());
    this.shares = new ShareCore(this.#context, (groupId) => this.#partitionOrError(groupId, "named"));
    this.#deletions = new TopicDeletions(this.#context);
    this.#partitionCount = options.partitionCount;
  }

  /** In order; emptied by the driver. */
  get effects(): GroupEffect[] {
    return this.#context.effects;
  }

  /** Estimates of the memory in use. */
  get usage(): Readonly<GroupContext["usage"]> {
    return this.#context.usage;
  }

  /** The group if it exists, or the error that a request for it would get. */
  find(groupId: string): Group | ErrorCode | undefined {
    const home = this.#partitionOrError(groupId, "any");
    return typeof home === "number" ? home : home.groups.get(groupId);
  }

  /** This broker became the partition's leader in `epoch` and is loading it. */
  loading(partition: number, epoch: number): void {
    assert(this.#partitions.get(partition)?.state !== "owned", `partition ${partition} is loaded already`);
    this.#partitions.set(partition, {
      partition,
      state: "loading",
      epoch,
      loadedAtMs: Infinity,
      hadGroups: false,
      groups: new Map(),
      inTransaction: new Set(),
      lastDeletion: this.#deletions.last,
    });
  }

  /** This broker stays the leader in a new epoch. `loaded` ignores the old epoch from now on. */
  newEpoch(partition: number, epoch: number): void {
    const home = this.#partitions.get(partition);
    if (home !== undefined) home.epoch = epoch;
  }

  /** Installs the groups read from the partition. Ignored unless `epoch` is the current one. */
  loaded(partition: number, epoch: number, groups: readonly LoadedGroup[], now: Now): void {
    const home = this.#partitions.get(partition);
    if (home?.state !== "loading" || home.epoch !== epoch) return;
    home.state = "owned";
    home.loadedAtMs = now.ms;
    home.hadGroups = groups.length > 0;
    let members = 0;
    for (const loaded of groups) {
      const group = restoreGroup(this.#context, home, loaded, now);
      if (loaded.group === undefined) this.#dropIfUnused(group);
      this.#context.recount(group);
      if (group.offsets.transactional.size > 0) home.inTransaction.add(group);
      members += group.members.size;
    }
    this.#context.log("info", "Loaded groups", { partition, epoch, groups: home.groups.size, members });
    const misplaced = groups.filter(({ groupId }) => groupPartition(groupId, this.#partitionCount) !== partition);
    if (misplaced.length > 0)
      this.#context.log("warn", "Groups are stored in the wrong partition, where their offsets are not found", {
        partition,
        groups: misplaced.length,
        reason: "__consumer_offsets has been given more partitions",
        action: 'Unless you have done so since, stop their consumers and run "odradek groups restore-offsets"',
      });
  }

  /** This broker no longer leads the partition. Waiting requests get NOT_COORDINATOR. */
  unloaded(partition: number, _now: Now): void {
    const home = this.#partitions.get(partition);
    if (home === undefined) return;
    this.#partitions.delete(partition);
    const groups = home.groups.size;
    let waiting = 0;
    for (const group of home.groups.values()) {
      this.#context.count(group, 0, 0);
      this.#context.histories.forget(group.id);
      switch (group.kind) {
        case "classic":
          waiting += this.#unloadClassic(group);
          break;
        case "consumer":
        case "share":
          this.#context.dropGroup(group);
          break;
        default:
          assertNever(group);
      }
    }
    home.groups.clear();
    this.#context.log("info", "Unloaded groups", { partition, epoch: home.epoch, groups, waiting });
  }

  /** Returns the number of members that had a waiting request. */
  #unloadClassic(group: ClassicGroup): number {
    if (!group.hasMembers && group.pendingMembers.size === 0) return 0;
    let waiting = 0;
    for (const member of group.members.values()) {
      if (member.joinTicket !== undefined || member.syncTicket !== undefined) waiting++;
      this.#context.respondToJoin(group, member, joinError(ErrorCode.NOT_COORDINATOR, member.id));
      this.#context.respondToSync(member, syncError(ErrorCode.NOT_COORDINATOR));
    }
    this.#context.dropGroup(group);
    return waiting;
  }

  join(request: JoinRequest, ticket: number, now: Now): void {
    const { rules, effects } = this.#context;
    const { groupId, memberId, sessionTimeoutMs } = request;
    const reject = (error: ErrorCode): void =>
      void effects.push({ kind: "joined", ticket, result: joinError(error, memberId) });
    const home = this.#partitionOrError(groupId, "named");
    if (typeof home === "number") return reject(home);
    if (sessionTimeoutMs < rules.minSessionTimeoutMs || sessionTimeoutMs > rules.maxSessionTimeoutMs)
      return reject(ErrorCode.INVALID_SESSION_TIMEOUT);
    const known = home.groups.get(groupId);
    if (known === undefined && memberId !== "") return reject(ErrorCode.UNKNOWN_MEMBER_ID);
    const group = known ?? newGroup(groupId, home, now);
    switch (group.kind) {
      case "classic":
        joinGroup(this.#context, group, request, ticket, now);
        break;
      case "consumer": {
        const converted = classicJoin({ context: this.#context, group, now }, request, ticket);
        if (converted !== undefined) joinGroup(this.#context, converted, request, ticket, now);
        break;
      }
      case "share":
        return void effects.push({
          kind: "joined",
          ticket,
          result: joinError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, ""),
        });
      default:
        assertNever(group);
    }
    this.#context.recount(group);
    if (known === undefined) this.#dropIfUnused(group);
  }

  sync(request: SyncRequest, ticket: number, now: Now): void {
    const reject = (error: ErrorCode): void =>
      void this.#context.effects.push({ kind: "synced", ticket, result: syncError(error) });
    const home = this.#partitionOrError(request.groupId, "named");
    // Old clients don't handle COORDINATOR_LOAD_IN_PROGRESS here, and the generation they sync for is lost anyway.
    if (typeof home === "number")
      return reject(home === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS ? ErrorCode.REBALANCE_IN_PROGRESS : home);
    const group = home.groups.get(request.groupId);
    if (group === undefined) return reject(ErrorCode.UNKNOWN_MEMBER_ID);
    switch (group.kind) {
      case "classic":
        return syncGroup(this.#context, group, request, ticket, now);
      case "consumer":
        return classicSync({ context: this.#context, group, now }, request, ticket);
      case "share":
        return reject(ErrorCode.UNKNOWN_MEMBER_ID);
      default:
        return assertNever(group);
    }
  }

  heartbeat(request: MemberRef, now: Now): ErrorCode {
    const home = this.#partitionOrError(request.groupId, "named");
    // While loading, a heartbeat succeeds: the session restarts once the group is loaded.
    if (typeof home === "number") return home === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS ? ErrorCode.NONE : home;
    const group = home.groups.get(request.groupId);
    if (group === undefined) return ErrorCode.UNKNOWN_MEMBER_ID;
    switch (group.kind) {
      case "classic":
        return heartbeat(this.#context, group, request, now);
      case "consumer":
        return classicHeartbeat({ context: this.#context, group, now }, request);
      case "share":
        return ErrorCode.UNKNOWN_MEMBER_ID;
      default:
        return assertNever(group);
    }
  }

  consumerHeartbeat(request: ConsumerHeartbeat, ticket: number, now: Now): void {
    const reject = (result: GroupRefusal): void => void this.effects.push({ kind: "heartbeat", ticket, result });
    const problem = heartbeatProblem(request, this.#context.consumers.assignors);
    if (problem !== undefined) return reject(problem);
    const home = this.#partitionOrError(request.groupId, "named");
    if (typeof home === "number") return reject({ error: home, message: null });
    consumerHeartbeat(this.#context, home, request, ticket, now);
    this.#context.recount(home.groups.get(request.groupId));
  }

  /** The pattern that the member will have after this heartbeat, unless the group has a match of this version for it. */
  patternToMatch(
    request: Pick<ConsumerHeartbeat, "groupId" | "memberId" | "pattern">,
    version: string,
  ): string | undefined {
    const home = this.#partitionOrError(request.groupId, "named");
    if (typeof home === "number") return undefined;
    const group = home.groups.get(request.groupId);
    const consumer = group?.kind === "consumer" ? group : undefined;
    const pattern = request.pattern ?? consumer?.members.get(request.memberId)?.subscription.pattern ?? "";
    return pattern === "" || consumer?.subscriptions.matchOf(pattern)?.version === version ? undefined : pattern;
  }

  describeConsumerGroup(groupId: string): ConsumerGroupDescription | GroupRefusal {
    const home = this.#partitionOrError(groupId, "named");
    if (typeof home === "number") return { error: home, message: null };
    const group = home.groups.get(groupId);
    if (group?.kind !== "consumer") return notAConsumerGroup(groupId, group);
    return group.describe(this.#context.consumers.assignors);
  }

  /** Returns one code per member in request order, or none if there is a group-level error. */
  leave(
    groupId: string,
    members: readonly LeavingMember[],
    now: Now,
  ): { readonly error: ErrorCode; readonly members: readonly ErrorCode[] } {
    const home = this.#partitionOrError(groupId, "named");
    if (typeof home === "number") return { error: home, members: [] };
    const errors = members.map((leaving) => {
      // Each member that leaves may convert the group.
      const group = home.groups.get(groupId);
      if (group === undefined) return ErrorCode.UNKNOWN_MEMBER_ID;
      switch (group.kind) {
        case "classic":
          return leaveGroup(this.#context, group, leaving, now);
        case "consumer":
          return classicLeave({ context: this.#context, group, now }, leaving);
        case "share":
          return ErrorCode.UNKNOWN_MEMBER_ID;
        default:
          return assertNever(group);
      }
    });
    this.#context.recount(home.groups.get(groupId));
    return { error: ErrorCode.NONE, members: errors };
  }

  commit(request: CommitRequest, ticket: number, now: Now): void {
    const { groupId, generation } = request;
    const home = this.#partitionOrError(groupId, "any");
    if (typeof home === "number") return rejectCommit(this.#context, request, ticket, home);
    const known = home.groups.get(groupId);
    if (known === undefined && generation >= 0 && request.producer === undefined) {
      const code = request.predatesMemberEpochs === false ? ErrorCode.GROUP_ID_NOT_FOUND : ErrorCode.ILLEGAL_GENERATION;
      return rejectCommit(this.#context, request, ticket, code);
    }
    const group = known ?? newGroup(groupId, home, now);
    commitOffsets(this.#context, group, request, ticket, now);
    this.#context.recount(group);
    // A transactional commit leaves the group unused until `staged`.
    if (known === undefined && this.effects.at(-1)?.kind !== "append") this.#dropIfUnused(group);
  }

  /**
   * Reports that a transactional commit is in the local log, or with undefined that it was refused. Its offsets belong
   * to the transaction even if their replication fails, because the next coordinator may load them.
   */
  staged(token: number, appendedOffset: number | undefined): void {
    const append = this.#context.pendingAppend(token);
    assert(append?.kind === "transactional commit", `append ${token} is not a pending transactional commit`);
    const { group, producerId, offsets } = append;
    if (appendedOffset === undefined) return this.#dropIfUnused(group);
    for (const offset of offsets) group.offsets.stage(producerId, { ...offset, appendedOffset });
    group.home.inTransaction.add(group);
    this.#context.recount(group);
  }

  /** Applies a marker that was just appended to a partition of the offsets topic. A running load reads it itself. */
  endTransaction(partition: number, producerId: number, committed: boolean): void {
    for (const group of this.#partitions.get(partition)?.inTransaction ?? []) {
      const { transactional } = group.offsets;
      if (transactional.has(producerId)) {
        group.offsets.endTransaction(producerId, committed);
        this.#context.recount(group);
        this.#dropIfUnused(group);
      }
      if (transactional.size === 0) group.home.inTransaction.delete(group);
    }
  }

  /** The loaded partition of the offsets topic that stores the group, or the error to respond with. */
  partitionOf(groupId: string): { readonly partition: number } | ErrorCode {
    return this.#partitionOrError(groupId, "any");
  }

  /** Returns offsets in request order, or all committed offsets if `wanted` is null. */
  fetchOffsets(
    groupId: string,
    wanted: readonly { readonly topic: string; readonly partitions: readonly number[] }[] | null,
    requireStable: boolean,
    member?: { readonly memberId: string | null; readonly memberEpoch: number },
  ): { readonly error: ErrorCode; readonly offsets: readonly FetchedOffset[] } {
    const home = this.#partitionOrError(groupId, "any");
    if (typeof home === "number") return { error: home, offsets: [] };
    const group = home.groups.get(groupId);
    if (group?.kind === "share") return { error: ErrorCode.NONE, offsets: fetchOffsets(undefined, wanted, false) };
    const error = member && group ? checkFetch(group, member.memberId, member.memberEpoch) : ErrorCode.NONE;
    return { error, offsets: error === ErrorCode.NONE ? fetchOffsets(group, wanted, requireStable) : [] };
  }

  /**
   * Filters are case-insensitive, and an empty filter matches everything. While a partition is loading, returns the
   * groups loaded so far together with COORDINATOR_LOAD_IN_PROGRESS.
   */
  *list(
    states: readonly string[],
    types: readonly string[],
  ): Steps<{ readonly error: ErrorCode; readonly groups: readonly ListedGroup[] }> {
    let error: ErrorCode = ErrorCode.NONE;
    const groups: ListedGroup[] = [];
    const wanted = new Set(states.map((state) => state.toLowerCase()));
    const wantedTypes = new Set(types.map((type) => type.toLowerCase()));
    for (const home of Array.from(this.#partitions.values())) {
      if (home.state === "loading") error = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS;
      let count = 0;
      for (const group of Array.from(home.groups.values())) {
        if (++count % 100 === 0) yield 25;
        // No request finds a group in the wrong partition, and its own may have it too.
        if (groupPartition(group.id, this.#partitionCount) !== home.partition) continue;
        const type = group.kind;
        if (wantedTypes.size > 0 && !wantedTypes.has(type)) continue;
        const { state } = group;
        if (wanted.size === 0 || wanted.has(state.toLowerCase()))
          groups.push({ groupId: group.id, protocolType: group.protocolType ?? "", state, type });
      }
      // Its groups may be missing from the lists of both coordinators.
      if (this.#partitions.get(home.partition) !== home) error = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS;
    }
    return { error, groups };
  }

  describe(groupId: string): GroupDescription {
    const home = this.#partitionOrError(groupId, "any");
    const nothing = { protocolType: "", protocolName: "", members: [] };
    if (typeof home === "number") return { error: home, state: "", ...nothing };
    const group = home.groups.get(groupId);
    if (group?.kind !== "classic") return { error: ErrorCode.NONE, state: "Dead", ...nothing };
    const { state, protocolType = "", protocolName = "" } = group;
    const members = [...group.members.values()];
    if (state !== "Stable")
      return {
        error: ErrorCode.NONE,
        state,
        protocolType,
        protocolName: "",
        members: members.map((member) => member.described),
      };
    return {
      error: ErrorCode.NONE,
      state,
      protocolType,
      protocolName,
      members: members.map((member) => member.stored(protocolName, member.assignment)),
    };
  }

  /** In the order of `ids`. */
  deleteGroups(ids: readonly string[], _now: Now): readonly ErrorCode[] {
    return ids.map((id) => {
      const home = this.#partitionOrError(id, "any");
      if (typeof home === "number") return home;
      const group = home.groups.get(id);
      return group === undefined ? ErrorCode.GROUP_ID_NOT_FOUND : deleteGroup(this.#context, group);
    });
  }

  /** Returns one code per partition in request order, or none if there is a group-level error. */
  deleteOffsets(
    groupId: string,
    partitions: readonly TopicPartition[],
    _now: Now,
  ): { readonly error: ErrorCode; readonly partitions: readonly ErrorCode[] } {
    const home = this.#partitionOrError(groupId, "named");
    if (typeof home === "number") return { error: home, partitions: [] };
    const group = home.groups.get(groupId);
    if (group === undefined) return { error: ErrorCode.GROUP_ID_NOT_FOUND, partitions: [] };
    return deleteOffsets(this.#context, group, partitions);
  }

  /** Removes all groups' offsets for topic partitions that were deleted. */
  partitionsDeleted(partitions: readonly TopicPartition[], _now: Now): void {
    if (partitions.length === 0) return;
    this.#sweeps.add(this.#deletions.begin([...this.#partitions.values()], partitions));
  }

  /** For a shutdown, after which nobody would know of the deletions in progress. */
  finishSweeps(): void {
    this.#sweeps.advance(Infinity);
  }

  /** Call right after `loaded`. */
  deletionsMissed(partition: number, missed: readonly MissedDeletion[]): void {
    const home = this.#partitions.get(partition);
    const offsets = home === undefined || missed.length === 0 ? 0 : removeMissed(this.#context, home, missed);
    if (offsets > 0) this.#context.log("info", "Removed offsets of deleted partitions", { partition, offsets });
  }

  /** Reports the outcome of an append. `error` is the log's error, which is mapped here to the one clients get. */
  appended(token: number, error: ErrorCode, baseOffset: number, now: Now): void {
    const append = this.#context.takeAppend(token);
    assert(append !== undefined, `append ${token} is not pending`);
    this.#onStored(append, token, error, baseOffset, now);
    this.#context.recount((append.kind === "replacement" ? append.replacement : append).group);
  }

  #onStored(append: PendingAppend, token: number, error: ErrorCode, baseOffset: number, now: Now): void {
    const context = this.#context;
    if (append.kind === "commit" || append.kind === "transactional commit")
      return onCommitStored(context, append, error, baseOffset);
    if (append.kind === "share") return this.shares.onStored(append, error, baseOffset, now);
    if (append.kind === "consumer group") return onChangesStored({ context, group: append.group, now }, error);
    const { group } = append.kind === "replacement" ? append.replacement : append;
    const clientError = groupAppendError(error);
    if (error !== ErrorCode.NONE)
      context.log("warn", "Failed to store group metadata", {
        group: group.id,
        partition: group.home.partition,
        error: errorName(error),
        answer: errorName(clientError),
      });
    switch (append.kind) {
      case "assignments":
        return onAssignmentsStored(context, group, token, append.assignments, clientError, now);
      case "replacement":
        return onReplacementStored(context, append.replacement, clientError, now);
      case "empty group":
        // If the append failed and this broker fails before the next generation, the next coordinator loads the
        // previous generation, whose sessions then time out.
        return;
      default:
        return assertNever(append);
    }
  }

  /**
   * Removes expired offsets and groups in one partition of the offsets topic. Returns the number of offsets that
   * the first slice removed.
   */
  expireOffsets(partition: number, now: Now): number {
    const home = this.#partitions.get(partition);
    if (home?.state !== "owned" || this.#expiring.has(home)) return 0;
    const removal = new Removal();
    this.#expiring.add(home);
    this.#sweeps.add(this.#expireOffsets(home, now, removal));
    return removal.offsets;
  }

  *#expireOffsets(home: GroupsPartition, now: Now, removal: Removal): Steps<void> {
    yield* expireOffsets(this.#context, home, now, removal, (group) => {
      this.#context.histories.expire(group, now);
      if (group.kind === "consumer") keepRecordFresh({ context: this.#context, group, now });
      if (group.kind === "share") saveShareGroup({ context: this.#context, group, now });
    });
    this.#expiring.delete(home);
  }

  get ownedPartitions(): readonly number[] {
    return [...this.#partitions.values()].filter(({ state }) => state === "owned").map(({ partition }) => partition);
  }

  /** When to call `expire` next. It may be early, because extending a session does not move its timer. */
  get nextDeadlineMs(): number | undefined {
    return this.#sweeps.isPending ? -Infinity : this.#context.deadlines.nextMs;
  }

  expire(now: Now): void {
    const context = this.#context;
    this.#sweeps.advance();
    for (let count = 0; count < DEADLINES_AT_ONCE; count++) {
      const event = context.deadlines.take(now.ms);
      if (event === undefined) return;
      switch (event.kind) {
        case "session":
          onSessionDeadline(context, event.group, event.member, now);
          break;
        case "pending member":
          context.log("info", "Removed failed group member", {
            group: event.group.id,
            member: event.memberId,
            reason: "it did not rejoin with its assigned member id",
          });
          removePending(context, event.group, event.memberId, now);
          break;
        case "join":
          onJoinDeadline(context, event.group, now);
          break;
        case "sync":
          onSyncDeadline(context, event.group, now);
          break;
        case "consumer session":
          onConsumerSessionDeadline({ context, group: event.group, now }, event.member);
          break;
        case "share session":
          this.shares.onSessionDeadline(event.group, event.member, now);
          break;
        case "consumer rebalance":
          fence({ context, group: event.group, now }, event.member, event.reason, rejoinTimeoutOf(event.member));
          break;
        default:
          assertNever(event);
      }
      context.recount(event.group);
    }
  }

  /** All loaded groups, for metrics and for checks that compare them with the log. */
  *groups(): Generator<Group, void> {
    for (const home of this.#partitions.values()) yield* home.groups.values();
  }

  /** The groups in one partition of the offsets topic. */
  groupsIn(partition: number): Iterable<Group> {
    return this.#partitions.get(partition)?.groups.values() ?? [];
  }

  /**
   * The first check of every request: returns the loaded partition that stores the group, or the error to respond with.
   * Offset requests may use the group id "", as old clients without a group do. Source:
   * GroupCoordinator.validateGroupStatus.
   */
  #partitionOrError(groupId: string, allowed: "named" | "any"): GroupsPartition | ErrorCode {
    if (groupId === "" && allowed === "named") return ErrorCode.INVALID_GROUP_ID;
    const home = this.#partitions.get(groupPartition(groupId, this.#partitionCount));
    if (home === undefined) return ErrorCode.NOT_COORDINATOR;
    this.#deletions.catchUp(home, groupId);
    return home.state === "loading" ? ErrorCode.COORDINATOR_LOAD_IN_PROGRESS : home;
  }

  /** A rejected request must not leave a new group behind. */
  #dropIfUnused(group: Group): void {
    if (group.isUnused && !group.isStored) this.#context.dropGroup(group);
  }
}

function checkFetch(group: Group, memberId: string | null, memberEpoch: number): ErrorCode {
  switch (group.kind) {
    case "classic":
    case "share":
      return ErrorCode.NONE;
    case "consumer":
      return checkConsumerFetch(group, memberId, memberEpoch);
    default:
      return assertNever(group);
  }
}

function newGroup(groupId: string, home: GroupsPartition, now: Now): Group {
  const group = new ClassicGroup(newIdentity(groupId, home), now.wallMs);
  home.groups.set(groupId, group);
  return group;
}
