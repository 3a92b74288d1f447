import type { Chunk } from "../../host/file-range.ts";
import type { Account } from "../../host/scheduler/account.ts";
import type { Pace } from "../../host/scheduler/pace.ts";
import { AssertionFailure } from "../../lib/assert.ts";
import type { Steps } from "../../lib/async/steps.ts";
import { errorCode, toError } from "../../lib/error.ts";
import type { Api } from "../protocol/api.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import type { AdmissionCore, Slot } from "./admission-core.ts";
import { handleAuthorized, handleAuthorizedInSteps } from "./authorize-request.ts";
import { isAuthorized, onCluster } from "./authorizer.ts";
import { IncomingRequest } from "./decode-request.ts";
import { encodeResponse, encodeResponseInSteps } from "./encode-response.ts";
import { errorReply } from "./error-response.ts";
import { Exchange, type Encoded } from "./exchange.ts";
import type { Client, ListenerServices } from "./listener-services.ts";
import {
  closeConnection,
  KEPT_ID_LENGTH_MAX,
  noResponse,
  type ConnectionLife,
  type Reply,
  type RequestContext,
} from "./request.ts";

/** What a request's item takes of the heap until it is answered, with its result. */
const ITEM_BYTES = 1000;

/** Expected failures of a handler, which another attempt or another broker may not have. */
const TRANSIENT_FAILURES = new Set(["ERR_STOPPING", "ERR_ZOOKEEPER_SESSION", "ERR_ZOOKEEPER_STALLED"]);

type Handled = Reply<Api> | Promise<Reply<Api>>;

/** What a dispatcher needs from its connection. */
export interface DispatchOwner extends ConnectionLife {
  readonly client: Client;
  readonly account: Account;
  readonly isLoggingIn: boolean;
  /** Lets no request begin for that long. */
  throttle(ms: number): void;
  /** Returns the callback for when the response has been sent. If the connection closes first, that calls `release`. */
  trackRelease(release: (wasSent: boolean) => void): () => void;
  respond(exchange: Exchange): void;
  /** Reads and begins as many requests as the core allows. */
  advance(): void;
  /** Closes the connection after the responses that it owes. */
  end(): void;
  /** Like `end`, and logs why the request is invalid. */
  reject(reason: string): void;
}

/** Takes each request that has begun from its frame to its encoded response: decodes, authorizes, handles and meters it. */
export class Dispatcher {
  hasRequested = false;
  /** Of the first request, unless it is long. */
  clientId: string | null = null;
  readonly #services: ListenerServices;
  readonly #core: AdmissionCore<Exchange>;
  readonly #owner: DispatchOwner;

  constructor(services: ListenerServices, core: AdmissionCore<Exchange>, owner: DispatchOwner) {
    this.#services = services;
    this.#core = core;
    this.#owner = owner;
  }

  dispatch(slot: Slot<Exchange>): void {
    const { host, routes, newerProtocol } = this.#services;
    const begunMs = host.clock.monotonicMs();
    const request = IncomingRequest.open(slot.frame, routes);
    if (typeof request === "string") return this.#refuseUnreadable(slot, request);
    const outcome = request.decode();
    if (typeof outcome === "string") return this.#refuseUnreadable(slot, outcome);
    newerProtocol.accepted(request.route.api);
    if (outcome) this.#handle(slot, request, this.#owner.account.pace(request.route.bulkKind), begunMs);
    else if (this.#owner.isLoggingIn) this.#refuse(slot, "too many items before authentication");
    else this.#dispatchLong(slot, request).catch((error: unknown) => host.fail(toError(error)));
  }

  async #dispatchLong(slot: Slot<Exchange>, request: IncomingRequest): Promise<void> {
    const { host, authorizer } = this.#services;
    const { client, account } = this.#owner;
    const { itemsMax, brokerItemsMax } = request.route.limits;
    const peer = { authorizer, principal: client.principal, clientHost: client.socket.remoteHost };
    const isBroker = brokerItemsMax !== undefined && isAuthorized(peer, onCluster("ClusterAction"));
    // The cluster's own requests never wait behind those of a client on the same machine.
    const pace = account.pace(request.route.bulkKind, isBroker ? "" : account.client);
    await pace.pause();
    const fittingItems = Math.floor(host.memory.heapBytes / ITEM_BYTES);
    const outcome = await pace.run(request.decodeInSteps(isBroker ? brokerItemsMax : Math.min(itemsMax, fittingItems)));
    await pace.pause();
    if (outcome === true) this.#handle(slot, request, pace, host.clock.monotonicMs());
    else this.#refuse(slot, outcome);
    this.#owner.advance();
  }

