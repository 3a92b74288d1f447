import type { PartitionLog } from "../../log/log.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import { SLICE_ITEMS } from "../../../host/scheduler/pace.ts";
import type { StateClient } from "../../../host/state-holders.ts";
import type { StatePool } from "../../../host/state-limits.ts";
import { assert, assertNever, must } from "../../../lib/assert.ts";
import type { Steps } from "../../../lib/async/steps.ts";
import { TaskGroup } from "../../../lib/async/task-group.ts";
import { randomUuidText } from "../../../lib/bytes/uuid.ts";
import { ErrorCode, errorName } from "../../protocol/error-codes.ts";
import { NEWLY_LOADED_MS } from "../../protocol/group-activity/stalls.ts";
import type { PartitionProgress, PastStall, RebalanceEvent } from "../../protocol/group-activity/types.ts";
import { GROUP_METADATA_TOPIC } from "../../protocol/internal-topics.ts";
import type { SharePartitionKey, ShareStateStore } from "../../protocol/share-state.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { Codec } from "../../records/batch.ts";
import { buildBatch } from "../../records/build.ts";
import { DECOMPRESSED_BYTES_MAX } from "../../records/compression.ts";
import type { Partition } from "../../replication/partition.ts";
import { produceTo, type InSyncMin } from "../../replication/produce.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import { CoreDriver } from "../core-driver.ts";
import { InternalTopic, type InternalTopicListener } from "../internal-topic.ts";
import type { ConsumerEnvironment, ConsumerHeartbeat, ConsumerHeartbeatResult } from "./consumer/types.ts";
import { joinError, syncError } from "./context.ts";
import { GroupCore, type GroupRules } from "./group-core.ts";
import { GroupLimits } from "./group-limits.ts";
import { GroupLoad } from "./group-load.ts";
import { encodeRecord } from "./group-records.ts";
import type { Group } from "./group.ts";
import { GroupHistories } from "./history/histories.ts";
import {
  visitProgress,
  visitUnmoved,
  type OffsetVisitor,
  type ProgressSources,
  type ProgressVisitor,
} from "./history/progress.ts";
import { consumerHeartbeatGrowth, joinGrowth, shareHeartbeatGrowth } from "./member-growth.ts";
import { MissedDeletions } from "./missed-deletions.ts";
import { MovedMembers } from "./moved-members.ts";
import type { ShareCore } from "./share/share-core.ts";
import { localShareStates } from "./share/state-store.ts";
import type { OffsetsChange, ShareHeartbeat } from "./share/types.ts";
import type {
  CommitRequest,
  GroupEffect,
  JoinRequest,
  JoinResult,
  LeavingMember,
  MemberRef,
  Now,
  OffsetProducer,
  StoredRecord,
  SyncRequest,
  SyncResult,
} from "./types.ts";

export interface GroupConfig {
  readonly rules: GroupRules;
  /** offsets.commit.timeout.ms */
  readonly commitTimeoutMs: number;
  /** offsets.commit.required.acks */
  readonly requiredAcks: -1 | 0 | 1;
  /** offsets.topic.compression.codec */
  readonly codec: number;
  /** offsets.load.buffer.size */
  readonly loadBytes: number;
  /** offsets.retention.check.interval.ms */
  readonly retentionCheckMs: number;
}

export interface GroupCoordinatorOptions {
  readonly host: Host;
  readonly statePool: StatePool;
  readonly config: GroupConfig;
  readonly consumers: ConsumerEnvironment;
  readonly inSyncMin: InSyncMin;
  replicas(): Pick<ReplicaManager, "find">;
  /**
   * Looks up the offsets topic's partition count when this broker first leads one of its partitions. Retried if it
   * rejects with an operational error.
   */
  partitionCount(): Promise<number>;
  /** Reads a partition's leader epoch from ZooKeeper, after a sync. */
  currentLeaderEpoch(key: SharePartitionKey): Promise<number | undefined>;
}

/** An offset's record without its names and metadata. */
const OFFSET_RECORD_BYTES_MIN = 41;

/** The histories' part of the pool, which leaves room for the other optional state. */
const HISTORIES_POOL_PART = 0.1;

