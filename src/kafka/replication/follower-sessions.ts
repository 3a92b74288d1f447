import type { Clock, Timers } from "../../host/clock.ts";
import type { Random } from "../../host/random.ts";
import { partitionName } from "../log/files/names.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { availableBytes, isUrgent, readPartition, type PartitionFetch, type Fetched } from "./fetch.ts";
import type { FetchClock } from "./leader-state.ts";
import type { Partition } from "./partition.ts";
import type { PartitionChange } from "./ports.ts";
import type { ReplicaThrottle } from "./throttle.ts";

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
  readonly forgotten: readonly { readonly topic: string; readonly partition: number }[];
}

export interface FollowerPartition extends PartitionFetch {
  readonly topic: string;
  readonly partition: number;
  readonly logStartOffset: number;
}

export interface FollowerFetched {
  readonly errorCode: ErrorCode;
  readonly sessionId: number;
  readonly partitions: readonly { readonly topic: string; readonly partition: number; readonly fetched: Fetched }[];
}

export interface FollowerSessionsOptions {
  /** max.incremental.fetch.session.cache.slots */
  readonly slots: number;
  readonly random: Random;
  readonly clock: Clock;
  readonly timers: Timers;
  /** leader.replication.throttled.rate */
  readonly throttle?: ReplicaThrottle | undefined;
  /** Consumers may read from followers, so a new high watermark ends a follower's wait. */
  readonly pushesHighWatermark?: boolean | undefined;
  /** Returns the partition, or the error to return for it. */
  find(topic: string, partition: number): Partition | ErrorCode;
}

const NO_SESSION = 0;
const INITIAL_EPOCH = 0;
const FINAL_EPOCH = -1;
const EPOCH_MAX = 0x7fff_ffff;
/**
 * How much later than this broker a follower may receive a LeaderAndIsr request, and the cap on its fetch wait time
 * during that period.
 */
const EXPECTED_MS = 1000;
const WAIT_MS_MAX_WHILE_EXPECTED = 10;
const nothing = (): void => undefined;
const FROM_LEADER = { bound: "end", leaderOnly: true } as const;

/** One partition in a session. */
interface Entry {
  requested: FollowerPartition;
  found: Partition | ErrorCode;
  /** Stops watching `found`. */
  unwatch: () => void;
  /** The fetching broker is not a replica of this partition, so it gets no records. */
  isNonReplica: boolean;
  /**
   * Whether the fetch offset has been reported to the partition. The read runs in a later event loop turn, so it can
   * succeed even when this is false.
   */
  isAcknowledged: boolean;
  /** The values last sent to the follower; -1 before the first response and after an error. */
  sentHighWatermark: number;
  sentLogStart: number;
}

/** Partitions that a follower is about to start fetching, as `topic-partition`. */
interface Expected {
  readonly names: Set<string>;
  untilMs: number;
}

/** A fetch waiting for more data. */
interface Wait {
  /** Signals that the entry may have data to return. */
  check(entry: Entry): void;
  finish(): void;
}

interface Session {
  /** 0 for a sessionless fetch. */
  readonly id: number;
  readonly owner: string;
  readonly replicaId: number;
  readonly rules: Pick<FollowerSessionsOptions, "throttle" | "pushesHighWatermark">;
  /** The session epoch that the next request must carry. */
  epoch: number;
  readonly clock: FetchClock;
  readonly entries: Map<string, Entry>;
  /**
   * The entries that the next fetch must process, in read order: those listed in the request, changed since the last
   * response, in error, with more data to read, or for which the follower is not a stable ISR member.
   */
  readonly dirty: Set<Entry>;
  /** `gone`: the follower has started another session or the broker is stopping, so nobody awaits a response. */
  state: "idle" | "active" | "gone";
  wait: Wait | undefined;
}

/**
 * Serves follower fetches in fetch sessions (KIP-227). A fetch costs time proportional to the partitions that it lists
 * or that have changed, not to all partitions in the session. The follower's position (it has everything before its
 * fetch offset) is recorded synchronously. This cache holds only followers; Apache Kafka shares one with consumers and
 * gives followers priority.
 * Source: kafka/server/FetchSession.scala, ReplicaManager.fetchMessages, DelayedFetch.scala.
 */
