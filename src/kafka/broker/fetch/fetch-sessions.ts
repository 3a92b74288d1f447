import type { Random } from "../../../host/random.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";

/** A requested partition. From version 13 on the topic is given by id and its name is empty. */
export interface FetchPartition {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  readonly currentLeaderEpoch: number;
  readonly fetchOffset: number;
  readonly lastFetchedEpoch: number;
  readonly logStartOffset: number;
  readonly maxBytes: number;
}

/** The fields that decide whether a partition is included in an incremental response. */
export interface FetchedPartition {
  readonly errorCode: number;
  readonly highWatermark: number;
  readonly logStartOffset: number;
  readonly recordBytes: number;
  readonly diverging: boolean;
  readonly hasPreferredReplica?: boolean;
}

export interface SessionRequest {
  readonly sessionId: number;
  readonly sessionEpoch: number;
  readonly byTopicId: boolean;
  readonly partitions: readonly FetchPartition[];
  readonly forgotten: readonly Pick<FetchPartition, "topic" | "topicId" | "partition">[];
}

/** One fetch request, with or without a session. */
export interface FetchContext {
  /** In read order. */
  readonly partitions: readonly FetchPartition[];
  /** Takes the results in the order of `partitions`. Returns the session id, and which results to include. */
  finish(results: readonly FetchedPartition[]): { readonly sessionId: number; readonly included: readonly boolean[] };
  /** The session id for a response that skips `finish` and is empty. A full fetch then creates no session. */
  readonly throttledSessionId: number;
}

const INITIAL_EPOCH = 0;
const FINAL_EPOCH = -1;
const NO_SESSION = 0;
/** A session that is this old, or has been idle this long, can be evicted. */
const EVICTION_MS = 120_000;

interface CachedPartition {
  request: FetchPartition;
  highWatermark: number;
  logStartOffset: number;
}

interface Session {
  readonly id: number;
  readonly byTopicId: boolean;
  readonly createdMs: number;
  lastUsedMs: number;
  /** The epoch that the next request must have. */
  epoch: number;
  /** In read order. Partitions that returned data move to the end. */
  readonly partitions: Map<string, CachedPartition>;
}

/**
 * Consumers' incremental fetch sessions (KIP-227): a client lists its partitions once and then sends only changes, and
 * a response holds only what is new. Followers have a separate cache (replication/follower-sessions.ts), so this one
 * has no privileged sessions. Source: kafka/server/FetchSession.scala.
 */
export class FetchSessions {
  readonly #slots: number;
  readonly #random: Random;
  readonly #sessions = new Map<number, Session>();

  /** `slots`: max.incremental.fetch.session.cache.slots. */
  constructor(options: { readonly slots: number; readonly random: Random }) {
    this.#slots = options.slots;
    this.#random = options.random;
  }

  get size(): number {
    return this.#sessions.size;
  }

  /** Returns the request's context, or the top-level error code of its response. */
  begin(request: SessionRequest, nowMs: number): FetchContext | number {
    if (request.sessionEpoch === INITIAL_EPOCH || request.sessionEpoch === FINAL_EPOCH) {
      this.#sessions.delete(request.sessionId);
      return request.sessionEpoch === FINAL_EPOCH || request.partitions.length === 0
        ? sessionless(request.partitions)
        : this.#full(request, nowMs);
    }
    const session = this.#sessions.get(request.sessionId);
    if (session === undefined) return ErrorCode.FETCH_SESSION_ID_NOT_FOUND;
    if (session.epoch !== request.sessionEpoch) return ErrorCode.INVALID_FETCH_SESSION_EPOCH;
    if (session.byTopicId !== request.byTopicId) return ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR;
    return this.#incremental(session, request, nowMs);
  }

