import type { Pace } from "../../host/scheduler/pace.ts";
import { attempt, type Eventually } from "../../lib/async/eventually.ts";
import { partitionName } from "../log/files/names.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import { FetchSessionCache, type SessionCacheOptions } from "./fetch-session-cache.ts";
import { INITIAL_EPOCH, isFullFetch, NO_SESSION, toSend, type Results } from "./fetch-session.ts";
import type { Fetched } from "./fetch.ts";
import {
  FollowerSession,
  type FollowerEntry,
  type FollowerPartition,
  type FollowerSessionOptions,
} from "./follower-session.ts";

export interface FollowerFetch {
  readonly replicaId: number;
  /** Distinguishes the fetchers of one broker. */
  readonly clientId: string;
  readonly sessionId: number;
  readonly sessionEpoch: number;
  readonly minBytes: number;
  readonly maxBytes: number;
  readonly maxWaitMs: number;
  readonly partitions: readonly FollowerPartition[];
  readonly forgotten: readonly TopicPartition[];
}

export interface FollowerFetched {
  readonly errorCode: ErrorCode;
  readonly sessionId: number;
  readonly partitions: readonly { readonly requested: TopicPartition; readonly fetched: Fetched }[];
}

export interface FollowerSessionsOptions extends SessionCacheOptions, FollowerSessionOptions {}

/**
 * How much later than this broker a follower may receive a LeaderAndIsr request, and the cap on its fetch wait time
 * during that period.
 */
const EXPECTED_MS = 1000;
const WAIT_MS_MAX_WHILE_EXPECTED = 10;

/** Partitions that a follower is about to start fetching, as `topic-partition`. */
interface Expected {
  readonly names: Set<string>;
  untilMs: number;
}

/** Serves follower fetches, each in its fetcher's session or in one that lasts for the request. */
export class FollowerSessions {
  evictions = 0;
  readonly #options: FollowerSessionsOptions;
  readonly #cache: FetchSessionCache<FollowerSession>;
  readonly #byOwner = new Map<string, FollowerSession>();
  /** Sessionless fetches in progress. */
  readonly #transient = new Set<FollowerSession>();
  /** Keyed by replica ID. */
  readonly #expected = new Map<number, Expected>();

  constructor(options: FollowerSessionsOptions) {
    this.#options = options;
    this.#cache = new FetchSessionCache(options);
  }

  /** The number of cached sessions. */
  get size(): number {
    return this.#cache.size;
  }

  /**
   * Responds immediately if there is enough data, an error or a divergence; otherwise within `maxWaitMs`. A full
   * response (session epoch 0 or -1) contains every requested partition, an incremental one only those with changes.
   */
  fetch(request: FollowerFetch, pace?: Pace): Eventually<FollowerFetched> {
    const session = isFullFetch(request.sessionEpoch) ? this.#create(request) : this.#resume(request);
    if (typeof session === "number") return { errorCode: session, sessionId: NO_SESSION, partitions: [] };
    session.update(request.partitions, request.forgotten);
    this.#arrived(request);
    if (session.size === 0) {
      this.#drop(session);
      return { errorCode: ErrorCode.NONE, sessionId: NO_SESSION, partitions: [] };
    }
    const { minBytes, maxBytes, maxWaitMs } = request;
    const options = {
      bound: "end",
      leaderOnly: true,
      minBytes,
      maxBytes,
      maxWaitMs,
      firstBatch: "whole once",
    } as const;
    // Nothing waits before this point: an acknowledgement must not wait for disk I/O.
    return attempt(
      () => session.fetch(options, pace),
      (results) => this.#respond(session, request, results),
      () => this.#drop(session),
    );
  }