export class FollowerSessions {
  readonly #options: FollowerSessionsOptions;
  /** Ordered least recently used first. */
  readonly #sessions = new Map<number, Session>();
  readonly #byOwner = new Map<string, Session>();
  /** Sessionless fetches in progress. */
  readonly #transient = new Set<Session>();
  /** Keyed by replica ID. */
  readonly #expected = new Map<number, Expected>();

  constructor(options: FollowerSessionsOptions) {
    this.#options = options;
  }

  /** The number of cached sessions. */
  get size(): number {
    return this.#sessions.size;
  }

  /**
   * Responds immediately if there is enough data, an error or a divergence; otherwise within `maxWaitMs`. A full
   * response (session epoch 0 or -1) contains every requested partition, an incremental one only those with changes.
   */
  async fetch(request: FollowerFetch): Promise<FollowerFetched> {
    const isFull = request.sessionEpoch === INITIAL_EPOCH || request.sessionEpoch === FINAL_EPOCH;
    const session = isFull ? this.#create(request) : this.#resume(request);
    if (typeof session === "number") return { errorCode: session, sessionId: NO_SESSION, partitions: [] };
    update(session, request);
    this.#arrived(request);
    if (session.entries.size === 0) {
      this.#drop(session);
      return { errorCode: ErrorCode.NONE, sessionId: NO_SESSION, partitions: [] };
    }
    // No await before this point: an acknowledgement must not wait for disk I/O or happen twice for one request.
    this.#acknowledge(session);
    try {
      const results = await this.#serve(session, request);
      if (results === undefined)
        return { errorCode: ErrorCode.INVALID_FETCH_SESSION_EPOCH, sessionId: session.id, partitions: [] };
      recordThrottled(session, results);
      return { errorCode: ErrorCode.NONE, sessionId: session.id, partitions: buildResponse(results, isFull) };
    } finally {
      if (this.#transient.delete(session)) for (const entry of session.entries.values()) entry.unwatch();
      else if (session.state === "active") session.state = "idle";
    }
  }

  /**
   * Notes that these replicas are about to start fetching a partition from this broker, and cuts their long polls short
   * until they do. Otherwise a new topic's first record would be committed only after replica.fetch.wait.max.ms, as in
   * Apache Kafka.
   */
  expect(name: string, replicaIds: readonly number[]): void {
    const untilMs = this.#options.clock.monotonicMs() + EXPECTED_MS;
    for (const replicaId of replicaIds) {
      const expected = this.#expected.get(replicaId);
      if (expected === undefined) this.#expected.set(replicaId, { names: new Set([name]), untilMs });
      else {
        expected.names.add(name);
        expected.untilMs = untilMs;
      }
    }
    for (const session of [...this.#sessions.values(), ...this.#transient])
      if (replicaIds.includes(session.replicaId)) session.wait?.finish();
  }

  /** Completes all waiting fetches and drops all sessions. */
  close(): void {
    for (const session of [...this.#sessions.values(), ...this.#transient]) this.#drop(session);
  }

  // ---- sessions

  /**
   * Creates a session, replacing the follower's previous one. It lasts for this request only if the request is
   * sessionless or the cache is full.
   */
  #create({ replicaId, clientId, sessionEpoch, partitions }: FollowerFetch): Session {
    const owner = ownerOf(replicaId, clientId);
    const before = this.#byOwner.get(owner);
    if (before !== undefined) this.#drop(before);
    const isCached = sessionEpoch === INITIAL_EPOCH && partitions.length > 0 && this.#reserveSlot();
    const id = isCached ? this.#newId() : NO_SESSION;
    const session: Session = {
      id,
      owner,
      replicaId,
      rules: this.#options,
      epoch: 1,
      clock: { ms: Number.NEGATIVE_INFINITY },
      entries: new Map(),
      dirty: new Set(),
      state: "active",
      wait: undefined,
    };
    if (isCached) {
      this.#sessions.set(id, session);
      this.#byOwner.set(owner, session);
    } else {
      this.#transient.add(session);
    }
    return session;
  }

  /** Returns the request's session, or the top-level error code. */
  #resume({ replicaId, clientId, sessionId, sessionEpoch }: FollowerFetch): Session | ErrorCode {
    const session = this.#sessions.get(sessionId);
    if (session === undefined || session.owner !== ownerOf(replicaId, clientId))
      return ErrorCode.FETCH_SESSION_ID_NOT_FOUND;
    // A follower never has two requests in flight in one session.
    if (session.epoch !== sessionEpoch || session.state !== "idle") return ErrorCode.INVALID_FETCH_SESSION_EPOCH;
    session.epoch = epochAfter(sessionEpoch);
    session.state = "active";
    this.#sessions.delete(sessionId);
    this.#sessions.set(sessionId, session);
    return session;
  }

  /**
   * Evicts the least recently used idle session. An active one is never evicted: its follower would return immediately
   * and evict another.
   */
  #reserveSlot(): boolean {
    if (this.#sessions.size < this.#options.slots) return true;
    for (const session of this.#sessions.values()) {
      if (session.state !== "idle") continue;
      this.#drop(session);
      return true;
    }
    return false;
  }

  #newId(): number {
    for (;;) {
      const id = 1 + this.#options.random.below(EPOCH_MAX);
      if (!this.#sessions.has(id)) return id;
    }
  }

  #drop(session: Session): void {
    this.#sessions.delete(session.id);
    if (this.#byOwner.get(session.owner) === session) this.#byOwner.delete(session.owner);
    this.#transient.delete(session);
    session.state = "gone";
    // The session's clock stops here, so the partitions need no notification.
    for (const entry of session.entries.values()) entry.unwatch();
    session.wait?.finish();
  }

  // ---- request handling

  #arrived({ replicaId, partitions }: FollowerFetch): void {
    const expected = this.#expected.get(replicaId);
    if (expected === undefined) return;
    for (const { topic, partition } of partitions) expected.names.delete(partitionName(topic, partition));
    if (expected.names.size === 0 || expected.untilMs < this.#options.clock.monotonicMs())
      this.#expected.delete(replicaId);
  }

  /** Reports the follower's fetch offset to each dirty partition for which the request is valid. */
  #acknowledge(session: Session): void {
    const { replicaId, clock } = session;
    // Iterate over a copy: an acknowledgement may mark entries of this session dirty, and the next fetch handles those.
    const dirty = [...session.dirty];
    for (const entry of dirty) {
      if (typeof entry.found === "number" || !entry.found.isRunning) this.#resolve(session, entry);
      const { requested, found } = entry;
      if (typeof found === "number") continue;
      entry.isAcknowledged = canServe(found, requested);
      if (entry.isAcknowledged)
        entry.isNonReplica = !found.fetchedBy(replicaId, {
          fetchOffset: requested.fetchOffset,
          logStartOffset: requested.logStartOffset,
          clock,
        });
      else found.fetchEnded(replicaId, clock);
    }
    clock.ms = this.#options.clock.monotonicMs();
  }

  /** Looks up the entry's partition again, since it may have been created, deleted or recreated. */
  #resolve(session: Session, entry: Entry): void {
    const found = this.#options.find(entry.requested.topic, entry.requested.partition);
    if (found === entry.found) return;
    leave(session, entry);
    entry.found = found;
    entry.unwatch = typeof found === "number" ? nothing : found.watch((change) => onChange(session, entry, change));
  }

  /** Returns the results to send, or undefined if the session is gone. */
  async #serve(session: Session, request: FollowerFetch): Promise<Map<Entry, Fetched> | undefined> {
    const minBytes = Math.min(request.minBytes, request.maxBytes);
    const first = await readDirty(session, request.maxBytes);
    if (first === undefined) return undefined;
    let bytes = 0;
    let isDue = request.maxWaitMs <= 0;
    for (const [entry, fetched] of first) {
      bytes += fetched.bytes;
      isDue ||= isUrgent(fetched) || owesHighWatermark(session, entry);
    }
    if (isDue || bytes >= minBytes) return first;
    for (const entry of first.keys()) session.dirty.add(entry);
    const maxWaitMs = this.#expected.has(session.replicaId)
      ? Math.min(request.maxWaitMs, WAIT_MS_MAX_WHILE_EXPECTED)
      : request.maxWaitMs;
    await this.#waitForData(session, { minBytes, maxWaitMs: Math.min(maxWaitMs, throttledForMs(session)) });
    // Do not acknowledge again: the follower's position dates from when it sent the request.
    return isGone(session) ? undefined : readDirty(session, request.maxBytes);
  }

