import type { Decoded, Input } from "../../codec/schema.ts";
import type { LogFields } from "../../host/log.ts";
import { assert, must } from "../../lib/assert.ts";
import { partitionName } from "../log/files/names.ts";
import { ErrorCode, errorName } from "../protocol/error-codes.ts";
import type { fetchRequest, fetchResponse } from "../protocol/messages/fetch.ts";
import type { listOffsetsRequest, listOffsetsResponse } from "../protocol/messages/list-offsets.ts";
import type {
  offsetForLeaderEpochRequest,
  offsetForLeaderEpochResponse,
} from "../protocol/messages/offset-for-leader-epoch.ts";
import { FetchSessionClient } from "./fetch-session-client.ts";
import { lacksRoom, leadingMarkers } from "./follower-room.ts";
import { PartitionMap } from "./partition-map.ts";
import type { FollowedReplica, FollowerAppended, FollowerData } from "./ports.ts";
import type { ReplicaThrottle } from "./throttle.ts";

const EARLIEST_TIMESTAMP = -2;
const LATEST_TIMESTAMP = -1;
const UNDEFINED = -1;
/** Applies even if replica.fetch.backoff.ms is lower, so that retries never spin. */
const BACKOFF_MS_MIN = 10;
/** Back off after this many consecutive discarded responses. */
const DISCARDED_MAX = 3;
/** Reconnect each time that the leader has denied its leadership of a partition this often in a row. */
const DENIALS_MAX = 10;
/** A follower without room asks this often for the leader's log start offset, which may let it delete segments. */
const FULL_FETCH_MS = 10_000;
/** Enough for some markers. The leader still sends one larger batch. */
const FULL_FETCH_BYTES = 1024;
const EMPTY = Buffer.alloc(0);
/**
 * Errors from a leader that has not yet received its LeaderAndIsr request. The controller notifies all replicas at the
 * same time, so these clear quickly and the first backoffs are short.
 */
const NOT_YET_LEADER: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
]);

/** Shared by all fetchers of a broker: the replica.fetch.* config and the broker ID. */
export interface FetcherConfig {
  readonly replicaId: number;
  readonly maxWaitMs: number;
  readonly minBytes: number;
  readonly maxBytes: number;
  readonly partitionMaxBytes: number;
  readonly backoffMs: number;
  /** follower.replication.throttled.rate */
  readonly throttle?: Pick<ReplicaThrottle, "covers" | "waitMs" | "record">;
}

/**
 * The fetch state of one partition in one leader epoch. `offset` is the fallback truncation offset while `truncating`,
 * and the next fetch offset afterwards.
 */
export interface Followed {
  /** `topic-partition`. */
  readonly name: string;
  readonly replica: FollowedReplica;
  readonly leaderEpoch: number;
  phase: "truncating" | "fetching" | "outOfRange" | "behind";
  offset: number;
  /** 0 if not delayed. */
  delayedUntilMs: number;
  /** Until then, a delay is renewed for as long as the disk is full. */
  fullUntilMs: number;
  /** The number of consecutive errors from the leader. */
  errorCount: number;
  /** From the last Fetch response. */
  leaderHighWatermark: number;
}

/** Truncate the log to `offset`. If `complete`, start fetching; otherwise request the end offset of an older epoch. */
export interface Truncation {
  readonly followed: Followed;
  readonly offset: number;
  readonly complete: boolean;
  /** The log end offset before truncation. */
  readonly endOffset: number;
}

export type FetcherStep =
  /** `untilMs` is Infinity when the fetcher should sleep until a partition is added. */
  | { readonly kind: "idle"; readonly untilMs: number }
  | { readonly kind: "truncate"; readonly truncations: readonly Truncation[] }
  | { readonly kind: "restart"; readonly followed: Followed; readonly offset: number }
  | {
      readonly kind: "epochs";
      readonly requested: readonly Followed[];
      readonly request: Input<typeof offsetForLeaderEpochRequest>;
    }
  | {
      readonly kind: "offsets";
      readonly requested: readonly Followed[];
      readonly request: Input<typeof listOffsetsRequest>;
    }
  | { readonly kind: "fetch"; readonly request: Input<typeof fetchRequest> };

