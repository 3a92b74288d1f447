import type { Timer } from "../../host/clock.ts";
import type { RequestKind } from "../../host/request-budget.ts";
import { RequestReader } from "../../host/request-reader.ts";
import type { Account } from "../../host/scheduler/account.ts";
import { must } from "../../lib/assert.ts";
import { AdmissionCore, type Conditions, type Wait } from "./admission-core.ts";
import { Dispatcher, type DispatchOwner } from "./dispatcher.ts";
import type { Exchange } from "./exchange.ts";
import { nameOf, type Client, type ListenerServices } from "./listener-services.ts";
import { closeConnection, type Route } from "./request.ts";
import { ResponseSender } from "./response-sender.ts";
import { SaslSession, type ListenerSasl } from "./sasl-session.ts";

interface ConnectionEvents {
  readonly onClose: () => void;
  /** Called when the connection is closed and none of its requests is left to handle. */
  readonly onDone: () => void;
}

/** Drives one connection's AdmissionCore: requests go from the reader to the dispatcher, and responses to the sender. */
export class ServerConnection implements DispatchOwner, Conditions {
  readonly client: Client;
  readonly account: Account;
  /** When data last arrived, a response was last completed, or the socket last drained. */
  idleSince: number;
  readonly #services: ListenerServices;
  readonly #events: ConnectionEvents;
  readonly #core: AdmissionCore<Exchange>;
  readonly #reader: RequestReader;
  readonly #session: SaslSession | undefined;
  readonly #dispatcher: Dispatcher;
  readonly #sender: ResponseSender;
  /** When data last arrived. */
  #receivedMs = 0;
  #throttleTimer: Timer | undefined;
  #closeWatchers: Set<() => void> | undefined;
  #isFollower = false;
  #isSocketPaused = false;
  /** A handler that responds at once calls `advance` from within `advance`. */
  #isAdvancing = false;

