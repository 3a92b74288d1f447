import { ErrorCode } from "../protocol/error-codes.ts";

/** Wraps around to 1, because epoch 0 creates a new session. */
export function nextSessionEpoch(epoch: number): number {
  return epoch === 0x7fff_ffff ? 1 : epoch + 1;
}

function isDistinct(names: readonly string[]): boolean {
  return names.length <= 8
    ? names.every((name, at) => names.indexOf(name) === at)
    : new Set(names).size === names.length;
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

/**
 * The client side of a fetch session (KIP-227). `P` is the fetch parameters of one partition, which are sent again only
 * when they change. An incremental request costs time proportional to the changes, not to the size of the session.
 * Source: org.apache.kafka.clients.FetchSessionHandler.
 */
export class FetchSessionClient<P> {
  readonly #same: (a: P, b: P) => boolean;
  #sessionId = 0;
  #epoch = 0;
  /** The partitions to fetch next, in the order of a full request. */
  readonly #wanted = new Map<string, P>();
  /** The parameters last sent for each partition. */
  #requested = new Map<string, P>();
  /** Keys of `#wanted` that may differ from `#requested`, in request order. */
  #changed = new Set<string>();
  /** Partitions to remove from the session. */
  readonly #forgotten = new Set<string>();

  constructor(same: (a: P, b: P) => boolean) {
    this.#same = same;
  }

  /** Whether there are partitions to fetch or to remove from the session. */
  get due(): boolean {
    return this.#wanted.size > 0 || (this.#epoch !== 0 && this.#forgotten.size > 0);
  }

  /** The partition's parameters in the last request, whether sent explicitly or cached in the session. */
  requested(name: string): P | undefined {
    return this.#requested.get(name);
  }

  /** Sets the partition's parameters and moves it to the end of the next request. Undefined removes it. */
  set(name: string, wanted: P | undefined): void {
    this.#wanted.delete(name);
    this.#changed.delete(name);
    if (wanted === undefined) {
      if (this.#requested.has(name)) this.#forgotten.add(name);
    } else {
      this.#wanted.set(name, wanted);
      this.#changed.add(name);
      if (this.#forgotten.size > 0) this.#forgotten.delete(name);
    }
  }

  build(): SessionRequest<P> {
    const { send, forget } = this.#epoch === 0 ? this.#all() : this.#difference();
    if (this.#changed.size > 0) this.#changed = new Set();
    if (this.#forgotten.size > 0) this.#forgotten.clear();
    return { sessionId: this.#sessionId, epoch: this.#epoch, send, forget };
  }

  #all(): { send: P[]; forget: P[] } {
    this.#requested = new Map(this.#wanted);
    return { send: [...this.#wanted.values()], forget: [] };
  }

  #difference(): { send: P[]; forget: P[] } {
    const send: P[] = [];
    const forget: P[] = [];
    for (const name of this.#changed) this.#addIfChanged(name, send);
    for (const name of this.#forgotten) {
      const requested = this.#requested.get(name);
      if (requested !== undefined) forget.push(requested);
      this.#requested.delete(name);
    }
    return { send, forget };
  }

  #addIfChanged(name: string, send: P[]): void {
    const wanted = this.#wanted.get(name);
    const requested = this.#requested.get(name);
    if (wanted === undefined || (requested !== undefined && this.#same(requested, wanted))) return;
    this.#requested.set(name, wanted);
    send.push(wanted);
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
    const once = isDistinct(names);
    if (!once || !names.every((name) => this.#requested.has(name)) || (full && names.length !== this.#requested.size)) {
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
