import { nextTurn, Sleeper } from "../../../host/wait.ts";
import { assert, must } from "../../../lib/assert.ts";
import { errorCode, isOperational, OperationalError, toError } from "../../../lib/error.ts";
import type { Long } from "../../../lib/bytes/long.ts";
import { TaskGroup } from "../../../lib/async/task-group.ts";
import type { Timer } from "../../../host/clock.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { fetch } from "../../protocol/messages/fetch.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import type { Assignor } from "./assignors.ts";
import {
  buildFetch,
  FETCH_VERSIONS,
  readFetch,
  recordsRemovedError,
  type FetchedPartition,
} from "../fetch/fetch-request.ts";
import {
  readFetched,
  type ConsumedRecord,
  type FetchedBytes,
  type FetchedPart,
  type FetchedRecords,
} from "../fetch/fetched-batches.ts";
import { GroupMember, type Assignment } from "./group-member.ts";
import type { GroupMetadata } from "../group-offsets.ts";
import { brokerError, isLeaderMoving, type ClusterMetadata, type KafkaClient } from "../kafka-client.ts";
import { partitionOffsets, type OffsetSpec } from "../partition-offsets.ts";

export type { ConsumedRecord } from "../fetch/fetched-batches.ts";

export interface TopicSelection {
  /** Topic names, or a pattern that must match the whole name. */
  readonly topics: readonly string[] | RegExp;
  /** Whether a pattern also matches internal topics. */
  readonly internal?: boolean;
}

export interface GroupSource extends TopicSelection {
  readonly kind: "group";
  readonly groupId: string;
  readonly instanceId?: string | undefined;
  readonly sessionTimeoutMs: number;
  readonly heartbeatMs: number;
  /** The consumer leaves the group if it does not poll for this long. Also used as the rebalance timeout. */
  readonly pollIntervalMsMax: number;
  readonly assignors?: readonly Assignor[];
  /** Undefined disables auto-commit. */
  readonly autoCommitMs?: number | undefined;
}

export type ConsumerSource =
  | {
      readonly kind: "partitions";
      readonly partitions: readonly (TopicPartition & { readonly offset?: number | "earliest" | "latest" })[];
    }
  | ({ readonly kind: "topics" } & TopicSelection)
  | GroupSource;

export interface ConsumerOptions {
  readonly source: ConsumerSource;
  /** Where to start if there is no offset or it is out of range. With "none", `poll` rejects. */
  readonly reset: "earliest" | "latest" | "none";
  /** Skips aborted records, stops at open transactions, and waits for offsets that a transaction is committing. */
  readonly readCommitted: boolean;
  readonly fetchBytesMin: number;
  readonly fetchBytesMax: number;
  readonly fetchWaitMs: number;
  readonly partitionBytesMax: number;
  /** How long a fetch may take beyond `fetchWaitMs`. Defaults to 30 s. */
  readonly requestTimeoutMs?: number;
  /** The metadata refresh interval. */
  readonly metadataMaxAgeMs: number;
  /** Whether metadata requests may auto-create topics. */
  readonly createTopics?: boolean;
  /** Start offsets by `topic-partition`. A group ignores them. */
  readonly starts?: ReadonlyMap<string, number>;
  /**
   * The offsets before which to stop, by `topic-partition`. Other partitions return no records. If records are removed
   * ahead of the consumer, `poll` rejects.
   */
  readonly ends?: ReadonlyMap<string, number>;
  /** Also commits the position of each partition whose records are all `consumed`, even if it had none, as Java does. */
  readonly commitsPositions?: boolean;
  /** Decodes one partition's fetched bytes. Defaults to `readFetched`. */
  readonly read?: (fetched: FetchedBytes, budgetBytes: number) => FetchedRecords & Partial<FetchedPart>;
  /** Called for errors that are retried. */
  readonly onRetriableError?: (error: Error) => void;
}