/** The result of an append. The driver handles a `restart` and retries the append before it reports to the core. */
export type FollowerOutcome = Exclude<FollowerAppended, { readonly kind: "restart" }> | "failed";

export interface FetcherMessage {
  readonly level: "info" | "warn" | "error";
  readonly message: string;
  readonly fields: LogFields;
}

type EpochResult = Decoded<typeof offsetForLeaderEpochResponse>["topics"][number]["partitions"][number];
type OffsetResult = Decoded<typeof listOffsetsResponse>["topics"][number]["partitions"][number];
type FetchResult = Decoded<typeof fetchResponse>["responses"][number]["partitions"][number];
type FetchTopic = Input<typeof fetchRequest>["topics"][number];

/** The fetch parameters of one partition. */
interface FetchParams {
  readonly followed: Followed;
  readonly offset: number;
  readonly logStartOffset: number;
  readonly maxBytes: number;
}

function sameParams(a: FetchParams, b: FetchParams): boolean {
  return (
    a.followed === b.followed &&
    a.offset === b.offset &&
    a.logStartOffset === b.logStartOffset &&
    a.maxBytes === b.maxBytes
  );
}

/**
 * The state machine for the partitions replicated from one leader. It returns one step at a time, and the driver must
 * report each request's result before it asks for the next step. A truncation or a restart may be reported later, and
 * its partition is in no request until then. It truncates by leader epoch (KIP-101, KIP-279), then fetches
 * in a session (KIP-227). A changed assignment creates a new `Followed`, and responses for the old one are ignored.
 * Like Kafka 2.7.1, it neither sends `lastFetchedEpoch` nor reads `divergingEpoch`. Unlike 2.7.1, it sends a single
 * ListOffsets for all out-of-range partitions, backs off once rather than twice after a failed fetch, and retries
 * sooner when the leader has not yet learned of its leadership, so a new topic is in sync without a one-second delay.
 * Source: AbstractFetcherThread.scala, ReplicaFetcherThread.scala.
 *
 * It asserts only its own bookkeeping. A leader may send any offset, and a damaged log may end at any.
 */
export class FetcherCore {
  /** Log messages, drained by the driver. */
  readonly messages: FetcherMessage[] = [];
  /** The leader's name may have led to another broker. The driver resets this, and disconnects. */
  shouldReconnect = false;
  readonly #rules: FetcherConfig;
  readonly #backoffMs: number;
  readonly #session = new FetchSessionClient<FetchParams>(sameParams);
  readonly #byName = new Map<string, Followed>();
  /** A name that is joined for each response would have to be hashed and compared in every lookup. */
  readonly #names = new PartitionMap<string>();
  readonly #unwatch = new Map<Followed, () => void>();

  // Each partition in #byName is in one of these sets, awaits its truncation or restart, or is being fetched.
  readonly #truncating = new Set<Followed>();
  readonly #outOfRange = new Set<Followed>();
  readonly #delayed = new Set<Followed>();
  /** A lower bound on when the next delay ends; Infinity if no partition is delayed. */
  #delaysEndMs = Infinity;
  /** The partitions that may be below their leader's high watermark, and so out of sync. Only these are throttled. */
  readonly #lagging = new Set<Followed>();
  #truncations: Truncation[] = [];
  #restarts: { readonly followed: Followed; readonly offset: number }[] = [];

  #pausedUntilMs = 0;
  #discardedInRow = 0;

  constructor(rules: FetcherConfig) {
    this.#rules = rules;
    this.#backoffMs = Math.max(rules.backoffMs, BACKOFF_MS_MIN);
  }

  /** The number of followed partitions. A failed partition is excluded until it is followed again. */
  get size(): number {
    return this.#byName.size;
  }

