import { Alarm } from "../../../host/alarm.ts";
import type { Timer } from "../../../host/clock.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import { assert, assertNever, must } from "../../../lib/assert.ts";
import { TaskGroup } from "../../../lib/task-group.ts";
import { randomUuidText } from "../../../lib/uuid.ts";
import { ErrorCode, errorName } from "../../protocol/error-codes.ts";
import { GROUP_METADATA_TOPIC } from "../../protocol/internal-topics.ts";
import { buildBatch } from "../../records/build.ts";
import { produceTo, type InSyncMin } from "../../replication/produce.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import { InternalTopic, type InternalTopicListener } from "../internal-topic.ts";
import { GroupCore, type GroupRules } from "./group-core.ts";
import { GroupLoad } from "./group-load.ts";
import { encodeRecord } from "./group-records.ts";
import type {
  CommitRequest,
  GroupEffect,
  JoinRequest,
  JoinResult,
  MemberRef,
  Now,
  StoredRecord,
  SyncRequest,
  SyncResult,
  TopicPartition,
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
  readonly config: GroupConfig;
  readonly inSyncMin: InSyncMin;
  replicas(): Pick<ReplicaManager, "find">;
  /**
   * How many partitions the offsets topic has; asked when this broker leads one of them for the first time. Where it
   * rejects with an operational error it is asked again.
   */
  partitionCount(): Promise<number>;
}

/** A request that waits for its answer. */
type Waiting =
  | { readonly kind: "joined"; settle(result: JoinResult | "superseded"): void }
  | { readonly kind: "synced"; settle(result: SyncResult | "superseded"): void }
  | { readonly kind: "committed"; settle(errors: readonly ErrorCode[]): void };

/**
 * Drives the core: carries out its effects, gives its inputs the time and tells it when a deadline has come. It appends
 * in the very turn in which the core asks for it. Source: GroupCoordinator and GroupMetadataManager of Apache Kafka
 * 2.7.1 (what they decide is in the core).
 */
export class GroupCoordinator {
  readonly #options: GroupCoordinatorOptions;
  readonly #log: Logger;
  readonly #tasks: TaskGroup;
  readonly #topic: InternalTopic<GroupLoad>;
  readonly #alarm: Alarm;
  #alarmAtMs: number | undefined;
  /** Before the number of partitions is known this one owns nothing: every group is elsewhere. */
  #core: GroupCore;
  readonly #waiting = new Map<number, Waiting>();
  #lastTicket = 0;
  #carriesOut = false;
  #expiryTimer: Timer | undefined;
  #closed = false;