  /** Resolves when a read would return `minBytes` or an error, when `maxWaitMs` elapses or when the session is gone. */
  #waitForData(
    session: Session,
    { minBytes, maxWaitMs }: { readonly minBytes: number; readonly maxWaitMs: number },
  ): Promise<void> {
    const { timers } = this.#options;
    return new Promise((resolve) => {
      const marked = new Set<Entry>();
      const withData = new Map<Entry, number>();
      let checkScheduled = false;
      const wait: Wait = {
        // Check once per event loop turn, however many appends the turn makes.
        check: (entry) => {
          marked.add(entry);
          if (checkScheduled) return;
          checkScheduled = true;
          timers.soon(() => {
            checkScheduled = false;
            if (session.wait !== wait) return;
            for (const one of marked) withData.set(one, availableIn(session, one));
            marked.clear();
            let bytes = 0;
            for (const available of withData.values()) bytes += available;
            if (bytes >= minBytes) wait.finish();
          });
        },
        finish: () => {
          session.wait = undefined;
          timer.cancel();
          resolve();
        },
      };
      const timer = timers.after(maxWaitMs, () => wait.finish());
      session.wait = wait;
      // Records may have been appended while the first read waited for I/O.
      for (const entry of session.dirty) wait.check(entry);
    });
  }
}