  get followed(): readonly Followed[] {
    return [...this.#byName.values()];
  }

  /** False once the partition has been unfollowed, has failed or has been followed with a new assignment. */
  isCurrent(followed: Followed): boolean {
    return this.#byName.get(followed.name) === followed;
  }

  follow(name: string, replica: FollowedReplica, leaderEpoch: number): void {
    const before = this.#byName.get(name);
    if (before?.replica === replica && before.leaderEpoch === leaderEpoch) return;
    this.unfollow(name);
    const followed: Followed = {
      name,
      replica,
      leaderEpoch,
      phase: "truncating",
      offset: replica.log.highWatermark,
      delayedUntilMs: 0,
      fullUntilMs: 0,
      errorCount: 0,
      leaderHighWatermark: UNDEFINED,
    };
    this.#byName.set(name, followed);
    this.#names.set(replica.topic, replica.partition, name);
    const unwatch = replica.watch((change) => {
      if (change === "logStart" && this.#isFetched(followed)) this.#want(followed);
    });
    this.#unwatch.set(followed, unwatch);
    this.#truncating.add(followed);
    if (replica.wasInSync !== true) this.#lagging.add(followed);
    // The controller has just announced this leader, so it may be reachable now.
    this.#pausedUntilMs = 0;
  }

  unfollow(name: string): void {
    const followed = this.#byName.get(name);
    if (followed === undefined) return;
    this.#byName.delete(name);
    this.#names.delete(followed.replica.topic, followed.replica.partition);
    this.#lagging.delete(followed);
    this.#leave(followed);
    this.#unwatch.get(followed)?.();
    this.#unwatch.delete(followed);
  }

  unfollowAll(): void {
    for (const name of this.#byName.keys()) this.unfollow(name);
  }

  // ---- next step

  /** In order of priority: local work, epochs, offsets, fetch. */
  next(nowMs: number): FetcherStep {
    this.#endDelays(nowMs);
    return (
      this.#localWork() ??
      this.#pause(nowMs) ??
      this.#epochsStep() ??
      this.#offsetsStep() ??
      this.#fetchStep(nowMs) ??
      this.#idle()
    );
  }

  #endDelays(nowMs: number): void {
    if (nowMs < this.#delaysEndMs) return;
    this.#delaysEndMs = Infinity;
    for (const followed of this.#delayed) {
      if (followed.delayedUntilMs <= nowMs && nowMs < followed.fullUntilMs && lacksRoom(followed.replica))
        followed.delayedUntilMs = nowMs + this.#backoffMs;
      if (followed.delayedUntilMs > nowMs) {
        this.#delaysEndMs = Math.min(this.#delaysEndMs, followed.delayedUntilMs);
        continue;
      }
      this.#delayed.delete(followed);
      followed.delayedUntilMs = 0;
      this.#enter(followed, followed.phase);
    }
  }

  #localWork(): FetcherStep | undefined {
    if (this.#truncating.size + this.#truncations.length + this.#restarts.length === 0) return undefined;
    for (const followed of this.#truncating) {
      if (followed.replica.log.latestEpoch === undefined) this.#truncateTo(followed, followed.offset, true);
    }
    const truncations = this.#truncations.filter(({ followed }) => this.isCurrent(followed));
    this.#truncations = [];
    if (truncations.length > 0) return { kind: "truncate", truncations };
    for (let restart = this.#restarts.shift(); restart !== undefined; restart = this.#restarts.shift()) {
      if (this.isCurrent(restart.followed)) return { kind: "restart", ...restart };
    }
    return undefined;
  }

  #pause(nowMs: number): FetcherStep | undefined {
    return nowMs < this.#pausedUntilMs ? { kind: "idle", untilMs: this.#pausedUntilMs } : undefined;
  }

  #idle(): FetcherStep {
    return { kind: "idle", untilMs: this.#delaysEndMs };
  }

  #epochsStep(): FetcherStep | undefined {
    if (this.#truncating.size === 0) return undefined;
    const requested = [...this.#truncating];
    const topics = byTopic(requested).map(([topic, partitions]) => ({
      topic,
      partitions: partitions.map(({ replica, leaderEpoch }) => ({
        partition: replica.partition,
        currentLeaderEpoch: leaderEpoch,
        leaderEpoch: must(replica.log.latestEpoch, "the latest epoch of a log that has one"),
      })),
    }));
    return { kind: "epochs", requested, request: { replicaId: this.#rules.replicaId, topics } };
  }

  #offsetsStep(): FetcherStep | undefined {
    if (this.#outOfRange.size === 0) return undefined;
    const requested = [...this.#outOfRange];
    const topics = byTopic(requested).map(([name, partitions]) => ({
      name,
      partitions: partitions.map(({ replica, leaderEpoch, phase }) => ({
        partitionIndex: replica.partition,
        currentLeaderEpoch: leaderEpoch,
        timestamp: phase === "behind" ? EARLIEST_TIMESTAMP : LATEST_TIMESTAMP,
      })),
    }));
    return { kind: "offsets", requested, request: { replicaId: this.#rules.replicaId, isolationLevel: 0, topics } };
  }

  /** Leaves throttled partitions out of the session for a while. Source: ReplicaFetcherThread.shouldFollowerThrottle. */
  #delayThrottled(nowMs: number): void {
    const { throttle } = this.#rules;
    if (throttle === undefined || this.#lagging.size === 0) return;
    const waitMs = throttle.waitMs();
    if (waitMs === 0) return;
    for (const followed of this.#lagging)
      if (this.#isFetched(followed) && throttle.covers(followed.replica)) this.#delay(followed, nowMs, waitMs);
  }

  #fetchStep(nowMs: number): FetcherStep | undefined {
    this.#delayThrottled(nowMs);
    if (!this.#session.due) return undefined;
    const { replicaId, minBytes, maxBytes } = this.#rules;
    // Return in time for the next delayed partition, so that it does not wait behind this long poll.
    const maxWaitMs = Math.min(this.#rules.maxWaitMs, Math.ceil(this.#delaysEndMs - nowMs));
    const { sessionId, epoch, send, forget } = this.#session.build();
    return {
      kind: "fetch",
      request: {
        replicaId,
        maxWaitMs,
        minBytes,
        maxBytes,
        isolationLevel: 0,
        sessionId,
        sessionEpoch: epoch,
        topics: this.#inOrder(send),
        forgottenTopicsData: forget.length === 0 ? [] : forgottenTopics(forget),
        rackId: "",
      },
    };
  }

  /**
   * Preserves partition order, because a full response contains only the first partitions. Only adjacent partitions
   * share a topic entry.
   */
  #inOrder(send: readonly FetchParams[]): FetchTopic[] {
    const topics: { topic: string; partitions: FetchTopic["partitions"][number][] }[] = [];
    for (const { followed, offset, logStartOffset, maxBytes } of send) {
      const { topic, partition } = followed.replica;
      let last = topics.at(-1);
      if (last?.topic !== topic) topics.push((last = { topic, partitions: [] }));
      last.partitions.push({
        partition,
        currentLeaderEpoch: followed.leaderEpoch,
        fetchOffset: offset,
        lastFetchedEpoch: UNDEFINED,
        logStartOffset,
        partitionMaxBytes: maxBytes,
      });
    }
    return topics;
  }

  // ---- truncation

  truncated(truncation: Truncation, outcome: "done" | "failed"): void {
    const { followed, complete, endOffset } = truncation;
    if (!this.isCurrent(followed)) return;
    assert(followed.phase !== "fetching", "a follower fetched during its truncation");
    if (outcome === "failed") {
      this.#fail(followed, "failed to truncate the log");
      return;
    }
    // Truncation removes whole batches, so the log may now end below the requested offset.
    const end = followed.replica.log.endOffset;
    if (end < endOffset)
      this.#log("info", "Truncated follower log", followed, { from: endOffset, to: end, removed: endOffset - end });
    followed.offset = end;
    this.#enter(followed, complete ? "fetching" : "truncating");
  }

  restarted(followed: Followed, outcome: "done" | "failed"): void {
    if (!this.isCurrent(followed)) return;
    assert(followed.phase === "behind", "a follower's log was reset although it was not behind its leader's");
    if (outcome === "failed") {
      this.#fail(followed, "failed to reset the log to a new start offset");
      return;
    }
    this.#fetchFromEnd(followed);
  }

  onEpochsResponse(
    requested: readonly Followed[],
    response: Decoded<typeof offsetForLeaderEpochResponse>,
    nowMs: number,
  ): void {
    const results = new Map(
      response.topics.flatMap(({ topic, partitions }) =>
        partitions.map((result) => [partitionName(topic, result.partition), result] as const),
      ),
    );
    for (const followed of requested) {
      if (!this.isCurrent(followed)) continue;
      const result = results.get(followed.name);
      if (this.#succeeded(followed, result, nowMs)) this.#truncateBy(followed, result);
    }
  }

  /** Source: AbstractFetcherThread.getOffsetTruncationState. */
  #truncateBy(followed: Followed, { leaderEpoch, endOffset }: EpochResult): void {
    assert(this.#truncating.has(followed), "a follower got an epoch's end offset that it did not wait for");
    const { log } = followed.replica;
    if (endOffset === UNDEFINED) {
      this.#log("warn", "Leader returned no end offset for the follower's latest epoch", followed, {
        latestEpoch: log.latestEpoch,
        to: followed.offset,
      });
      this.#truncateTo(followed, followed.offset, true);
      return;
    }
    const mine = leaderEpoch === UNDEFINED ? undefined : log.endOffsetForEpoch(leaderEpoch);
    if (mine === undefined) {
      this.#truncateTo(followed, Math.min(endOffset, log.endOffset), true);
    } else if (mine.epoch === leaderEpoch) {
      this.#truncateTo(followed, Math.min(mine.endOffset, endOffset, log.endOffset), true);
    } else {
      this.#log("info", "Requesting the end offset of an older leader epoch", followed, {
        leaderHas: leaderEpoch,
        asksFor: mine.epoch,
      });
      this.#truncateTo(followed, Math.min(mine.endOffset, log.endOffset), false);
    }
  }

  /** See "followsLeader" in log/truncation-rules.ts. Needed even at the log end offset, to remove epochs without records. */
  #truncateTo(followed: Followed, offset: number, complete: boolean): void {
    const { highWatermark, endOffset } = followed.replica.log;
    if (offset < highWatermark)
      this.#log("warn", "Truncating below the high watermark", followed, { to: offset, highWatermark });
    this.#leave(followed);
    this.#truncations.push({ followed, offset, complete, endOffset });
  }

  // ---- out of range

  onOffsetsResponse(
    requested: readonly Followed[],
    response: Decoded<typeof listOffsetsResponse>,
    nowMs: number,
  ): void {
    const results = new Map(
      response.topics.flatMap(({ name, partitions }) =>
        partitions.map((result) => [partitionName(name, result.partitionIndex), result] as const),
      ),
    );
    for (const followed of requested) {
      if (!this.isCurrent(followed)) continue;
      const result = results.get(followed.name);
      if (this.#succeeded(followed, result, nowMs)) this.#handleOutOfRange(followed, result);
    }
  }

  /** Source: AbstractFetcherThread.fetchOffsetAndTruncate. */
  #handleOutOfRange(followed: Followed, { offset }: OffsetResult): void {
    assert(this.#outOfRange.has(followed), "a follower got its leader's offset although it was not out of range");
    const end = followed.replica.log.endOffset;
    if (followed.phase === "outOfRange") {
      if (offset < end) this.#truncateTo(followed, offset, true);
      else this.#enter(followed, "behind");
    } else if (offset > end) {
      this.#log("warn", "Resetting follower log to the leader's log start offset", followed, {
        from: end,
        to: offset,
      });
      this.#leave(followed);
      this.#restarts.push({ followed, offset });
    } else {
      this.#fetchFromEnd(followed);
    }
  }

  // ---- fetches

  /** Handles a Fetch response. Returns the data to append, in order. */
  fetched(
    response: Decoded<typeof fetchResponse>,
    nowMs: number,
  ): { readonly followed: Followed; readonly data: FollowerData }[] {
    const { errorCode, sessionId, responses } = response;
    const results: FetchResult[] = [];
    const names: string[] = [];
    for (const { topic, partitions } of responses)
      for (const result of partitions) {
        results.push(result);
        names.push(this.#names.get(topic, result.partitionIndex) ?? partitionName(topic, result.partitionIndex));
      }
    if (!this.#session.onResponse(errorCode, sessionId, names)) {
      this.#discardResponse(errorCode, nowMs);
      return [];
    }
    this.#discardedInRow = 0;
    const data: { followed: Followed; data: FollowerData }[] = [];
    for (let at = 0; at < results.length; at++) {
      const name = names[at] as string;
      const result = results[at] as FetchResult;
      const followed = this.#byName.get(name);
      const requested = this.#session.requested(name);
      if (followed === undefined || requested?.followed !== followed) continue;
      // Only steps change an assignment's state, and this step is still in progress.
      assert(this.#isFetched(followed), "a partition stopped fetching during its fetch");
      assert(requested.offset === followed.offset, "a partition's fetch offset changed during its fetch");
      if (result.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) {
        this.#log("warn", "Fetch offset out of range", followed, { offset: followed.offset });
        this.#enter(followed, "outOfRange");
      } else if (this.#succeeded(followed, result, nowMs)) {
        const fetched = dataOf(result);
        this.#account(followed, fetched);
        data.push({ followed, data: fetched });
      }
    }
    return data;
  }

  /** An in-sync replica is never below the high watermark, so one that is must be catching up. */
  #account(followed: Followed, { records, highWatermark }: FollowerData): void {
    const { throttle } = this.#rules;
    const lags = followed.offset < highWatermark;
    followed.leaderHighWatermark = highWatermark;
    if (records.length > 0 && throttle?.covers(followed.replica) === true) throttle.record(records.length, !lags);
    if (lags) this.#lagging.add(followed);
    else if (this.#lagging.size > 0) this.#lagging.delete(followed);
  }

  /**
   * The part of `data` that the disk has room for. Call it just before the append. A partition pauses only when it has
   * to drop records, so an idle one stays in the ISR.
   */
  admit(followed: Followed, data: FollowerData, nowMs: number): FollowerData {
    if (data.records.length === 0 || !lacksRoom(followed.replica, data.records.length)) return data;
    const records = leadingMarkers(data.records);
    if (records.length === 0) {
      followed.fullUntilMs = nowMs + FULL_FETCH_MS;
      this.#delay(followed, nowMs, this.#backoffMs);
    }
    return { ...data, records, isOutOfRoom: records.length === 0 };
  }

  #discardResponse(errorCode: number, nowMs: number): void {
    this.#discardedInRow++;
    this.messages.push({
      level: "info",
      message: "Fetch session rejected",
      fields: {
        error: errorCode === ErrorCode.NONE ? "partitions" : errorName(errorCode),
        inRow: this.#discardedInRow,
      },
    });
    if (this.#discardedInRow % DISCARDED_MAX === 0) this.#pauseFrom(nowMs);
  }

  appended(followed: Followed, outcome: FollowerOutcome, nowMs: number): void {
    if (!this.isCurrent(followed)) return;
    if (outcome === "failed") {
      this.#fail(followed, "failed to write the fetched records");
    } else if (outcome.kind === "appended") {
      this.#fetchFromEnd(followed);
      // If it still lags, it goes to the back, so that throttled partitions take turns.
      if (this.#lagging.delete(followed) && followed.offset < followed.leaderHighWatermark) this.#lagging.add(followed);
    } else if (outcome.kind === "refused") {
      if (outcome.error === ErrorCode.CORRUPT_MESSAGE) {
        this.#log("error", "Received corrupt records from the leader", followed, {
          offset: followed.offset,
          problem: outcome.message,
        });
        this.#delay(followed, nowMs, this.#backoffMs);
      } else {
        this.#fail(followed, outcome.message);
      }
    }
  }

  /** Handles a failed request: all partitions back off, and the next request closes the session. */
  unreachable(nowMs: number): void {
    this.#session.failed();
    this.#pauseFrom(nowMs);
  }

  // ---- state changes

  /** True if the leader returned no error for the partition. Otherwise delays the partition, or drops it if fenced. */
  #succeeded<A extends { readonly errorCode: number }>(
    followed: Followed,
    result: A | undefined,
    nowMs: number,
  ): result is A {
    if (result?.errorCode === ErrorCode.NONE) {
      followed.errorCount = 0;
      return true;
    }
    if (result?.errorCode === ErrorCode.FENCED_LEADER_EPOCH) {
      this.#log("info", "Follower fenced by a newer leader epoch", followed, { leaderEpoch: followed.leaderEpoch });
      this.unfollow(followed.name);
    } else {
      const isDenial = result !== undefined && NOT_YET_LEADER.has(result.errorCode);
      const pauseMs = isDenial ? Math.min(BACKOFF_MS_MIN * 2 ** followed.errorCount, this.#backoffMs) : this.#backoffMs;
      const error = result === undefined ? "missing from the response" : errorName(result.errorCode);
      if (pauseMs === this.#backoffMs)
        this.#log("warn", "Leader returned an error for the partition, retrying", followed, {
          phase: followed.phase,
          error,
        });
      followed.errorCount++;
      if (isDenial && followed.errorCount % DENIALS_MAX === 0) this.shouldReconnect = true;
      this.#delay(followed, nowMs, pauseMs);
    }
    return false;
  }

  #isFetched(followed: Followed): boolean {
    return followed.phase === "fetching" && followed.delayedUntilMs === 0;
  }

  #fetchFromEnd(followed: Followed): void {
    followed.offset = followed.replica.log.endOffset;
    this.#enter(followed, "fetching");
  }

  #want(followed: Followed): void {
    // The fetch offset acknowledges all earlier records, so they must match the leader's.
    assert(!this.#truncating.has(followed), "a follower fetches before it has truncated its log");
    this.#session.set(followed.name, {
      followed,
      offset: followed.offset,
      logStartOffset: followed.replica.log.startOffset,
      maxBytes: lacksRoom(followed.replica) ? FULL_FETCH_BYTES : this.#rules.partitionMaxBytes,
    });
  }

  #enter(followed: Followed, phase: Followed["phase"]): void {
    if (phase !== "fetching") this.#leave(followed);
    followed.phase = phase;
    if (phase === "fetching") {
      if (this.#outOfRange.size > 0) this.#outOfRange.delete(followed);
      this.#want(followed);
    } else {
      (phase === "truncating" ? this.#truncating : this.#outOfRange).add(followed);
    }
  }

  /** Excludes the partition from all further requests. */
  #leave(followed: Followed): void {
    this.#truncating.delete(followed);
    this.#outOfRange.delete(followed);
    this.#delayed.delete(followed);
    if (this.#delayed.size === 0) this.#delaysEndMs = Infinity;
    this.#session.set(followed.name, undefined);
  }

  #delay(followed: Followed, nowMs: number, pauseMs: number): void {
    this.#leave(followed);
    followed.delayedUntilMs = nowMs + pauseMs;
    this.#delayed.add(followed);
    this.#delaysEndMs = Math.min(this.#delaysEndMs, followed.delayedUntilMs);
  }

  #pauseFrom(nowMs: number): void {
    this.#pausedUntilMs = nowMs + this.#backoffMs;
  }

