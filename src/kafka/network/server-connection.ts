import type { Decoded } from "../../codec/schema.ts";
import type { Timer } from "../../host/clock.ts";
import type { Chunk } from "../../host/file-range.ts";
import type { Host } from "../../host/host.ts";
import type { Logger } from "../../host/log.ts";
import type { Connection } from "../../host/net.ts";
import type { RequestBudget, RequestKind } from "../../host/request-budget.ts";
import { Pace, type RequestPacer } from "../../host/request-pacer.ts";
import { RequestReader, type ReceivedRequest } from "../../host/request-reader.ts";
import { AssertionFailure, must } from "../../lib/assert.ts";
import { errorCode, toError } from "../../lib/error.ts";
import type { Steps } from "../../lib/async/steps.ts";
import type { Api } from "../protocol/api.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import type { ClientObserver } from "../security/plaintext-clients.ts";
import { handleAuthorized, handleAuthorizedInSteps } from "./authorize-request.ts";
import { isAuthorized, onCluster, type Authorizer, type Principal } from "./authorizer.ts";
import { IncomingRequest } from "./decode-request.ts";
import { encodeResponse, encodeResponseInSteps } from "./encode-response.ts";
import { errorReply } from "./error-response.ts";
import type { LargeLogins } from "./large-logins.ts";
import type { MissingFeatures } from "./missing-features.ts";
import type { NewerProtocol } from "./newer-protocol.ts";
import type { RequestMeter } from "./request-meter.ts";
import type { ApiMetrics, RequestMetrics } from "./request-metrics.ts";
import type { RequestQueueLimit } from "./request-queue-limit.ts";
import {
  closeConnection,
  noResponse,
  type ConnectionLife,
  type RequestMeters,
  type Reply,
  type RequestContext,
  type Route,
} from "./request.ts";
import { ResponseWriter } from "./response-writer.ts";
import { SaslSession, type ListenerSasl } from "./sasl-session.ts";
import { SliceGate, type QueueName, type RequestQueues } from "./slice-gate.ts";
import { BEHIND_BYTES_MIN, type UnsentResponses } from "./unsent-responses.ts";

/** The most requests of one connection that wait to be handled, and the most that are in flight. */
const REQUESTS_MAX = 100;
/** A connection handles no further request while those in flight hold this many bytes. */
const IN_FLIGHT_BYTES_MAX = 16 * 1024 * 1024;
/** A connection handles no further request while more response bytes than this are unsent. */
const UNSENT_BYTES_MAX = 16 * 1024 * 1024;
/** Once a connection's requests have held the event loop for this long, further ones wait for its next turn. */
const TURN_MS = 10;
/** Each request counts as at least this long. */
const REQUEST_MS_MIN = 0.005;
/** After a gap this long, a connection's requests no longer count as one run. */
const GAP_MS = 1;
/** Expected failures of a handler, which another attempt or another broker may not have. */
const TRANSIENT_FAILURES = new Set(["ERR_STOPPING", "ERR_ZOOKEEPER_SESSION", "ERR_ZOOKEEPER_STALLED"]);

interface ConnectionOptions {
  readonly host: Host;
  readonly log: Logger;
  readonly connection: Connection;
  readonly id: string;
  readonly number: number;
  readonly listenerName: string;
  readonly requestBytesMax: number;
  readonly budget: RequestBudget;
  readonly unsent: UnsentResponses | undefined;
  readonly queueLimit: RequestQueueLimit;
  readonly pacer: RequestPacer;
  readonly queues: RequestQueues;
  readonly largeLogins: LargeLogins;
  readonly newerProtocol: NewerProtocol;
  readonly missingFeatures: MissingFeatures;
  /** The transport's principal. SASL replaces it. */
  readonly principal: Principal;
  readonly sasl: ListenerSasl | undefined;
  readonly authorizer: Authorizer;
  readonly meters: RequestMeters | undefined;
  readonly routes: ReadonlyMap<number, Route>;
  readonly metrics: RequestMetrics;
  readonly onClient: ClientObserver | undefined;
  readonly onClose: () => void;
  /** Called when the connection is closed and none of its requests is left to handle. */
  readonly onDone: () => void;
}

