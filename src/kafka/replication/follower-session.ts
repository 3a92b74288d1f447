import type { Clock, Timers } from "../../host/clock.ts";
import { SLICE_ITEMS, type Pace } from "../../host/scheduler/pace.ts";
import type { Eventually } from "../../lib/async/eventually.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import { FetchSession, SessionEntry, type EntryResult, type Results } from "./fetch-session.ts";
import { FetchSpeed } from "./fetch-speed.ts";
import { availableBytes, type FetchOptions, type PartitionFetch } from "./fetch.ts";
import type { FetchClock } from "./leader-state.ts";
import type { Partition } from "./partition.ts";
import type { PartitionChange } from "./ports.ts";
import type { ReplicaThrottle } from "./throttle.ts";

/** Proposing a new ISR, and sending that, takes about as long as so many items of a request. */
const ISR_CHANGE_ITEMS = 4;

/**
 * A response without records leaves the leader without a waiting fetch for a round trip, which delays the next write.
 * So a new high watermark first waits this many round trips for records, enough for a producer in another site.
 */
const PUSH_AFTER_ROUND_TRIPS = 3;

export interface FollowerPartition extends TopicPartition, PartitionFetch {
  readonly logStartOffset: number;
}

export interface FollowerSessionOptions {
  readonly clock: Clock;
  readonly timers: Timers;
  /** leader.replication.throttled.rate */
  readonly throttle?: ReplicaThrottle | undefined;
  /** Consumers may read from followers, so a new high watermark shortens a follower's wait. */
  readonly pushesHighWatermark?: boolean | undefined;
  /** Returns the partition, or the error to return for it. */
  find(topic: string, partition: number): Partition | ErrorCode;
}

export interface Follower {
  readonly replicaId: number;
  /** Identifies one fetcher of one broker. */
  readonly owner: string;
  readonly clientId: string;
  /** The longest that the follower's fetch may wait at present. */
  waitMsMax(): number;
  /** The sessions of all followers. */
  sessions(): Iterable<FollowerSession>;
}

export class FollowerEntry extends SessionEntry<FollowerPartition> {
  /** The fetching broker is not a replica of this partition, so it gets no records. */
  isNonReplica = false;
  /**
   * Whether the fetch offset has been reported to the partition. The read may run in a later event loop turn, so it
   * can succeed even when this is false.
   */
  isAcknowledged = false;
}

/** A follower's fetch session, in which a fetch also acknowledges everything before its fetch offsets. */
export class FollowerSession extends FetchSession<TopicPartition, FollowerEntry> {
  readonly follower: Follower;
  readonly #options: FollowerSessionOptions;
  /** It stops when the session is closed, so the partitions need no notification of that. */
  readonly #clock: FetchClock = { ms: Number.NEGATIVE_INFINITY };
  /** Which entries the next response begins with. Undefined while all of them fit. */
  #first: "awaited" | "lagging" | undefined;
  readonly #speed = new FetchSpeed();
  /** How long the next fetch gives way to a follower that catches up. */
  #pauseMs = 0;
  #respondedMs = Number.NEGATIVE_INFINITY;
  /** From the last response until the next fetch. Infinite in a session's first fetch. */
  #roundTripMs = Infinity;

  constructor(id: number, follower: Follower, options: FollowerSessionOptions) {
    super(id, options.timers);
    this.follower = follower;
    this.#options = options;
  }

  /**
   * Records the follower's position at once, and not again after a wait: it dates from when the follower sent the request.
   * Only hundreds of ISR changes interrupt that. Returns undefined if the session was closed meanwhile.
   */
  fetch(options: FetchOptions, pace?: Pace): Eventually<Results<FollowerEntry>> {
    // A copy: an acknowledgement may mark entries of this session dirty, and the next fetch handles those.
    const entries = this.dirty.list.slice();
    const arrivedMs = this.#options.clock.monotonicMs();
    if (pace !== undefined && entries.length > SLICE_ITEMS) return this.#fetchMany(entries, arrivedMs, options, pace);
    for (const entry of entries) this.#acknowledge(entry);
    return this.#respond(arrivedMs, options);
  }

