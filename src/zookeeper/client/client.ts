import { Reader } from "../../codec/reader.ts";
import type { Decoded } from "../../codec/schema.ts";
import { Writer } from "../../codec/writer.ts";
import type { Timer } from "../../host/clock.ts";
import type { Host } from "../../host/host.ts";
import type { Logger } from "../../host/log.ts";
import type { Connection } from "../../host/net.ts";
import { must } from "../../lib/assert.ts";
import { errorCode, toError } from "../../lib/error.ts";
import { TaskGroup } from "../../lib/task-group.ts";
import { PASSWORD_BYTES } from "../protocol/connect.ts";
import { ErrorCode } from "../protocol/errors.ts";
import { NO_SESSION, toHex, ZXID_ZERO, type SessionId, type Zxid } from "../protocol/ids.ts";
import { readMultiResults, writeMulti, type MultiOp, type MultiResult } from "../protocol/multi.ts";
import { CreateFlag, EventType, OpCode, Xid } from "../protocol/op-codes.ts";
import {
  authPacket,
  connectRequest,
  connectResponse,
  createRequest,
  deleteRequest,
  getACLResponse,
  getChildren2Response,
  getDataResponse,
  pathRecord,
  readRequest,
  replyHeader,
  saslToken,
  setACLRequest,
  setDataRequest,
  statResponse,
  watcherEvent,
  type AclEntry,
  type Stat,
} from "../protocol/records.ts";
import { authenticationError, CLIENT_SERVICE, DigestClient } from "../security/digest-md5.ts";
import { Link, packet } from "./link.ts";
import { OPEN_ACL } from "./operations.ts";
import { parseConnectString, type ConnectString, type ServerAddress } from "./connect-string.ts";
import { connectToMember, type ZooKeeperSecurity } from "./security.ts";
import { setWatchesBodies } from "./set-watches.ts";
import { WatchTable, type Watcher, type WatchKind } from "./watches.ts";

export interface Session {
  readonly id: SessionId;
  readonly password: Buffer;
}

export interface ZooKeeperClientOptions {
  /** `host:port,host:port/chroot` */
  readonly connect: string;
  readonly sessionTimeoutMs: number;
  /** A session from an earlier process, to resume if it has not expired. */
  readonly session?: Session | undefined;
  /** The maximum number of requests awaiting a response; further requests queue in the client. Default 1000. */
  readonly requestsInFlightMax?: number;
  /** Digest credentials, sent on each new connection. */
  readonly digest?: { readonly user: string; readonly password: string } | undefined;
  readonly security?: ZooKeeperSecurity | undefined;
  /** The ACL of a new znode, by its path within the chroot. It replaces the default, which allows everyone everything. */
  readonly aclFor?: ((path: string) => readonly AclEntry[]) | undefined;
  /** If false, requests fail with ConnectionLoss when their connection breaks, instead of being sent again. */
  readonly resend?: boolean;
}

export type SessionState = "connecting" | "connected" | "authFailed" | "closed";

export interface SessionListener {
  /** Connected with a new session or, if `resumed`, the previous one. */
  connected?(session: Session, resumed: boolean): void;
  disconnected?(): void;
  /** The session and its ephemeral nodes are gone. The client opens a new session automatically. */
  expired?(): void;
}

/** Error codes such as NoNode, NodeExists and BadVersion are returned, not thrown. */
export type Outcome<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly code: ErrorCode };

export interface NodeData {
  readonly data: Buffer | null;
  readonly stat: Stat;
}

export interface NodeChildren {
  readonly children: readonly string[];
  readonly stat: Stat;
}

const REQUESTS_IN_FLIGHT_MAX = 1000;
/** Longer than a normal leader election, and short compared with the timeouts of Kafka clients and init systems. */
const STALLED_AFTER_MS = 2000;
/**
 * Upper bounds of the random backoff after all servers have failed. It starts short because an ensemble that has just
 * been started becomes available quickly.
 */
const RECONNECT_PAUSE_MS_FIRST = 30;
const RECONNECT_PAUSE_MS_MAX = 1000;
/** The largest request body that a server with the default jute.maxbuffer accepts, allowing for the header. */
const REQUEST_BYTES_MAX = 0xf_ffff - 8;

const NEEDS_SASL = "requires SASL: name a JAAS file with a Client section in KAFKA_OPTS";
const NO_SESSION_GRANTED = "accepts connections but grants no session, as when it has no quorum or has lost its data";

type HandshakeStep = "continuing" | "done" | "failed";

