import { Reader } from "../../codec/reader.ts";
import type { Host } from "../../host/host.ts";
import { KDC_ADVICE } from "../../host/kerberos/errors.ts";
import type { Logger } from "../../host/log.ts";
import type { Connection } from "../../host/net.ts";
import { failedInTls } from "../../host/tls/errors.ts";
import { formatAddress, type Address } from "../../lib/network/address.ts";
import { assert, assertNever } from "../../lib/assert.ts";
import { isOperational, toError, type OperationalError } from "../../lib/error.ts";
import { TaskGroup } from "../../lib/async/task-group.ts";
import { ErrorCode } from "../protocol/errors.ts";
import { NO_SESSION, toHex, ZXID_ZERO, type Zxid } from "../protocol/ids.ts";
import { OpCode, Xid, type EventType } from "../protocol/op-codes.ts";
import { authPacket, pathRecord, replyHeader, watcherEvent } from "../protocol/records.ts";
import { parseConnectString, relativePath, type ConnectString } from "./connect-string.ts";
import { Dialer } from "./dialer.ts";
import { connectFrame, Handshake, NEEDS_SASL, type Grant, type HandshakeStep, type Session } from "./handshake.ts";
import { Heartbeat, HEARTBEAT_TIMEOUT_MAX } from "./heartbeat.ts";
import { Link, packet } from "./link.ts";
import { RequestQueue } from "./request-queue.ts";
import type { ZooKeeperSecurity } from "./security.ts";
import { setWatchesBodies } from "./set-watches.ts";
import { StallClock } from "./stall-clock.ts";
import { ClientWatchTable, type Watch } from "./watches.ts";

export interface SessionOptions {
  /** `host:port,host:port/chroot` */
  readonly connect: string;
  readonly sessionTimeoutMs: number;
  /** For a new session: what several servers share in the first round, and a slow one gets later. Default `sessionTimeoutMs`. */
  readonly connectTimeoutMs?: number;
  /** A session from an earlier process, to resume if it has not expired. */
  readonly session?: Session | undefined;
  /** The maximum number of requests awaiting a response; further requests queue in the client. Default 1000. */
  readonly requestsInFlightMax?: number;
  /** Digest credentials, sent on each new connection. */
  readonly digest?: { readonly user: string; readonly password: string } | undefined;
  readonly security?: ZooKeeperSecurity | undefined;
  /** Connects without a login if there can be no Kerberos ticket for the first session, as Apache's client does. */
  readonly mayLackTicket?: boolean;
  /** If false, requests fail with ConnectionLoss when their connection breaks, instead of being sent again. */
  readonly resend?: boolean;
  /**
   * Reads from another ensemble than `security.ensemble` means, if no other responds. Writes fail with NotReadOnly
   * unless the client is connected to its own. It needs `resend: false`.
   */
  readonly mayReadStranger?: boolean;
  /** Whether to leave a member that does not reach the leader in time to keep the session. It costs regular syncs. */
  readonly heartbeat?: boolean;
  /** Gets the time from each request's submission to its response. */
  readonly onResponse?: (latencyMs: number) => void;
}

export type SessionState = "connecting" | "connected" | "authFailed" | "closed";

export interface SessionListener {
  /** Connected with a new session or, if `resumed`, the previous one. */
  connected?(session: Session, resumed: boolean): void;
  disconnected?(): void;
  /** The session and its ephemeral nodes are gone. The client opens a new session automatically. */
  expired?(): void;
  /** A server has refused the client's login. */
  loginFailed?(): void;
}

/** Error codes such as NoNode, NodeExists and BadVersion are returned, not thrown. */
export type Outcome<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly code: ErrorCode };

interface Failure {
  readonly reason: string;
  readonly isOfTls?: boolean;
  readonly lacksKdc?: boolean;
}

interface ConnectionOutcome {
  isEstablished: boolean;
  refusal: OperationalError | undefined;
}

const REQUESTS_IN_FLIGHT_MAX = 1000;
/** The largest request body that a server with the default jute.maxbuffer accepts, allowing for the header. */
const REQUEST_BYTES_MAX = 0xf_ffff - 8;

const SYNC_ROOT = pathRecord.encode({ path: "/" });

const READS = new Set<OpCode>([
  OpCode.exists,
  OpCode.getData,
  OpCode.getACL,
  OpCode.getChildren,
  OpCode.getChildren2,
  OpCode.getEphemerals,
  OpCode.getAllChildrenNumber,
  OpCode.sync,
  OpCode.checkWatches,
  OpCode.removeWatches,
  OpCode.closeSession,
]);