  async #fetchMany(
    entries: readonly FollowerEntry[],
    arrivedMs: number,
    options: FetchOptions,
    pace: Pace,
  ): Promise<Results<FollowerEntry>> {
    // Otherwise the follower of a new session would seem silent during the pauses.
    if (this.#clock.ms === Number.NEGATIVE_INFINITY) this.#clock.ms = arrivedMs;
    for (const entry of entries) {
      const wasChanging = isChangingIsr(entry);
      this.#acknowledge(entry);
      if (!wasChanging && isChangingIsr(entry) && pace.spend(ISR_CHANGE_ITEMS)) await pace.pause();
      if (this.isClosed) return undefined;
    }
    return this.#respond(arrivedMs, options);
  }

  #respond(arrivedMs: number, options: FetchOptions): Eventually<Results<FollowerEntry>> {
    this.#clock.ms = arrivedMs;
    this.#roundTripMs = arrivedMs - this.#respondedMs;
    return this.#pauseMs >= 1 ? this.#readAfterPause(options) : this.readOrWait(options);
  }

  /** The pause is a part of the wait that the follower has allowed. */
  async #readAfterPause(options: FetchOptions): Promise<Results<FollowerEntry>> {
    const { clock } = this.#options;
    const beganMs = clock.monotonicMs();
    await this.pause(Math.min(this.#pauseMs, options.maxWaitMs));
    const pausedMs = clock.monotonicMs() - beganMs;
    this.#speed.paused(pausedMs);
    return this.readOrWait({ ...options, maxWaitMs: Math.max(0, options.maxWaitMs - pausedMs) });
  }

  /** Reports the follower's fetch offset to the partition, if the request is valid for it. */
  #acknowledge(entry: FollowerEntry): void {
    const { replicaId } = this.follower;
    const clock = this.#clock;
    const { requested } = entry;
    if (typeof entry.found === "number" || !entry.found.isRunning)
      this.attach(entry, this.#options.find(requested.topic, requested.partition));
    const { found } = entry;
    if (typeof found === "number") return;
    entry.isAcknowledged = canServe(found, requested);
    if (entry.isAcknowledged)
      entry.isNonReplica = !found.fetchedBy(replicaId, {
        fetchOffset: requested.fetchOffset,
        logStartOffset: requested.logStartOffset,
        clock,
      });
    else found.fetchEnded(replicaId, clock);
  }

  /**
   * While a follower catches up, producers wait for the partitions that it has finished. Those lead every other response,
   * so they do not wait until each of the other partitions has had its turn.
   */
  protected inReadOrder(entries: FollowerEntry[]): FollowerEntry[] {
    if (this.#first === undefined) return entries;
    const [awaited, lagging]: [FollowerEntry[], FollowerEntry[]] = [[], []];
    for (const entry of entries) (this.#isLagging(entry) ? lagging : awaited).push(entry);
    // Served in turn, none would catch up while producers write as fast as the follower reads.
    const nearestFirst = lagging.toSorted((a, b) => lagOf(a) - lagOf(b));
    return this.#first === "awaited" ? awaited.concat(nearestFirst) : nearestFirst.concat(awaited);
  }

  /** Whether the partition commits records without this follower. */
  #isLagging({ found }: FollowerEntry): boolean {
    return typeof found !== "number" && !found.waitsFor(this.follower.replicaId);
  }

  /** Call with the results of each fetch. */
  responded(results: readonly EntryResult<FollowerEntry>[], maxBytes: number): void {
    if (this.#options.pushesHighWatermark === true) this.#respondedMs = this.#options.clock.monotonicMs();
    const bytes = bytesOf(results);
    const mayBeFull = 2 * bytes >= maxBytes;
    if (mayBeFull) this.#first = this.#first === "awaited" ? "lagging" : "awaited";
    else this.#first = undefined;
    this.#recordThrottled(results);
    this.#pauseMs = 0;
    if (mayBeFull || results.some(mayFillPartitionLimit)) this.#planPause(results, bytes);
    else this.#speed.sentPartial();
  }

  /**
   * If producers write as fast as this follower reads, another one that is no faster never catches up. Pausing this one
   * slows those producers. Without acks=all they would not notice, and this follower would fall behind too.
   */
  #planPause(results: readonly EntryResult<FollowerEntry>[], bytes: number): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#speed.sentFull(bytes, nowMs);
    const awaited = results.filter(({ entry }) => this.#holdsProducers(entry));
    if (2 * bytesOf(awaited) <= bytes) return;
    for (const other of this.follower.sessions()) {
      const pauseMs = other === this ? 0 : this.#speed.pauseMsFor(other.#speed, nowMs);
      if (pauseMs > this.#pauseMs && awaited.some(({ entry }) => other.#catchesUpIn(entry.requested)))
        this.#pauseMs = pauseMs;
    }
  }

  #holdsProducers(entry: FollowerEntry): boolean {
    return typeof entry.found !== "number" && entry.found.hasWaitingProducers && !this.#isLagging(entry);
  }

  /** A throttled follower is meant to be slow. */
  #catchesUpIn({ topic, partition }: TopicPartition): boolean {
    const entry = this.entries.get(topic, partition);
    if (entry === undefined || !entry.isAcknowledged || entry.isNonReplica) return false;
    return this.#isLagging(entry) && !this.#isThrottled(entry);
  }

  protected topicOf({ topic }: TopicPartition): string {
    return topic;
  }

  protected newEntry(requested: FollowerPartition): FollowerEntry {
    return new FollowerEntry(requested);
  }

  /** The entry may have stopped watching a partition that still uses the session's clock. */
  protected onForgotten({ requested }: FollowerEntry): void {
    const found = this.#options.find(requested.topic, requested.partition);
    if (typeof found !== "number") found.fetchEnded(this.follower.replicaId, this.#clock);
  }

  /** True if there is more to read, or if the next fetch may keep the follower in the ISR or add it to the ISR. */
  protected staysDirty({ requested, found, isAcknowledged }: FollowerEntry): boolean {
    if (!isAcknowledged || typeof found === "number") return true;
    return requested.fetchOffset < found.log.endOffset || found.mayJoin(this.follower.replicaId);
  }

  /** Unless it is pushed, a new high watermark is sent with the next data or when the wait times out. */
  protected wakesOn(change: PartitionChange): boolean {
    return change === "end" || change === "role" || this.#options.pushesHighWatermark === true;
  }

  protected override dueInMs(entry: FollowerEntry): number | undefined {
    return this.#owesHighWatermark(entry) ? PUSH_AFTER_ROUND_TRIPS * this.#roundTripMs : undefined;
  }

  protected availableIn(entry: FollowerEntry, options: FetchOptions): number {
    const { requested, found } = entry;
    if (typeof found !== "number" && this.allowanceOf(entry, 0) === 0) return canServe(found, requested) ? 0 : Infinity;
    return availableBytes(found, requested, options);
  }

  #owesHighWatermark({ found, sentHighWatermark }: FollowerEntry): boolean {
    const isPushed = this.#options.pushesHighWatermark === true;
    return isPushed && typeof found !== "number" && found.log.highWatermark !== sentHighWatermark;
  }

  // ---- throttling

  /** A wait ends when the throttle lets the entries that it holds back be read again. */
  protected waitMsOf({ maxWaitMs }: FetchOptions): number {
    const throttleMs = this.#options.throttle?.waitMs() ?? 0;
    const isHeld = throttleMs > 0 && this.dirty.list.some((entry) => this.#isThrottled(entry));
    return Math.min(maxWaitMs, this.follower.waitMsMax(), isHeld ? throttleMs : Infinity);
  }

  protected allowanceOf(entry: FollowerEntry, throttledBytes: number): number {
    const { throttle } = this.#options;
    if (entry.isNonReplica) return 0;
    if (throttle === undefined || !this.#isThrottled(entry)) return Infinity;
    return throttle.waitMs(throttledBytes) > 0 ? 0 : throttle.burstBytes;
  }

  /** Whether the entry's records wait for the throttle. Source: ReplicaManager.shouldLeaderThrottle. */
  #isThrottled(entry: FollowerEntry): boolean {
    return this.#options.throttle?.covers(entry.requested) === true && this.#isLagging(entry);
  }

  /** Counts what a fetch has returned against the throttle. */
  #recordThrottled(results: readonly EntryResult<FollowerEntry>[]): void {
    const { throttle } = this.#options;
    if (throttle?.bytesPerSecond === undefined) return;
    for (const { entry, fetched } of results)
      if (fetched.bytes > 0 && throttle.covers(entry.requested))
        throttle.record(fetched.bytes, !this.#isThrottled(entry));
  }
}

function bytesOf(results: readonly EntryResult<FollowerEntry>[]): number {
  return results.reduce((sum, { fetched }) => sum + fetched.bytes, 0);
}

function mayFillPartitionLimit({ entry, fetched }: EntryResult<FollowerEntry>): boolean {
  return 2 * fetched.bytes > entry.requested.maxBytes;
}

function lagOf({ found, requested }: FollowerEntry): number {
  return typeof found === "number" ? 0 : found.log.endOffset - requested.fetchOffset;
}

/** Whether the fetch can be served. If not, the read returns the error or divergence. */
function canServe(partition: Partition, requested: FollowerPartition): boolean {
  const { fetchOffset, currentLeaderEpoch, lastFetchedEpoch } = requested;
  if (
    partition.check({ currentLeaderEpoch, leaderOnly: true }) !== ErrorCode.NONE ||
    partition.divergence(lastFetchedEpoch, fetchOffset) !== undefined
  )
    return false;
  return fetchOffset >= partition.log.startOffset && fetchOffset <= partition.log.endOffset;
}

function isChangingIsr({ found }: FollowerEntry): boolean {
  return typeof found !== "number" && found.isChangingIsr;
}
