import type { Reader } from "../../codec/reader.ts";
import type { ErrorCode } from "../protocol/errors.ts";
import type { OpCode } from "../protocol/op-codes.ts";
import type { Watch } from "./watches.ts";

export interface PendingRequest {
  readonly type: OpCode;
  readonly body: Buffer;
  readonly watch: Watch | undefined;
  xid: number;
  /** Returns false if the reply body is malformed. */
  complete(code: ErrorCode, body: Reader): boolean;
  fail(code: ErrorCode): void;
}

/** A session's unanswered requests in submission order: those in flight, then those that wait to be sent. */
export class RequestQueue {
  readonly #inFlightMax: number;
  readonly #inFlight: PendingRequest[] = [];
  /** The entries from index #next onwards are waiting to be sent. */
  #queue: PendingRequest[] = [];
  #next = 0;
  #xid = 0;

  constructor(inFlightMax: number) {
    this.#inFlightMax = inFlightMax;
  }

  get isEmpty(): boolean {
    return this.#inFlight.length === 0 && this.#next === this.#queue.length;
  }

  add(request: PendingRequest): void {
    this.#queue.push(request);
  }

  /** Gives the next waiting request an xid and counts it as in flight. Undefined if there is none, or no room. */
  nextToSend(): PendingRequest | undefined {
    const request = this.#queue[this.#next];
    if (request === undefined || this.#inFlight.length >= this.#inFlightMax) return undefined;
    this.#next++;
    // Compact occasionally, because shift() would move the whole queue for every request.
    if (this.#next * 2 > this.#queue.length) {
      this.#queue = this.#queue.slice(this.#next);
      this.#next = 0;
    }
    this.#xid = (this.#xid % 0x7fff_ffff) + 1;
    request.xid = this.#xid;
    this.#inFlight.push(request);
    return request;
  }

  /** Removes and returns the oldest request in flight, if it has this xid. */
  takeAnswered(xid: number): PendingRequest | undefined {
    return this.#inFlight[0]?.xid === xid ? this.#inFlight.shift() : undefined;
  }

  /** Puts the requests in flight back at the front of the queue, to be sent again. */
  requeue(): void {
    this.#queue = this.#takeAll();
  }

  failAll(code: ErrorCode): void {
    for (const request of this.#takeAll()) request.fail(code);
  }

  #takeAll(): PendingRequest[] {
    const requests = [...this.#inFlight.splice(0), ...this.#queue.slice(this.#next)];
    this.#queue = [];
    this.#next = 0;
    return requests;
  }
}
