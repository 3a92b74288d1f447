import type { ReceivedRequest } from "../../host/request-reader.ts";
import { assert, must } from "../../lib/assert.ts";
import { Queue } from "../../lib/collections/queue.ts";
import type { RequestQueueLimit } from "./request-queue-limit.ts";

/** The most requests of one connection that wait to begin, and the most that are in flight. */
export const REQUESTS_MAX = 100;
export const HANDLED_BYTES_MAX = 16 * 1024 * 1024;
export const UNSENT_BYTES_MAX = 16 * 1024 * 1024;

/**
 * What a connection's next request waits for. After these, one beyond the connection's allowance waits for memory
 * (RequestReader), and bulk work for a slice of the event loop. See docs/internals/overload.md.
 */
export type Wait =
  /** The listener does not serve requests yet. */
  | "start"
  /** The client has more than UNSENT_BYTES_MAX of responses to read. */
  | "drain"
  /** The client has exceeded a quota (KIP-219). */
  | "throttle"
  /** An earlier request has not reached its handler yet, and must not be overtaken. */
  | "earlierRequest"
  /** Credentials are being checked, or their refusal is being delayed. */
  | "login"
  /** An earlier request is in flight, and one of the two is not pipelined. */
  | "earlierResponse"
  /** The requests in flight have reached REQUESTS_MAX, HANDLED_BYTES_MAX or the retry window of one of them. */
  | "pipelineRoom"
  /** The connection has had its time in this turn of the event loop. */
  | "turn";

/** While `ending`, no request begins, and the server closes the socket after the last response. */
type Phase = "starting" | "serving" | "ending";

/** Which received requests are handled. Source: Selector.close (closingChannels). */
type Peer =
  | "connected"
  /** The client has ended its side. Requests are handled up to the first one that is not pipelined or has a retry window. */
  | "closed"
  /** The client may have reconnected and resumed from that request, so only those that it never resends are handled. */
  | "mayHaveResent";

/**
 * A request passes these in order, unless it is `dismissed` from one of the first two. Only a long request stays in
 * `decoding` or `authorizing` over several turns. It is in flight from `authorizing` until its response is taken.
 */
type Stage = "queued" | "decoding" | "authorizing" | "handling" | "answered" | "dismissed";

/** What the decisions depend on, but others own. */
export interface Conditions {
  readonly unsentBytes: number;
  /** The first authentication has not succeeded yet. */
  readonly isLoggingIn: boolean;
  readonly isLoginBusy: boolean;
  readonly hasUsedItsTurn: boolean;
}

/** One request's place in its connection. Only the core changes it. */
export class Slot<Response> {
  /** Undefined once its memory no longer counts, so that a handler that waits does not keep the frame alive. */
  received: ReceivedRequest | undefined;
  readonly bytes: number;
  readonly receivedMs: number;
  readonly isPipelined: boolean;
  stage: Stage = "queued";
  /** The most requests that may be in flight until this one's response is sent. */
  retryWindow = Infinity;
  response: Response | undefined = undefined;

  constructor(received: ReceivedRequest, receivedMs: number, isPipelined: boolean) {
    this.received = received;
    this.bytes = received.frame.length;
    this.receivedMs = receivedMs;
    this.isPipelined = isPipelined;
  }

  get frame(): Buffer {
    return must(this.received, "a request that holds its memory").frame;
  }
}

/**
 * Decides when a connection's requests are read, begun and answered, and what becomes of them at a close. Requests are
 * handled one at a time and in order, which Kafka achieves by muting the channel (SocketServer.scala, KafkaChannel.java).
 * Consecutive pipelined requests are the exception: they are handled at once, and their responses still leave in order.
 *
 * Every request passes through here, so inputs are methods instead of objects. The driver collects the effects with
 * `takeReleased`, `takeResponse`, `mustEndSocket` and `isDone`.
 */