/** The state of a partition while it is assigned. */
interface PartitionState extends TopicPartition {
  /** Undefined until the start offset is resolved. */
  position: Long | undefined;
  /** The leader epoch of the last record read; -1 if unknown. */
  leaderEpoch: number;
  /** Where to start. "committed" means the group's committed offset. */
  start: OffsetSpec | "committed" | "none";
  /** The cached leader is stale; fetching pauses until metadata is refreshed. */
  leaderStale: boolean;
  failingSinceMs: number | undefined;
  fetching: boolean;
  /** The bytes from `position` on. Only `poll` decodes them, because they can be far larger once decompressed. */
  buffered: FetchedBytes | undefined;
  /** All records below this offset have been decoded; -1 before the first fetch. */
  fetchedTo: number;
  /** The offset of the last record that `poll` returned, until it is consumed. */
  unconsumed: number | undefined;
  /** The position that was last made ready to commit. */
  marked: Long | undefined;
}

interface Consumed extends TopicPartition {
  readonly offset: Long;
  readonly leaderEpoch: number;
}

const RETRY_MS = 100;
/** How often a waiting poll checks for time-based work. */
const CHECK_INTERVAL_MS = 1000;
/** A poll decompresses this much, and the rest of its last batch. */
const POLL_BUDGET_BYTES = 1 << 20;
const CHANNEL = "fetch";
const REQUEST_TIMEOUT_MS = 30_000;

/** Commit and heartbeat errors after which the member must rejoin. */
const REJOIN: ReadonlySet<string> = new Set(["REBALANCE_IN_PROGRESS", "ILLEGAL_GENERATION", "UNKNOWN_MEMBER_ID"]);

/**
 * Consumes given partitions, whole topics, or a group assignment. `poll` starts all work, which then continues in the
 * background: fetches for partitions with empty buffers, joins, heartbeats and commits. Only records marked as
 * `consumed` are committed. Not implemented: fetch sessions, fetching from followers, cooperative rebalancing.
 * Source: clients/…/consumer/KafkaConsumer.java and internals/{Fetcher,ConsumerCoordinator}.java.
 */
export class Consumer {
  readonly #client: KafkaClient;
  readonly #options: ConsumerOptions;
  readonly #member: GroupMember | undefined;
  readonly #partitions = new Map<string, PartitionState>();
  readonly #consumed = new Map<string, Consumed>();
  readonly #tasks: TaskGroup;
  /** The kinds of task that are running or backing off. */
  readonly #busy = new Set<string>();
  readonly #timers = new Set<Timer>();
  /** The subscribed topics (named or matched); `#shape` also encodes their partition counts. */
  #topics: readonly string[] = [];
  #shape = "";
  /** Set while this member owns an assignment. */
  #assignment: Assignment | undefined;
  #mustJoin = true;
  /** When the next metadata refresh is due; undefined before the first one. */
  #refreshAtMs: number | undefined;
  #polling = false;
  #ticking = false;
  #heartbeatMs = 0;
  #committedMs = 0;
  #polledMs = 0;
  #failure: Error | undefined;
  readonly #sleeper: Sleeper;
  #closed = false;