  constructor(services: ListenerServices, client: Client, events: ConnectionEvents) {
    const { host, sasl } = services;
    this.client = client;
    this.account = host.scheduler.account(() => this.advance(), services.listenerName);
    this.account.client = nameOf(client);
    this.idleSince = host.clock.monotonicMs();
    this.#services = services;
    this.#events = events;
    this.#core = new AdmissionCore(services.queueLimit);
    this.#reader = new RequestReader(host, {
      budget: services.budget,
      frameBytesMax: sasl?.frameBytesMax ?? services.requestBytesMax,
      admits: (prefix, length) => this.#session?.expects(prefix, length) ?? true,
      kindOf: (prefix) => this.#memoryKindOf(prefix),
      onReady: () => this.advance(),
      onStalled: (reason, requestBytes) => this.#timeOut(reason, requestBytes),
    });
    this.#session = sasl && this.#createSession(sasl);
    this.#dispatcher = new Dispatcher(services, this.#core, this);
    this.#sender = new ResponseSender(services, client, () => this.#drained());
  }

  get isClosed(): boolean {
    return this.#core.isClosed;
  }

  get hasRequested(): boolean {
    return this.#dispatcher.hasRequested;
  }

  get unsentBytes(): number {
    return this.#sender.writer.unsentBytes;
  }

  get isLoggingIn(): boolean {
    return this.#session !== undefined && this.#session.principal === undefined;
  }

  get isLoginBusy(): boolean {
    return this.#session?.isBusy === true;
  }

  get hasUsedItsTurn(): boolean {
    return this.account.hasUsedItsTurn;
  }

  /** Starts reading. Requests wait for `begin`. */
  start(): void {
    this.client.socket.start({
      data: (chunk) => this.#receive(chunk),
      chunksAreBorrowed: true,
      space: () => this.#reader.space,
      drain: () => this.#drained(),
      end: () => {
        this.#core.inputEnded();
        this.advance();
      },
      close: () => this.#closed(),
    });
  }

  begin(): void {
    this.#core.start();
    this.#session?.begin();
    this.advance();
  }

  /** Closes the connection without waiting for the requests in flight. */
  close(): void {
    this.#core.abort();
    this.#ended();
  }

  end(): void {
    this.#core.end();
    this.#ended();
  }

  reject(reason: string): void {
    const connection = this.client.connectionId;
    this.#services.log.warn("Closing connection after an invalid request", { connection, reason });
    this.end();
  }

  watchClose(onClose: () => void): () => void {
    const watchers = (this.#closeWatchers ??= new Set());
    watchers.add(onClose);
    return () => watchers.delete(onClose);
  }

  markAsFollower(): void {
    this.#isFollower = true;
  }

  throttle(ms: number): void {
    const { clock, timers } = this.#services.host;
    if (ms === 0 || !this.#core.throttle(clock.monotonicMs() + ms)) return;
    this.#throttleTimer?.cancel();
    this.#throttleTimer = timers.after(ms, () => {
      this.#core.throttleEnded();
      this.advance();
    });
  }

  trackRelease(release: (wasSent: boolean) => void): () => void {
    return this.#sender.trackRelease(release);
  }

  respond(exchange: Exchange): void {
    const core = this.#core;
    core.answered(exchange.slot, exchange);
    this.idleSince = Math.max(this.idleSince, exchange.completedMs);
    this.#releaseMemory();
    // A response that waited behind another was encoded earlier, so its send time is only the write.
    let sendingMs = exchange.completedMs;
    for (let next = core.takeResponse(); next !== undefined; next = core.takeResponse()) {
      if (next.encoded === closeConnection) return this.close();
      const sentMs = this.#sender.send(must(next.encoded, "a response"), next.onSent);
      next.metrics.record(next, sendingMs, sentMs);
      // The handler may have worked or waited since it returned. A pipelined one waits.
      if (!next.slot.isPipelined) this.account.charge(sentMs - next.handledMs);
      sendingMs = sentMs;
    }
    this.advance();
  }

  advance(): void {
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    do this.#releaseMemory();
    while (this.#beginRequest() || this.#readRequest());
    this.#isAdvancing = false;
    const { isBlocked, refusedLength } = this.#reader;
    if (this.isClosed) return this.#finishIfDone();
    if (refusedLength === undefined || this.#core.isEnding) this.#setSocketPaused(isBlocked);
    else if (this.#core.hasDispatchedAll) this.#rejectLength(refusedLength);
    if (this.#core.mustEndSocket) this.#sender.writer.end();
  }

  #receive(chunk: Buffer): void {
    if (this.#core.isEnding || this.#reader.refusedLength !== undefined) return;
    this.#receivedMs = this.#services.host.clock.monotonicMs();
    this.account.wasIdleFor(this.#receivedMs - this.idleSince);
    this.idleSince = this.#receivedMs;
    this.#reader.push(chunk);
    this.advance();
    this.#reader.keepInput();
  }

  #readRequest(): boolean {
    const request = this.#core.mayRead(this) ? this.#reader.next() : undefined;
    if (request === undefined) return false;
    this.#core.receive(request, this.#receivedMs, this.#isPipelined(request.frame));
    return true;
  }

  #beginRequest(): boolean {
    const core = this.#core;
    const frame = core.next?.frame;
    if (frame === undefined || this.#waits(core.waitToBegin(this)) || !this.#entersSlice(frame)) return false;
    const slot = core.begin();
    if (this.#session === undefined || this.#session.admits(frame, slot.receivedMs)) this.#dispatcher.dispatch(slot);
    else {
      core.dismiss(slot);
      if (this.isClosed) this.end();
      else this.#session.receive(frame);
    }
    return true;
  }

  /** The event that ends a wait calls `advance`. Only the next turn has to be asked for. */
  #waits(wait: Wait | undefined): boolean {
    if (wait === "turn") this.account.waitForTurn();
    return wait !== undefined;
  }

  #entersSlice(frame: Buffer): boolean {
    if (this.isLoggingIn) return this.account.enter("login");
    const kind = this.#isFollower ? undefined : this.#routeOf(frame)?.bulkKind;
    return kind === undefined || this.account.enter(kind);
  }

  #memoryKindOf(prefix: Buffer): RequestKind | undefined {
    if (this.#waits(this.#core.waitToReserve(this.#isPipelined(prefix), this))) return undefined;
    return this.#routeOf(prefix)?.releasesFrame === true ? "write" : "control";
  }

  #routeOf(frame: Buffer): Route | undefined {
    return frame.length < 2 ? undefined : this.#services.routes.get(frame.readInt16BE(0));
  }

  #isPipelined(frame: Buffer): boolean {
    return frame.length >= 4 && frame.readInt16BE(2) >= (this.#routeOf(frame)?.pipelinedFrom ?? Infinity);
  }

  #releaseMemory(): void {
    for (let next = this.#core.takeReleased(); next !== undefined; next = this.#core.takeReleased())
      this.#reader.release(next.lane, next.frame.length);
  }

  #setSocketPaused(isPaused: boolean): void {
    if (isPaused === this.#isSocketPaused) return;
    this.#isSocketPaused = isPaused;
    if (isPaused) this.client.socket.pause();
    else this.client.socket.resume();
  }

  #drained(): void {
    this.idleSince = this.#services.host.clock.monotonicMs();
    this.advance();
  }

  #ended(): void {
    this.#throttleTimer?.cancel();
    this.#reader.close();
    this.#releaseMemory();
    if (this.#core.mustEndSocket) this.#sender.writer.end();
    this.#finishIfDone();
  }

  #closed(): void {
    this.#core.socketClosed();
    this.#reader.close();
    this.#session?.close();
    this.#sender.closed();
    for (const onClose of this.#closeWatchers ?? []) onClose();
    this.#events.onClose();
    this.advance();
  }

  #finishIfDone(): void {
    if (!this.#core.isDone) return;
    this.#throttleTimer?.cancel();
    this.#session?.release();
    this.#events.onDone();
  }

  #rejectLength(length: number): void {
    const { sasl, requestBytesMax, refusals } = this.#services;
    const { principal, socket } = this.client;
    const { hasRequested, clientId } = this.#dispatcher;
    // The first bytes of another protocol look like a huge length too.
    if (hasRequested && !this.isLoggingIn && length > requestBytesMax)
      refusals?.oversized({ principal, clientHost: socket.remoteHost, clientId }, length, requestBytesMax);
    const limit =
      sasl !== undefined && this.isLoggingIn
        ? `before authentication, sasl.server.max.receive.size is ${sasl.frameBytesMax}`
        : `socket.request.max.bytes is ${requestBytesMax}`;
    this.reject(`invalid request size ${length}; ${limit}`);
  }

  #timeOut(reason: string, requestBytes: number | undefined): void {
    const { log, budget } = this.#services;
    log.warn("Closing connection after an incomplete request timed out", {
      connection: this.client.connectionId,
      reason,
      requestBytes,
      queuedRequestBytes: budget.usedBytes,
    });
    this.end();
  }

  #createSession(sasl: ListenerSasl): SaslSession {
    const { host, log, routes, listenerName, requestBytesMax, largeLogins, counts, refusals } = this.#services;
    const client = () => ({ clientHost: this.client.socket.remoteHost, clientId: this.#session?.clientId ?? "" });
    return new SaslSession(sasl, {
      host,
      log,
      routes,
      largeLogins,
      fields: { listener: listenerName, from: this.client.socket.remoteHost },
      write: (chunks) => this.#sender.writer.write(chunks),
      dropInput: () => this.#reader.close(),
      onAuthenticated: (principal) => {
        this.#reader.setFrameBytesMax(requestBytesMax);
        this.client.principal = principal;
        this.account.client = nameOf(this.client);
      },
      onFailed: (reason, user) => {
        counts.failedAuthentications++;
        refusals?.failedLogin({ ...client(), user, reason });
      },
      client: () => (this.isLoggingIn || this.isClosed ? undefined : client()),
      onReady: () => this.advance(),
      end: () => this.end(),
      abort: () => this.close(),
    });
  }
}