  #refuse(slot: Slot<Exchange>, reason: string): void {
    this.#core.dismiss(slot);
    this.#owner.reject(reason);
  }

  #refuseUnreadable(slot: Slot<Exchange>, reason: string): void {
    const { routes, newerProtocol, missingFeatures } = this.#services;
    const { frame } = slot;
    const isUnserved = frame.length >= 2 && !routes.has(frame.readInt16BE(0));
    const isExplained = (isUnserved ? missingFeatures : newerProtocol).explains(
      frame,
      this.#owner.client.socket.remoteHost,
    );
    if (!isExplained) return this.#refuse(slot, reason);
    this.#core.dismiss(slot);
    this.#owner.end();
  }

  #handle(slot: Slot<Exchange>, request: IncomingRequest, pace: Pace, begunMs: number): void {
    const { host, metrics, onClient } = this.#services;
    const { route, header, body } = request;
    if (!route.bodyRefersToFrame && slot.bytes >= host.buffers.bytesMin) host.buffers.release(slot.frame);
    const isOneWay = body !== undefined && route.isOneWay?.(body) === true;
    const retryWindow = (body && route.retryWindowOf?.(body)) ?? Infinity;
    if (!this.#core.admit(slot, isOneWay, retryWindow)) return;
    if (!this.hasRequested) onClient?.(this.#owner.client.socket, header.clientId ?? "");
    if (!this.hasRequested && (header.clientId ?? "").length <= KEPT_ID_LENGTH_MAX) this.clientId = header.clientId;
    this.hasRequested = true;
    const context = this.#contextOf(request, pace);
    const purpose = body && route.purposeOf?.(body);
    const exchange = new Exchange(slot, request, context, metrics.of(route.api, purpose), begunMs);
    exchange.metrics.outcomes.pending++;
    try {
      const reply = pace.isLong ? pace.run(this.#callInSteps(exchange, context)) : this.#call(exchange, context);
      exchange.handledMs = host.clock.monotonicMs();
      const busyMs = exchange.handledMs - begunMs;
      this.#owner.account.chargeRequest(busyMs);
      this.#owner.throttle(exchange.meter?.handled(slot.bytes, busyMs) ?? 0);
      if (reply instanceof Promise) this.#completeLater(exchange, reply);
      else this.#complete(exchange, reply, exchange.handledMs);
    } catch (error) {
      this.#fail(exchange, toError(error));
    }
  }

  #completeLater(exchange: Exchange, reply: Promise<Reply<Api>>): void {
    const fail = (error: unknown): void => this.#fail(exchange, toError(error));
    const complete = (value: Reply<Api>): void => {
      try {
        this.#complete(exchange, value, this.#services.host.clock.monotonicMs());
      } catch (error) {
        fail(error);
      }
    };
    reply.then(complete, fail);
  }

  #contextOf({ route, version, header, body, repeated }: IncomingRequest, pace: Pace): RequestContext {
    const { listenerName, authorizer, missingFeatures, meters, changeLog } = this.#services;
    const { socket, principal, connectionId, connectionNumber } = this.#owner.client;
    const context: RequestContext = {
      listenerName,
      clientHost: socket.remoteHost,
      principal,
      authorizer,
      clientId: header.clientId,
      apiVersion: version,
      connectionId,
      connectionNumber,
      connection: this.#owner,
      pace,
      repeated,
      acceptsRange: socket.fileSender?.accepts,
      missingFeatures,
      changeLog,
      meter: undefined,
    };
    context.meter = meters?.meterOf(route.api, body, context);
    return context;
  }

  #call({ slot, route, body }: Exchange, context: RequestContext): Handled {
    try {
      return handleAuthorized(route, body, context);
    } finally {
      // Handlers that do not release their frame may wait for as long as their client likes, so they must not keep memory from the budget.
      this.#core.dispatched(slot, route.releasesFrame);
    }
  }

  *#callInSteps({ slot, route, body }: Exchange, context: RequestContext): Steps<Handled> {
    try {
      return yield* handleAuthorizedInSteps(route, body, context);
    } finally {
      this.#core.dispatched(slot, route.releasesFrame);
      this.#services.host.timers.soon(() => this.#owner.advance());
    }
  }

  #complete(exchange: Exchange, reply: Reply<Api>, completedMs: number): void {
    const { route, correlationId, responseVersion, pace, meter } = exchange;
    const { api, releaseResponse } = route;
    exchange.completedMs = completedMs;
    if (releaseResponse !== undefined && typeof reply !== "symbol")
      exchange.onSent = this.#owner.trackRelease((wasSent) => releaseResponse(reply, responseVersion, wasSent));
    if (countOutcome(exchange, reply)) this.#services.refusals?.failed(exchange, reply);
    const response = this.#throttled(exchange, reply);
    if (!pace.isLong || typeof response === "symbol") return this.#succeed(exchange, this.#encode(exchange, response));
    const onEncoded = (chunks: readonly Chunk[]): void => {
      meter?.encoded(sizeOf(chunks), pace.busyMs);
      this.#succeed(exchange, chunks);
    };
    pace
      .run(encodeResponseInSteps(api, responseVersion, correlationId, response))
      .then(onEncoded)
      .catch((error: unknown) => this.#fail(exchange, toError(error)));
  }

  #throttled(exchange: Exchange, reply: Reply<Api>): Reply<Api> {
    const throttleTimeMs = exchange.meter?.completed() ?? 0;
    if (throttleTimeMs > 0) this.#services.refusals?.throttled(exchange, throttleTimeMs);
    this.#owner.throttle(throttleTimeMs);
    return throttleTimeMs === 0 || typeof reply === "symbol" ? reply : { ...reply, throttleTimeMs };
  }

  #encode({ route, correlationId, responseVersion, meter }: Exchange, reply: Reply<Api>): Encoded {
    if (typeof reply === "symbol") return reply === noResponse ? [] : reply;
    if (meter === undefined) return encodeResponse(route.api, responseVersion, correlationId, reply);
    const { clock } = this.#services.host;
    const startMs = clock.monotonicMs();
    const chunks = encodeResponse(route.api, responseVersion, correlationId, reply);
    meter.encoded(sizeOf(chunks), clock.monotonicMs() - startMs);
    return chunks;
  }

  #succeed(exchange: Exchange, encoded: Encoded): void {
    exchange.encoded = encoded;
    exchange.metrics.outcomes.pending--;
    if (exchange.route.releasesFrame) this.#services.host.buffers.release(exchange.slot.frame);
    this.#owner.respond(exchange);
  }

  /** The handler threw, or its response could not be encoded. Work that it started may still read the frame, so that is not reused. */
  #fail(exchange: Exchange, error: Error): void {
    const { host } = this.#services;
    // With the response already there, the error came from the connection, whose state can no longer be trusted.
    if (exchange.encoded !== undefined) return host.fail(error);
    exchange.encoded = this.#encodeFailure(exchange, error);
    exchange.metrics.outcomes.pending--;
    exchange.completedMs = host.clock.monotonicMs();
    this.#owner.respond(exchange);
  }

  #encodeFailure(exchange: Exchange, error: Error): Encoded {
    const { host, log } = this.#services;
    const { route, version, body } = exchange;
    if (error instanceof AssertionFailure) {
      host.fail(error);
      return closeConnection;
    }
    // Clients retry on another broker after a closed connection, but not after UNKNOWN_SERVER_ERROR.
    if (TRANSIENT_FAILURES.has(errorCode(error) ?? "")) return closeConnection;
    const connection = this.#owner.client.connectionId;
    log.error("Request failed with an unexpected error", { api: route.api.name, connection, error });
    try {
      const reply = errorReply(route.api, body, version, ErrorCode.UNKNOWN_SERVER_ERROR);
      countOutcome(exchange, reply);
      return this.#encode(exchange, this.#throttled(exchange, reply));
    } catch {
      return closeConnection;
    }
  }
}

/** Returns whether the request has failed, wholly or in part. */
function countOutcome({ metrics: { outcomes }, route, body, responseVersion }: Exchange, reply: Reply<Api>): boolean {
  if (typeof reply !== "symbol") return outcomes.errors.add(reply, responseVersion);
  const isRefused = reply === closeConnection && route.isOneWay?.(body) === true;
  if (isRefused) outcomes.refusedOneWay++;
  return isRefused;
}

function sizeOf(chunks: readonly Chunk[]): number {
  return chunks.reduce((sum, chunk) => sum + chunk.length, 0);
}
