import { copyUnlessInPlace } from "../lib/bytes/frames.ts";
import type { Host } from "./host.ts";
import { CHECK_INTERVAL_MS, type Claimant, type Lane, type RequestBudget, type RequestKind } from "./request-budget.ts";

/** Each connection may hold this much outside the budget, so small requests never wait for other connections. */
const ALLOWANCE_BYTES = 64 * 1024;
const LENGTH_BYTES = 4;
/** How much of a frame is read before its memory is reserved: enough for Kafka's API key and version. */
const PREFIX_BYTES = 4;
const EMPTY = Buffer.alloc(0);

/** A complete request. Its memory counts until it is passed to `release`. */
export interface ReceivedRequest {
  /** From the host's pool. The receiver owns the reference. */
  readonly frame: Buffer;
  /** Undefined if the request is within its connection's allowance. */
  readonly lane: Lane | undefined;
}

export interface RequestReaderOptions {
  readonly budget: RequestBudget;
  readonly frameBytesMax: number;
  /** Called with the first four bytes of each frame, before it gets any memory. False closes the reader. */
  admits?(prefix: Buffer, length: number): boolean;
  /**
   * Classifies a request that needs memory from the budget by the first four bytes of its frame. Undefined postpones it
   * to a later `next`: a request that could not be handled yet must not hold memory that others need.
   */
  kindOf(prefix: Buffer): RequestKind | undefined;
  /** A request that waited for memory may be able to proceed: call `next`. */
  onReady(): void;
  /** The incomplete request has timed out. The owner must close the connection and the reader. */
  onStalled(reason: string, requestBytes: number | undefined): void;
}

/** Splits one connection's bytes into length-prefixed requests, under the server's RequestBudget. */
export class RequestReader implements Claimant {
  /** Set if a length is negative or too large. The stream is then unusable. */
  refusedLength: number | undefined;
  readonly #host: Pick<Host, "buffers" | "timers">;
  readonly #options: RequestReaderOptions;
  #frameBytesMax: number;
  #input: Buffer = EMPTY;
  #inputAt = 0;
  #inputIsBorrowed = false;
  readonly #head = Buffer.alloc(LENGTH_BYTES + PREFIX_BYTES);
  readonly #prefix = this.#head.subarray(LENGTH_BYTES);
  /** The bytes of the current request that have been read, including its length. */
  #filled = 0;
  #length = 0;
  /** The current request is `postponed` by the owner, `waiting` in its lane, or has `reserved` its memory. */
  #state: "head" | "postponed" | "waiting" | "reserved" | "closed" = "head";
  #lane: Lane | undefined;
  #frame: Buffer | undefined;
  #allowanceBytes = ALLOWANCE_BYTES;
  #isWatched = false;
  /** `#filled` at the last check; undefined before the first one, which comes after less than a full interval. */
  #checkedFilled: number | undefined;
  #stalledMs = 0;

  constructor(host: Pick<Host, "buffers" | "timers">, options: RequestReaderOptions) {
    this.#host = host;
    this.#options = options;
    this.#frameBytesMax = options.frameBytesMax;
  }

  /** For a connection whose limit rises once it has authenticated. */
  setFrameBytesMax(bytes: number): void {
    this.#frameBytesMax = bytes;
  }

  /** Whether more input would only pile up, so that the socket should be paused. */
  get isBlocked(): boolean {
    return this.#inputAt < this.#input.length || this.#state === "postponed" || this.#state === "waiting";
  }

  /** The rest of the current frame, if the next bytes belong there. For `ConnectionHandlers.space`. */
  get space(): Buffer | undefined {
    return this.#inputAt < this.#input.length ? undefined : this.#frame?.subarray(this.#filled - LENGTH_BYTES);
  }

