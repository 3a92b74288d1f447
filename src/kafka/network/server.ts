import { Reader } from "../../codec/reader.ts";
import type { Input } from "../../codec/schema.ts";
import type { Host } from "../../host/host.ts";
import type { Logger } from "../../host/log.ts";
import type { Connection, Listener } from "../../host/net.ts";
import { listenWithRetry } from "../../host/listen-with-retry.ts";
import type { Timer } from "../../host/clock.ts";
import { AssertionFailure, must } from "../../lib/assert.ts";
import { toError } from "../../lib/error.ts";
import { FrameDecoder } from "../../lib/frames.ts";
import { encodeFrame } from "../protocol/frame.ts";
import { requestHeader, requestHeaderVersion, responseHeader, responseHeaderVersion } from "../protocol/header.ts";
import { closeConnection, noResponse, type Reply, type RequestContext, type Route } from "./request.ts";
import {
  allowAll,
  ANONYMOUS,
  AuthorizationError,
  requireAuthorized,
  type Authorizer,
  type Principal,
} from "./authorizer.ts";
import type { ConnectionQuotas } from "./connection-quotas.ts";
import { RequestMetrics, type ApiMetrics } from "./request-metrics.ts";
import type { Api } from "../protocol/api.ts";

/** A connection's socket is paused when this many frames are waiting to be handled. */
const PENDING_FRAMES_MAX = 100;
/** The same limit in bytes. It also limits the bytes of requests in flight, separately. */
const PENDING_BYTES_MAX = 16 * 1024 * 1024;
/** A connection handles no further request while more response bytes than this are unsent. */
const UNSENT_BYTES_MAX = 16 * 1024 * 1024;
/** A request can name any number of resources, so its log line shows only the first denials. */
const LOGGED_DENIALS_MAX = 10;

export interface ServerOptions {
  readonly listenerName: string;
  readonly host: string | undefined;
  readonly port: number;
  /** socket.request.max.bytes */
  readonly requestBytesMax: number;
  /** connections.max.idle.ms; 0 or less disables the timeout. */
  readonly idleMsMax: number;
  /** Per-address limits, shared by all listeners. Without them no address is limited. */
  readonly quotas?: ConnectionQuotas;
  /** max.connections */
  readonly connectionsMax: number;
  /** Without one, every request is allowed. */
  readonly authorizer?: Authorizer | undefined;
}

/**
 * One listener: decodes requests and encodes responses. A connection's requests are handled one at a time and in order,
 * which Kafka achieves by muting the channel (SocketServer.scala, KafkaChannel.java). Consecutive pipelined requests
 * are the exception: they are handled at once, and their responses are still sent in order.
 */
export class Server {
  readonly #host: Host;
  readonly #log: Logger;
  readonly #options: ServerOptions;
  readonly #routes: ReadonlyMap<number, Route>;
  readonly #metrics: RequestMetrics;
  readonly #connections = new Set<ServerConnection>();
  #listener: Listener | undefined;
  #idleTimer: Timer | undefined;
  #connectionCount = 0;
  #processing = false;

  constructor(host: Host, options: ServerOptions, routes: readonly Route[], metrics = new RequestMetrics()) {
    this.#host = host;
    this.#log = host.log.child("network");
    this.#options = options;
    this.#routes = new Map(routes.map((route) => [route.api.key, route]));
    this.#metrics = metrics;
  }

  get connectionCount(): number {
    return this.#connections.size;
  }

  get port(): number {
    return this.#listener?.port ?? this.#options.port;
  }

  /** Binds the port, waiting up to a minute for its address to exist. Requests are not handled until `process`. */
  async bind(): Promise<void> {
    this.#listener = await listenWithRetry(
      this.#host,
      { host: this.#options.host, port: this.#options.port },
      (connection) => this.#accept(connection),
    );
    this.#scheduleIdleCheck();
  }

