import type { StateClient } from "../../../host/state-holders.ts";
import { Fill, type Demand, type StateLimit } from "../../../host/state-limits.ts";
import { must } from "../../../lib/assert.ts";
import { sumOf } from "../../../lib/collections/lists.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { FetchSessionCache, type SessionCacheOptions } from "../../replication/fetch-session-cache.ts";
import { INITIAL_EPOCH, isFullFetch, NO_SESSION, type SentOffsets } from "../../replication/fetch-session.ts";
import { ConsumerSession } from "./consumer-session.ts";
import type { FetchPartition, PartitionKey } from "./consumer-view.ts";
import { SingleFetch } from "./full-fetch.ts";
import { RememberedFetches, type RememberedFetchesOptions } from "./remembered-fetches.ts";
import { allowsPartitions, hasShortName, partitionBytes } from "./session-limits.ts";

export interface ConsumerSessionRequest {
  readonly sessionId: number;
  readonly sessionEpoch: number;
  readonly byTopicId: boolean;
  readonly partitions: readonly FetchPartition[];
  readonly forgotten: readonly PartitionKey[];
  /** When the request arrived. */
  readonly nowMs: number;
  readonly client?: StateClient;
}

interface Options extends RememberedFetchesOptions {
  /** Its usage is `bytes`. */
  readonly limit?: StateLimit;
}

/** A session that is this old, or has been idle this long, can be evicted. */
const EVICTION_MS = 120_000;

/** Creates, finds and evicts consumers' sessions. Source: FetchManager and FetchSessionCache in kafka/server/FetchSession.scala. */
export class ConsumerSessions {
  evictions = 0;
  /** For the consumers that use no sessions. */
  readonly remembered: RememberedFetches;
  readonly #options: Options;
  readonly #cache: FetchSessionCache<ConsumerSession>;
  /** Of the sessions for one request that may wait. As much again as the pool still fits the heap. */
  #singleBytes = 0;

  constructor(options: SessionCacheOptions & Options) {
    this.#options = options;
    this.remembered = new RememberedFetches(options);
    this.#cache = new FetchSessionCache(options);
  }

  get bytes(): number {
    let bytes = 0;
    for (const session of this.#cache.sessions) bytes += session.bytes;
    return bytes;
  }

  get size(): number {
    return this.#cache.size;
  }

  /**
   * Returns the session of an incremental fetch, on which the caller must call `endRequest`. Otherwise returns the
   * top-level error code, or the full fetch to serve.
   */
  begin(request: ConsumerSessionRequest): ConsumerSession | ErrorCode | ConsumerSessionRequest {
    const session = this.#cache.get(request.sessionId);
    if (isFullFetch(request.sessionEpoch)) {
      if (session !== undefined) this.#cache.drop(session);
      return request;
    }
    if (session === undefined) return ErrorCode.FETCH_SESSION_ID_NOT_FOUND;
    if (!session.accepts(request.sessionEpoch)) return ErrorCode.INVALID_FETCH_SESSION_EPOCH;
    if (session.byTopicId !== request.byTopicId) return ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR;
    this.#cache.resume(session);
    session.lastUsedMs = request.nowMs;
    const { partitions, forgotten } = request;
    const { size: sizeBefore, bytes: bytesBefore } = session;
    let fits = this.#fits(partitions) && this.#hasRoom(forgotten.length - sizeBefore);
    if (fits) session.update(partitions, forgotten);
    fits &&=
      (session.size <= sizeBefore || this.#hasRoom(session.size)) &&
      (session.bytes <= bytesBefore || this.#admits(request, "more", session.id, bytesBefore, session.bytes));
    if (fits && session.size > 0) return session;
    this.#cache.drop(session);
    return fits ? { ...request, partitions: [] } : ErrorCode.FETCH_SESSION_ID_NOT_FOUND;
  }

  #fits(partitions: readonly PartitionKey[]): boolean {
    return this.#hasRoom(partitions.length) && partitions.every(hasShortName);
  }

  #hasRoom(partitions: number): boolean {
    return allowsPartitions(this.#options, partitions);
  }

  /** Begins a session that ends with its request. */
  beginSingle({ byTopicId, partitions }: ConsumerSessionRequest): SingleFetch {
    const session = new SingleFetch(byTopicId, this.#options);
    const bytes = sumOf(partitions, partitionBytes);
    session.mayWait = this.#singleBytes + bytes <= (this.#options.pool?.bytes ?? Infinity);
    if (!session.mayWait) return session;
    this.#singleBytes += bytes;
    session.onClosed = () => (this.#singleBytes -= bytes);
    return session;
  }

  /** Creates a session from a full fetch and its results, if it asks for one and there is room. Returns its id. */
  create(request: ConsumerSessionRequest, results: readonly SentOffsets[]): number {
    const { sessionEpoch, partitions, byTopicId, nowMs } = request;
    if (sessionEpoch !== INITIAL_EPOCH || partitions.length === 0 || !this.#fits(partitions)) return NO_SESSION;
    this.#dropIdleIfShort(request);
    if (!this.#reserveSlot(request)) return NO_SESSION;
    const session = this.#cache.add((id) => new ConsumerSession(id, byTopicId, nowMs, this.#options));
    if (!this.#admits(request, "new", session.id, 0, sumOf(partitions, partitionBytes))) {
      this.#cache.drop(session);
      return NO_SESSION;
    }
    for (const [index, requested] of partitions.entries()) session.add(requested, must(results[index], "a result"));
    session.endRequest();
    return session.id;
  }

  /** Sessions outlive their clients, so the idle ones go before they can cause a warning. */
  #dropIdleIfShort({ partitions, nowMs }: ConsumerSessionRequest): void {
    const { limit } = this.#options;
    if (limit === undefined) return;
    const addedBytes = sumOf(partitions, partitionBytes);
    let excess = limit.bytes + addedBytes - Fill.recovered * limit.limitBytes;
    for (const session of this.#cache.sessions) {
      if (excess <= 0 || nowMs - session.lastUsedMs <= EVICTION_MS) break;
      excess -= session.bytes;
      this.#evict(session);
    }
  }

  #admits({ client }: ConsumerSessionRequest, demand: Demand, id: number, before: number, after: number): boolean {
    const exists = (): boolean => (this.#cache.get(id)?.bytes ?? 0) > before;
    const entry = { key: `${id} ${before}`, bytes: after - before, exists };
    return this.#options.limit?.admits(client, demand, entry) ?? true;
  }

  #reserveSlot(request: ConsumerSessionRequest): boolean {
    if (!this.#cache.isFull) return true;
    const victim = this.#victim(request);
    if (victim !== undefined) this.#evict(victim);
    return victim !== undefined;
  }

  #evict(session: ConsumerSession): void {
    this.evictions++;
    this.#cache.drop(session);
  }

  /** Picks an idle session, or else the smallest old session with fewer partitions than the request. */
  #victim({ partitions, nowMs }: ConsumerSessionRequest): ConsumerSession | undefined {
    let smallest: ConsumerSession | undefined;
    for (const session of this.#cache.sessions) {
      if (nowMs - session.lastUsedMs > EVICTION_MS) return session;
      const isOld = nowMs - session.createdMs > EVICTION_MS;
      if (isOld && session.size < (smallest?.size ?? partitions.length)) smallest = session;
    }
    return smallest;
  }
}