  #respond(session: FollowerSession, request: FollowerFetch, results: Results<FollowerEntry>): FollowerFetched {
    const sessionId = session.id;
    if (results !== undefined) session.responded(results, request.maxBytes);
    if (sessionId === NO_SESSION) this.#drop(session);
    else session.endRequest();
    if (results === undefined) return { errorCode: ErrorCode.INVALID_FETCH_SESSION_EPOCH, sessionId, partitions: [] };
    return { errorCode: ErrorCode.NONE, sessionId, partitions: toSend(results, isFullFetch(request.sessionEpoch)) };
  }

  /**
   * Notes that these replicas are about to start fetching a partition from this broker, and cuts their long polls short
   * until they do. Otherwise a new topic's first record would be committed only after replica.fetch.wait.max.ms, as in
   * Apache Kafka.
   */
  expect(name: string, replicaIds: readonly number[]): void {
    const nowMs = this.#options.clock.monotonicMs();
    const untilMs = nowMs + EXPECTED_MS;
    for (const replicaId of replicaIds) {
      const expected = this.#expected.get(replicaId);
      if (expected === undefined || expected.untilMs < nowMs)
        this.#expected.set(replicaId, { names: new Set([name]), untilMs });
      else {
        expected.names.add(name);
        expected.untilMs = untilMs;
      }
    }
    for (const session of this.#all) if (replicaIds.includes(session.follower.replicaId)) session.endWait();
  }

  /** Completes all waiting fetches and drops all sessions. */
  close(): void {
    for (const session of this.#all) this.#drop(session);
  }

  get #all(): FollowerSession[] {
    return [...this.#cache.sessions, ...this.#transient];
  }

  /**
   * Creates a session, replacing the follower's previous one. It lasts for this request only if the request is
   * sessionless or the cache is full.
   */
  #create({ replicaId, clientId, sessionEpoch, partitions }: FollowerFetch): FollowerSession {
    const owner = ownerOf(replicaId, clientId);
    const before = this.#byOwner.get(owner);
    if (before !== undefined) this.#drop(before);
    const waitMsMax = (): number => (this.#expected.has(replicaId) ? WAIT_MS_MAX_WHILE_EXPECTED : Infinity);
    const create = (id: number): FollowerSession =>
      new FollowerSession(id, { replicaId, owner, clientId, waitMsMax, sessions: () => this.#all }, this.#options);
    const isCached = sessionEpoch === INITIAL_EPOCH && partitions.length > 0 && this.#reserveSlot();
    const session = isCached ? this.#cache.add(create) : create(NO_SESSION);
    if (isCached) this.#byOwner.set(owner, session);
    else this.#transient.add(session);
    return session;
  }

  /** Returns the request's session, or the top-level error code. */
  #resume({ replicaId, clientId, sessionId, sessionEpoch }: FollowerFetch): FollowerSession | ErrorCode {
    const session = this.#cache.get(sessionId);
    if (session?.follower.replicaId !== replicaId || session.follower.clientId !== clientId)
      return ErrorCode.FETCH_SESSION_ID_NOT_FOUND;
    if (!session.accepts(sessionEpoch)) return ErrorCode.INVALID_FETCH_SESSION_EPOCH;
    this.#cache.resume(session);
    return session;
  }

  /**
   * Evicts the least recently used idle session. An active one is never evicted: its follower would return immediately
   * and evict another.
   */
  #reserveSlot(): boolean {
    if (!this.#cache.isFull) return true;
    for (const session of this.#cache.sessions) {
      if (!session.isIdle) continue;
      this.evictions++;
      this.#drop(session);
      return true;
    }
    return false;
  }

  #drop(session: FollowerSession): void {
    const { owner } = session.follower;
    if (this.#byOwner.get(owner) === session) this.#byOwner.delete(owner);
    this.#transient.delete(session);
    this.#cache.drop(session);
  }

  #arrived({ replicaId, partitions }: FollowerFetch): void {
    const expected = this.#expected.get(replicaId);
    if (expected === undefined) return;
    for (const { topic, partition } of partitions) expected.names.delete(partitionName(topic, partition));
    if (expected.names.size === 0 || expected.untilMs < this.#options.clock.monotonicMs())
      this.#expected.delete(replicaId);
  }
}

function ownerOf(replicaId: number, clientId: string): string {
  return `${replicaId} ${clientId}`;
}