  /** Adds a borrowed chunk. Take requests with `next`, and call `keepInput` before the chunk's memory is reused. */
  push(chunk: Buffer): void {
    if (this.#state === "closed") return;
    this.#inputIsBorrowed = this.#inputAt === this.#input.length;
    this.#input = this.#inputIsBorrowed ? chunk : Buffer.concat([this.#input.subarray(this.#inputAt), chunk]);
    this.#inputAt = 0;
  }

  keepInput(): void {
    if (!this.#inputIsBorrowed) return;
    this.#inputIsBorrowed = false;
    this.#input = this.#inputAt === this.#input.length ? EMPTY : Buffer.from(this.#input.subarray(this.#inputAt));
    this.#inputAt = 0;
  }

  /** Returns the next request, or undefined if it lacks bytes or memory. */
  next(): ReceivedRequest | undefined {
    if (this.#state === "closed") return undefined;
    const isReserved = this.#state === "reserved" || (this.#readHead() && this.#reserve());
    const request = isReserved ? this.#readBody() : undefined;
    if (this.#inputAt === this.#input.length) {
      this.#input = EMPTY;
      this.#inputAt = 0;
    }
    this.#setWatched(this.#filled > 0 && this.#state !== "postponed");
    return request;
  }

  release(lane: Lane | undefined, bytes: number): void {
    if (lane !== undefined) {
      this.#options.budget.release(lane, bytes);
      return;
    }
    this.#allowanceBytes += bytes;
    if (this.#state === "waiting" && this.#length <= this.#allowanceBytes) this.#wake();
  }

  /** Drops the input and the incomplete request. Requests that `next` has returned must still be released. */
  close(): void {
    const { budget } = this.#options;
    const state = this.#state;
    this.#state = "closed";
    if (state === "reserved") this.release(this.#lane, this.#length);
    else if (state === "waiting" && this.#lane !== undefined) budget.stopWaiting(this.#lane, this);
    // The frame is left to the garbage collector, because the socket may still read into its `space`.
    this.#frame = undefined;
    this.#filled = 0;
    this.#isWatched = false;
    this.#input = EMPTY;
    this.#inputAt = 0;
    budget.forget(this);
  }

  granted(): void {
    this.#state = "reserved";
    this.#checkedFilled = undefined;
    this.#stalledMs = 0;
    this.#wake();
  }

  checkProgress(): void {
    const { budget } = this.#options;
    const before = this.#checkedFilled;
    this.#checkedFilled = this.#filled;
    if (before === undefined) return;
    const progress = this.#filled - before;
    // Input that the owner has not asked for is no fault of the client, but it must not tie up the budget.
    const isHeldBack = this.#lane === undefined && this.#inputAt < this.#input.length;
    this.#stalledMs = progress > 0 || isHeldBack ? 0 : this.#stalledMs + CHECK_INTERVAL_MS;
    if (this.#stalledMs >= budget.stallMsMax) {
      const reason = this.#state === "waiting" ? "no memory became free for it" : "the client stopped sending it";
      this.#options.onStalled(reason, this.#filled < LENGTH_BYTES ? undefined : this.#length);
    } else if (
      this.#state === "reserved" &&
      this.#lane !== undefined &&
      budget.isContended(this.#lane) &&
      // At this pace the whole request would take longer than the timeout.
      progress * budget.stallMsMax < this.#length * CHECK_INTERVAL_MS
    ) {
      this.#options.onStalled("it arrives too slowly while other requests wait for memory", this.#length);
    }
  }

  /** In a later turn, because memory is released in the middle of other connections' work. */
  #wake(): void {
    this.#host.timers.soon(() => {
      if (this.#state !== "closed") this.#options.onReady();
    });
  }

  #setWatched(isWatched: boolean): void {
    if (isWatched === this.#isWatched) return;
    this.#isWatched = isWatched;
    this.#checkedFilled = undefined;
    this.#stalledMs = 0;
    if (isWatched) this.#options.budget.watch(this);
    else this.#options.budget.unwatch(this);
  }

  #readHead(): boolean {
    if (!this.#fillHead(LENGTH_BYTES)) return false;
    this.#length = this.#head.readInt32BE(0);
    if (this.#length < 0 || this.#length > this.#frameBytesMax) {
      this.refusedLength = this.#length;
      return false;
    }
    if (!this.#fillHead(LENGTH_BYTES + Math.min(PREFIX_BYTES, this.#length))) return false;
    if (this.#state !== "head" || this.#options.admits?.(this.#prefix, this.#length) !== false) return true;
    this.close();
    return false;
  }

  #fillHead(bytes: number): boolean {
    while (this.#filled < bytes && this.#inputAt < this.#input.length)
      this.#head[this.#filled++] = this.#input[this.#inputAt++] ?? 0;
    return this.#filled >= bytes;
  }

  #reserve(): boolean {
    const { budget } = this.#options;
    if (this.#length <= this.#allowanceBytes) {
      if (this.#lane !== undefined) budget.stopWaiting(this.#lane, this);
      this.#lane = undefined;
      this.#allowanceBytes -= this.#length;
      this.#state = "reserved";
    } else if (this.#state !== "waiting") {
      const kind = this.#options.kindOf(this.#prefix);
      this.#lane = kind === undefined ? undefined : budget.laneFor(kind, this.#length);
      if (this.#lane === undefined) this.#state = "postponed";
      else this.#state = budget.reserve(this.#lane, this.#length, this) ? "reserved" : "waiting";
    }
    return this.#state === "reserved";
  }

  #readBody(): ReceivedRequest | undefined {
    const length = this.#length;
    let filled = this.#filled - LENGTH_BYTES;
    if (this.#frame === undefined) {
      this.#frame = this.#host.buffers.take(length);
      for (let at = 0; at < filled; at++) this.#frame[at] = this.#prefix[at] ?? 0;
    }
    const count = Math.min(length - filled, this.#input.length - this.#inputAt);
    copyUnlessInPlace(this.#input, this.#inputAt, this.#frame, filled, count);
    this.#inputAt += count;
    this.#filled += count;
    filled += count;
    if (filled < length) return undefined;
    const request = { frame: this.#frame, lane: this.#lane };
    this.#frame = undefined;
    this.#lane = undefined;
    this.#filled = 0;
    this.#state = "head";
    return request;
  }
}