  /** Starts handling requests. */
  process(): void {
    this.#processing = true;
    for (const connection of this.#connections) connection.begin();
  }

  async close(): Promise<void> {
    this.#idleTimer?.cancel();
    await this.#listener?.close();
    for (const connection of this.#connections) connection.close();
  }

  #accept(connection: Connection): void {
    const { quotas, connectionsMax } = this.#options;
    const { remoteHost } = connection;
    if (this.#connections.size >= connectionsMax || quotas?.take(remoteHost) === false) {
      this.#log.info("Rejected connection: too many connections", {
        from: remoteHost,
        open: this.#connections.size,
        openFromThere: quotas?.countOf(remoteHost),
      });
      connection.destroy();
      return;
    }
    const number = this.#connectionCount++;
    const id = `${connection.localHost}:${connection.localPort}-${connection.remoteHost}:${connection.remotePort}-${number}`;
    const served = new ServerConnection({
      host: this.#host,
      log: this.#log,
      connection,
      id,
      number,
      listenerName: this.#options.listenerName,
      requestBytesMax: this.#options.requestBytesMax,
      principal: ANONYMOUS,
      authorizer: this.#options.authorizer ?? allowAll,
      routes: this.#routes,
      metrics: this.#metrics,
      onClose: () => quotas?.release(remoteHost),
      onDone: () => this.#connections.delete(served),
    });
    this.#connections.add(served);
    served.start();
    if (this.#processing) served.begin();
  }

  #scheduleIdleCheck(): void {
    const { idleMsMax } = this.#options;
    if (idleMsMax <= 0) return;
    this.#idleTimer = this.#host.timers.after(Math.max(1000, idleMsMax / 4), () => {
      const now = this.#host.clock.monotonicMs();
      for (const connection of this.#connections) if (connection.idleSince + idleMsMax < now) connection.close();
      this.#scheduleIdleCheck();
    });
  }
}

interface ConnectionOptions {
  readonly host: Host;
  readonly log: Logger;
  readonly connection: Connection;
  readonly id: string;
  readonly number: number;
  readonly listenerName: string;
  readonly requestBytesMax: number;
  readonly principal: Principal;
  readonly authorizer: Authorizer;
  readonly routes: ReadonlyMap<number, Route>;
  readonly metrics: RequestMetrics;
  readonly onClose: () => void;
  /** Called when the connection is closed and none of its requests is left to handle. */
  readonly onDone: () => void;
}

/** A request in flight. `chunks` is set once its response is ready. Times are in ms of the monotonic clock. */
class Slot {
  readonly route: Route;
  readonly version: number;
  readonly pipelined: boolean;
  readonly metrics: ApiMetrics;
  chunks: readonly Buffer[] | typeof closeConnection | undefined = undefined;
  /** Called when the last chunk has been sent. */
  onSent: (() => void) | undefined;
  readonly receivedMs: number;
  readonly begunMs: number;
  /** When the handler returned a response or a promise of one. */
  handledMs: number;
  /** When the response was ready. */
  completedMs = 0;

  constructor(route: Route, version: number, metrics: ApiMetrics, receivedMs: number, begunMs: number) {
    this.route = route;
    this.version = version;
    this.pipelined = version >= route.pipelinedFrom;
    this.metrics = metrics;
    this.receivedMs = receivedMs;
    this.begunMs = begunMs;
    this.handledMs = begunMs;
  }
}

class ServerConnection {
  readonly #options: ConnectionOptions;
  readonly #decoder: FrameDecoder;
  /** Frames received but not yet handled, oldest first. */
  readonly #pending: Buffer[] = [];
  /** When each pending frame arrived. */
  readonly #pendingSince: number[] = [];
  #pendingBytes = 0;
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
   * is not pipelined: the client may have reconnected and resumed from there.
   * Source: Selector.close (closingChannels).
   */
  #isClosed = false;
  #paused = false;
  #advancing = false;
  /** When data last arrived, a response was last completed, or the socket last drained. */
  idleSince: number;

  constructor(options: ConnectionOptions) {
    this.#options = options;
    this.#decoder = new FrameDecoder({ frameBytesMax: options.requestBytesMax, buffers: options.host.buffers });
    this.idleSince = options.host.clock.monotonicMs();
  }

  start(): void {
    this.#options.connection.start({
      data: (chunk) => this.#receive(chunk),
      chunksAreBorrowed: true,
      drain: () => {
        this.idleSince = this.#options.host.clock.monotonicMs();
        this.#advance();
      },
      close: () => {
        this.#isClosed = true;
        if (this.#ended) this.#dropPending();
        for (const release of this.#unreleased) release(false);
        this.#options.onClose();
        this.#advance();
      },
    });
  }