const NO_TICKET = `no Kerberos ticket for it arrived in time: ${KDC_ADVICE}`;
const NO_SESSION_GRANTED = "accepts connections but grants no session, as when it has no quorum or has lost its data";

/**
 * A client's session. It holds one connection at a time, and on failure reconnects to another server with the same
 * session and watches. Requests are pipelined and complete in order. As in Kafka's client, requests in flight when a
 * connection breaks are resent in order, so a create may fail with NodeExists on the znode it created itself.
 * When the session expires, pending requests fail with SessionExpired and the client opens a new session.
 * Sources: ClientCnxn.java (3.5.9); kafka/zookeeper/ZooKeeperClient.scala (2.7.1).
 */
export class ClientSession {
  protected readonly address: ConnectString;
  protected readonly watches = new ClientWatchTable();
  readonly #host: Host;
  readonly #log: Logger;
  readonly #options: SessionOptions;
  readonly #tasks: TaskGroup;
  readonly #dialer: Dialer;
  readonly #requests: RequestQueue;
  readonly #stall: StallClock;
  readonly #heartbeat: Heartbeat | undefined;
  readonly #listeners = new Set<SessionListener>();
  readonly #authPackets: Buffer[] = [];
  #state: SessionState = "connecting";
  #session: Session | undefined;
  #hasConnected = false;
  #lacksTicket = false;
  #refusal: OperationalError | undefined;
  #readsStranger = false;
  #timeoutMs: number;
  #lastZxidSeen: Zxid = ZXID_ZERO;
  #link: Link | undefined;
  /** By server, since the last established connection. */
  readonly #failures = new Map<Address, Failure>();
  /** The servers whose last handshake timed out. */
  readonly #slowServers = new Set<Address>();

