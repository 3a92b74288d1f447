/** A connection is not read while more than this much of its output is unread. */
const UNREAD_BYTES_MAX = 4 * 1024 * 1024;
/** Beyond this much, connections are closed, first the one that has been behind for the longest. */
export const TOTAL_UNREAD_BYTES_MAX = 256 * 1024 * 1024;
/** Watch events, and responses to requests that were already accepted, may take one connection up to this much. */
export const OWN_UNREAD_BYTES_MAX = 64 * 1024 * 1024;

export interface Recipient {
  readonly unreadBytes: number;
  /** Must drop the output and call `forget`. */
  refuse(reason: string): void;
}

/** Bounds the memory of the responses and watch events that clients have not read yet. */
export class OutputBudget {
  /** The connections whose sockets are full, oldest first. `largest` is the size of the largest write since then. */
  readonly #behind = new Map<Recipient, { bytes: number; largest: number }>();
  #totalBytes = 0;
  readonly #bytesMax: number;

  /** Beyond a quarter of `bytesMax`, a connection is not read until all its output is gone. */
  constructor(bytesMax = TOTAL_UNREAD_BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }

  /** Call after a write that filled the socket. Returns true if the connection must not be read until it drains. */
  wrote(recipient: Recipient, bytes: number): boolean {
    const entry = this.#behind.get(recipient) ?? { bytes: 0, largest: 0 };
    this.#behind.set(recipient, entry);
    entry.largest = Math.max(entry.largest, bytes);
    this.#recount(recipient, entry);
    // One response may be as large as what it lists.
    if (entry.bytes - entry.largest > OWN_UNREAD_BYTES_MAX)
      recipient.refuse(`it has not read ${entry.bytes} bytes of responses and watch events`);
    else if (this.#totalBytes - entry.largest > this.#bytesMax) this.#makeRoom(entry.largest);
    return entry.bytes > UNREAD_BYTES_MAX || this.#totalBytes > this.#bytesMax / 4;
  }

  /** The connection has drained, or its socket is closed. */
  forget(recipient: Recipient): void {
    this.#totalBytes -= this.#behind.get(recipient)?.bytes ?? 0;
    this.#behind.delete(recipient);
  }

  #makeRoom(extraBytes: number): void {
    for (const [recipient, entry] of this.#behind) this.#recount(recipient, entry);
    for (const recipient of this.#behind.keys()) {
      if (this.#totalBytes - extraBytes <= this.#bytesMax) return;
      recipient.refuse("clients leave too many responses unread, and this one has done so for the longest");
    }
  }

  #recount(recipient: Recipient, entry: { bytes: number }): void {
    this.#totalBytes += recipient.unreadBytes - entry.bytes;
    entry.bytes = recipient.unreadBytes;
  }
}