  constructor(client: KafkaClient, options: ConsumerOptions) {
    this.#client = client;
    this.#sleeper = new Sleeper(client.host.timers);
    this.#options = options;
    this.#tasks = new TaskGroup((error) => client.host.fail(error));
    const { source } = options;
    if (source.kind === "group") {
      const { groupId, instanceId, sessionTimeoutMs, pollIntervalMsMax: rebalanceTimeoutMs, assignors } = source;
      this.#member = new GroupMember(client, {
        groupId,
        topics: [],
        instanceId,
        sessionTimeoutMs,
        rebalanceTimeoutMs,
        ...(assignors !== undefined && { assignors }),
      });
    }
  }

  /** The currently assigned partitions. */
  get assignment(): readonly TopicPartition[] {
    return [...this.#partitions.values()].map(({ topic, partition }) => ({ topic, partition }));
  }

  /** Whether it knows its partitions. A member of a group may have none. */
  get isAssigned(): boolean {
    return this.#member === undefined ? this.#partitions.size > 0 : this.#assignment !== undefined;
  }

  /** Whether `poll` has returned all records before `ends`. */
  get isAtEnd(): boolean {
    const { ends } = this.#options;
    if (ends === undefined || !this.isAssigned) return false;
    const lacksPartitions = this.#member === undefined && this.#partitions.size < ends.size;
    if (lacksPartitions) return false;
    return [...this.#partitions.values()].every((state) => this.hasReached(state));
  }

  /** Whether auto-commit has offsets left to commit. After `close`, that means that it failed. */
  get isCommitDue(): boolean {
    const { source } = this.#options;
    const autoCommits = source.kind === "group" && source.autoCommitMs !== undefined;
    return autoCommits && this.#consumed.size > 0;
  }

  /** Whether `poll` has returned all of the partition's records before this offset, by default the one in `ends`. */
  hasReached(at: TopicPartition, offset: number = this.#endOf(at)): boolean {
    const state = this.#partitions.get(`${at.topic}-${at.partition}`);
    if (state === undefined) return false;
    return state.buffered === undefined && state.fetchedTo >= offset;
  }

  #endOf({ topic, partition }: TopicPartition): number {
    const { ends } = this.#options;
    return ends === undefined ? Infinity : (ends.get(`${topic}-${partition}`) ?? 0);
  }

  /**
   * For `TransactionalProducer.sendOffsets`; undefined without an assignment. Read it right after the transaction's
   * first poll, so that the coordinator refuses the offsets if the group has rebalanced since.
   */
  get groupMetadata(): GroupMetadata | undefined {
    const { source } = this.#options;
    if (source.kind !== "group" || this.#assignment === undefined) return undefined;
    const { memberId, generation } = this.#assignment;
    return { groupId: source.groupId, memberId, generation, instanceId: source.instanceId };
  }

  /** Goes back to the group's committed offsets, as is needed after an aborted transaction. */
  rewind(): void {
    assert(this.#member !== undefined, "only a group member has committed offsets");
    this.#consumed.clear();
    for (const owned of this.assignment) this.#assign(owned, "committed");
  }

  /** The next offset to be returned; undefined if it is not yet known or the partition is not assigned. */
  position({ topic, partition }: TopicPartition): Long | undefined {
    return this.#partitions.get(`${topic}-${partition}`)?.position;
  }

  /**
   * Returns the next records of one partition as soon as there are any, or none at `ends` or after `timeoutMs`. After a
   * non-retriable error (a protocol error code's name, or ERR_NO_OFFSET), this and every later call reject with it.
   */
  async poll(timeoutMs: number): Promise<readonly ConsumedRecord[]> {
    const { clock, timers } = this.#client.host;
    const untilMs = clock.monotonicMs() + timeoutMs;
    this.#polling = true;
    try {
      // Buffered bytes can last for many polls. Heartbeats, signals and freeing the codecs' memory all need a turn.
      await nextTurn(timers);
      for (;;) {
        if (this.#failure !== undefined) throw this.#failure;
        if (this.#closed) throw new OperationalError("ERR_CLOSED", "the consumer is closed");
        this.#advance();
        const records = this.#take();
        // Prefetch while the caller processes these records.
        this.#advance();
        if (records.length > 0) return records;
        const leftMs = untilMs - clock.monotonicMs();
        if (leftMs <= 0 || this.isAtEnd) return [];
        await this.#sleeper.sleep(Math.min(leftMs, CHECK_INTERVAL_MS));
      }
    } finally {
      this.#polling = false;
      this.#polledMs = clock.monotonicMs();
    }
  }

  /** Marks the record, and all earlier ones in its partition, as processed and ready to commit. */
  consumed({ topic, partition, offset, leaderEpoch }: ConsumedRecord): void {
    const name = `${topic}-${partition}`;
    const state = this.#partitions.get(name);
    // Ignore a partition that has been revoked since: it belongs to another member now.
    if (state === undefined) return;
    this.#consumed.set(name, { topic, partition, offset: offset + 1, leaderEpoch });
    if (state.unconsumed !== offset) return;
    state.unconsumed = undefined;
    this.#markPosition(state);
  }

  #markPosition(state: PartitionState): void {
    if (this.#options.commitsPositions !== true || this.#closed) return;
    const { topic, partition, position, leaderEpoch } = state;
    const name = `${topic}-${partition}`;
    const isRevoked = this.#partitions.get(name) !== state;
    const hasRecordsLeft = state.unconsumed !== undefined;
    if (isRevoked || hasRecordsLeft) return;
    if (position === undefined || position === state.marked) return;
    state.marked = position;
    this.#consumed.set(name, { topic, partition, offset: position, leaderEpoch });
  }

  /** Commits the consumed offsets; does nothing without a group. Rejects like GroupMember.commit. */
  async commit(): Promise<void> {
    const offsets = [...this.#consumed.values()];
    if (this.#member === undefined || offsets.length === 0) return;
    this.#committedMs = this.#client.host.clock.monotonicMs();
    try {
      await this.#member.commit(offsets);
    } catch (error) {
      if (REJOIN.has(errorCode(error) ?? "")) this.#mustJoin = true;
      throw error;
    }
    for (const offset of offsets) {
      const name = `${offset.topic}-${offset.partition}`;
      if (this.#consumed.get(name) === offset) this.#consumed.delete(name);
    }
  }

  /** Commits if auto-commit is enabled, then leaves the group. Fetches in flight end when the client is closed. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    for (const timer of this.#timers) timer.cancel();
    this.#timers.clear();
    this.#sleeper.wake();
    const { source } = this.#options;
    if (this.#member === undefined || source.kind !== "group") return;
    if (this.#assignment !== undefined && source.autoCommitMs !== undefined) await this.#attempt(() => this.commit());
    await this.#attempt(() => must(this.#member, "member").leave());
  }

  /** Starts any work that is due. */
  #advance(): void {
    const { source } = this.#options;
    const nowMs = this.#client.host.clock.monotonicMs();
    if (nowMs >= (this.#refreshAtMs ?? nowMs)) this.#run("metadata", () => this.#refreshMetadata());
    if (source.kind === "group") this.#advanceGroup(source, nowMs);
    const unpositioned = [...this.#partitions.values()].filter(({ position }) => position === undefined);
    if (unpositioned.length > 0) this.#run("positions", () => this.#resolvePositions(unpositioned));
    this.#fetchAll();
  }

  #advanceGroup({ heartbeatMs, autoCommitMs, pollIntervalMsMax }: GroupSource, nowMs: number): void {
    const member = must(this.#member, "member");
    if (this.#mustJoin && this.#polling && this.#topics.length > 0) this.#run("join", () => this.#join(member));
    if (this.#assignment === undefined || member.generation < 0 || this.#busy.has("join")) return;
    if (autoCommitMs !== undefined && this.#consumed.size > 0 && nowMs - this.#committedMs >= autoCommitMs)
      this.#run("commit", () => this.commit());
    if (nowMs - this.#heartbeatMs < heartbeatMs) return;
    this.#heartbeatMs = nowMs;
    this.#run("heartbeat", async () => {
      if (!this.#polling && nowMs - this.#polledMs >= pollIntervalMsMax) {
        this.#revokeAll();
        await member.leave();
      } else if ((await member.heartbeat()) === "rejoin") this.#mustJoin = true;
    });
  }

  /** Keeps heartbeats and commits going between polls, with a single timer. */
  #tick(source: GroupSource): void {
    if (this.#ticking) return;
    this.#ticking = true;
    this.#after(source.heartbeatMs, () => {
      this.#ticking = false;
      if (this.#assignment === undefined) return;
      this.#advanceGroup(source, this.#client.host.clock.monotonicMs());
      this.#tick(source);
    });
  }

  #revokeAll(): void {
    this.#mustJoin = true;
    this.#partitions.clear();
    this.#consumed.clear();
    this.#assignment = undefined;
  }

  /** Runs at most one task of each kind. After a retriable failure, that kind can run again after a backoff. */
  #run(kind: string, task: () => Promise<void>): void {
    if (this.#busy.has(kind) || this.#closed) return;
    this.#busy.add(kind);
    const free = (): void => {
      this.#busy.delete(kind);
      this.#sleeper.wake();
    };
    this.#tasks.run(async () => {
      try {
        await task();
        free();
      } catch (error) {
        if (!isOperational(error)) throw error;
        if (this.#closed) return;
        if (this.#client.isRetriable(error) && isRecoverable(error)) {
          this.#options.onRetriableError?.(toError(error));
          this.#after(RETRY_MS, free);
        } else {
          this.#failure ??= toError(error);
          free();
        }
      }
    });
  }

  async #attempt(task: () => Promise<void>): Promise<void> {
    try {
      await task();
    } catch (error) {
      if (!isOperational(error)) throw error;
      this.#options.onRetriableError?.(toError(error));
    }
  }

  /** Refreshes the topics and their partition leaders. */
  async #refreshMetadata(): Promise<void> {
    const { source, createTopics: create = false, metadataMaxAgeMs } = this.#options;
    const nowMs = this.#client.host.clock.monotonicMs();
    const first = this.#refreshAtMs === undefined;
    // Only clear flags set before this request: a later one may mean that this response is stale too.
    const leaderStale = [...this.#partitions.values()].filter((state) => state.leaderStale);
    if (source.kind === "partitions") {
      const topics = [...new Set(source.partitions.map(({ topic }) => topic))];
      throwIfUnreadable((await this.#client.metadata(topics, { create })).topics);
      if (first)
        for (const { topic, partition, offset } of source.partitions)
          this.#assign({ topic, partition }, offset ?? this.#options.reset);
      const missing = source.partitions.find((wanted) => this.#client.partition(wanted) === undefined);
      if (missing !== undefined)
        this.#options.onRetriableError?.(
          brokerError(`cannot read ${missing.topic}-${missing.partition}`, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
        );
      for (const state of leaderStale) state.leaderStale = false;
    } else {
      const { topics: wanted, internal = false } = source;
      const { topics: results } =
        wanted instanceof RegExp ? await this.#client.metadata(null) : await this.#client.metadata(wanted, { create });
      const whole = wanted instanceof RegExp ? new RegExp(`^(?:${wanted.source})$`, wanted.flags) : undefined;
      const chosen =
        whole === undefined
          ? results
          : results.filter(({ name, isInternal }) => name !== null && (internal || !isInternal) && whole.test(name));
      throwIfUnreadable(chosen);
      const missing = chosen.find(({ errorCode: code }) => code !== ErrorCode.NONE);
      const names = chosen.map(({ name }) => name ?? "").toSorted();
      if (source.kind === "topics")
        this.#assignAll(
          chosen.filter(({ errorCode: code }) => code === ErrorCode.NONE).map(({ name }) => name ?? ""),
          first,
        );
      else this.#subscribe(names);
      for (const state of leaderStale) state.leaderStale = false;
      if (missing !== undefined) {
        // Retry soon, and keep consuming the topics that exist.
        this.#options.onRetriableError?.(brokerError(`cannot read topic ${missing.name ?? ""}`, missing.errorCode));
        this.#refreshAtMs = nowMs + Math.min(metadataMaxAgeMs, CHECK_INTERVAL_MS);
        return;
      }
    }
    this.#refreshAtMs = nowMs + metadataMaxAgeMs;
  }

  /** Partitions that appear later are read from the beginning, since all their records are new. */
  #assignAll(topics: readonly string[], first: boolean): void {
    for (const topic of topics) {
      for (const partition of this.#client.partitionsOf(topic)) {
        if (!this.#partitions.has(`${topic}-${partition}`))
          this.#assign({ topic, partition }, first ? this.#options.reset : "earliest");
      }
    }
  }

  #assign({ topic, partition }: TopicPartition, start: PartitionState["start"]): void {
    // Here a number is an offset, not a timestamp, so it needs no lookup.
    const offset = typeof start === "number" ? start : undefined;
    const position = start === "committed" ? undefined : (this.#options.starts?.get(`${topic}-${partition}`) ?? offset);
    this.#partitions.set(`${topic}-${partition}`, {
      topic,
      partition,
      position,
      leaderEpoch: -1,
      start: position === undefined ? start : this.#options.reset,
      leaderStale: false,
      failingSinceMs: undefined,
      fetching: false,
      buffered: undefined,
      fetchedTo: -1,
      unconsumed: undefined,
      marked: undefined,
    });
  }

  /** Any member rejoins when its topics change; the group leader also rejoins when a partition count changes. */
  #subscribe(topics: readonly string[]): void {
    const member = must(this.#member, "member");
    const shape = topics.map((topic) => `${topic} ${this.#client.partitionsOf(topic).length}`).join(",");
    const changed = topics.join(",") !== this.#topics.join(",");
    const grown =
      this.#assignment !== undefined &&
      this.#assignment.leaderId === this.#assignment.memberId &&
      shape !== this.#shape;
    this.#shape = shape;
    if (changed) {
      this.#topics = topics;
      member.subscribe(topics);
    }
    if (changed || grown) this.#mustJoin = true;
  }

  async #join(member: GroupMember): Promise<void> {
    const { source } = this.#options;
    // Try to commit before the partitions are reassigned.
    if (source.kind === "group" && source.autoCommitMs !== undefined && this.#assignment !== undefined)
      await this.#attempt(() => this.commit());
    this.#revokeAll();
    const topics = this.#topics;
    const assignment = await member.join();
    if (this.#closed) return this.#attempt(() => member.leave());
    this.#assignment = assignment;
    // If the subscription changed during the join, join again.
    this.#mustJoin = this.#topics !== topics;
    const nowMs = this.#client.host.clock.monotonicMs();
    this.#heartbeatMs = nowMs;
    this.#committedMs = nowMs;
    for (const owned of assignment.partitions) this.#assign(owned, "committed");
    if (source.kind === "group") this.#tick(source);
  }

  /** Resolves the start offsets of partitions that have no position. */
  async #resolvePositions(unpositioned: readonly PartitionState[]): Promise<void> {
    const byGroup = unpositioned.filter(({ start }) => start === "committed");
    if (byGroup.length > 0) {
      const committed = await must(this.#member, "member").committed(byGroup, {
        requireStable: this.#options.readCommitted,
      });
      for (const { topic, partition, offset, leaderEpoch } of committed) {
        const state = byGroup.find((other) => other.topic === topic && other.partition === partition);
        if (state === undefined) continue;
        if (offset < 0) state.start = this.#options.reset;
        else [state.position, state.leaderEpoch] = [offset, leaderEpoch];
      }
    }
    const places = unpositioned.flatMap((state) =>
      state.position === undefined && (state.start === "earliest" || state.start === "latest")
        ? [{ state, at: state.start }]
        : [],
    );
    const orphan = unpositioned.find(({ position, start }) => position === undefined && start === "none");
    if (orphan !== undefined)
      throw new OperationalError(
        "ERR_NO_OFFSET",
        `no start offset for ${orphan.topic}-${orphan.partition}: ` +
          "the committed offset is missing or out of range, and there is no reset policy",
      );
    const ends = await partitionOffsets(
      this.#client,
      places.map(({ state: { topic, partition }, at }) => ({ topic, partition, at })),
      { readCommitted: this.#options.readCommitted, retryTimeoutMs: 0 },
    );
    for (const [index, { code, offset }] of ends.entries()) {
      const { state } = must(places[index], "partition state");
      if (code === ErrorCode.NONE) [state.position, state.leaderEpoch] = [offset, -1];
      this.#markPosition(state);
    }
    const failed = ends.find(({ code }) => code !== ErrorCode.NONE);
    if (failed !== undefined)
      throw brokerError(`failed to look up the start offset of ${failed.topic}-${failed.partition}`, failed.code);
  }

  /**
   * Sends one fetch to each leader that has no fetch in flight and no buffered records. Otherwise a long poll for the
   * drained partitions would delay the next fetch for the others.
   */
  #fetchAll(): void {
    const perLeader = new Map<number, PartitionState[]>();
    const full = new Set<number>();
    for (const state of this.#partitions.values()) {
      if (state.fetchedTo >= this.#endOf(state)) continue;
      const leader = this.#client.partition(state)?.leader ?? -1;
      if (state.buffered !== undefined) full.add(leader);
      else if (state.position !== undefined && !state.fetching && !state.leaderStale) {
        const states = perLeader.get(leader) ?? [];
        perLeader.set(leader, states);
        states.push(state);
      }
    }
    for (const [leader, states] of perLeader) {
      if (leader < 0) this.#awaitLeaders(states, ErrorCode.LEADER_NOT_AVAILABLE);
      else if (!full.has(leader)) this.#run(`fetch ${leader}`, () => this.#fetch(leader, states));
    }
  }

  async #fetch(leader: number, states: readonly PartitionState[]): Promise<void> {
    const {
      readCommitted,
      fetchBytesMin,
      fetchBytesMax,
      fetchWaitMs,
      partitionBytesMax,
      requestTimeoutMs = REQUEST_TIMEOUT_MS,
    } = this.#options;
    const requested = states.map((state) => ({
      state,
      topic: state.topic,
      partition: state.partition,
      position: must(state.position, "position"),
      // Rounding affects only a committed offset beyond every log, which is out of range either way.
      offset: Number(state.position),
      bytesMax: partitionBytesMax,
      lastFetchedEpoch: state.leaderEpoch,
    }));
    const wait = { bytesMin: fetchBytesMin, msMax: fetchWaitMs };
    const query = { wanted: requested, readCommitted, responseBytesMax: fetchBytesMax, wait };
    for (const { state } of requested) state.fetching = true;
    try {
      const request = buildFetch(query, (at) => this.#client.partition(at)?.leaderEpoch ?? -1);
      const { response } = await this.#client.send(leader, fetch, () => request, {
        channel: CHANNEL,
        timeoutMs: fetchWaitMs + requestTimeoutMs,
        versions: FETCH_VERSIONS,
      });
      if (response.errorCode !== ErrorCode.NONE)
        throw brokerError(`failed to fetch from broker ${leader}`, response.errorCode);
      const results = readFetch(query, response);
      const isEmpty = results.every((result) => result?.bytes.length === 0);
      for (const [index, { state, position }] of requested.entries()) {
        const result = results[index];
        // Skip partitions that were revoked or repositioned during the fetch.
        if (
          result !== undefined &&
          this.#partitions.get(`${state.topic}-${state.partition}`) === state &&
          state.position === position
        )
          this.#receive(state, position, result, isEmpty);
      }
    } catch (error) {
      this.#markLeadersStale(states);
      throw error;
    } finally {
      for (const { state } of requested) state.fetching = false;
    }
  }

  #receive(state: PartitionState, position: Long, result: FetchedPartition, isResponseEmpty: boolean): void {
    const name = `${state.topic}-${state.partition}`;
    const { errorCode: code, divergingEpoch } = result;
    if (code === ErrorCode.OFFSET_OUT_OF_RANGE) {
      const isInsideRange = this.#options.ends !== undefined && state.fetchedTo >= 0;
      if (isInsideRange) throw recordsRemovedError(name);
      if (this.#options.reset === "none")
        throw new OperationalError(
          "OFFSET_OUT_OF_RANGE",
          `offset ${position} of ${name} is out of range, and there is no reset policy`,
        );
      this.#options.onRetriableError?.(
        new OperationalError(
          "OFFSET_OUT_OF_RANGE",
          `offset ${position} of ${name} is out of range: resetting to the ${this.#options.reset} offset`,
        ),
      );
      [state.position, state.start] = [undefined, this.#options.reset];
    } else if (isLeaderMoving(code)) {
      this.#awaitLeaders([state], code);
    } else if (code !== ErrorCode.NONE) {
      throw brokerError(`failed to fetch ${name} at offset ${position}`, code);
    } else if (divergingEpoch.endOffset >= 0) {
      // Records already read were lost in a leader change; resume from where the logs diverge.
      [state.position, state.leaderEpoch] = [
        Math.min(Number(position), divergingEpoch.endOffset),
        divergingEpoch.epoch,
      ];
    } else {
      this.#buffer(state, result, isResponseEmpty);
    }
  }

  #buffer(state: PartitionState, result: FetchedPartition, isResponseEmpty: boolean): void {
    state.failingSinceMs = undefined;
    if (result.bytes.length > 0) {
      state.buffered = result;
      return;
    }
    // Compaction can remove a log's last records. An empty response shows that, since a first batch always fits.
    const logEnd = this.#options.readCommitted ? result.lastStableOffset : result.highWatermark;
    state.fetchedTo = isResponseEmpty ? Math.max(result.from, logEnd) : result.from;
    this.#markPosition(state);
  }

  /** Takes one partition's next records. Once its buffer is empty, that partition moves to the back of the queue. */
  #take(): readonly ConsumedRecord[] {
    for (const [name, state] of this.#partitions) {
      let records: readonly ConsumedRecord[] = [];
      while (records.length === 0 && state.buffered !== undefined) records = this.#decode(state, state.buffered);
      if (records.length === 0) continue;
      if (state.buffered === undefined) {
        this.#partitions.delete(name);
        this.#partitions.set(name, state);
      }
      return records;
    }
    return [];
  }

  #decode(state: PartitionState, fetched: FetchedBytes): readonly ConsumedRecord[] {
    const { read = readFetched } = this.#options;
    const { records, next, leaderEpoch, problem, rest } = read(fetched, POLL_BUDGET_BYTES);
    if (problem !== undefined && records.length === 0) {
      this.#failure = new OperationalError("CORRUPT_MESSAGE", `${state.topic}-${state.partition}: ${problem}`);
      throw this.#failure;
    }
    const end = this.#endOf(state);
    let wanted = records;
    if (next <= end) {
      state.position = next;
      state.leaderEpoch = leaderEpoch ?? state.leaderEpoch;
    } else {
      wanted = records.filter(({ offset }) => offset < end);
      state.position = Math.max(fetched.from, end);
      state.leaderEpoch = -1;
    }
    state.buffered = next < end ? rest : undefined;
    state.fetchedTo = next;
    state.unconsumed = wanted.at(-1)?.offset ?? state.unconsumed;
    this.#markPosition(state);
    return wanted;
  }

  #awaitLeaders(states: readonly PartitionState[], code: number): void {
    const first = must(states[0], "partition state");
    first.failingSinceMs ??= this.#client.host.clock.monotonicMs();
    this.#client.reportWait(brokerError(`cannot read ${first.topic}-${first.partition}`, code), first.failingSinceMs);
    this.#markLeadersStale(states);
  }

  /** Schedules a metadata refresh after a backoff. */
  #markLeadersStale(states: readonly PartitionState[]): void {
    for (const state of states) state.leaderStale = true;
    if (this.#busy.has("stale leaders")) return;
    this.#busy.add("stale leaders");
    this.#after(RETRY_MS, () => {
      this.#busy.delete("stale leaders");
      if (this.#refreshAtMs !== undefined) this.#refreshAtMs = -Infinity;
      this.#sleeper.wake();
    });
  }

  #after(ms: number, callback: () => void): void {
    if (this.#closed) return;
    const timer = this.#client.host.timers.after(ms, () => {
      this.#timers.delete(timer);
      callback();
    });
    this.#timers.add(timer);
  }
}

