import { ErrorCode } from "../protocol/error-codes.ts";
import { byRank, DirtyEntries } from "./dirty-entries.ts";

/** Wraps around to 1, because epoch 0 creates a new session. */
export function nextSessionEpoch(epoch: number): number {
  return epoch === 0x7fff_ffff ? 1 : epoch + 1;
}

/**
 * The session fields of the next Fetch. Epoch 0 creates a session and lists all partitions; later epochs list changes.
 */
export interface SessionRequest<P> {
  readonly sessionId: number;
  readonly epoch: number;
  readonly send: readonly P[];
  readonly forget: readonly P[];
}

/** A partition that is wanted, or is in the leader's session, or both. */
interface Entry<P> {
  readonly name: string;
  wanted: P | undefined;
  /** The parameters last sent. */
  requested: P | undefined;
  /** The position in a request. */
  rank: number;
  isDirty: boolean;
  /** The number of the last response that had it. */
  response: number;
}

/**
 * The client side of a fetch session (KIP-227). `P` is the fetch parameters of one partition, which are sent again only
 * when they change. An incremental request costs time proportional to the changes, not to the size of the session.
 * Source: org.apache.kafka.clients.FetchSessionHandler.
 */
export class FetchSessionClient<P> {
  readonly #same: (a: P, b: P) => boolean;
  #sessionId = 0;
  #epoch = 0;
  readonly #entries = new Map<string, Entry<P>>();
  /** Those whose `wanted` may differ from `requested`. */
  readonly #changed = new DirtyEntries<Entry<P>>();
  #wantedCount = 0;
  #requestedCount = 0;
  #nextRank = 0;
  #responses = 0;

  constructor(same: (a: P, b: P) => boolean) {
    this.#same = same;
  }

  /** Whether there are partitions to fetch or to remove from the session. */
  get due(): boolean {
    return this.#wantedCount > 0 || (this.#epoch !== 0 && this.#requestedCount > 0);
  }

  /** The partition's parameters in the last request, whether sent explicitly or cached in the session. */
  requested(name: string): P | undefined {
    return this.#entries.get(name)?.requested;
  }

  /** Sets the partition's parameters and moves it to the end of the next request. Undefined removes it. */
  set(name: string, wanted: P | undefined): void {
    const entry = this.#entries.get(name) ?? this.#add(name);
    this.#wantedCount += Number(wanted !== undefined) - Number(entry.wanted !== undefined);
    entry.wanted = wanted;
    entry.rank = this.#nextRank++;
    if (wanted !== undefined || entry.requested !== undefined) return this.#changed.add(entry);
    this.#changed.delete(entry);
    this.#entries.delete(name);
  }

  #add(name: string): Entry<P> {
    const entry = { name, wanted: undefined, requested: undefined, rank: 0, isDirty: false, response: 0 };
    this.#entries.set(name, entry);
    return entry;
  }

  build(): SessionRequest<P> {
    const isFull = this.#epoch === 0;
    const changed = this.#changed.take();
    const send: P[] = [];
    const forget: P[] = [];
    for (const entry of byRank(isFull ? [...this.#entries.values()] : changed)) {
      const { wanted, requested } = entry;
      entry.isDirty = false;
      if (wanted === undefined) {
        if (!isFull && requested !== undefined) forget.push(requested);
        this.#entries.delete(entry.name);
      } else if (isFull || requested === undefined || !this.#same(requested, wanted)) {
        entry.requested = wanted;
        send.push(wanted);
      }
    }
    this.#requestedCount = this.#wantedCount;
    return { sessionId: this.#sessionId, epoch: this.#epoch, send, forget };
  }

  /**
   * Handles the response to the last request; `names` are the partitions in it. Returns false if it must be discarded.
   */
  onResponse(errorCode: number, sessionId: number, names: readonly string[]): boolean {
    if (errorCode !== ErrorCode.NONE) {
      this.#begin(errorCode === ErrorCode.FETCH_SESSION_ID_NOT_FOUND ? 0 : this.#sessionId);
      return false;
    }
    const full = this.#epoch === 0;
    if (!this.#areRequestedOnce(names) || (full && names.length !== this.#requestedCount)) {
      this.#begin(full ? 0 : this.#sessionId);
      return false;
    }
    if (sessionId === 0) {
      this.#begin(0);
    } else if (full) {
      this.#sessionId = sessionId;
      this.#epoch = 1;
    } else {
      this.#epoch = nextSessionEpoch(this.#epoch);
    }
    return true;
  }

  #areRequestedOnce(names: readonly string[]): boolean {
    const response = ++this.#responses;
    for (const name of names) {
      const entry = this.#entries.get(name);
      if (entry?.requested === undefined || entry.response === response) return false;
      entry.response = response;
    }
    return true;
  }

  /** Handles a lost response: the leader may or may not have advanced the session epoch. */
  failed(): void {
    this.#begin(this.#sessionId);
  }

  /** Makes the next request a full fetch that closes the session with ID `closing`. */
  #begin(closing: number): void {
    this.#sessionId = closing;
    this.#epoch = 0;
  }
}
