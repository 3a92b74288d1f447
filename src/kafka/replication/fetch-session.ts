import type { Timers } from "../../host/clock.ts";
import type { Eventually } from "../../lib/async/eventually.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { DataWait } from "./data-wait.ts";
import { DirtyEntries } from "./dirty-entries.ts";
import { nextSessionEpoch } from "./fetch-session-client.ts";
import { isUrgent, minBytesOf, type Fetched, type FetchOptions, type PartitionFetch } from "./fetch.ts";
import { PartitionMap } from "./partition-map.ts";
import type { Partition } from "./partition.ts";
import type { PartitionChange } from "./ports.ts";
import { ResponseReads } from "./response-reads.ts";

export const NO_SESSION = 0;
/** The session epochs of full fetches. The first creates a session, and the second does not. */
export const INITIAL_EPOCH = 0;
export const FINAL_EPOCH = -1;

/**
 * Between requests, an entry stops watching its partition after this many changes, so that abandoned sessions add no
 * work to appends. A client that keeps up rarely gets that far.
 */
export const UNREAD_CHANGES_MAX = 16;

export function isFullFetch(sessionEpoch: number): boolean {
  return sessionEpoch === INITIAL_EPOCH || sessionEpoch === FINAL_EPOCH;
}

export type SentOffsets = Pick<Fetched, "highWatermark" | "logStartOffset">;

/** One partition in a session. */
export class SessionEntry<P extends PartitionFetch = PartitionFetch> {
  requested: P;
  /** The watched partition, or the error to return. An entry with an error is dirty, and is looked up again. */
  found: Partition | ErrorCode = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
  /** The follower that a consumer is sent to. */
  preferredReplica: number | undefined = undefined;
  /** Its error is sent with the others' results, and does not end their wait. */
  isSetAside = false;
  unwatch: (() => void) | undefined = undefined;
  unreadChanges = 0;
  isDirty = false;
  /** The values last sent to the client; -1 before the first response and after an error. */
  sentHighWatermark = -1;
  sentLogStart = -1;

  constructor(requested: P) {
    this.requested = requested;
  }

  /** Whether the result belongs in an incremental response. */
  isNew(fetched: Fetched): boolean {
    return (
      fetched.bytes > 0 ||
      isUrgent(fetched) ||
      fetched.highWatermark !== this.sentHighWatermark ||
      fetched.logStartOffset !== this.sentLogStart
    );
  }

  recordSent({ highWatermark, logStartOffset }: SentOffsets): void {
    this.sentHighWatermark = highWatermark;
    this.sentLogStart = logStartOffset;
  }
}

export interface EntryResult<E extends SessionEntry> {
  readonly entry: E;
  readonly requested: E["requested"];
  readonly fetched: Fetched;
}

/** Undefined if the session was closed meanwhile. */
export type Results<E extends SessionEntry> = EntryResult<E>[] | undefined;

/**
 * A fetch session (KIP-227): a client lists its partitions once and then sends only changes, and a response holds only
 * what is new. The session watches its partitions, so a fetch costs time only for those that it lists or that have
 * changed. Subclasses hold what differs between followers and consumers. `K` identifies a partition.
 * Source: kafka/server/FetchSession.scala, ReplicaManager.fetchMessages.
 */
export abstract class FetchSession<
  K extends { readonly partition: number },
  E extends SessionEntry<K & PartitionFetch>,