  constructor(host: Host, options: SessionOptions) {
    this.#host = host;
    this.#log = host.log.child("zookeeper-client");
    this.#options = options;
    this.address = parseConnectString(options.connect);
    assert(options.mayReadStranger !== true || options.resend === false, "a resent write could reach a stranger");
    this.#session = options.session;
    this.#timeoutMs = options.sessionTimeoutMs;
    this.#tasks = new TaskGroup((error) => host.fail(error));
    this.#dialer = new Dialer(host, this.address.servers, options.security);
    this.#requests = new RequestQueue(options.requestsInFlightMax ?? REQUESTS_IN_FLIGHT_MAX);
    this.#stall = new StallClock(host);
    if (options.heartbeat === true)
      this.#heartbeat = new Heartbeat(host, {
        sync: () => this.request(OpCode.sync, SYNC_ROOT, () => true),
        timedOut: (afterMs) => {
          const reason = `no response for ${Math.round(afterMs)} ms: the member is stalled, or cut from its leader`;
          this.#log.warn("ZooKeeper heartbeat timed out, trying the next member", { reason });
          this.#link?.end(reason);
        },
      });
    const { digest } = options;
    if (digest !== undefined) this.addAuth("digest", Buffer.from(`${digest.user}:${digest.password}`));
  }

  /** Connects, and stays connected until `close`. */
  start(): void {
    this.#stall.beginWaiting();
    this.#tasks.run(() => this.#dialer.run((server) => this.#attempt(server)));
  }

  get state(): SessionState {
    return this.#state;
  }

  /** False once the client is closed, or its login has failed for good. */
  get isActive(): boolean {
    return this.#state === "connecting" || this.#state === "connected";
  }

  get session(): Session | undefined {
    return this.#session;
  }

  /** The timeout that the server granted. */
  get sessionTimeoutMs(): number {
    return this.#timeoutMs;
  }

  /** Why the client is not connected: the last failure with each server. */
  get failures(): string {
    return this.address.servers
      .map((server) => `${formatAddress(server)}: ${this.#failures.get(server)?.reason ?? "no response yet"}`)
      .join("; ");
  }

  /** Whether one of the `failures` is that TLS has failed, or that a port needs it. */
  get hasTlsFailure(): boolean {
    return [...this.#failures.values()].some(({ isOfTls }) => isOfTls === true);
  }

  /** Whether one of the `failures` is that the KDC can't be reached. */
  get lacksKdc(): boolean {
    return [...this.#failures.values()].some(({ lacksKdc }) => lacksKdc === true);
  }

  /** Whether the client has given up its login for want of a Kerberos ticket, without having asked a member. */
  get lacksTicket(): boolean {
    return this.#lacksTicket;
  }

  /** Set if another ensemble has responded since the last connection to the one that is meant. */
  get refusal(): OperationalError | undefined {
    return this.#refusal;
  }

  /** True if the client has waited too long for a connection or a response, as it does without a quorum. */
  get isStalled(): boolean {
    return this.#stall.isStalled;
  }

  /** Calls `stalled` once, in a later turn, when the client is stalled. Returns a function that cancels the call. */
  whenStalled(stalled: () => void): () => void {
    return this.#stall.whenStalled(stalled);
  }

  /** Returns a function that removes the listener. */
  listen(listener: SessionListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Resolves with true once connected, or with false if the client is closed or authentication fails. */
  whenConnected(): Promise<boolean> {
    if (this.#state !== "connecting") return Promise.resolve(this.#state === "connected");
    return new Promise((resolve) => {
      const settle = (connected: boolean): void => {
        stop();
        resolve(connected);
      };
      const stop = this.listen({
        connected: () => settle(true),
        disconnected: () => this.#state !== "connecting" && settle(false),
      });
    });
  }

  /** Closes the session, which deletes its ephemeral nodes immediately. */
  async close(): Promise<void> {
    if (this.#state === "closed") return;
    if (this.#state === "connected") await this.#endSession();
    this.#stop("closed");
    await this.#tasks.settled();
  }

  /** Waits for the server's response. If the connection drops or stalls first, the session times out instead. */
  #endSession(): Promise<void> {
    return new Promise((resolve) => {
      const settle = (): void => {
        stop();
        cancel();
        resolve();
      };
      const cancel = this.whenStalled(settle);
      const stop = this.listen({ disconnected: settle });
      this.request(OpCode.closeSession, Buffer.alloc(0), () => true).then(settle, settle);
    });
  }

  /** Disconnects without closing the session, which stays alive until it times out. */
  async abandon(): Promise<void> {
    this.#stop("closed");
    await this.#tasks.settled();
  }

  /** Adds credentials to this connection and to later ones. */
  addAuth(scheme: string, auth: Buffer | null): void {
    const frame = packet(Xid.auth, OpCode.auth, authPacket.encode({ type: 0, scheme, auth }));
    this.#authPackets.push(frame);
    if (this.#state === "connected") this.#link?.send(frame);
  }

  protected request<T>(type: OpCode, body: Buffer, decode: (reader: Reader) => T, watch?: Watch): Promise<Outcome<T>> {
    return new Promise((resolve) => {
      const fail = (code: ErrorCode): void => resolve({ ok: false, code });
      if (this.#state === "closed") return fail(ErrorCode.connectionLoss);
      if (this.#state === "authFailed") return fail(ErrorCode.authFailed);
      if (this.#options.mayReadStranger === true && this.#mayReachStranger() && !READS.has(type))
        return fail(ErrorCode.notReadOnly);
      // The server would close the connection and the client would resend the request, forever.
      if (body.length > REQUEST_BYTES_MAX) return fail(ErrorCode.badArguments);
      const { clock } = this.#host;
      const submittedMs = clock.monotonicMs();
      this.#requests.add({
        type,
        body,
        watch,
        xid: 0,
        complete: (code, reader) => {
          this.#options.onResponse?.(clock.monotonicMs() - submittedMs);
          if (code !== ErrorCode.ok) {
            fail(code);
            return true;
          }
          const value = decode(reader);
          if (reader.bad) return false;
          resolve({ ok: true, value });
          return true;
        },
        fail,
      });
      this.#stall.beginWaiting();
      this.#sendQueued();
    });
  }

  /** A request that waits for a connection may get one to either ensemble. */
  #mayReachStranger(): boolean {
    return this.#options.security?.ensemble !== undefined && (this.#state !== "connected" || this.#readsStranger);
  }

  /** How long a server may take to accept a connection, and then for each response of the handshake. */
  #attemptMs(server: Address): number {
    const isNew = this.#session === undefined;
    const leavesTimeForOthers = isNew && this.address.servers.length > 1;
    const wholeMs = leavesTimeForOthers ? (this.#options.connectTimeoutMs ?? this.#timeoutMs) : this.#timeoutMs;
    // Leave time to retry a single server before the session expires: Apache ZooKeeper 3.8.0 neither responds to nor
    // closes connections that it accepts early in its startup.
    const shareMs = wholeMs / Math.max(2, this.address.servers.length);
    // A new session has no deadline, and must be written to disks that may be slow.
    if (isNew) return this.#slowServers.has(server) ? wholeMs : shareMs;
    // Half of the session may have passed on the lost connection, so the first round is faster.
    return this.#hasConnected && !this.#failures.has(server) ? shareMs / 2 : shareMs;
  }

  /** A client that has never been connected gives up if it finds only another ensemble. Later it waits for its own. */
  async #attempt(server: Address): Promise<boolean> {
    const wasEstablished = await this.#serveConnection(server);
    const hasTriedAll = this.address.servers.every((one) => this.#failures.has(one));
    if (this.#refusal !== undefined && hasTriedAll) {
      if (this.#options.mayReadStranger === true) this.#readsStranger = true;
      else if (!this.#hasConnected) this.#stop("closed");
    }
    return wasEstablished;
  }

  /** Resolves when the connection ends, with true if a session was established on it. */
  async #serveConnection(server: Address): Promise<boolean> {
    const attemptMs = this.#attemptMs(server);
    let connection: Connection | undefined;
    try {
      connection = await this.#dialer.connect(server, Math.max(100, attemptMs));
    } catch (error) {
      if (!isOperational(error)) throw error;
      this.#failures.set(server, { reason: toError(error).message, isOfTls: failedInTls(error) });
      this.#log.debug("Failed to connect to ZooKeeper", {
        server: formatAddress(server),
        error: toError(error),
      });
      return false;
    }
    if (connection === undefined || !this.isActive) {
      connection?.destroy();
      return false;
    }
    const outcome: ConnectionOutcome = { isEstablished: false, refusal: undefined };
    const deadlineMs = this.#host.clock.monotonicMs() + attemptMs;
    const handshake = new Handshake(
      this.#host,
      this.#lacksTicket ? undefined : this.#options.security?.sasl,
      server,
      this.#options.security?.ensemble,
    );
    await new Promise<void>((resolve) => {
      const link = new Link(this.#host, connection, attemptMs, {
        frame: (frame) =>
          outcome.isEstablished
            ? this.#receive(frame)
            : this.#advanceHandshake(handshake.receive(frame), link, server, outcome),
        ended: (reason, isTls) => {
          this.#heartbeat?.disconnected();
          const obstacle = handshake.awaitsTicket ? NO_TICKET : `${NO_SESSION_GRANTED} (${reason})`;
          if (this.#state !== "authFailed")
            this.#failures.set(server, {
              reason: outcome.isEstablished ? reason : (outcome.refusal?.message ?? obstacle),
              isOfTls: isTls,
              lacksKdc: handshake.awaitsTicket,
            });
          if (this.isActive)
            this.#log.debug("Connection to ZooKeeper closed", { server: formatAddress(server), reason });
          resolve();
        },
      });
      this.#link = link;
      link.start();
      const request = connectFrame(this.#session, this.#options.sessionTimeoutMs, this.#lastZxidSeen);
      this.#advanceHandshake(handshake.begin(request, connection.remoteHost), link, server, outcome);
    });
    this.#link = undefined;
    if (!outcome.isEstablished && this.#host.clock.monotonicMs() >= deadlineMs) this.#slowServers.add(server);
    else this.#slowServers.delete(server);
    this.#stall.beginWaiting();
    if (this.#options.resend === false) this.#requests.failAll(ErrorCode.connectionLoss);
    else this.#requests.requeue();
    if (this.#state === "connected") {
      this.#state = "connecting";
      this.#notify((listener) => listener.disconnected?.());
    }
    return outcome.isEstablished;
  }

  /** Returns false if the connection must be closed. */
  #advanceHandshake(step: HandshakeStep, link: Link, server: Address, outcome: ConnectionOutcome): boolean {
    switch (step.kind) {
      case "send":
        link.send(step.frame);
        return true;
      case "wait":
        step.next
          .then((later) => this.#link === link && this.isActive && this.#advanceHandshake(later, link, server, outcome))
          .catch((error: unknown) => this.#host.fail(toError(error)));
        return true;
      case "granted":
        this.#refusal = undefined;
        this.#readsStranger = false;
        outcome.isEstablished = true;
        this.#begin(step, link, server);
        return true;
      case "stranger":
        this.#refusal = outcome.refusal = step.refusal;
        outcome.isEstablished = this.#readsStranger;
        if (this.#readsStranger) this.#begin(step.grant, link, server);
        // Its response ends the connection.
        else link.send(packet(0, OpCode.closeSession, Buffer.alloc(0)));
        return true;
      case "loginFailed":
        link.end(step.reason);
        this.#failures.set(server, step);
        this.#notify((listener) => listener.loginFailed?.());
        // A refusal is final, unless a session has worked with this login before.
        if (this.#hasConnected || step.isTemporary) return false;
        this.#lacksTicket = step.lacksTicket === true;
        if (this.#lacksTicket && this.#options.mayLackTicket === true)
          this.#log.warn("Connecting to ZooKeeper without a login", { reason: step.reason });
        else this.#stop("authFailed");
        return false;
      case "expired":
        this.#expire();
        return false;
      case "malformed":
        return false;
      default:
        return assertNever(step);
    }
  }

  #begin({ session, timeoutMs }: Grant, link: Link, server: Address): void {
    link.keepAlive(timeoutMs, this.#heartbeat && HEARTBEAT_TIMEOUT_MAX);
    this.#heartbeat?.connected(timeoutMs);
    this.#failures.clear();
    this.#hasConnected = true;
    const resumed = this.#session?.id === session.id;
    this.#session = session;
    this.#timeoutMs = timeoutMs;
    this.#state = "connected";
    this.#noteResponse();
    this.#log.info("Connected to ZooKeeper", {
      server: formatAddress(server),
      session: `0x${toHex(session.id)}`,
      timeoutMs,
      resumed,
    });
    for (const auth of this.#authPackets) link.send(auth);
    for (const body of setWatchesBodies(this.watches, this.#lastZxidSeen))
      link.send(packet(Xid.setWatches, OpCode.setWatches, body));
    this.#notify((listener) => listener.connected?.(session, resumed));
    this.#sendQueued();
  }

  #expire(): void {
    this.#log.warn("ZooKeeper session expired", { session: `0x${toHex(this.#session?.id ?? NO_SESSION)}` });
    this.#session = undefined;
    this.#timeoutMs = this.#options.sessionTimeoutMs;
    this.#lastZxidSeen = ZXID_ZERO;
    this.watches.clear();
    this.#requests.failAll(ErrorCode.sessionExpired);
    this.#notify((listener) => listener.expired?.());
  }

  #sendQueued(): void {
    const link = this.#link;
    if (link === undefined || this.#state !== "connected") return;
    for (let request = this.#requests.nextToSend(); request !== undefined; request = this.#requests.nextToSend())
      link.send(packet(request.xid, request.type, request.body));
  }

  #noteResponse(): void {
    this.#stall.endWaiting();
    if (!this.#requests.isEmpty) this.#stall.beginWaiting();
  }

  /** Returns false if the frame is malformed or unexpected, or authentication failed. */
  #receive(frame: Buffer): boolean {
    const reader = new Reader(frame);
    const header = replyHeader.read(reader);
    if (reader.bad) return false;
    if (header.xid === Xid.notification) return this.#dispatch(reader);
    if (header.zxid > 0) this.#lastZxidSeen = header.zxid;
    if (header.err === ErrorCode.sessionClosedRequireSaslAuth) {
      for (const server of this.address.servers) this.#failures.set(server, { reason: NEEDS_SASL });
      this.#notify((listener) => listener.loginFailed?.());
      this.#stop("authFailed");
      return false;
    }
    if (header.xid === Xid.ping || header.xid === Xid.setWatches) return true;
    if (header.xid === Xid.auth) {
      if (header.err === ErrorCode.ok) return true;
      this.#log.error("ZooKeeper authentication failed");
      this.#stop("authFailed");
      return false;
    }
    const request = this.#requests.takeAnswered(header.xid);
    if (request === undefined) return false;
    this.#noteResponse();
    this.#heartbeat?.restartTimeout();
    const code = header.err as ErrorCode;
    if (request.watch !== undefined) this.watches.register(request.watch, code);
    const decoded = request.complete(code, reader);
    if (!decoded) request.fail(ErrorCode.marshallingError);
    this.#sendQueued();
    return decoded;
  }

  #dispatch(reader: Reader): boolean {
    const event = watcherEvent.read(reader);
    if (reader.bad) return false;
    const type = event.type as EventType;
    const path = relativePath(this.address, event.path);
    for (const watcher of this.watches.take(type, event.path)) watcher({ type, path });
    return true;
  }

  #notify(callback: (listener: SessionListener) => void): void {
    for (const listener of Array.from(this.#listeners)) callback(listener);
  }

  #stop(state: "closed" | "authFailed"): void {
    if (!this.isActive) return;
    this.#state = state;
    this.#link?.end("closed by the client");
    this.#dialer.stop();
    this.#stall.close();
    this.#requests.failAll(state === "closed" ? ErrorCode.connectionLoss : ErrorCode.authFailed);
    this.#notify((listener) => listener.disconnected?.());
  }
}