interface PendingRequest {
  readonly type: OpCode;
  readonly body: Buffer;
  readonly watch: { readonly path: string; readonly kind: WatchKind; readonly watcher: Watcher } | undefined;
  xid: number;
  /** Returns false if the reply body is malformed. */
  complete(code: ErrorCode, body: Reader): boolean;
  fail(code: ErrorCode): void;
}

/**
 * A ZooKeeper client. It holds one connection at a time, and on failure reconnects to another server with the same
 * session and watches. Requests are pipelined and complete in order. As in Kafka's client, requests in flight when a
 * connection breaks are resent in order, so a create may fail with NodeExists on the znode it created itself.
 * When the session expires, pending requests fail with SessionExpired and the client opens a new session.
 * Sources: ClientCnxn.java and ZooKeeper.java (3.5.9); kafka/zookeeper/ZooKeeperClient.scala (2.7.1).
 */
export class ZooKeeperClient {
  readonly #host: Host;
  readonly #log: Logger;
  readonly #options: ZooKeeperClientOptions;
  readonly #address: ConnectString;
  readonly #tasks: TaskGroup;
  readonly #listeners = new Set<SessionListener>();
  readonly #watches = new WatchTable();
  readonly #authPackets: Buffer[] = [];
  /** The entries from index #next onwards are waiting to be sent. */
  #queue: PendingRequest[] = [];
  #next = 0;
  readonly #inFlight: PendingRequest[] = [];
  #state: SessionState = "connecting";
  #session: Session | undefined;
  /** The latest connect response. Its session is adopted once the connection has authenticated. */
  #granted: Decoded<typeof connectResponse> | undefined;
  #hasConnected = false;
  #timeoutMs: number;
  #lastZxidSeen: Zxid = ZXID_ZERO;
  #xid = 0;
  #link: Link | undefined;
  #pause: { readonly timer: Timer; readonly end: () => void } | undefined;
  #abandonConnect: (() => void) | undefined;
  /** Since when the client has been waiting for a connection or for the next response. */
  #waitingSince: number | undefined;
  /** By server, since the last established connection. */
  readonly #failures = new Map<ServerAddress, string>();

  constructor(host: Host, options: ZooKeeperClientOptions) {
    this.#host = host;
    this.#log = host.log.child("zookeeper-client");
    this.#options = options;
    this.#address = parseConnectString(options.connect);
    this.#session = options.session;
    this.#timeoutMs = options.sessionTimeoutMs;
    this.#tasks = new TaskGroup((error) => host.fail(error));
    const { digest } = options;
    if (digest !== undefined) this.addAuth("digest", Buffer.from(`${digest.user}:${digest.password}`));
  }

  /** Connects, and stays connected until `close`. */
  start(): void {
    this.#beginWaiting();
    this.#tasks.run(() => this.#stayConnected());
  }

  get state(): SessionState {
    return this.#state;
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
    return this.#address.servers
      .map((server) => `${server.host}:${server.port}: ${this.#failures.get(server) ?? "no response yet"}`)
      .join("; ");
  }

  /** True if the client has waited STALLED_AFTER_MS for a connection or a response, as it does without a quorum. */
  get isStalled(): boolean {
    return this.#msUntilStalled() <= 0;
  }