const ACKS = { all: -1, none: 0 } as const;

/** A request that is waiting for its response. */
type Waiting =
  | { readonly kind: "joined"; settle(result: JoinResult | "superseded"): void }
  | { readonly kind: "synced"; settle(result: SyncResult | "superseded"): void }
  | { readonly kind: "heartbeat"; settle(result: ConsumerHeartbeatResult): void }
  | { readonly kind: "committed"; settle(errors: readonly ErrorCode[]): void };

/**
 * The driver of `GroupCore`: applies its effects, supplies the current time and fires its deadlines. Records are
 * appended in the same turn in which the core requests it. Source: GroupCoordinator and GroupMetadataManager of Apache
 * Kafka 2.7.1 (their logic is in the core).
 */
export class GroupCoordinator {
  readonly shareStates: ShareStateStore = localShareStates({
    read: (key) => this.#core.shares.read(key),
    write: (key, write, isLeaderConfirmed) =>
      this.#changeShareState((ticket, now) => this.#core.shares.write(key, write, isLeaderConfirmed, ticket, now)),
    currentLeaderEpoch: (key) => this.#options.currentLeaderEpoch(key),
  });
  readonly movedMembers: MovedMembers;
  readonly #options: GroupCoordinatorOptions;
  readonly #log: Logger;
  readonly #tasks: TaskGroup;
  readonly #topic: InternalTopic<GroupLoad>;
  readonly #driver: CoreDriver<GroupEffect, Waiting>;
  /** The partitions of the offsets topic that have had a replica here. */
  readonly #hosted = new Set<number>();
  readonly #consumers: ConsumerEnvironment;
  readonly #limits: GroupLimits;
  readonly #histories: GroupHistories;
  readonly #missed = new MissedDeletions();
  /** Until the partition count is known, a placeholder that owns no partition and so returns NOT_COORDINATOR. */
  #core: GroupCore;