  #full(request: SessionRequest, nowMs: number): FetchContext {
    return {
      partitions: request.partitions,
      throttledSessionId: NO_SESSION,
      finish: (results) => {
        const included = results.map(() => true);
        if (!this.#makeRoom(request, nowMs)) return { sessionId: NO_SESSION, included };
        const session: Session = {
          id: this.#newId(),
          byTopicId: request.byTopicId,
          createdMs: nowMs,
          lastUsedMs: nowMs,
          epoch: 1,
          partitions: new Map(),
        };
        for (const [index, partition] of request.partitions.entries()) {
          const result = results[index];
          session.partitions.set(keyOf(partition), { request: partition, ...remembered(result) });
        }
        this.#sessions.set(session.id, session);
        return { sessionId: session.id, included };
      },
    };
  }

  #incremental(session: Session, request: SessionRequest, nowMs: number): FetchContext {
    for (const partition of request.partitions) {
      const cached = session.partitions.get(keyOf(partition));
      if (cached === undefined)
        session.partitions.set(keyOf(partition), { request: partition, highWatermark: -1, logStartOffset: -1 });
      else cached.request = partition;
    }
    for (const partition of request.forgotten) session.partitions.delete(keyOf(partition));
    if (session.partitions.size === 0) {
      this.#sessions.delete(session.id);
      return sessionless([]);
    }
    session.lastUsedMs = nowMs;
    session.epoch = session.epoch === 0x7fff_ffff ? 1 : session.epoch + 1;
    const entries = [...session.partitions];
    return {
      partitions: entries.map(([, cached]) => cached.request),
      throttledSessionId: session.id,
      finish: (results) => {
        const included = entries.map(([key, cached], index) => {
          const result = results[index];
          if (result === undefined || !hasChanged(cached, result)) return false;
          Object.assign(cached, remembered(result));
          if (result.recordBytes > 0 && session.partitions.delete(key)) session.partitions.set(key, cached);
          return true;
        });
        return { sessionId: session.id, included };
      },
    };
  }

  #makeRoom(request: SessionRequest, nowMs: number): boolean {
    if (this.#sessions.size < this.#slots) return true;
    const victim = this.#victim(request, nowMs);
    return victim !== undefined && this.#sessions.delete(victim.id);
  }

  /** Picks an idle session, or else the smallest old session with fewer partitions than the request. */
  #victim(request: SessionRequest, nowMs: number): Session | undefined {
    let smallest: Session | undefined;
    for (const session of this.#sessions.values()) {
      if (nowMs - session.lastUsedMs > EVICTION_MS) return session;
      const lived = nowMs - session.createdMs > EVICTION_MS;
      const weaker = lived && session.partitions.size < request.partitions.length;
      if (weaker && (smallest === undefined || session.partitions.size < smallest.partitions.size)) smallest = session;
    }
    return smallest;
  }

  #newId(): number {
    for (;;) {
      const id = 1 + this.#random.below(0x7fff_ffff);
      if (!this.#sessions.has(id)) return id;
    }
  }
}

function sessionless(partitions: readonly FetchPartition[]): FetchContext {
  return {
    partitions,
    throttledSessionId: NO_SESSION,
    finish: (results) => ({ sessionId: NO_SESSION, included: results.map(() => true) }),
  };
}

function keyOf(partition: Pick<FetchPartition, "topic" | "topicId" | "partition">): string {
  return `${partition.topic}${partition.topicId}-${partition.partition}`;
}

/** Nothing is cached after an error, so that the next response includes the partition again. */
function remembered(result: FetchedPartition | undefined): { highWatermark: number; logStartOffset: number } {
  return result === undefined || result.errorCode !== ErrorCode.NONE
    ? { highWatermark: -1, logStartOffset: -1 }
    : { highWatermark: result.highWatermark, logStartOffset: result.logStartOffset };
}

function hasChanged(cached: CachedPartition, result: FetchedPartition): boolean {
  return (
    result.recordBytes > 0 ||
    result.errorCode !== ErrorCode.NONE ||
    result.diverging ||
    result.hasPreferredReplica === true ||
    result.highWatermark !== cached.highWatermark ||
    result.logStartOffset !== cached.logStartOffset
  );
}