  begin(): void {
    this.#begun = true;
    this.#advance();
  }

  close(): void {
    this.#end();
  }

  #receive(chunk: Buffer): void {
    if (this.#ended) return;
    this.idleSince = this.#options.host.clock.monotonicMs();
    const readable = this.#decoder.push(chunk, (frame) => {
      this.#pending.push(frame);
      this.#pendingSince.push(this.idleSince);
      this.#pendingBytes += frame.length;
    });
    this.#advance();
    if (!readable)
      this.#reject(
        `invalid request size ${this.#decoder.refusedLength}; socket.request.max.bytes is ${this.#options.requestBytesMax}`,
      );
  }

  /** Handles the pending requests that may start, and pauses the socket while the backlog is too large. */
  #advance(): void {
    if (this.#advancing) return;
    this.#advancing = true;
    while (this.#begun && this.#pending.length > 0 && !this.#ended && this.#mayBegin()) {
      const frame = must(this.#pending.shift(), "a pending frame");
      this.#pendingBytes -= frame.length;
      if (!this.#handle(frame, must(this.#pendingSince.shift(), "the arrival time of a pending frame"))) break;
    }
    this.#advancing = false;
    if (this.#isClosed) {
      this.#finish();
      return;
    }
    const full =
      this.#pending.length >= PENDING_FRAMES_MAX ||
      this.#pendingBytes > PENDING_BYTES_MAX ||
      this.#options.connection.bufferedBytes > UNSENT_BYTES_MAX;
    if (full === this.#paused) return;
    this.#paused = full;
    if (full) this.#options.connection.pause();
    else this.#options.connection.resume();
  }

  #mayBegin(): boolean {
    if (this.#options.connection.bufferedBytes > UNSENT_BYTES_MAX) return false;
    if (this.#slots.length === 0) return true;
    const frame = this.#pending[0];
    if (
      frame === undefined ||
      frame.length < 4 ||
      this.#slots.length >= PENDING_FRAMES_MAX ||
      this.#inFlightBytes >= PENDING_BYTES_MAX
    )
      return false;
    const route = this.#options.routes.get(frame.readInt16BE(0));
    return (
      route !== undefined && frame.readInt16BE(2) >= route.pipelinedFrom && this.#slots.every((slot) => slot.pipelined)
    );
  }

  /** Returns false if the connection is closing. */
  #handle(frame: Buffer, receivedMs: number): boolean {
    const { clock } = this.#options.host;
    const begunMs = clock.monotonicMs();
    const reader = new Reader(frame);
    const apiKey = reader.int16();
    const version = reader.int16();
    reader.position = 0;
    const route = this.#options.routes.get(apiKey);
    if (route === undefined) return this.#reject(`unsupported API key ${apiKey}`);
    const { api, versions, requires } = route;
    const supported = version >= versions.first && version <= versions.last;
    if (!supported && api.key !== API_VERSIONS)
      return this.#reject(
        `unsupported ${api.name} version ${version}; supported: ${versions.first} to ${versions.last}`,
      );
    const header = requestHeader.read(reader, supported ? requestHeaderVersion(api, version) : 2);
    if (reader.bad) return this.#reject(`malformed request header (${api.name} version ${version})`);
    const body = supported ? api.request.read(reader, version) : undefined;
    if (reader.bad) return this.#reject(`malformed request body (${api.name} version ${version})`);

    const context: RequestContext = {
      listenerName: this.#options.listenerName,
      clientHost: this.#options.connection.remoteHost,
      principal: this.#options.principal,
      authorizer: this.#options.authorizer,
      clientId: header.clientId,
      apiVersion: version,
      connectionId: this.#options.id,
      connectionNumber: this.#options.number,
    };
    const metrics = this.#options.metrics.of(api, body === undefined ? undefined : route.purposeOf?.(body));
    const slot = new Slot(route, version, metrics, receivedMs, begunMs);
    const complete = (reply: Reply<Api>, completedMs: number): void =>
      this.#complete(slot, frame, header.correlationId, supported ? version : 0, reply, completedMs);
    const failed = (error: unknown): void => {
      if (error instanceof AuthorizationError) {
        this.#deny(api, error);
        complete(closeConnection, clock.monotonicMs());
      } else this.#fail(api, toError(error));
    };
    this.#slots.push(slot);
    this.#inFlightBytes += frame.length;
    if (this.#isClosed && !slot.pipelined) this.#dropPending();
    try {
      if (requires !== "none") requireAuthorized(context, () => requires(body ?? {}, version));
      // An ApiVersions request of an unknown version gets a version 0 response; its body is not read (KIP-511).
      const reply = route.handle(body ?? {}, context);
      slot.handledMs = clock.monotonicMs();
      if (reply instanceof Promise) {
        reply.then((value) => complete(value, clock.monotonicMs())).catch(failed);
      } else {
        complete(reply, slot.handledMs);
      }
    } catch (error) {
      failed(error);
    }
    return !this.#ended;
  }

  #complete(
    slot: Slot,
    frame: Buffer,
    correlationId: number,
    version: number,
    reply: Reply<Api>,
    completedMs: number,
  ): void {
    slot.completedMs = completedMs;
    this.idleSince = completedMs;
    this.#inFlightBytes -= frame.length;
    const { route } = slot;
    if (route.releasesFrame) this.#options.host.buffers.release(frame);
    if (route.releaseResponse !== undefined && typeof reply !== "symbol")
      slot.onSent = this.#trackRelease((wasSent) => route.releaseResponse?.(reply, version, wasSent));
    slot.chunks =
      reply === noResponse
        ? []
        : reply === closeConnection
          ? reply
          : encodeResponse(route.api, version, correlationId, reply);
    const { host, connection } = this.#options;
    // A response that waited behind another was encoded earlier, so its send time is only the write.
    let sendingMs = completedMs;
    for (let first = this.#slots[0]; first?.chunks !== undefined; first = this.#slots[0]) {
      this.#slots.shift();
      if (first.chunks === closeConnection) {
        this.#end();
        return;
      }
      for (const [index, chunk] of first.chunks.entries())
        connection.write(chunk, index === first.chunks.length - 1 ? first.onSent : undefined);
      const sentMs = host.clock.monotonicMs();
      first.metrics.record(first, sendingMs, sentMs);
      sendingMs = sentMs;
    }
    if (this.#ended && this.#slots.length === 0) this.#options.connection.end();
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
    if (this.#ended || (this.#pending.length === 0 && this.#slots.length === 0)) this.#options.onDone();
  }

  /** Handles an unexpected error. A failed assertion stops the node; anything else closes only this connection. */
  #fail(api: Api, error: Error): void {
    if (error instanceof AssertionFailure) this.#options.host.fail(error);
    this.#options.log.error("Closing connection after a request failed", {
      api: api.name,
      connection: this.#options.id,
      error,
    });
    this.#ended = true;
    this.#options.connection.destroy();
    if (this.#isClosed) this.#finish();
  }

  /** Takes no further requests. The responses to earlier ones are still sent before the connection closes. */
  #deny(api: Api, { denied }: AuthorizationError): void {
    const { log, id, principal } = this.#options;
    log.warn("Closing connection after an unauthorized request", {
      api: api.name,
      connection: id,
      principal: `${principal.type}:${principal.name}`,
      denied: denied
        .slice(0, LOGGED_DENIALS_MAX)
        .map(({ operation, resource }) => `${operation} ${resource.type}:${resource.name}`),
    });
    this.#ended = true;
    this.#dropPending();
  }

  #reject(reason: string): false {
    if (!this.#ended)
      this.#options.log.warn("Closing connection after an invalid request", { connection: this.#options.id, reason });
    this.#ended = true;
    this.#dropPending();
    if (this.#slots.length === 0) this.#options.connection.end();
    return false;
  }

  #end(): void {
    this.#ended = true;
    this.#dropPending();
    this.#slots.length = 0;
    this.#options.connection.end();
    if (this.#isClosed) this.#finish();
  }

  #dropPending(): void {
    this.#pending.length = 0;
    this.#pendingSince.length = 0;
  }
}

const API_VERSIONS = 18;

function encodeResponse(
  api: Api,
  version: number,
  correlationId: number,
  body: Input<Api["response"]>,
): readonly Buffer[] {
  return encodeFrame(
    { schema: responseHeader, version: responseHeaderVersion(api, version), value: { correlationId } },
    { schema: api.response, version, value: body },
  );
}