/** A request in flight. `chunks` is set once its response is ready. Times are in ms of the monotonic clock. */
class Slot {
  readonly route: Route;
  readonly version: number;
  readonly pipelined: boolean;
  /** The most requests that may be in flight until this one's response is sent. */
  retryWindow = Infinity;
  readonly metrics: ApiMetrics;
  readonly requestBytes: number;
  /** The request, if its memory counts until the handler has finished. */
  held: ReceivedRequest | undefined;
  chunks: readonly Chunk[] | typeof closeConnection | undefined = undefined;
  /** The handler threw. Work that it started may still read the frame, so that must not be reused. */
  hasFailed = false;
  /** Called when the last chunk has been sent. */
  onSent: (() => void) | undefined;
  readonly receivedMs: number;
  readonly begunMs: number;
  /** When the handler returned a response or a promise of one. */
  handledMs: number;
  /** When the response was ready. */
  completedMs = 0;

  constructor(
    route: Route,
    version: number,
    metrics: ApiMetrics,
    requestBytes: number,
    receivedMs: number,
    begunMs: number,
  ) {
    this.route = route;
    this.version = version;
    this.pipelined = version >= route.pipelinedFrom;
    this.metrics = metrics;
    this.requestBytes = requestBytes;
    this.receivedMs = receivedMs;
    this.begunMs = begunMs;
    this.handledMs = begunMs;
  }
}

/**
 * Decodes one connection's requests and encodes its responses. Requests are handled one at a time and in order, which
 * Kafka achieves by muting the channel (SocketServer.scala, KafkaChannel.java). Consecutive pipelined requests are the
 * exception: they are handled at once, and their responses are still sent in order.
 */
export class ServerConnection implements ConnectionLife {
  readonly #options: ConnectionOptions;
  readonly #session: SaslSession | undefined;
  readonly #reader: RequestReader;
  readonly #writer: ResponseWriter;
  readonly #gate: SliceGate;
  /** Requests received but not yet handled, oldest first. */
  readonly #pending: ReceivedRequest[] = [];
  /** When each pending request arrived. */
  readonly #pendingSince: number[] = [];
  /** When data last arrived. */
  #receivedMs = 0;
  /** Requests in flight, oldest first. */
  readonly #slots: Slot[] = [];
  /** The total size of the frames that handlers hold. */
  #inFlightBytes = 0;
  #begun = false;
  /** The release callbacks of responses that have not been sent yet. */
  readonly #unreleased = new Set<(wasSent: boolean) => void>();
  /** No further request is handled. The connection closes once those in flight have their responses. */
  #ended = false;
  /**
   * The socket is closed, so responses are lost. Requests already received are still handled, up to the first one that
   * is not pipelined or has a retry window: the client may have reconnected and resumed from there.
   * Source: Selector.close (closingChannels).
   */
  #isClosed = false;
  /** That request has been reached. Of those behind it, only the ones that are never sent again are handled. */
  #mayHaveResent = false;
  #closeWatchers: Set<() => void> | undefined;
  /** Set while the client is throttled: no request begins until it fires (KIP-219). */
  #muteTimer: Timer | undefined;
  #mutedUntilMs = 0;
  /** A large request is being decoded or authorized. No other may overtake it on the way to its handler. */
  #isPreparing = false;
  /** How long requests may have held the event loop since the connection last let go of it. */
  #heldMs = 0;
  #isYielding = false;
  #isFollower = false;
  /** Names the client for the pacer. */
  #client: string;
  #hasRequested = false;
  #paused = false;
  #advancing = false;
  /** When data last arrived, a response was last completed, or the socket last drained. */
  idleSince: number;