> {
  /** NO_SESSION if the client knows nothing of it. */
  readonly id: number;
  protected readonly entries = new PartitionMap<E>();
  /**
   * The entries that the next fetch must process: those listed in the request, changed since their last read, in error,
   * or kept by `staysDirty`.
   */
  protected readonly dirty = new DirtyEntries<E>();
  readonly #timers: Timers;
  /** The session epoch that the next request must carry. */
  #epoch = 1;
  /** A session starts out `active`, with the request that creates it. */
  #state: "idle" | "active" | "closed" = "active";
  #wait: DataWait<E> | undefined;

  constructor(id: number, timers: Timers) {
    this.id = id;
    this.#timers = timers;
  }

  protected abstract topicOf(partition: K): string;
  protected abstract newEntry(requested: E["requested"]): E;
  protected abstract onForgotten(entry: E): void;
  /** How many bytes of the entry may be read, after `limitedBytes` of other entries with a finite allowance. */
  protected abstract allowanceOf(entry: E, limitedBytes: number): number;
  /** The number of bytes a read would return; Infinity if the fetch should not wait. */
  protected abstract availableIn(entry: E, options: FetchOptions): number;
  /** Whether the next fetch must process an entry that returned neither data nor an error, even if nothing changes. */
  protected abstract staysDirty(entry: E, options: FetchOptions): boolean;
  /** Whether the change may end a wait. */
  protected abstract wakesOn(change: PartitionChange, partition: Partition): boolean;
  /** How long a fetch may wait after a first read with too little data. */
  protected abstract waitMsOf(options: FetchOptions): number;

  protected abstract inReadOrder(entries: E[]): E[];

  /** The number of partitions. */
  get size(): number {
    return this.entries.size;
  }

  get isIdle(): boolean {
    return this.#state === "idle";
  }

  /** A client learns the next epoch from a response, so it never has two requests in progress. */
  accepts(epoch: number): boolean {
    return epoch === this.#epoch && this.isIdle;
  }

  beginRequest(): void {
    this.#epoch = nextSessionEpoch(this.#epoch);
    this.#state = "active";
  }

  endRequest(): void {
    if (this.#state === "active") this.#state = "idle";
  }

  /** Makes a waiting fetch respond now. */
  endWait(): void {
    this.#wait?.finish();
  }

  close(): void {
    this.#state = "closed";
    for (const entry of this.entries.values()) detach(entry, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    this.endWait();
  }

  update(listed: readonly E["requested"][], forgotten: readonly K[]): void {
    for (const requested of listed) this.list(requested);
    for (const partition of forgotten) {
      const entry = this.entries.get(this.topicOf(partition), partition.partition);
      if (entry !== undefined) this.forget(entry);
    }
  }

  protected forget(entry: E): void {
    this.onForgotten(entry);
    entry.unwatch?.();
    this.entries.delete(this.topicOf(entry.requested), entry.requested.partition);
    this.dirty.delete(entry);
  }

  protected list(requested: E["requested"]): E {
    const topic = this.topicOf(requested);
    let entry = this.entries.get(topic, requested.partition);
    if (entry === undefined) this.entries.set(topic, requested.partition, (entry = this.newEntry(requested)));
    entry.requested = requested;
    this.dirty.add(entry);
    return entry;
  }

  /** Sets the result of looking up a dirty entry's partition, which may have been created, deleted or recreated. */
  protected attach(entry: E, found: Partition | ErrorCode): void {
    if (found === entry.found) return;
    entry.unwatch?.();
    entry.found = found;
    entry.unwatch =
      typeof found === "number" ? undefined : found.watch((change) => this.#onChange(entry, found, change));
  }

  #onChange(entry: E, partition: Partition, change: PartitionChange): void {
    if (change === "followerStart") return;
    this.dirty.add(entry);
    if (this.wakesOn(change, partition)) this.#wait?.changed(entry);
    // A session can outlive its client, and must not keep a deleted partition's log in memory.
    if (!partition.isRunning) detach(entry, partition.check({ currentLeaderEpoch: -1, leaderOnly: false }));
    else if (this.isIdle && ++entry.unreadChanges >= UNREAD_CHANGES_MAX)
      detach(entry, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
  }

  protected get isClosed(): boolean {
    return this.#state === "closed";
  }

  /**
   * Reads the dirty entries. If that yields too little data and nothing urgent, waits and reads again. If it fails, the
   * caller must close the session, because entries that were being read are no longer dirty.
   */
  protected readOrWait(options: FetchOptions): Eventually<Results<E>> {
    const first = this.#read(options);
    return first instanceof Promise
      ? first.then((results) => this.#waitIfShort(results, options))
      : this.#waitIfShort(first, options);
  }

  #waitIfShort(first: Results<E>, options: FetchOptions): Eventually<Results<E>> {
    if (first === undefined || this.isClosed) return undefined;
    const minBytes = minBytesOf(options);
    if (options.maxWaitMs <= 0 || isEnough(first, minBytes, this.size)) return first;
    // The others have nothing to send, and any change makes them dirty again.
    for (const { entry, fetched } of first) if (entry.isNew(fetched)) this.dirty.add(entry);
    this.#wait = new DataWait(this.dirty.list, {
      timers: this.#timers,
      minBytes,
      maxWaitMs: this.waitMsOf(options),
      availableIn: (entry) => (entry.isSetAside ? 0 : this.availableIn(entry, options)),
      dueInMs: this.#dueInMs,
    });
    return this.#wait.done.then(() => {
      this.#wait = undefined;
      return this.#read(options);
    });
  }

  /** Waits regardless of data. `endWait` cuts it short. */
  protected async pause(ms: number): Promise<void> {
    this.#wait = new DataWait<E>([], { timers: this.#timers, minBytes: 1, maxWaitMs: ms, availableIn: () => 0 });
    await this.#wait.done;
    this.#wait = undefined;
  }

  /** See `DataWaitOptions`. */
  protected dueInMs(_entry: E): number | undefined {
    return undefined;
  }

  readonly #dueInMs = (entry: E): number | undefined => this.dueInMs(entry);

  /** Returns a promise only if it has to read a file, or to pause. */
  #read(options: FetchOptions): Eventually<Results<E>> {
    return this.#readOn(this.inReadOrder(this.dirty.take()), new ResponseReads(options), options);
  }

  #readOn(entries: readonly E[], reads: ResponseReads, options: FetchOptions): Eventually<Results<E>> {
    const waiting = this.#advance(entries, reads, options);
    if (waiting === undefined) return this.#finish(entries, reads, options);
    return waiting.then(this.#readOn.bind(this, entries, reads, options));
  }

  /** Reads entries until it has to wait. Returns undefined once all results are there. */
  #advance(entries: readonly E[], reads: ResponseReads, { pace }: FetchOptions): Promise<void> | undefined {
    while (reads.results.length < entries.length && !this.isClosed) {
      if (pace?.spend(1) === true) return pace.pause();
      const entry = entries[reads.results.length] as E;
      // A change during the read marks the entry dirty again.
      entry.isDirty = false;
      entry.unreadChanges = 0;
      const waiting = reads.add(entry.found, entry.requested, this.allowanceOf(entry, reads.limitedBytes));
      if (waiting !== undefined) return waiting;
    }
    return reads.settle();
  }

  #finish(entries: readonly E[], reads: ResponseReads, options: FetchOptions): Results<E> {
    if (this.isClosed) return undefined;
    const results: EntryResult<E>[] = [];
    for (const entry of entries) {
      const fetched = withPreferredReplica(reads.results[results.length] as Fetched, entry.preferredReplica);
      results.push({ entry, requested: entry.requested, fetched });
    }
    this.#requeue(results, options);
    return results;
  }

  /**
   * Orders `dirty`: entries that returned nothing, then those that changed during the read, then those that returned
   * data. Every partition thus gets its turn in a size-limited response, and in first position, the only one where a
   * batch may exceed the size limit (KIP-74).
   */
  #requeue(results: readonly EntryResult<E>[], options: FetchOptions): void {
    const { dirty } = this;
    const changed = dirty.list.length === 0 ? undefined : new Set(dirty.take());
    if (changed !== undefined) for (const entry of changed) entry.isDirty = false;
    for (const { entry, fetched } of results) {
      if (fetched.bytes > 0) changed?.delete(entry);
      else if (isUrgent(fetched) || this.staysDirty(entry, options)) dirty.add(entry);
    }
    if (changed !== undefined) for (const entry of changed) dirty.add(entry);
    for (const { entry, fetched } of results) if (fetched.bytes > 0) dirty.add(entry);
  }
}

function withPreferredReplica(fetched: Fetched, preferredReplica: number | undefined): Fetched {
  return preferredReplica === undefined || isUrgent(fetched) ? fetched : { ...fetched, preferredReplica };
}

function isEnough(results: readonly EntryResult<SessionEntry>[], minBytes: number, partitionCount: number): boolean {
  let bytes = 0;
  let setAsideCount = 0;
  for (const { entry, fetched } of results) {
    if (entry.isSetAside) setAsideCount++;
    else if (isUrgent(fetched)) return true;
    bytes += fetched.bytes;
  }
  const hasNothingToWaitFor = setAsideCount === partitionCount;
  return bytes >= minBytes || hasNothingToWaitFor;
}

function detach(entry: SessionEntry, error: ErrorCode): void {
  entry.unwatch?.();
  entry.unwatch = undefined;
  entry.found = error;
}

/** Selects the results to include in the response and records them as sent. */
export function toSend<E extends SessionEntry>(results: readonly EntryResult<E>[], isFull: boolean): EntryResult<E>[] {
  const included: EntryResult<E>[] = [];
  for (const result of results) {
    if (!isFull && !result.entry.isNew(result.fetched)) continue;
    result.entry.recordSent(result.fetched);
    included.push(result);
  }
  return included;
}