export class AdmissionCore<Response> {
  readonly #queueLimit: RequestQueueLimit;
  #phase: Phase = "starting";
  #peer: Peer = "connected";
  #isSocketClosed = false;
  #throttledUntilMs: number | undefined;
  /** Empty while `ending`. */
  readonly #queued = new Queue<Slot<Response>>();
  /** The one request that is `decoding` or `authorizing`. */
  #preparing: Slot<Response> | undefined;
  readonly #inFlight = new Queue<Slot<Response>>();
  /** The size of the requests that are `authorizing` or `handling`. */
  #handledBytes = 0;
  readonly #released = new Queue<ReceivedRequest>();

  constructor(queueLimit: RequestQueueLimit) {
    this.#queueLimit = queueLimit;
  }

  /** The oldest request that has not begun. */
  get next(): Slot<Response> | undefined {
    return this.#queued.first;
  }

  get isEnding(): boolean {
    return this.#phase === "ending";
  }

  get isClosed(): boolean {
    return this.#isSocketClosed;
  }

  get mustEndSocket(): boolean {
    if (this.isEnding && this.#inFlight.size === 0) return true;
    // A client that has ended its side may still read. Other requests than Produce could keep the socket for minutes.
    return this.#peer !== "connected" && (this.#inFlight.first ?? this.#preparing ?? this.next)?.isPipelined !== true;
  }

  /** Whether every request that has been read has reached its handler. */
  get hasDispatchedAll(): boolean {
    return this.#queued.size === 0 && this.#preparing === undefined;
  }

  /** Whether the socket is closed, and no request is left to handle. */
  get isDone(): boolean {
    if (!this.isClosed) return false;
    return this.isEnding || (this.hasDispatchedAll && this.#inFlight.size === 0);
  }

  /** Whether another request may be taken from the input. */
  mayRead(conditions: Conditions): boolean {
    // Until the first authentication has succeeded, the limit of the next frame is not known.
    if (conditions.isLoggingIn) return this.#queued.size === 0 && !conditions.isLoginBusy;
    if (this.#queued.size === 0) return true;
    return this.#queued.size < REQUESTS_MAX && !this.#queueLimit.isReached && this.#throttledUntilMs === undefined;
  }

  /** A request gets memory from the shared budget only when it could begin, because others may need that memory. */
  waitToReserve(isPipelined: boolean, conditions: Conditions): Wait | undefined {
    return this.#queued.size > 0 ? "earlierRequest" : this.#waitOf(isPipelined, conditions);
  }

  /** Undefined if `next` may begin. One that has memory from the budget has done its waiting. */
  waitToBegin(conditions: Conditions): Wait | undefined {
    const { received, isPipelined } = must(this.next, "a queued request");
    return received?.lane === undefined ? this.#waitOf(isPipelined, conditions) : undefined;
  }

  #waitOf(isPipelined: boolean, conditions: Conditions): Wait | undefined {
    if (this.#phase === "starting") return "start";
    if (conditions.unsentBytes > UNSENT_BYTES_MAX) return "drain";
    if (this.#throttledUntilMs !== undefined) return "throttle";
    if (this.#preparing !== undefined) return "earlierRequest";
    const oldest = this.#inFlight.first;
    if (oldest === undefined) {
      if (conditions.isLoginBusy) return "login";
    } else {
      // A request that is not pipelined is in flight alone.
      if (!isPipelined || !oldest.isPipelined) return "earlierResponse";
      if (this.#isPipelineFull()) return "pipelineRoom";
    }
    return conditions.hasUsedItsTurn ? "turn" : undefined;
  }

  #isPipelineFull(): boolean {
    const count = this.#inFlight.size;
    if (this.#inFlight.some(({ retryWindow }) => count >= retryWindow)) return true;
    return count >= REQUESTS_MAX || this.#handledBytes >= HANDLED_BYTES_MAX;
  }

  start(): void {
    if (this.#phase === "starting") this.#phase = "serving";
  }

  receive(request: ReceivedRequest, receivedMs: number, isPipelined: boolean): void {
    assert(!this.isEnding && !this.isClosed, "no request is read after the end");
    this.#queued.push(new Slot(request, receivedMs, isPipelined));
    this.#queueLimit.queued++;
  }

  /** Begins `next`. The driver must then `admit` or `dismiss` it. */
  begin(): Slot<Response> {
    assert(this.#preparing === undefined, "no request overtakes another");
    const slot = must(this.#queued.shift(), "a queued request");
    this.#queueLimit.queued--;
    move(slot, "queued", "decoding");
    this.#preparing = slot;
    return slot;
  }

  /** The request goes to no handler: it is invalid, or a part of a login. */
  dismiss(slot: Slot<Response>): void {
    move(slot, "decoding", "dismissed");
    this.#preparing = undefined;
    this.#release(slot);
  }

  /** The request is decoded. Returns false if it has been dismissed, and must not be handled. */
  admit(slot: Slot<Response>, isOneWay: boolean, retryWindow: number): boolean {
    if (this.isEnding || (this.#peer === "mayHaveResent" && !isOneWay)) {
      this.dismiss(slot);
      return false;
    }
    move(slot, "decoding", "authorizing");
    slot.retryWindow = retryWindow;
    this.#inFlight.push(slot);
    this.#handledBytes += slot.bytes;
    if (this.#peer === "closed" && (!slot.isPipelined || retryWindow < Infinity)) this.#peer = "mayHaveResent";
    return true;
  }

  /** The handler has been called, or the request denied. With `keepsMemory`, its memory counts until it is answered. */
  dispatched(slot: Slot<Response>, keepsMemory: boolean): void {
    move(slot, "authorizing", "handling");
    this.#preparing = undefined;
    if (!keepsMemory) this.#release(slot);
  }

  answered(slot: Slot<Response>, response: Response): void {
    move(slot, "handling", "answered");
    slot.response = response;
    this.#handledBytes -= slot.bytes;
    if (slot.received !== undefined) this.#release(slot);
  }

  /** Returns true if the driver must call `throttleEnded` at that time. A longer throttle that is in force is kept. */
  throttle(untilMs: number): boolean {
    if (this.isEnding || untilMs <= (this.#throttledUntilMs ?? -Infinity)) return false;
    this.#throttledUntilMs = untilMs;
    return true;
  }

  throttleEnded(): void {
    this.#throttledUntilMs = undefined;
  }

  socketClosed(): void {
    this.inputEnded();
    this.#isSocketClosed = true;
  }

  inputEnded(): void {
    if (this.#peer !== "connected") return;
    this.#peer = this.#inFlight.some(({ retryWindow }) => retryWindow < Infinity) ? "mayHaveResent" : "closed";
  }

  /** Drops the requests that are not in flight. Those that are still get their responses. */
  end(): void {
    this.#phase = "ending";
    this.#queueLimit.queued -= this.#queued.size;
    for (let slot = this.#queued.shift(); slot !== undefined; slot = this.#queued.shift()) {
      move(slot, "queued", "dismissed");
      this.#release(slot);
    }
  }

  /** Like `end`, but no further response is sent. Handlers that run keep their memory until they have finished. */
  abort(): void {
    this.end();
    this.#inFlight.clear();
  }

  /** The next response to send, if it is ready. */
  takeResponse(): Response | undefined {
    return this.#inFlight.first?.stage === "answered" ? this.#inFlight.shift()?.response : undefined;
  }

  /** A request whose memory no longer counts. Each is returned exactly once. */
  takeReleased(): ReceivedRequest | undefined {
    return this.#released.shift();
  }

  #release(slot: Slot<Response>): void {
    this.#released.push(must(slot.received, "a request that holds its memory"));
    slot.received = undefined;
  }
}

function move(slot: Slot<unknown>, from: Stage, to: Stage): void {
  if (slot.stage !== from) assert(false, `a request that is ${slot.stage} cannot become ${to}`);
  slot.stage = to;
}