/** Wraps around to 1, because epoch 0 creates a new session. */
export function epochAfter(epoch: number): number {
  return epoch === EPOCH_MAX ? 1 : epoch + 1;
}

function ownerOf(replicaId: number, clientId: string): string {
  return `${replicaId} ${clientId}`;
}

function isGone({ state }: Session): boolean {
  return state === "gone";
}

function update(session: Session, { partitions, forgotten }: FollowerFetch): void {
  for (const requested of partitions) {
    const name = partitionName(requested.topic, requested.partition);
    let entry = session.entries.get(name);
    if (entry === undefined)
      session.entries.set(
        name,
        (entry = {
          requested,
          found: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
          unwatch: nothing,
          isNonReplica: false,
          isAcknowledged: false,
          sentHighWatermark: -1,
          sentLogStart: -1,
        }),
      );
    entry.requested = requested;
    session.dirty.add(entry);
  }
  for (const { topic, partition } of forgotten) {
    const name = partitionName(topic, partition);
    const entry = session.entries.get(name);
    if (entry === undefined) continue;
    leave(session, entry);
    session.entries.delete(name);
    session.dirty.delete(entry);
  }
}

/** Detaches the entry from a partition that it no longer fetches. */
function leave({ replicaId, clock }: Session, entry: Entry): void {
  entry.unwatch();
  if (typeof entry.found !== "number") entry.found.fetchEnded(replicaId, clock);
}

function onChange({ dirty, wait, rules }: Session, entry: Entry, change: PartitionChange): void {
  if (change === "followerStart") return;
  dirty.add(entry);
  // Unless it is pushed, a new high watermark is sent with the next data or when the wait times out.
  if (change === "end" || change === "role" || rules.pushesHighWatermark === true) wait?.check(entry);
}

function owesHighWatermark({ rules }: Session, { found, sentHighWatermark }: Entry): boolean {
  return (
    rules.pushesHighWatermark === true && typeof found !== "number" && found.log.highWatermark !== sentHighWatermark
  );
}

/** Whether the entry's records wait for the throttle. Source: ReplicaManager.shouldLeaderThrottle. */
function isThrottled({ rules, replicaId }: Session, { requested, found }: Entry): boolean {
  return rules.throttle?.covers(requested) === true && typeof found !== "number" && !found.waitsFor(replicaId);
}

/** The time until the throttle lets the session's entries be read again; Infinity if it holds none back. */
function throttledForMs(session: Session): number {
  const waitMs = session.rules.throttle?.waitMs() ?? 0;
  return waitMs > 0 && [...session.dirty].some((entry) => isThrottled(session, entry)) ? waitMs : Infinity;
}

function recordThrottled(session: Session, results: ReadonlyMap<Entry, Fetched>): void {
  const { throttle } = session.rules;
  if (throttle?.bytesPerSecond === undefined) return;
  for (const [entry, { bytes }] of results)
    if (bytes > 0 && throttle.covers(entry.requested)) throttle.record(bytes, !isThrottled(session, entry));
}