  constructor(options: GroupCoordinatorOptions) {
    const { host, config } = options;
    this.#options = options;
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
    this.#core = new GroupCore({ rules: config.rules, partitionCount: 1 });
    this.#alarm = new Alarm(host, () => {
      this.#alarmAtMs = undefined;
      this.#core.expire(this.#now());
      this.#carryOut();
    });
  }

  /** For the simulation, to look at. */
  get core(): GroupCore {
    return this.#core;
  }

  /** Begins to look for offsets that have expired. */
  start(): void {
    this.#expireOffsets();
  }

  /** All groups are elsewhere from here on, and whoever waits is told so; appends under way are waited for. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#expiryTimer?.cancel();
    await this.#topic.close();
    await this.#tasks.settled();
    assert(this.#waiting.size === 0, `${this.#waiting.size} requests of groups wait at the end`);
  }

  // ---- requests

  join(request: Omit<JoinRequest, "memberSuffix">): Promise<JoinResult | "superseded"> {
    const memberSuffix = randomUuidText(this.#options.host.random);
    return new Promise((settle) =>
      this.#ask({ kind: "joined", settle }, (ticket, now) =>
        this.#core.join({ ...request, memberSuffix }, ticket, now),
      ),
    );
  }

  sync(request: SyncRequest): Promise<SyncResult | "superseded"> {
    return new Promise((settle) =>
      this.#ask({ kind: "synced", settle }, (ticket, now) => this.#core.sync(request, ticket, now)),
    );
  }

  /** An error for each partition, in the order of the request. */
  commit(request: CommitRequest): Promise<readonly ErrorCode[]> {
    return new Promise((settle) =>
      this.#ask({ kind: "committed", settle }, (ticket, now) => this.#core.commit(request, ticket, now)),
    );
  }

  heartbeat(member: MemberRef): ErrorCode {
    return this.#tell((now) => this.#core.heartbeat(member, now));
  }

  leave(
    groupId: string,
    members: readonly { readonly memberId: string; readonly instanceId: string | null }[],
  ): ReturnType<GroupCore["leave"]> {
    return this.#tell((now) => this.#core.leave(groupId, members, now));
  }

  /** `wanted` null: all that are stored. */
  fetchOffsets(...question: Parameters<GroupCore["fetchOffsets"]>): ReturnType<GroupCore["fetchOffsets"]> {
    return this.#core.fetchOffsets(...question);
  }

  list(states: readonly string[], types: readonly string[]): ReturnType<GroupCore["list"]> {
    return this.#core.list(states, types);
  }

  describe(groupId: string): ReturnType<GroupCore["describe"]> {
    return this.#core.describe(groupId);
  }

  deleteGroups(ids: readonly string[]): readonly ErrorCode[] {
    return this.#tell((now) => this.#core.deleteGroups(ids, now));
  }

  deleteOffsets(groupId: string, partitions: readonly TopicPartition[]): ReturnType<GroupCore["deleteOffsets"]> {
    return this.#tell((now) => this.#core.deleteOffsets(groupId, partitions, now));
  }

  /** These are gone from the cluster. */
  partitionsDeleted(partitions: readonly TopicPartition[]): void {
    this.#tell((now) => this.#core.partitionsDeleted(partitions, now));
  }

  #ask(waiting: Waiting, input: (ticket: number, now: Now) => void): void {
    const ticket = ++this.#lastTicket;
    this.#waiting.set(ticket, waiting);
    input(ticket, this.#now());
    this.#carryOut();
  }

  #tell<T>(input: (now: Now) => T): T {
    const answer = input(this.#now());
    this.#carryOut();
    return answer;
  }

  #now(): Now {
    const { clock } = this.#options.host;
    return { ms: clock.monotonicMs(), wallMs: clock.wallMs() };
  }

  // ---- effects

  /** In their order; an append whose outcome is known at once adds to them. */
  #carryOut(): void {
    if (this.#carriesOut) return;
    this.#carriesOut = true;
    const { effects } = this.#core;
    for (let at = 0; at < effects.length; at++) this.#effect(must(effects[at], "an effect"));
    effects.length = 0;
    this.#carriesOut = false;
    const deadlineMs = this.#core.nextDeadlineMs;
    if (deadlineMs === this.#alarmAtMs) return;
    this.#alarmAtMs = deadlineMs;
    this.#alarm.set(deadlineMs);
  }

  #effect(effect: GroupEffect): void {
    switch (effect.kind) {
      case "joined":
      case "synced":
      case "committed":
      case "superseded":
        this.#answer(effect);
        break;
      case "append":
        this.#append(effect.partition, effect.records, effect.acks, effect.token);
        break;
      case "log":
        this.#log[effect.level](effect.message, effect.fields);
        break;
      default:
        assertNever(effect);
    }
  }

  #answer(effect: Exclude<GroupEffect, { readonly kind: "append" | "log" }>): void {
    const waiting = must(this.#waiting.get(effect.ticket), `a request of groups with ticket ${effect.ticket}`);
    this.#waiting.delete(effect.ticket);
    if (effect.kind === "superseded" && waiting.kind !== "committed") waiting.settle("superseded");
    else if (effect.kind === "joined" && waiting.kind === "joined") waiting.settle(effect.result);
    else if (effect.kind === "synced" && waiting.kind === "synced") waiting.settle(effect.result);
    else if (effect.kind === "committed" && waiting.kind === "committed") waiting.settle(effect.errors);
    else assert(false, `a request of groups that waits to be ${waiting.kind} is ${effect.kind}`);
  }

  #append(partition: number, records: readonly StoredRecord[], acks: "required" | "none", token: number): void {
    const { host, config, inSyncMin } = this.#options;
    const found = this.#options.replicas().find(GROUP_METADATA_TOPIC, partition);
    const batch = this.#batchOf(records);
    if (typeof found === "number" || batch === undefined) {
      this.#appended(partition, token, typeof found === "number" ? found : ErrorCode.RECORD_LIST_TOO_LARGE, -1);
      return;
    }
    const waits = {
      acks: acks === "none" ? 0 : config.requiredAcks,
      timeoutMs: config.commitTimeoutMs,
      origin: "coordinator",
    } as const;
    const outcome = produceTo(found, batch, waits, inSyncMin, host.timers);
    if (!(outcome instanceof Promise)) {
      this.#appended(partition, token, outcome.error, outcome.baseOffset);
      return;
    }
    this.#tasks.run(async () => {
      const { error, baseOffset } = await outcome;
      this.#appended(partition, token, error, baseOffset);
    });
  }

  /** Undefined where a record can't be written. */
  #batchOf(records: readonly StoredRecord[]): Buffer | undefined {
    const timestamp = this.#options.host.clock.wallMs();
    const encoded = [];
    for (const record of records) {
      const bytes = encodeRecord(record);
      if (bytes === undefined) return undefined;
      encoded.push({ key: bytes.key, value: bytes.value, timestamp });
    }
    return buildBatch(encoded, { codec: this.#options.config.codec });
  }

  #appended(partition: number, token: number, error: ErrorCode, baseOffset: number): void {
    if (token !== 0) this.#core.appended(token, error, baseOffset, this.#now());
    else if (error !== ErrorCode.NONE)
      this.#log.warn("records of groups are not appended", { partition, error: errorName(error) });
    this.#carryOut();
  }

  // ---- ownership

  /** To be called in the turn in which this broker's part changes: the epoch in which it leads the partition, or that it does not. */
  onRole(partition: number, leaderEpoch: number | undefined): void {
    this.#topic.onRole(partition, leaderEpoch);
  }

  #topicListener(): InternalTopicListener<GroupLoad> {
    return {
      partitionCountKnown: (partitionCount) => {
        this.#core = new GroupCore({ rules: this.#options.config.rules, partitionCount });
      },
      partitionCountFailed: (error) =>
        this.#log.warn(
          `the number of partitions of ${GROUP_METADATA_TOPIC} is not known, so no group is served here; asked again soon`,
          { error },
        ),
      elected: (partition, leaderEpoch) => this.#core.loading(partition, leaderEpoch),
      epochChanged: (partition, leaderEpoch) => this.#core.newEpoch(partition, leaderEpoch),
      resigned: (partition) => this.#tell((now) => this.#core.unloaded(partition, now)),
      createLoader: () => new GroupLoad(),
      loaded: (partition, leaderEpoch, load, failure) => this.#loaded(partition, leaderEpoch, load, failure),
      loadAborted: (partition) => this.#log.info("load given up", { partition }),
    };
  }

  #loaded(partition: number, leaderEpoch: number, load: GroupLoad, failure: string | undefined): void {
    // What was read is served all the same, as by Apache's broker: the rest counts as never committed.
    if (failure !== undefined) this.#log.error("groups could not be loaded to the end", { partition, failure });
    if (load.problems > 0)
      this.#log.warn("records of groups can't be read and are skipped", {
        partition,
        records: load.problems,
        first: load.firstProblem,
      });
    this.#core.loaded(partition, leaderEpoch, load.finish(), this.#now());
    this.#carryOut();
  }

  // ---- expiry

  /** One partition a turn. */
  #expireOffsets(): void {
    const { timers } = this.#options.host;
    const partitions = [...this.#core.ownedPartitions];
    const next = (): void => {
      if (this.#closed) return;
      const partition = partitions.shift();
      if (partition === undefined) {
        this.#expiryTimer = timers.after(this.#options.config.retentionCheckMs, () => this.#expireOffsets());
        return;
      }
      this.#tell((now) => this.#core.expireOffsets(partition, now));
      timers.soon(next);
    };
    next();
  }
}