  constructor(options: GroupCoordinatorOptions) {
    const { host, config } = options;
    this.#options = options;
    this.movedMembers = new MovedMembers(host.clock);
    this.#log = host.log.child("groups");
    this.#tasks = new TaskGroup((error) => host.fail(error));
    this.#topic = new InternalTopic({
      host,
      topic: GROUP_METADATA_TOPIC,
      loadBytes: config.loadBytes,
      listener: this.#topicListener(),
      replicas: () => options.replicas(),
      partitionCount: () => options.partitionCount(),
    });
    this.#consumers = {
      ...options.consumers,
      admitsPartitions: (groupId, bytes) => this.#limits.admitsPartitions(groupId, bytes),
    };
    this.#histories = new GroupHistories({
      bytesMax: HISTORIES_POOL_PART * options.statePool.bytes,
      admits: (addedBytes) => options.statePool.admitsOptional(addedBytes),
    });
    options.statePool.addOptional(this.#histories);
    this.#core = new GroupCore({ rules: config.rules, consumers: this.#consumers, partitionCount: 1 });
    this.#driver = new CoreDriver({ host, core: () => this.#core, apply: (effect) => this.#apply(effect) });
    this.#limits = new GroupLimits(
      options.statePool,
      options.consumers.topics,
      () => this.#core,
      () => this.#topic.ownPart,
    );
  }

  /** Exposed for the simulation's checks. */
  get core(): GroupCore {
    return this.#core;
  }

  /** Starts the periodic check for expired offsets. */
  start(): void {
    this.#driver.nowAndEvery(this.#options.config.retentionCheckMs, (partition, now) =>
      this.#core.expireOffsets(partition, now),
    );
  }

  /** Unloads all groups, fails waiting requests with NOT_COORDINATOR, and waits for pending appends. */
  async close(): Promise<void> {
    this.#driver.stop();
    this.#driver.run(() => this.#core.finishSweeps());
    await this.#topic.close();
    await this.#tasks.settled();
    this.#driver.assertAllAnswered();
  }

  // ---- requests

  /** Like `sync`, this copies what it keeps of the request before it returns. */
  join(request: Omit<JoinRequest, "memberSuffix">, client?: StateClient): Promise<JoinResult | "superseded"> {
    this.movedMembers.noteRequest(request);
    const refusal = this.#limits.refuseMember(request, joinGrowth, client);
    if (refusal !== undefined) return Promise.resolve(joinError(refusal.error, ""));
    const memberSuffix = randomUuidText(this.#options.host.random);
    return new Promise((settle) =>
      this.#driver.submit({ kind: "joined", settle }, (ticket, now) =>
        this.#core.join({ ...request, memberSuffix }, ticket, now),
      ),
    );
  }

  sync(request: SyncRequest, client?: StateClient): Promise<SyncResult | "superseded"> {
    this.movedMembers.noteRequest(request);
    // As after a failed append, the leader backs off and rejoins.
    if (!this.#limits.admitsSync(request, client))
      return Promise.resolve(syncError(ErrorCode.COORDINATOR_NOT_AVAILABLE));
    return new Promise((settle) =>
      this.#driver.submit({ kind: "synced", settle }, (ticket, now) => this.#core.sync(request, ticket, now)),
    );
  }

  consumerHeartbeat(request: ConsumerHeartbeat, client?: StateClient): Promise<ConsumerHeartbeatResult> {
    this.movedMembers.noteRequest(request);
    const refusal = this.#limits.refuseMember(request, consumerHeartbeatGrowth, client);
    if (refusal !== undefined) return Promise.resolve(refusal);
    return new Promise((settle) =>
      this.#driver.submit({ kind: "heartbeat", settle }, (ticket, now) =>
        this.#core.consumerHeartbeat(request, ticket, now),
      ),
    );
  }

  patternToMatch(...request: Parameters<GroupCore["patternToMatch"]>): string | undefined {
    return this.#core.patternToMatch(...request);
  }

  describeConsumerGroup(groupId: string): ReturnType<GroupCore["describeConsumerGroup"]> {
    return this.#core.describeConsumerGroup(groupId);
  }

  /** Resolves with one error code per partition, in request order. */
  commit(request: CommitRequest, client?: StateClient): Promise<readonly ErrorCode[]> {
    // A transactional commit comes from a producer, which tells the consumer nothing.
    if (request.producer === undefined) this.movedMembers.noteCommit(request);
    if (request.partitions.length > SLICE_ITEMS && this.#isTooLarge(request))
      return Promise.resolve(request.partitions.map(() => ErrorCode.INVALID_COMMIT_OFFSET_SIZE));
    const refusal = this.#limits.refuseCommit(request, client);
    if (refusal !== undefined) return Promise.resolve(request.partitions.map(() => refusal));
    return new Promise((settle) =>
      this.#driver.submit({ kind: "committed", settle }, (ticket, now) => this.#core.commit(request, ticket, now)),
    );
  }

  /** Saves the work for a commit whose batch is sure to be refused. */
  #isTooLarge({ groupId, partitions }: CommitRequest): boolean {
    const home = this.partitionOf(groupId);
    if (typeof home === "number") return false;
    const bytes = partitions.reduce(
      (sum, { topic }) => sum + OFFSET_RECORD_BYTES_MIN + groupId.length + topic.length,
      0,
    );
    return bytes > this.#batchBytesMax(home);
  }

  /** The most bytes of records, before compression, that an append to the partition could accept. */
  #batchBytesMax({ log }: Partition): number {
    return this.#options.config.codec === Codec.none ? log.config.maxMessageBytes : DECOMPRESSED_BYTES_MAX;
  }

  /** Call in the same turn as the marker's append. */
  endTransaction(partition: number, producerId: number, committed: boolean): void {
    this.#driver.run(() => this.#core.endTransaction(partition, producerId, committed));
  }

  /** The partition that a commit for the group would be appended to now, or the error that it would get. */
  partitionOf(groupId: string): Partition | ErrorCode {
    const home = this.#core.partitionOf(groupId);
    if (typeof home === "number") return home;
    const found = this.#options.replicas().find(GROUP_METADATA_TOPIC, home.partition);
    return typeof found === "number" ? ErrorCode.NOT_COORDINATOR : found;
  }

  heartbeat(member: MemberRef): ErrorCode {
    this.movedMembers.noteRequest(member);
    return this.#driver.run((now) => this.#core.heartbeat(member, now));
  }

  leave(groupId: string, members: readonly LeavingMember[]): ReturnType<GroupCore["leave"]> {
    for (const { memberId } of members) this.movedMembers.noteRequest({ groupId, memberId });
    return this.#driver.run((now) => this.#core.leave(groupId, members, now));
  }

  /** Returns all committed offsets if `wanted` is null. */
  fetchOffsets(...request: Parameters<GroupCore["fetchOffsets"]>): ReturnType<GroupCore["fetchOffsets"]> {
    return this.#core.fetchOffsets(...request);
  }

  list(states: readonly string[], types: readonly string[]): ReturnType<GroupCore["list"]> {
    return this.#core.list(states, types);
  }

  describe(groupId: string): ReturnType<GroupCore["describe"]> {
    return this.#core.describe(groupId);
  }

  /** Looks up each group when it is reached. Gives undefined for one that this broker does not have. */
  *named(groupIds: readonly string[]): Iterable<Group | undefined> {
    for (const groupId of groupIds) {
      const group = this.#core.find(groupId);
      yield typeof group === "object" ? group : undefined;
    }
  }

  /** Oldest first. */
  rebalanceEvents(groupId: string): readonly RebalanceEvent[] {
    return this.#histories.find(groupId)?.events(this.#options.host.clock.monotonicMs()) ?? [];
  }

  /** What a consumer group's members read. Without members, some of the topics of the last one. */
  topicsOf(group: Group): readonly string[] {
    const isOfConsumers = group.kind === "consumer" || (group.kind === "classic" && group.hasConsumerProtocolType);
    if (!isOfConsumers) return [];
    if (!group.hasMembers) return this.#histories.find(group.id)?.abandonment?.topics ?? [];
    return group.kind === "consumer" ? group.heldTopics() : [...(group.subscribedTopics() ?? [])];
  }

  /** The group may have been deleted or unloaded since its stalls were found. */
  noteStalls(group: Group, stuck: readonly PartitionProgress[]): void {
    if (this.#core.find(group.id) === group)
      this.#histories.noteStalls(group, stuck, this.#progressSources(group).now());
  }

  pastStalls(group: Group): readonly PastStall[] {
    return this.#histories.pastStalls(group, this.#progressSources(group).now());
  }

  isNewlyLoaded({ home }: Group): boolean {
    return home.hadGroups && this.#options.host.clock.monotonicMs() - home.loadedAtMs < NEWLY_LOADED_MS;
  }

  visitUnmoved(group: Group, visit: OffsetVisitor): Steps<void> {
    return visitUnmoved(group, this.#progressSources(group), visit);
  }

  visitProgress(group: Group, visitor: ProgressVisitor): Steps<void> {
    return visitProgress(group, this.#progressSources(group), visitor);
  }

  #progressSources(group: Group): ProgressSources {
    const { clock } = this.#options.host;
    return {
      history: this.#histories.find(group.id),
      consumers: this.#consumers,
      now: () => ({ ms: clock.monotonicMs(), wallMs: clock.wallMs() }),
    };
  }

  deleteGroups(ids: readonly string[]): readonly ErrorCode[] {
    return this.#driver.run((now) => this.#core.deleteGroups(ids, now));
  }

  deleteOffsets(groupId: string, partitions: readonly TopicPartition[]): ReturnType<GroupCore["deleteOffsets"]> {
    return this.#driver.run((now) => this.#core.deleteOffsets(groupId, partitions, now));
  }

  /** Removes the offsets of partitions that were deleted from the cluster. */
  partitionsDeleted(partitions: readonly TopicPartition[]): void {
    if (partitions.length === 0) return;
    const owned = new Set(this.#core.ownedPartitions);
    for (const partition of this.#hosted) {
      const found = this.#options.replicas().find(GROUP_METADATA_TOPIC, partition);
      if (typeof found !== "number" && !owned.has(partition)) this.#missed.add(partition, found.log, partitions);
    }
    this.#driver.run((now) => this.#core.partitionsDeleted(partitions, now));
  }

  /** For partitions that were deleted while this log of the offsets topic had no leader, and ended at `endOffset`. */
  deletionMissed(log: PartitionLog, partitions: readonly TopicPartition[], endOffset: number): void {
    this.#missed.add(log.partition, log, partitions, endOffset);
  }

  // ---- share groups

  shareHeartbeat(request: ShareHeartbeat, client?: StateClient): Promise<ConsumerHeartbeatResult> {
    this.movedMembers.noteRequest(request);
    const { groupId } = request;
    const refusal = this.#limits.refuseMember(request, shareHeartbeatGrowth, client);
    if (refusal !== undefined) return Promise.resolve(refusal);
    const admitsPartitions = (partitions: readonly TopicPartition[]): boolean =>
      this.#limits.admitsShareStates(groupId, partitions, client);
    return new Promise((settle) =>
      this.#driver.submit({ kind: "heartbeat", settle }, (ticket, now) =>
        this.#core.shares.heartbeat({ request, ticket, admitsPartitions }, now),
      ),
    );
  }

  describeShareGroup(groupId: string): ReturnType<ShareCore["describe"]> {
    return this.#core.shares.describe(groupId);
  }

  sharePositions(groupId: string): ReturnType<ShareCore["positions"]> {
    return this.#core.shares.positions(groupId);
  }

  /** The change is one append, so it takes effect as a whole or not at all. */
  changeShareOffsets(groupId: string, change: OffsetsChange, client?: StateClient): Promise<ErrorCode> {
    if (change.kind === "reset" && !this.#limits.admitsShareStates(groupId, change.partitions, client))
      return Promise.resolve(ErrorCode.POLICY_VIOLATION);
    return this.#changeShareState((ticket, now) => this.#core.shares.changeOffsets(groupId, change, ticket, now));
  }

  #changeShareState(input: (ticket: number, now: Now) => void): Promise<ErrorCode> {
    return new Promise((resolve) =>
      this.#driver.submit({ kind: "committed", settle: (errors) => resolve(must(errors[0], "outcome")) }, input),
    );
  }

  // ---- effects

  #apply(effect: GroupEffect): void {
    switch (effect.kind) {
      case "joined":
      case "synced":
      case "heartbeat":
      case "committed":
      case "superseded":
        this.#respond(effect);
        break;
      case "append":
        this.#append(effect);
        break;
      case "log":
        this.#log[effect.level](effect.message, effect.fields);
        break;
      default:
        assertNever(effect);
    }
  }

  #respond(effect: Exclude<GroupEffect, { readonly kind: "append" | "log" }>): void {
    const waiting = this.#driver.take(effect.ticket);
    if (effect.kind === "superseded" && (waiting.kind === "joined" || waiting.kind === "synced"))
      waiting.settle("superseded");
    else if (effect.kind === "heartbeat" && waiting.kind === "heartbeat") waiting.settle(effect.result);
    else if (effect.kind === "joined" && waiting.kind === "joined") waiting.settle(effect.result);
    else if (effect.kind === "synced" && waiting.kind === "synced") waiting.settle(effect.result);
    else if (effect.kind === "committed" && waiting.kind === "committed") waiting.settle(effect.errors);
    else assert(false, `a group request waiting for a "${waiting.kind}" effect got "${effect.kind}"`);
  }

  #append({ partition, records, acks, token, producer }: Extract<GroupEffect, { readonly kind: "append" }>): void {
    const { host, config, inSyncMin } = this.#options;
    const found = this.#options.replicas().find(GROUP_METADATA_TOPIC, partition);
    const batch = typeof found === "number" ? undefined : this.#batchOf(records, producer, this.#batchBytesMax(found));
    if (typeof found === "number" || batch === undefined) {
      if (producer !== undefined) this.#core.staged(token, undefined);
      this.#appended(partition, token, typeof found === "number" ? found : ErrorCode.RECORD_LIST_TOO_LARGE, -1);
      return;
    }
    const waits = {
      acks: acks === "required" ? config.requiredAcks : ACKS[acks],
      timeoutMs: config.commitTimeoutMs,
      origin: "coordinator",
    } as const;
    const { endOffset } = found.log;
    const outcome = produceTo(found, batch, waits, inSyncMin, host.timers);
    if (producer !== undefined) this.#core.staged(token, found.log.endOffset > endOffset ? endOffset : undefined);
    if (!(outcome instanceof Promise)) {
      this.#appended(partition, token, outcome.error, outcome.baseOffset);
      return;
    }
    this.#tasks.run(async () => {
      const { error, baseOffset } = await outcome;
      this.#appended(partition, token, error, baseOffset);
    });
  }

  /** Returns undefined if a record cannot be encoded, or as soon as the batch is known to exceed `bytesMax`. */
  #batchOf(
    records: readonly StoredRecord[],
    producer: OffsetProducer | undefined,
    bytesMax: number,
  ): Buffer | undefined {
    const timestamp = this.#options.host.clock.wallMs();
    const { codec } = this.#options.config;
    let bytesLeft = bytesMax;
    const encoded = [];
    for (const record of records) {
      const bytes = encodeRecord(record);
      if (bytes === undefined || (bytesLeft -= bytes.key.length + (bytes.value?.length ?? 0)) < 0) return undefined;
      encoded.push({ key: bytes.key, value: bytes.value, timestamp });
    }
    if (producer === undefined) return buildBatch(encoded, { codec });
    const { producerId, producerEpoch } = producer;
    return buildBatch(encoded, { codec, producerId, producerEpoch, baseSequence: 0, transactional: true });
  }

  #appended(partition: number, token: number, error: ErrorCode, baseOffset: number): void {
    if (token !== 0) this.#driver.run((now) => this.#core.appended(token, error, baseOffset, now));
    else if (error !== ErrorCode.NONE)
      this.#log.warn("Failed to append group tombstones", { partition, error: errorName(error) });
  }

  // ---- ownership

  /** Call in the same turn as the role change. `leaderEpoch` is undefined if this broker is not the leader. */
  onRole(partition: number, leaderEpoch: number | undefined): void {
    this.#hosted.add(partition);
    this.#topic.onRole(partition, leaderEpoch);
  }

  /** Of the partitions of the offsets topic that this broker leads. */
  partitionsWithMembers(): number[] {
    return this.#core.ownedPartitions.filter((partition) => {
      for (const { hasMembers } of this.#core.groupsIn(partition)) if (hasMembers) return true;
      return false;
    });
  }

  #topicListener(): InternalTopicListener<GroupLoad> {
    return {
      partitionCountKnown: (partitionCount) => {
        this.#core = new GroupCore({
          rules: this.#options.config.rules,
          consumers: this.#consumers,
          partitionCount,
          histories: this.#histories,
        });
      },
      partitionCountFailed: (error) =>
        this.#log.warn(
          "Failed to look up the partition count of __consumer_offsets; serving no groups until a retry succeeds",
          { error },
        ),
      elected: (partition, leaderEpoch) => {
        this.movedMembers.returned(partition);
        this.#core.loading(partition, leaderEpoch);
      },
      epochChanged: (partition, leaderEpoch) => this.#core.newEpoch(partition, leaderEpoch),
      resigned: (partition) => {
        this.movedMembers.moved(partition, this.#core.groupsIn(partition));
        this.#driver.run((now) => this.#core.unloaded(partition, now));
      },
      createLoader: () => new GroupLoad(),
      loaded: (partition, leaderEpoch, load, failure) => this.#loaded(partition, leaderEpoch, load, failure),
      loadAborted: (partition) => this.#log.info("Aborted loading groups", { partition }),
    };
  }

  #loaded(partition: number, leaderEpoch: number, load: GroupLoad, failure: string | undefined): void {
    // Like Apache's broker, serve what was read. Offsets in the rest of the log count as never committed.
    if (failure !== undefined)
      this.#log.error("Failed to load all groups; serving those read so far", { partition, failure });
    if (load.problems > 0)
      this.#log.warn("Skipped unreadable records while loading groups", {
        partition,
        records: load.problems,
        first: load.firstProblem,
      });
    this.#driver.run((now) => {
      this.#core.loaded(partition, leaderEpoch, load.finish(), now);
      if (this.#core.ownedPartitions.includes(partition))
        this.#core.deletionsMissed(partition, this.#missed.take(partition));
    });
    this.#options.statePool.reclaim();
  }
}