/** How many bytes of the entry may be read, after `throttledBytes` of other throttled entries. */
function allowanceOf(session: Session, entry: Entry, throttledBytes: number): number {
  const { throttle } = session.rules;
  if (entry.isNonReplica) return 0;
  if (throttle === undefined || !isThrottled(session, entry)) return Infinity;
  return throttle.waitMs(throttledBytes) > 0 ? 0 : throttle.burstBytes;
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

/** The number of bytes a read would return; Infinity if the fetch should not wait. */
function availableIn(session: Session, entry: Entry): number {
  const { requested, found } = entry;
  if (owesHighWatermark(session, entry)) return Infinity;
  if (typeof found !== "number" && allowanceOf(session, entry, 0) === 0)
    return canServe(found, requested) ? 0 : Infinity;
  return availableBytes(found, requested, FROM_LEADER);
}

/** Reads the dirty entries in order. Entries with more to send stay dirty. Returns undefined if the session is gone. */
async function readDirty(session: Session, maxBytes: number): Promise<Map<Entry, Fetched> | undefined> {
  const results = new Map<Entry, Fetched>();
  let room = maxBytes;
  let minOneMessage = true;
  let throttledBytes = 0;
  const dirty = [...session.dirty];
  for (const entry of dirty) {
    // A change during the read marks the entry dirty again.
    session.dirty.delete(entry);
    const { requested, found } = entry;
    const allowance = allowanceOf(session, entry, throttledBytes);
    const { bound, leaderOnly } = FROM_LEADER;
    const fetched = await readPartition(found, requested, {
      bound,
      leaderOnly,
      maxBytes: Math.min(allowance, room),
      minOneMessage: minOneMessage && allowance > 0,
    });
    if (isGone(session)) return undefined;
    if (fetched.bytes > 0) minOneMessage = false;
    if (allowance < Infinity) throttledBytes += fetched.bytes;
    room = Math.max(0, room - fetched.bytes);
    results.set(entry, fetched);
  }
  requeue(session, results);
  return results;
}

/**
 * Orders the next read: entries that returned nothing, then those that changed during the read, then those that
 * returned data. Every partition thus gets its turn in a size-limited response, and in first position, the only one
 * where a batch may exceed the size limit (KIP-74).
 */
function requeue(session: Session, results: ReadonlyMap<Entry, Fetched>): void {
  const { dirty } = session;
  const changed = [...dirty];
  dirty.clear();
  for (const [entry, fetched] of results)
    if (fetched.bytes === 0 && staysDirty(session, entry, fetched)) dirty.add(entry);
  for (const entry of changed) if ((results.get(entry)?.bytes ?? 0) === 0) dirty.add(entry);
  for (const [entry, fetched] of results) if (fetched.bytes > 0) dirty.add(entry);
}

/**
 * True if there is more to read, or if the follower's next fetch, even an unchanged one, may keep it in the ISR or add
 * it to the ISR.
 */
function staysDirty({ replicaId }: Session, { requested, found, isAcknowledged }: Entry, fetched: Fetched): boolean {
  return (
    isUrgent(fetched) ||
    !isAcknowledged ||
    (typeof found !== "number" && (requested.fetchOffset < found.log.endOffset || found.mayJoin(replicaId)))
  );
}

/** Selects the results to include in the response and records them as sent. */
function buildResponse(results: ReadonlyMap<Entry, Fetched>, isFull: boolean): FollowerFetched["partitions"] {
  const included: { topic: string; partition: number; fetched: Fetched }[] = [];
  for (const [entry, fetched] of results) {
    const { requested, sentHighWatermark, sentLogStart } = entry;
    const hasChanged =
      fetched.bytes > 0 ||
      isUrgent(fetched) ||
      fetched.highWatermark !== sentHighWatermark ||
      fetched.logStartOffset !== sentLogStart;
    if (!isFull && !hasChanged) continue;
    // An error stores -1, so the next result is always sent.
    entry.sentHighWatermark = fetched.highWatermark;
    entry.sentLogStart = fetched.logStartOffset;
    included.push({ topic: requested.topic, partition: requested.partition, fetched });
  }
  return included;
}