  #fail(followed: Followed, why: string): void {
    this.#log("error", "Partition replication failed", followed, { why, offset: followed.offset });
    this.unfollow(followed.name);
  }

  #log(level: FetcherMessage["level"], message: string, followed: Followed, fields: LogFields): void {
    this.messages.push({ level, message, fields: { partition: followed.name, ...fields } });
  }
}

/**
 * Apache's leaders may send null or empty records. A partition without new records still yields data, because its high
 * watermark and log start offset must be applied.
 */
function dataOf({ records, highWatermark, logStartOffset }: FetchResult): FollowerData {
  const joined = records !== null && records.length > 1 ? Buffer.concat(records) : records?.[0];
  return { records: joined ?? EMPTY, highWatermark, logStartOffset };
}

function forgottenTopics(forget: readonly FetchParams[]): { topic: string; partitions: number[] }[] {
  return byTopic(forget.map(({ followed }) => followed)).map(([topic, partitions]) => ({
    topic,
    partitions: partitions.map(({ replica }) => replica.partition),
  }));
}

function byTopic(partitions: readonly Followed[]): [string, Followed[]][] {
  const topics = new Map<string, Followed[]>();
  for (const followed of partitions) {
    const { topic } = followed.replica;
    const same = topics.get(topic);
    if (same === undefined) topics.set(topic, [followed]);
    else same.push(followed);
  }
  return [...topics];
}