  constructor(options: ConnectionOptions) {
    this.#options = options;
    this.#client = `${options.connection.remoteHost} ${options.principal.name}`;
    this.#writer = new ResponseWriter({
      host: options.host,
      connection: options.connection,
      onDrain: () => this.#drained(),
      onLost: () =>
        options.log.info("Closing connection because the records of its response were removed", {
          connection: options.id,
        }),
    });
    this.#session = options.sasl && this.#createSession(options.sasl);
    this.#reader = new RequestReader(options.host, {
      budget: options.budget,
      frameBytesMax: options.sasl?.frameBytesMax ?? options.requestBytesMax,
      admits: (prefix, length) => this.#session?.expects(prefix, length) ?? true,
      kindOf: (prefix) => this.#kindOf(prefix),
      onReady: () => this.#advance(),
      onStalled: (reason, requestBytes) => this.#timeOut(reason, requestBytes),
    });
    this.#gate = new SliceGate(options.queues, () => {
      this.#heldMs = 0;
      this.#advance();
    });
    this.idleSince = options.host.clock.monotonicMs();
  }

  start(): void {
    this.#options.connection.start({
      data: (chunk) => this.#receive(chunk),
      chunksAreBorrowed: true,
      space: () => this.#reader.space,
      drain: () => this.#drained(),
      end: () => this.#writer.end(),
      close: () => {
        this.#isClosed = true;
        this.#writer.closed();
        this.#options.unsent?.forget(this);
        this.#reader.close();
        this.#session?.close();
        this.#mayHaveResent = this.#slots.some((slot) => slot.retryWindow < Infinity);
        for (const release of this.#unreleased) release(false);
        for (const onClose of this.#closeWatchers ?? []) onClose();
        this.#options.onClose();
        this.#advance();
      },
    });
  }

  begin(): void {
    this.#begun = true;
    this.#session?.begin();
    this.#advance();
  }

  close(): void {
    this.#end();
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  watchClose(onClose: () => void): () => void {
    const watchers = (this.#closeWatchers ??= new Set());
    watchers.add(onClose);
    return () => watchers.delete(onClose);
  }

  markAsFollower(): void {
    this.#isFollower = true;
  }

  get hasRequested(): boolean {
    return this.#hasRequested;
  }

  get bufferedBytes(): number {
    return this.#writer.bufferedBytes;
  }

  evict(): void {
    const { log, id, connection } = this.#options;
    log.warn("Closing connection that does not read its responses, because their memory is full", {
      connection: id,
      client: this.#client,
      unsentBytes: this.bufferedBytes,
    });
    connection.destroy();
  }

  #drained(): void {
    this.idleSince = this.#options.host.clock.monotonicMs();
    this.#advance();
  }

  get #isLoggingIn(): boolean {
    return this.#session !== undefined && this.#session.principal === undefined;
  }

  #principal(): Principal {
    return this.#session?.principal ?? this.#options.principal;
  }

  #createSession(sasl: ListenerSasl): SaslSession {
    const { host, log, routes, connection, listenerName, requestBytesMax, largeLogins } = this.#options;
    return new SaslSession(sasl, {
      host,
      log,
      routes,
      largeLogins,
      fields: { listener: listenerName, from: connection.remoteHost },
      write: (chunks) => this.#writer.write(chunks),
      dropInput: () => this.#reader.close(),
      onAuthenticated: () => {
        this.#reader.setFrameBytesMax(requestBytesMax);
        this.#client = `${connection.remoteHost} ${this.#principal().name}`;
      },
      onReady: () => this.#advance(),
      end: () => this.#endAfterResponses(),
    });
  }

  #receive(chunk: Buffer): void {
    if (this.#ended) return;
    this.#receivedMs = this.#options.host.clock.monotonicMs();
    if (this.#receivedMs - this.idleSince >= GAP_MS && !this.#isYielding) this.#heldMs = 0;
    this.idleSince = this.#receivedMs;
    this.#reader.push(chunk);
    this.#advance();
    this.#reader.keepInput();
  }

  /** Reads and handles as many requests as the limits allow, and pauses the socket while input is left over. */
  #advance(): void {
    if (this.#advancing) return;
    this.#advancing = true;
    do this.#handlePending();
    while (this.#readRequest());
    this.#advancing = false;
    if (this.#isClosed) {
      this.#finish();
      return;
    }
    const { isBlocked, refusedLength } = this.#reader;
    if (refusedLength !== undefined && !this.#ended) {
      const { sasl, requestBytesMax } = this.#options;
      const limit =
        sasl !== undefined && this.#session?.principal === undefined
          ? `before authentication, sasl.server.max.receive.size is ${sasl.frameBytesMax}`
          : `socket.request.max.bytes is ${requestBytesMax}`;
      this.#reject(`invalid request size ${refusedLength}; ${limit}`);
      return;
    }
    if (isBlocked === this.#paused) return;
    this.#paused = isBlocked;
    if (isBlocked) this.#options.connection.pause();
    else this.#options.connection.resume();
  }

  #handlePending(): void {
    for (let next = this.#pending[0]; next !== undefined && !this.#ended; next = this.#pending[0]) {
      // A request gets memory from the budget only when it may begin, and afterwards waits only for its slice.
      if (next.lane === undefined && !this.#mayBegin(next.frame)) return;
      const queue = this.#queueOf(next.frame);
      if (queue !== undefined && !this.#gate.enter(queue)) return;
      this.#pending.shift();
      this.#options.queueLimit.queued--;
      const receivedMs = must(this.#pendingSince.shift(), "a request's arrival time");
      let isKept = false;
      if (this.#session === undefined || this.#session.admits(next.frame, receivedMs))
        isKept = this.#decode(next, receivedMs);
      else if (this.#isClosed) this.#dropPending();
      else this.#session.receive(next.frame);
      if (!isKept) this.#reader.release(next.lane, next.frame.length);
    }
  }

  #readRequest(): boolean {
    const { queueLimit } = this.#options;
    if (this.#pending.length >= REQUESTS_MAX) return false;
    if (this.#pending.length > 0 && (queueLimit.isReached || this.#muteTimer !== undefined)) return false;
    // Until the first authentication has succeeded, the limit of the next frame is not known.
    if (this.#isLoggingIn && (this.#pending.length > 0 || this.#session?.isBusy === true)) return false;
    const request = this.#reader.next();
    if (request === undefined) return false;
    this.#pending.push(request);
    this.#pendingSince.push(this.#receivedMs);
    queueLimit.queued++;
    return true;
  }

  #kindOf(prefix: Buffer): RequestKind | undefined {
    if (this.#pending.length > 0 || !this.#mayBegin(prefix)) return undefined;
    return this.#options.routes.get(prefix.readInt16BE(0))?.releasesFrame === true ? "write" : "control";
  }

  /** Looks only at the frame's API key and version. */
  #mayBegin(frame: Buffer): boolean {
    if (!this.#begun || this.#writer.unsentBytes > UNSENT_BYTES_MAX) return false;
    if (this.#muteTimer !== undefined || this.#isPreparing) return false;
    if (this.#slots.length === 0) return this.#session?.isBusy !== true && !this.#yields();
    if (frame.length < 4 || this.#slots.length >= REQUESTS_MAX || this.#inFlightBytes >= IN_FLIGHT_BYTES_MAX)
      return false;
    const route = this.#options.routes.get(frame.readInt16BE(0));
    return (
      route !== undefined &&
      frame.readInt16BE(2) >= route.pipelinedFrom &&
      this.#slots.every((slot) => slot.pipelined && this.#slots.length < slot.retryWindow) &&
      !this.#yields()
    );
  }

  /** Undefined for a request that never waits for a slice. */
  #queueOf(frame: Buffer): QueueName | undefined {
    if (this.#isLoggingIn) return "login";
    if (this.#isFollower || frame.length < 2) return undefined;
    return this.#options.routes.get(frame.readInt16BE(0))?.queue;
  }

  /** Keeps a client that sends many requests at once from having them all handled in one turn. */
  #yields(): boolean {
    if (this.#heldMs < TURN_MS) return false;
    if (this.#isYielding) return true;
    this.#isYielding = true;
    this.#options.host.timers.soon(() => {
      this.#isYielding = false;
      this.#heldMs = 0;
      this.#advance();
    });
    return true;
  }

  /** Returns true if the request keeps its memory for now, and releases it later. */
  #decode(received: ReceivedRequest, receivedMs: number): boolean {
    const { host, routes, pacer, newerProtocol, missingFeatures, connection } = this.#options;
    const begunMs = host.clock.monotonicMs();
    const request = IncomingRequest.open(received.frame, routes);
    const outcome = typeof request === "string" ? request : request.decode();
    if (typeof outcome === "string" || typeof request === "string") {
      const { frame } = received;
      const isUnserved = frame.length >= 2 && !routes.has(frame.readInt16BE(0));
      if ((isUnserved ? missingFeatures : newerProtocol).explains(frame, connection.remoteHost))
        this.#endAfterResponses();
      else this.#reject(String(outcome));
      return false;
    }
    newerProtocol.accepted(request.route.api);
    if (outcome) return this.#handle(request, received, new Pace(pacer, this.#client), receivedMs, begunMs);
    if (this.#isLoggingIn) {
      this.#reject("too many items before authentication");
      return false;
    }
    this.#isPreparing = true;
    this.#decodeLarge(request, received, receivedMs).catch((error: unknown) => host.fail(toError(error)));
    return true;
  }

  async #decodeLarge(request: IncomingRequest, received: ReceivedRequest, receivedMs: number): Promise<void> {
    const { host, pacer, authorizer, connection } = this.#options;
    const { itemsMax, brokerItemsMax } = request.route.limits;
    const peer = { authorizer, principal: this.#principal(), clientHost: connection.remoteHost };
    const isBroker = brokerItemsMax !== undefined && isAuthorized(peer, onCluster("ClusterAction"));
    // The cluster's own requests never wait behind those of a client on the same machine.
    const pace = new Pace(pacer, isBroker ? "" : this.#client);
    await pace.pause();
    const outcome = await pace.run(request.decodeInSteps(isBroker ? brokerItemsMax : itemsMax));
    await pace.pause();
    if (outcome !== true) this.#reject(outcome);
    if (this.#ended) this.#isPreparing = false;
    if (this.#ended || !this.#handle(request, received, pace, receivedMs, host.clock.monotonicMs()))
      this.#reader.release(received.lane, received.frame.length);
    this.#advance();
  }

  *#authorizeLarge(
    route: Route,
    body: Decoded<Api["request"]>,
    context: RequestContext,
  ): Steps<Reply<Api> | Promise<Reply<Api>>> {
    try {
      return yield* handleAuthorizedInSteps(route, body, context);
    } finally {
      this.#isPreparing = false;
      this.#options.host.timers.soon(() => this.#advance());
    }
  }

  /** Returns true if the request keeps its memory until it has been answered. */
  #handle(
    request: IncomingRequest,
    received: ReceivedRequest,
    pace: Pace,
    receivedMs: number,
    begunMs: number,
  ): boolean {
    const { clock } = this.#options.host;
    const { route, version, header, body } = request;
    const { api } = route;
    const { frame } = received;
    if (this.#mayHaveResent && route.isOneWay?.(body ?? {}) !== true) {
      this.#isPreparing = false;
      return false;
    }
    if (!this.#hasRequested) this.#options.onClient?.(this.#options.connection, header.clientId ?? "");
    this.#hasRequested = true;
    const context: RequestContext = {
      listenerName: this.#options.listenerName,
      clientHost: this.#options.connection.remoteHost,
      principal: this.#principal(),
      authorizer: this.#options.authorizer,
      clientId: header.clientId,
      apiVersion: version,
      connectionId: this.#options.id,
      connectionNumber: this.#options.number,
      connection: this,
      pace,
      gate: this.#gate,
      repeated: request.repeated,
      acceptsRange: this.#options.connection.fileSender?.accepts,
      missingFeatures: this.#options.missingFeatures,
      meter: undefined,
    };
    const meter = (context.meter = this.#options.meters?.meterOf(api, body, context));
    const metrics = this.#options.metrics.of(api, body === undefined ? undefined : route.purposeOf?.(body));
    const slot = new Slot(route, version, metrics, frame.length, receivedMs, begunMs);
    if (body !== undefined) slot.retryWindow = route.retryWindowOf?.(body) ?? Infinity;
    // Other handlers may wait for as long as their client likes, so they must not keep memory from the budget.
    if (route.releasesFrame) slot.held = received;
    const responseVersion = body === undefined ? 0 : version;
    const throttled = (reply: Reply<Api>): Reply<Api> => {
      const throttleTimeMs = meter === undefined ? 0 : this.#mute(meter.completed());
      return throttleTimeMs === 0 || typeof reply === "symbol" ? reply : { ...reply, throttleTimeMs };
    };
    const encode = (reply: Reply<Api>): NonNullable<Slot["chunks"]> => {
      if (typeof reply === "symbol") return reply === noResponse ? [] : reply;
      if (meter === undefined) return encodeResponse(api, responseVersion, header.correlationId, reply);
      return this.#metered(meter, () => encodeResponse(api, responseVersion, header.correlationId, reply));
    };
    const failed = (error: unknown): void => {
      const chunks = this.#fail(slot, body ?? {}, toError(error), (reply) => encode(throttled(reply)));
      this.#complete(slot, chunks, clock.monotonicMs());
    };
    const complete = (reply: Reply<Api>, completedMs: number): void => {
      if (route.releaseResponse !== undefined && typeof reply !== "symbol")
        slot.onSent = this.#trackRelease((wasSent) => route.releaseResponse?.(reply, responseVersion, wasSent));
      const response = throttled(reply);
      if (!pace.isLong || typeof response === "symbol") {
        this.#complete(slot, encode(response), completedMs);
        return;
      }
      const encoded = (chunks: readonly Chunk[]): void => {
        meter?.encoded(sizeOf(chunks), pace.busyMs);
        this.#complete(slot, chunks, completedMs);
      };
      pace
        .run(encodeResponseInSteps(api, responseVersion, header.correlationId, response))
        .then(encoded)
        .catch(failed);
    };
    this.#slots.push(slot);
    this.#inFlightBytes += frame.length;
    if (this.#isClosed && (!slot.pipelined || slot.retryWindow < Infinity)) this.#mayHaveResent = true;
    try {
      // An ApiVersions request of an unknown version gets a version 0 response; its body is not read (KIP-511).
      const reply = this.#isPreparing
        ? pace.run(this.#authorizeLarge(route, body ?? {}, context))
        : handleAuthorized(route, body ?? {}, context);
      slot.handledMs = clock.monotonicMs();
      this.#heldMs += Math.max(slot.handledMs - begunMs, REQUEST_MS_MIN);
      if (meter !== undefined) this.#mute(meter.handled(frame.length, slot.handledMs - begunMs));
      if (reply instanceof Promise) {
        reply.then((value) => complete(value, clock.monotonicMs())).catch(failed);
      } else {
        complete(reply, slot.handledMs);
      }
    } catch (error) {
      failed(error);
    }
    return route.releasesFrame;
  }

  #metered(meter: RequestMeter, encode: () => readonly Chunk[]): readonly Chunk[] {
    const { clock } = this.#options.host;
    const startMs = clock.monotonicMs();
    const chunks = encode();
    meter.encoded(sizeOf(chunks), clock.monotonicMs() - startMs);
    return chunks;
  }

  /** Returns `ms`. A longer mute that is in force is kept. */
  #mute(ms: number): number {
    if (ms === 0 || this.#ended) return ms;
    const { clock, timers } = this.#options.host;
    const untilMs = clock.monotonicMs() + ms;
    if (this.#muteTimer !== undefined && untilMs <= this.#mutedUntilMs) return ms;
    this.#mutedUntilMs = untilMs;
    this.#muteTimer?.cancel();
    this.#muteTimer = timers.after(ms, () => {
      this.#muteTimer = undefined;
      this.#advance();
    });
    return ms;
  }

  #complete(slot: Slot, chunks: NonNullable<Slot["chunks"]>, completedMs: number): void {
    slot.chunks = chunks;
    slot.completedMs = completedMs;
    this.idleSince = Math.max(this.idleSince, completedMs);
    this.#inFlightBytes -= slot.requestBytes;
    const { held } = slot;
    if (held !== undefined) {
      slot.held = undefined;
      this.#reader.release(held.lane, slot.requestBytes);
      if (!slot.hasFailed) this.#options.host.buffers.release(held.frame);
    }
    const { host } = this.#options;
    // A response that waited behind another was encoded earlier, so its send time is only the write.
    let sendingMs = completedMs;
    for (let first = this.#slots[0]; first?.chunks !== undefined; first = this.#slots[0]) {
      this.#slots.shift();
      if (first.chunks === closeConnection) {
        this.#end();
        return;
      }
      const hadCaughtUp = this.bufferedBytes < BEHIND_BYTES_MIN;
      this.#writer.write(first.chunks, first.onSent);
      const sentMs = host.clock.monotonicMs();
      if (this.bufferedBytes >= BEHIND_BYTES_MIN) this.#options.unsent?.watch(this, hadCaughtUp, sentMs);
      first.metrics.record(first, sendingMs, sentMs);
      // The handler may have worked or waited since it returned. A pipelined one waits.
      if (!first.pipelined) this.#heldMs += sentMs - first.handledMs;
      sendingMs = sentMs;
    }
    if (this.#ended && this.#slots.length === 0) this.#writer.end();
    this.#advance();
  }

  /** Returns the callback for when the response has been sent. If the connection closes first, that calls `release`. */
  #trackRelease(release: (wasSent: boolean) => void): () => void {
    const once = (wasSent: boolean): void => {
      if (this.#unreleased.delete(once)) release(wasSent);
    };
    this.#unreleased.add(once);
    if (this.#isClosed) once(false);
    return () => once(true);
  }

  #finish(): void {
    if (!this.#ended && (this.#pending.length > 0 || this.#slots.length > 0 || this.#isPreparing)) return;
    this.#muteTimer?.cancel();
    this.#options.onDone();
  }

  /** Returns what to send for a request whose handler threw, or whose response could not be encoded. */
  #fail(
    slot: Slot,
    request: Decoded<Api["request"]>,
    error: Error,
    encode: (reply: Reply<Api>) => NonNullable<Slot["chunks"]>,
  ): NonNullable<Slot["chunks"]> {
    const { host, log, id } = this.#options;
    const { api } = slot.route;
    // With the response already there, the error came from this class, whose state can no longer be trusted.
    if (error instanceof AssertionFailure || slot.chunks !== undefined) {
      host.fail(error);
      return closeConnection;
    }
    slot.hasFailed = true;
    // Clients retry on another broker after a closed connection, but not after UNKNOWN_SERVER_ERROR.
    if (TRANSIENT_FAILURES.has(errorCode(error) ?? "")) return closeConnection;
    log.error("Request failed with an unexpected error", { api: api.name, connection: id, error });
    try {
      return encode(errorReply(api, request, slot.version, ErrorCode.UNKNOWN_SERVER_ERROR));
    } catch {
      return closeConnection;
    }
  }

  #reject(reason: string): undefined {
    this.#options.log.warn("Closing connection after an invalid request", { connection: this.#options.id, reason });
    this.#endAfterResponses();
  }

  #timeOut(reason: string, requestBytes: number | undefined): void {
    const { log, id, budget } = this.#options;
    log.warn("Closing connection after an incomplete request timed out", {
      connection: id,
      reason,
      requestBytes,
      queuedRequestBytes: budget.usedBytes,
    });
    this.#endAfterResponses();
  }

  #endAfterResponses(): void {
    this.#ended = true;
    this.#dropPending();
    if (this.#slots.length === 0) this.#writer.end();
  }

  #end(): void {
    this.#ended = true;
    this.#dropPending();
    this.#slots.length = 0;
    this.#writer.end();
    if (this.#isClosed) this.#finish();
  }

  #dropPending(): void {
    this.#muteTimer?.cancel();
    this.#muteTimer = undefined;
    this.#reader.close();
    for (const { lane, frame } of this.#pending) this.#reader.release(lane, frame.length);
    this.#options.queueLimit.queued -= this.#pending.length;
    this.#pending.length = 0;
    this.#pendingSince.length = 0;
  }
}

function sizeOf(chunks: readonly Chunk[]): number {
  return chunks.reduce((sum, chunk) => sum + chunk.length, 0);
}