  /** Calls `stalled` once, in a later turn, when the client is stalled. Returns a function that cancels the call. */
  whenStalled(stalled: () => void): () => void {
    const schedule = (): Timer =>
      this.#host.timers.after(Math.max(0, Math.ceil(this.#msUntilStalled())), () => {
        if (this.isStalled) stalled();
        else timer = schedule();
      });
    let timer = schedule();
    return () => timer.cancel();
  }

  #msUntilStalled(): number {
    const now = this.#host.clock.monotonicMs();
    return STALLED_AFTER_MS - (now - (this.#waitingSince ?? now));
  }

  #beginWaiting(): void {
    this.#waitingSince ??= this.#host.clock.monotonicMs();
  }

  #noteResponse(): void {
    this.#waitingSince = undefined;
    if (this.#inFlight.length > 0 || this.#next < this.#queue.length) this.#beginWaiting();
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
      this.#request(OpCode.closeSession, Buffer.alloc(0), () => true).then(settle, settle);
    });
  }

  /** Disconnects without closing the session, which stays alive until it times out. */
  async abandon(): Promise<void> {
    this.#stop("closed");
    await this.#tasks.settled();
  }

  create(
    path: string,
    data: Buffer | null,
    options?: { readonly flags?: CreateFlag; readonly acl?: readonly AclEntry[] },
  ): Promise<Outcome<string>> {
    const body = createRequest.encode({
      path: this.#full(path),
      data,
      acl: options?.acl ?? this.#options.aclFor?.(path) ?? OPEN_ACL,
      flags: options?.flags ?? CreateFlag.persistent,
    });
    return this.#request(OpCode.create, body, (reader) => this.#relative(pathRecord.read(reader).path));
  }

  /** `version` -1 means any. */
  delete(path: string, version = -1): Promise<Outcome<void>> {
    return this.#request(OpCode.delete, deleteRequest.encode({ path: this.#full(path), version }), () => undefined);
  }

  setData(path: string, data: Buffer | null, version = -1): Promise<Outcome<Stat>> {
    return this.#request(
      OpCode.setData,
      setDataRequest.encode({ path: this.#full(path), data, version }),
      (reader) => statResponse.read(reader).stat,
    );
  }

  /** Sets the watch whether or not the znode exists. */
  exists(path: string, watcher?: Watcher): Promise<Outcome<Stat>> {
    return this.#read(OpCode.exists, path, "exist", watcher, (reader) => statResponse.read(reader).stat);
  }

  getData(path: string, watcher?: Watcher): Promise<Outcome<NodeData>> {
    return this.#read(OpCode.getData, path, "data", watcher, (reader) => getDataResponse.read(reader));
  }

  getChildren(path: string, watcher?: Watcher): Promise<Outcome<NodeChildren>> {
    return this.#read(OpCode.getChildren2, path, "child", watcher, (reader) => getChildren2Response.read(reader));
  }

  getACL(path: string): Promise<Outcome<Decoded<typeof getACLResponse>>> {
    return this.#request(OpCode.getACL, pathRecord.encode({ path: this.#full(path) }), (reader) =>
      getACLResponse.read(reader),
    );
  }

  setACL(path: string, acl: readonly AclEntry[], version = -1): Promise<Outcome<Stat>> {
    return this.#request(
      OpCode.setACL,
      setACLRequest.encode({ path: this.#full(path), acl, version }),
      (reader) => statResponse.read(reader).stat,
    );
  }

  /** Later reads see everything that was committed before it. */
  sync(path: string): Promise<Outcome<string>> {
    return this.#request(OpCode.sync, pathRecord.encode({ path: this.#full(path) }), (reader) =>
      this.#relative(pathRecord.read(reader).path),
    );
  }

  /** Atomic. The outcome is ok if the server responded; use `firstFailure` to see whether the operations applied. */
  multi(operations: readonly MultiOp[]): Promise<Outcome<readonly MultiResult[]>> {
    const writer = new Writer();
    writeMulti(
      writer,
      operations.map(({ type, record }) => {
        const acl = "acl" in record ? this.#options.aclFor?.(record.path) : undefined;
        return { type, record: { ...record, path: this.#full(record.path), ...(acl && { acl }) } } as MultiOp;
      }),
    );
    return this.#request(OpCode.multi, writer.finishBuffer(), (reader) => {
      const results = readMultiResults(reader);
      if (results === undefined) reader.fail();
      for (const result of results ?? []) {
        if (result.type === OpCode.create || result.type === OpCode.create2)
          result.record.path = this.#relative(result.record.path);
      }
      return results ?? [];
    });
  }

  /** Sends a request that has no method here. `encode` receives the path with the chroot. */
  send<T>(
    type: OpCode,
    path: string,
    encode: (path: string) => Buffer,
    decode: (reader: Reader) => T,
  ): Promise<Outcome<T>> {
    return this.#request(type, encode(this.#full(path)), decode);
  }

  /** Adds credentials to this connection and to later ones. */
  addAuth(scheme: string, auth: Buffer | null): void {
    const frame = packet(Xid.auth, OpCode.auth, authPacket.encode({ type: 0, scheme, auth }));
    this.#authPackets.push(frame);
    if (this.#state === "connected") this.#link?.send(frame);
  }

  /** Drops the watches that such an event would fire, without telling the server. Returns whether there were any. */
  forgetWatches(type: EventType, path: string): boolean {
    return this.#watches.take(type, this.#full(path)).length > 0;
  }

  /** Creates the chroot path and any missing parents. */
  async createChroot(): Promise<Outcome<void>> {
    const names = this.#address.chroot.split("/").slice(1);
    for (let depth = 1; depth <= names.length; depth++) {
      const path = `/${names.slice(0, depth).join("/")}`;
      const acl = this.#options.aclFor?.("/") ?? OPEN_ACL;
      const body = createRequest.encode({ path, data: null, acl, flags: CreateFlag.persistent });
      const created = await this.#request(OpCode.create, body, (reader) => pathRecord.read(reader).path);
      if (!created.ok && created.code !== ErrorCode.nodeExists) return created;
    }
    return { ok: true, value: undefined };
  }

  #full(path: string): string {
    const { chroot } = this.#address;
    if (chroot === "") return path;
    return path === "/" ? chroot : chroot + path;
  }

  #relative(path: string): string {
    const relative = path.slice(this.#address.chroot.length);
    return relative === "" ? "/" : relative;
  }

  #read<T>(
    type: OpCode,
    path: string,
    kind: WatchKind,
    watcher: Watcher | undefined,
    decode: (reader: Reader) => T,
  ): Promise<Outcome<T>> {
    const full = this.#full(path);
    const body = readRequest.encode({ path: full, watch: watcher !== undefined });
    return this.#request(type, body, decode, watcher === undefined ? undefined : { path: full, kind, watcher });
  }

  #request<T>(
    type: OpCode,
    body: Buffer,
    decode: (reader: Reader) => T,
    watch?: PendingRequest["watch"],
  ): Promise<Outcome<T>> {
    return new Promise((resolve) => {
      const fail = (code: ErrorCode): void => resolve({ ok: false, code });
      if (this.#state === "closed") return fail(ErrorCode.connectionLoss);
      if (this.#state === "authFailed") return fail(ErrorCode.authFailed);
      // The server would close the connection and the client would resend the request, forever.
      if (body.length > REQUEST_BYTES_MAX) return fail(ErrorCode.badArguments);
      this.#queue.push({
        type,
        body,
        watch,
        xid: 0,
        complete: (code, reader) => {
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
      this.#beginWaiting();
      this.#sendQueued();
    });
  }

  async #stayConnected(): Promise<void> {
    const servers = shuffle(this.#address.servers, this.#host);
    let failures = 0;
    let pauseMsMax = RECONNECT_PAUSE_MS_FIRST;
    for (let attempt = 0; this.#isActive(); attempt++) {
      if (failures >= servers.length) {
        await this.#sleep(this.#host.random.below(pauseMsMax));
        pauseMsMax = Math.min(RECONNECT_PAUSE_MS_MAX, 2 * pauseMsMax);
        failures = 0;
      }
      const server = servers[attempt % servers.length];
      if (server === undefined || !this.#isActive()) return;
      if (await this.#serveConnection(server, servers.length)) {
        failures = 0;
        pauseMsMax = RECONNECT_PAUSE_MS_FIRST;
      } else failures += 1;
    }
  }

  #isActive(): boolean {
    return this.#state === "connecting" || this.#state === "connected";
  }

  /** Resolves when the connection ends, with true if a session was established on it. */
  async #serveConnection(server: ServerAddress, serverCount: number): Promise<boolean> {
    // Leave time to retry a single server before the session expires: Apache ZooKeeper 3.8.0 neither responds to nor
    // closes connections that it accepts early in its startup.
    const attemptMs = this.#timeoutMs / Math.max(2, serverCount);
    let connection: Connection | undefined;
    try {
      connection = await this.#connect(server, Math.max(100, attemptMs));
    } catch (error) {
      this.#failures.set(server, toError(error).message);
      this.#log.debug("Failed to connect to ZooKeeper", {
        server: `${server.host}:${server.port}`,
        error: toError(error),
      });
      return false;
    }
    if (connection === undefined || !this.#isActive()) {
      connection?.destroy();
      return false;
    }
    let established = false;
    let exchange: DigestClient | undefined;
    await new Promise<void>((resolve) => {
      const link = new Link(
        this.#host,
        connection,
        { sessionMs: () => this.#timeoutMs, handshakeMs: attemptMs },
        {
          frame: (frame) => {
            if (established) return this.#receive(frame);
            const step =
              exchange === undefined ? this.#grantSession(frame) : this.#authenticate(frame, link, exchange, server);
            if (step === "failed") return false;
            const login = this.#options.security?.sasl;
            if (exchange === undefined && login !== undefined) {
              exchange = new DigestClient(CLIENT_SERVICE, login, this.#host.random);
              link.send(saslPacket(Buffer.alloc(0)));
            } else if (step === "done") {
              established = true;
              this.#begin(link, server);
            }
            return true;
          },
          ended: (reason) => {
            if (this.#state !== "authFailed")
              this.#failures.set(server, established ? reason : `${NO_SESSION_GRANTED} (${reason})`);
            if (this.#isActive())
              this.#log.debug("Connection to ZooKeeper closed", { server: `${server.host}:${server.port}`, reason });
            resolve();
          },
        },
      );
      this.#link = link;
      link.start(this.#connectRequest());
    });
    this.#link = undefined;
    this.#beginWaiting();
    if (this.#options.resend === false)
      for (const request of this.#takePending()) request.fail(ErrorCode.connectionLoss);
    this.#queue = this.#takePending();
    if (this.#state === "connected") {
      this.#state = "connecting";
      this.#notify((listener) => listener.disconnected?.());
    }
    return established;
  }

  /** Resolves with undefined as soon as the client stops, because an unreachable server takes the whole timeout. */
  #connect(server: ServerAddress, timeoutMs: number): Promise<Connection | undefined> {
    return new Promise((resolve, reject) => {
      this.#abandonConnect = () => resolve(undefined);
      connectToMember(this.#host, { ...server, timeoutMs }, this.#options.security).then(
        (connection) => (this.#isActive() ? resolve(connection) : connection.destroy()),
        reject,
      );
    });
  }

  #connectRequest(): Buffer {
    const writer = new Writer();
    connectRequest.write(writer, {
      protocolVersion: 0,
      lastZxidSeen: this.#lastZxidSeen,
      timeOut: this.#options.sessionTimeoutMs,
      sessionId: this.#session?.id ?? NO_SESSION,
      passwd: this.#session?.password ?? Buffer.alloc(PASSWORD_BYTES),
    });
    writer.bool(false);
    return writer.finishBuffer();
  }

  /** Handles the connect response. */
  #grantSession(frame: Buffer): HandshakeStep {
    const response = connectResponse.decode(frame);
    if (response === undefined) return "failed";
    if (response.timeOut <= 0) {
      this.#expire();
      return "failed";
    }
    this.#granted = response;
    return "done";
  }

  /** Handles the response to a SASL token. A refusal is final, unless a session has worked with this login before. */
  #authenticate(frame: Buffer, link: Link, exchange: DigestClient, server: ServerAddress): HandshakeStep {
    const reader = new Reader(frame);
    const { err } = replyHeader.read(reader);
    try {
      if (err !== ErrorCode.ok) throw authenticationError("wrong user name or password in the JAAS section Client");
      const { token } = saslToken.read(reader);
      if (token === null || reader.bad) throw authenticationError("the member refused the login, or has no SASL users");
      const next = exchange.evaluate(token);
      if (next !== undefined) link.send(saslPacket(next));
      return next === undefined ? "done" : "continuing";
    } catch (error) {
      if (errorCode(error) !== "ERR_AUTHENTICATION") throw error;
      const reason = `SASL authentication failed: ${toError(error).message}`;
      this.#failures.set(server, reason);
      if (this.#hasConnected) link.end(reason);
      else this.#stop("authFailed");
      return "failed";
    }
  }

  #begin(link: Link, server: ServerAddress): void {
    const response = must(this.#granted, "a granted session");
    link.keepAlive();
    this.#failures.clear();
    this.#hasConnected = true;
    const resumed = this.#session?.id === response.sessionId;
    this.#session = { id: response.sessionId, password: Buffer.from(response.passwd) };
    this.#timeoutMs = response.timeOut;
    this.#state = "connected";
    this.#noteResponse();
    this.#log.info("Connected to ZooKeeper", {
      server: `${server.host}:${server.port}`,
      session: `0x${toHex(response.sessionId)}`,
      timeoutMs: response.timeOut,
      resumed,
    });
    for (const auth of this.#authPackets) link.send(auth);
    for (const body of setWatchesBodies(this.#watches, this.#lastZxidSeen))
      link.send(packet(Xid.setWatches, OpCode.setWatches, body));
    this.#notify((listener) =>
      listener.connected?.(this.#session ?? { id: NO_SESSION, password: Buffer.alloc(0) }, resumed),
    );
    this.#sendQueued();
  }

  #expire(): void {
    this.#log.warn("ZooKeeper session expired", { session: `0x${toHex(this.#session?.id ?? NO_SESSION)}` });
    this.#session = undefined;
    this.#timeoutMs = this.#options.sessionTimeoutMs;
    this.#lastZxidSeen = ZXID_ZERO;
    this.#watches.clear();
    for (const request of this.#takePending()) request.fail(ErrorCode.sessionExpired);
    this.#notify((listener) => listener.expired?.());
  }

  #sendQueued(): void {
    const link = this.#link;
    if (link === undefined || this.#state !== "connected") return;
    while (this.#inFlight.length < (this.#options.requestsInFlightMax ?? REQUESTS_IN_FLIGHT_MAX)) {
      const request = this.#queue[this.#next];
      if (request === undefined) return;
      this.#next++;
      // Compact occasionally, because shift() would move the whole queue for every request.
      if (this.#next * 2 > this.#queue.length) {
        this.#queue = this.#queue.slice(this.#next);
        this.#next = 0;
      }
      this.#xid = (this.#xid % 0x7fff_ffff) + 1;
      request.xid = this.#xid;
      this.#inFlight.push(request);
      link.send(packet(request.xid, request.type, request.body));
    }
  }

  /** Removes and returns all in-flight and queued requests, in submission order. */
  #takePending(): PendingRequest[] {
    const requests = [...this.#inFlight.splice(0), ...this.#queue.slice(this.#next)];
    this.#queue = [];
    this.#next = 0;
    return requests;
  }

  /** Returns false if the frame is malformed or unexpected, or authentication failed. */
  #receive(frame: Buffer): boolean {
    const reader = new Reader(frame);
    const header = replyHeader.read(reader);
    if (reader.bad) return false;
    if (header.xid === Xid.notification) return this.#dispatch(reader);
    if (header.zxid > 0) this.#lastZxidSeen = header.zxid;
    if (header.err === ErrorCode.sessionClosedRequireSaslAuth) {
      for (const server of this.#address.servers) this.#failures.set(server, NEEDS_SASL);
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
    const request = this.#inFlight[0];
    if (request === undefined || request.xid !== header.xid) return false;
    this.#inFlight.shift();
    this.#noteResponse();
    const code = header.err as ErrorCode;
    if (request.watch !== undefined) this.#watch(request.watch, code);
    const decoded = request.complete(code, reader);
    if (!decoded) request.fail(ErrorCode.marshallingError);
    this.#sendQueued();
    return decoded;
  }

  #watch(watch: NonNullable<PendingRequest["watch"]>, code: ErrorCode): void {
    if (code === ErrorCode.ok)
      this.#watches.add(watch.kind === "exist" ? "data" : watch.kind, watch.path, watch.watcher);
    else if (code === ErrorCode.noNode && watch.kind === "exist") this.#watches.add("exist", watch.path, watch.watcher);
  }

  #dispatch(reader: Reader): boolean {
    const event = watcherEvent.read(reader);
    if (reader.bad) return false;
    const type = event.type as EventType;
    const path = this.#relative(event.path);
    for (const watcher of this.#watches.take(type, event.path)) watcher({ type, path });
    return true;
  }

  #notify(callback: (listener: SessionListener) => void): void {
    for (const listener of Array.from(this.#listeners)) callback(listener);
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        this.#pause = undefined;
        resolve();
      };
      this.#pause = { timer: this.#host.timers.after(ms, end), end };
    });
  }

  #stop(state: "closed" | "authFailed"): void {
    if (!this.#isActive()) return;
    this.#state = state;
    this.#link?.end("closed by the client");
    this.#abandonConnect?.();
    this.#pause?.timer.cancel();
    this.#pause?.end();
    const code = state === "closed" ? ErrorCode.connectionLoss : ErrorCode.authFailed;
    for (const request of this.#takePending()) request.fail(code);
    this.#notify((listener) => listener.disconnected?.());
  }
}

/** The index and error code of the operation that failed a multi, or undefined if it succeeded. */
export function firstFailure(
  results: readonly MultiResult[],
): { readonly index: number; readonly code: ErrorCode } | undefined {
  for (const [index, result] of results.entries()) {
    if (result.type === OpCode.error && result.record.err !== ErrorCode.ok)
      return { index, code: result.record.err as ErrorCode };
  }
  return undefined;
}

function saslPacket(token: Buffer): Buffer {
  return packet(0, OpCode.sasl, saslToken.encode({ token }));
}

function shuffle<T>(items: readonly T[], host: Host): T[] {
  const shuffled = [...items];
  for (let last = shuffled.length - 1; last > 0; last--) {
    const other = host.random.below(last + 1);
    [shuffled[last], shuffled[other]] = [shuffled[other] as T, shuffled[last] as T];
  }
  return shuffled;
}