/** Error codes that retrying cannot fix. */
const FATAL: ReadonlySet<string> = new Set([
  "TOPIC_AUTHORIZATION_FAILED",
  "GROUP_AUTHORIZATION_FAILED",
  "CLUSTER_AUTHORIZATION_FAILED",
  "INVALID_TOPIC_EXCEPTION",
  "INVALID_GROUP_ID",
  "FENCED_INSTANCE_ID",
  "GROUP_MAX_SIZE_REACHED",
  "INCONSISTENT_GROUP_PROTOCOL",
  "INVALID_SESSION_TIMEOUT",
  "UNSUPPORTED_VERSION",
  "OFFSET_OUT_OF_RANGE",
  "CORRUPT_MESSAGE",
  "UNSUPPORTED_COMPRESSION_TYPE",
  "ERR_NO_OFFSET",
]);

export function isRecoverable(error: unknown): boolean {
  return !FATAL.has(errorCode(error) ?? "");
}

/** A missing topic may still be created, but waiting does not help with these. */
function throwIfUnreadable(topics: ClusterMetadata["topics"]): void {
  const refused = topics.find(
    ({ errorCode: code }) =>
      code === ErrorCode.TOPIC_AUTHORIZATION_FAILED || code === ErrorCode.INVALID_TOPIC_EXCEPTION,
  );
  if (refused !== undefined) throw brokerError(`cannot read topic ${refused.name ?? ""}`, refused.errorCode);
}
