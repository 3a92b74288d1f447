import type { Host } from "../../host/host.ts";
import type { Logger } from "../../host/log.ts";
import { scaledTo } from "../../host/memory.ts";
import type { Connection, Listener, ListenOptions } from "../../host/net.ts";
import { listenWithRetry } from "../../host/listen-with-retry.ts";
import { RequestBudget } from "../../host/request-budget.ts";
import { formatAddress, sameAddress, type Address } from "../../lib/network/address.ts";
import { must } from "../../lib/assert.ts";
import { isOperational, toError } from "../../lib/error.ts";
import { Slots } from "../../lib/async/slots.ts";
import { TaskGroup } from "../../lib/async/task-group.ts";
import { juteLimits } from "../jute/limits.ts";
import { INVALID_SESSION, isPasswordOf, sessionPassword, type ConnectRequest } from "../protocol/connect.ts";
import { ErrorCode } from "../protocol/errors.ts";
import { NO_SESSION, NO_ZXID, toHex, type SessionId } from "../protocol/ids.ts";
import { StatePool } from "../../host/state-limits.ts";
import { WatchLimit, ZnodeLimit } from "./tree-limits.ts";
import { LOOSE_WATCH_BYTES_MAX } from "../protocol/limits.ts";
import { OpCode, Perms } from "../protocol/op-codes.ts";
import { Handshakes } from "../security/handshakes.ts";
import type { MemberSecurity } from "../security/member-security.ts";
import { permits, type AclPolicy } from "../tree/acl.ts";
import { clientOperation, createSessionOperation } from "../tree/operations.ts";
import type { QuotaNumbers } from "../tree/quota.ts";
import type { TreeListener } from "../tree/tree.ts";
import type { WatchEvent, WatcherId } from "../tree/watches.ts";
import { Authenticator } from "./authentication.ts";
import { ClientConnection, Hold, type ConnectionListener } from "./connection.ts";
import { ExpiryQueue } from "./expiry-queue.ts";
import { runCommand, type ServerView } from "./four-letter-words.ts";
import { IdentityLimit } from "./identity-limit.ts";
import { NO_WATCHES, partsOfSetWatches, type WatchLists } from "./large-set-watches.ts";
import { OutputBudget, TOTAL_UNREAD_BYTES_MAX } from "./output-budget.ts";
import { ClientRequest, RequestPipeline } from "./pipeline.ts";
import { connectReply, notification, plainReply } from "./replies.ts";
import type { Role } from "./role.ts";
import type { ServerConfig } from "./server-config.ts";
import { ServerStats } from "./stats.ts";
import { Ticker } from "./ticker.ts";

/** Memory for the requests of all clients. It is the default of zookeeper.largeRequestMaxBytes in ZooKeeper 3.6. */
const REQUEST_BYTES_MAX = 100 * 1024 * 1024;
/** One multi may exceed a quota thousands of times. */
const QUOTA_WARNING_INTERVAL_MS = 1000;

/** The current role and its request pipeline. */
interface Serving {
  readonly role: Role;
  readonly pipeline: RequestPipeline;
}

/**
 * The client-facing side of a member: connections, their sessions, watch events and four-letter words. Requests go
 * through the pipeline of the current role. While the member has no role, client connections are closed.
 * Sources: NIOServerCnxnFactory, ZooKeeperServer.
 */
export class ClientServer implements ConnectionListener, ServerView, TreeListener {
  /** Replaced by `reconfigure`. */
  config: ServerConfig;
  readonly host: Host;
  readonly policy: AclPolicy;
  readonly stats = new ServerStats();
  /** When the member started, and when it took its current role. Monotonic clock times in ms. */
  readonly startedAt: number;
  roleSince = 0;
  /** Read by gtmk and set by stmk; it has no other effect. Source: ZooTrace. */
  traceMask = 0x132n;
  /** Set by a member of an ensemble. */
  problem: ServerView["problem"];
  readonly statePool: StatePool;
  readonly znodeLimit: ZnodeLimit;
  readonly #log: Logger;
  readonly #tasks: TaskGroup;
  readonly #budget: RequestBudget;
  readonly #output: OutputBudget;
  readonly #connections = new Map<WatcherId, ClientConnection>();
  readonly #sessions = new Map<SessionId, ClientConnection>();
  readonly #connectionsByHost = new Map<string, number>();
  readonly #idle: ExpiryQueue<ClientConnection>;
  readonly #idleTicker: Ticker;
  readonly #security: MemberSecurity;
  readonly #authenticator: Authenticator;
  readonly #handshakes: Handshakes;
  readonly #identityLimit: IdentityLimit;
  readonly #watchLimit: WatchLimit;
  #listener: Listener | undefined;
  #secureListener: Listener | undefined;
  /** Serializes moves of the client port with each other and with `close`. */
  readonly #rebinding = new Slots(1);
  #serving: Serving | undefined;
  #lastConnectionId = 0;
  #quotaWarnedAt = -Infinity;
  /** The last watch event and its encoded frame, cached because one event goes to many watchers. */
  #lastEvent: WatchEvent | undefined;
  #lastNotification: Buffer[] = [];

  constructor(host: Host, config: ServerConfig, security: MemberSecurity) {
    this.host = host;
    this.config = config;
    this.startedAt = host.clock.monotonicMs();
    this.#log = host.log.child("zookeeper-server");
    this.#security = security;
    this.statePool = new StatePool(host);
    this.znodeLimit = new ZnodeLimit(this.statePool, () => this.role?.tree);
    this.#watchLimit = new WatchLimit(this.statePool, () => this.role?.tree.watches);
    this.#identityLimit = new IdentityLimit(this.statePool);
    this.#authenticator = new Authenticator(host, config, security, this.#identityLimit);
    this.#handshakes = new Handshakes(host);
    this.policy = this.#authenticator.policy;
    this.#tasks = new TaskGroup((error) => host.fail(error));
    this.#output = new OutputBudget(scaledTo(host.memory, TOTAL_UNREAD_BYTES_MAX));
    this.#budget = new RequestBudget(host, {
      bytesMax: scaledTo(host.memory, REQUEST_BYTES_MAX),
      stallMsMax: config.maxSessionTimeout,
    });
    this.#idle = new ExpiryQueue(config.nioSessionlessCnxnTimeout);
    this.#idleTicker = new Ticker(host, config.nioSessionlessCnxnTimeout, (now) => {
      for (const connection of this.#idle.takeDue(now)) connection.destroy();
    });
  }

  /** The client port, or else the secure one; undefined before `listen`. */
  get port(): number | undefined {
    return (this.#listener ?? this.#secureListener)?.port;
  }

  get role(): Role | undefined {
    return this.#serving?.role;
  }

  get security(): MemberSecurity {
    return this.#security;
  }

  get outstandingRequests(): number {
    return this.#serving?.pipeline.outstanding ?? 0;
  }

  connections(): ReadonlyMap<WatcherId, ClientConnection> {
    return this.#connections;
  }

  /** Connections grouped by the time at which they will be closed if they stay idle. */
  idleConnections(): ReturnType<ExpiryQueue<ClientConnection>["buckets"]> {
    return this.#idle.buckets();
  }

  /** Opens the configured client ports. Rejects with bind errors such as EADDRINUSE. */
  async listen(): Promise<void> {
    const { clientAddress, secureClientAddress } = this.config;
    if (clientAddress !== undefined) await this.#openClientPort(clientAddress);
    if (secureClientAddress !== undefined)
      this.#secureListener = await this.#open(secureClientAddress, (socket) => this.#acceptTls(socket, false));
    this.#idleTicker.start();
  }

  /** Takes on a new ensemble config. If the client address changes, open connections stay. */
  reconfigure({ ensemble, self }: Pick<ServerConfig, "ensemble" | "self">): void {
    const before = this.config.clientAddress;
    const clientAddress = self?.clientAddress ?? before;
    this.config = { ...this.config, ensemble, self, clientAddress };
    if (clientAddress === undefined || (before !== undefined && sameAddress(before, clientAddress))) return;
    this.#tasks.run(() => this.#rebinding.run(() => this.#moveClientPort(clientAddress, before)));
  }

  /** The two addresses may overlap, so the old one is closed first. */
  async #moveClientPort(to: Address, from: Address | undefined): Promise<void> {
    await this.#listener?.close();
    this.#listener = undefined;
    for (const address of from === undefined ? [to] : [to, from]) {
      try {
        return await this.#openClientPort(address, (host, ...rest) => host.net.listen(...rest));
      } catch (error) {
        if (!isOperational(error)) throw error;
        this.#log.error("Failed to open the client port after a reconfig", {
          address: formatAddress(address),
          reason: toError(error).message,
          action: "Correct this member's client address with another reconfig, or free the port and restart it",
        });
      }
    }
  }

  async #openClientPort(address: Address, bind = listenWithRetry): Promise<void> {
    const accept = (socket: Connection): void =>
      this.config.clientPortUnification ? this.#acceptTls(socket, true) : this.#accept(socket);
    this.#listener = await this.#open(address, accept, bind);
  }

  async #open(address: ListenOptions, accept: (socket: Connection) => void, bind = listenWithRetry): Promise<Listener> {
    const listener = await bind(
      this.host,
      { ...address, alsoOnLoopback: this.config.odradekListenOnLoopback },
      (socket) => {
        this.host.scheduler.accepted("member");
        accept(socket);
      },
    );
    // Scripts and test fixtures wait for Apache's words, which it logs before it has a quorum.
    const status = `binding to port ${address.host ?? "0.0.0.0/0.0.0.0"}:${listener.port}`;
    this.#log.info("Opened the client port", { port: listener.port, status });
    return listener;
  }

  /** Starts accepting sessions in the given role. */
  serve(role: Role): void {
    for (const table of [role.tree.watches.data, role.tree.watches.child])
      table.looseBytesMax = scaledTo(this.host.memory, LOOSE_WATCH_BYTES_MAX);
    const pipeline = new RequestPipeline({
      clock: this.host.clock,
      policy: this.policy,
      watchLimit: this.#watchLimit,
      stats: this.stats,
      role,
      sessionOpened: (connection) => this.#acceptSession(connection),
      sessionClosed: (session) => this.#sessions.get(session)?.end(),
    });
    this.#serving = { role, pipeline };
    this.roleSince = this.host.clock.monotonicMs();
    role.start(pipeline);
  }

  /** Closes all client connections. Clients move to another member, or retry until this one has a role again. */
  stopServing(): void {
    const serving = this.#serving;
    if (serving === undefined) return;
    for (const connection of Array.from(this.#connections.values())) connection.end();
    serving.role.stop();
    this.#serving = undefined;
  }

  async close(): Promise<void> {
    this.#security.close();
    await this.#rebinding.run(async () => {
      this.#idleTicker.stop();
      await this.#listener?.close();
      await this.#secureListener?.close();
    });
    this.#handshakes.close();
    this.statePool.close();
    this.stopServing();
    for (const connection of Array.from(this.#connections.values())) connection.end();
    await this.#tasks.settled();
  }

  #acceptTls(socket: Connection, allowsPlaintext: boolean): void {
    const { credentials, clientAuth } = must(this.#security.clientTls, "TLS settings of a port that accepts TLS");
    const timeoutMs = this.config.nioSessionlessCnxnTimeout;
    this.#handshakes.run(
      socket,
      async () =>
        this.host.tls.accept(socket, {
          credentials: credentials.current,
          clientAuth,
          allowsPlaintext,
          timeoutMs,
          queue: this.host.scheduler.queues().handshake,
        }),
      ({ connection, peer }) => this.#accept(connection, peer?.subject, !allowsPlaintext),
    );
  }

  /** `subject` is that of the client's certificate. */
  #accept(socket: Connection, subject?: string, isOnSecurePort = false): void {
    const { maxClientCnxns, juteMaxbuffer, nioSessionlessCnxnTimeout } = this.config;
    const fromHost = this.#connectionsByHost.get(socket.remoteHost) ?? 0;
    if (maxClientCnxns > 0 && fromHost >= maxClientCnxns) {
      this.stats.connectionsRejected += 1;
      this.#log.warn("Rejected connection: too many connections from one host", {
        from: socket.remoteHost,
        maxClientCnxns,
      });
      socket.reset();
      return;
    }
    this.#lastConnectionId += 1;
    this.stats.connectionsAccepted += 1;
    const connection = new ClientConnection(this.host, socket, this, {
      id: this.#lastConnectionId,
      frameBytesMax: juteLimits(juteMaxbuffer).frameBytesMax,
      timeoutMs: nioSessionlessCnxnTimeout,
      budget: this.#budget,
      output: this.#output,
      loginBytesMax: this.#authenticator.loginBytesMax,
    });
    connection.isOnSecurePort = isOnSecurePort;
    if (subject !== undefined) this.#authenticator.certified(connection, subject);
    this.#connections.set(connection.id, connection);
    this.#connectionsByHost.set(socket.remoteHost, fromHost + 1);
    this.active(connection);
    connection.start();
  }

  active(connection: ClientConnection): void {
    this.#idle.touch(connection, connection.timeoutMs, this.host.clock.monotonicMs());
  }

  received(): void {
    this.stats.packetsReceived += 1;
  }

  sent(_connection: ClientConnection, responseBytes: number | undefined): void {
    this.stats.packetsSent += 1;
    if (responseBytes !== undefined) this.stats.responseSizes.add(responseBytes);
  }

  refused(connection: ClientConnection, reason: string): void {
    this.#log.warn("Closing client connection after invalid input", {
      reason,
      from: formatAddress({ host: connection.remoteHost, port: connection.remotePort }),
      session: `0x${toHex(connection.session)}`,
    });
  }

  closed(connection: ClientConnection): void {
    const { id, remoteHost, session } = connection;
    this.#connections.delete(id);
    this.#identityLimit.release(connection);
    this.#idle.remove(connection);
    const fromHost = (this.#connectionsByHost.get(remoteHost) ?? 1) - 1;
    if (fromHost === 0) this.#connectionsByHost.delete(remoteHost);
    else this.#connectionsByHost.set(remoteHost, fromHost);
    if (this.#sessions.get(session) === connection) this.#sessions.delete(session);
    this.#serving?.role.tree.watches.removeWatcher(id);
  }

  command(connection: ClientConnection, word: string, argument: Buffer | undefined): void {
    this.#tasks.run(async () => {
      try {
        const text = await runCommand(this, word, argument);
        connection.sendText(typeof text === "string" ? [text] : text);
      } catch (error) {
        // An I/O error, such as an unreadable directory, fails only this command and not the member.
        if (!isOperational(error)) throw error;
        this.#log.warn("Failed to run four-letter word", { word, error });
        connection.destroy();
      }
    });
  }

  connect(connection: ClientConnection, request: ConnectRequest): void {
    const serving = this.#serving;
    if (serving === undefined) {
      connection.destroy();
      return;
    }
    const { role, pipeline } = serving;
    if (role.mode === "read-only" && request.readOnly !== true) {
      this.#log.debug("Refused session: the client does not accept a read-only member", {
        from: connection.remoteHost,
      });
      connection.destroy();
      return;
    }
    if (request.lastZxidSeen > role.latestZxid) {
      // Close without a response, because the client would take any rejection to mean that its session expired.
      this.#log.info("Refused session: the client has seen a newer zxid and must try another member", {
        from: connection.remoteHost,
        clientZxid: `0x${toHex(request.lastZxidSeen)}`,
        serverZxid: `0x${toHex(role.latestZxid)}`,
      });
      connection.destroy();
      return;
    }
    connection.sentReadOnlyFlag = request.readOnly !== undefined;
    connection.timeoutMs = Math.min(
      Math.max(request.timeOut, this.config.minSessionTimeout),
      this.config.maxSessionTimeout,
    );
    this.active(connection);
    if (request.sessionId === NO_SESSION) {
      this.#bind(connection, role.newSession(connection.timeoutMs));
      if (role.mode === "read-only") return this.#acceptSession(connection);
      const body = Buffer.alloc(4);
      body.writeInt32BE(connection.timeoutMs);
      pipeline.submit(
        new ClientRequest(
          connection,
          createSessionOperation,
          OpCode.createSession,
          0,
          body,
          this.host.clock.monotonicMs(),
        ),
      );
      return;
    }
    if (!isPasswordOf(request.sessionId, request.passwd)) {
      this.#rejectSession(connection);
      return;
    }
    this.#sessions.get(request.sessionId)?.destroy();
    this.#bind(connection, request.sessionId);
    role.revalidate(request.sessionId, connection.timeoutMs, (alive) => {
      connection.attachedAtZxid = role.lastProposed;
      if (alive) this.#acceptSession(connection);
      else this.#rejectSession(connection);
    });
  }

  request(connection: ClientConnection, xid: number, type: number, body: Buffer, cost: number): void {
    const serving = this.#serving;
    if (serving === undefined) {
      connection.destroy();
      return;
    }
    if (type === OpCode.auth) return this.#authenticator.auth(connection, xid, body);
    if (type === OpCode.sasl) return this.#authenticator.sasl(connection, xid, body);
    if (!this.#authenticator.admits(connection, xid)) return;
    // Drop the request: the session is closing, and the client will find out shortly.
    if (!serving.role.touch(connection.session, connection.timeoutMs)) return;
    const operation = clientOperation(type);
    if (operation === undefined) {
      this.refused(connection, `unsupported request type ${type}`);
      connection.send(plainReply(xid, NO_ZXID, ErrorCode.unimplemented));
      connection.end();
      return;
    }
    if (serving.role.mode === "read-only" && (operation.kind === "write" || operation.kind === "sync"))
      return this.#respondWithoutQuorum(serving.role, connection, xid, type);
    if (type === OpCode.addWatch || type === OpCode.setWatches2) connection.hasPersistentWatches = true;
    const parts = partsOfSetWatches(type, body);
    const now = this.host.clock.monotonicMs();
    const request = new ClientRequest(connection, operation, type, xid, parts === undefined ? body : NO_WATCHES, now);
    if (parts === undefined) return serving.pipeline.submit(request, cost);
    connection.hold(Hold.restoring);
    this.#restoreInTurns(serving.pipeline, request, parts);
  }

  /** Nothing waits in a read-only member's pipeline, so this response keeps its order. Source: ReadOnlyRequestProcessor. */
  #respondWithoutQuorum(role: Role, connection: ClientConnection, xid: number, type: number): void {
    const isClose = type === OpCode.closeSession;
    connection.send(plainReply(xid, role.tree.lastZxid, isClose ? ErrorCode.ok : ErrorCode.notReadOnly));
    if (!isClose) return;
    role.forgetSession?.(connection.session);
    connection.end();
  }

  /** `request` restores nothing itself, and gets the response. */
  #restoreInTurns(pipeline: RequestPipeline, request: ClientRequest, parts: Iterator<WatchLists>): void {
    const { connection } = request;
    this.host.timers.soon(() => {
      if (!connection.open) return;
      const part = parts.next();
      if (part.done === true) {
        pipeline.submit(request);
        connection.release(Hold.restoring);
      } else {
        pipeline.restoreWatches(request, part.value);
        this.#restoreInTurns(pipeline, request, parts);
      }
    });
  }

  /**
   * A client with persistent watches only gets events for znodes it may read, as since ZooKeeper 3.9.2, because a
   * recursive watch would reveal every name in its subtree. One-shot watches fire regardless of ACLs, as in 3.5.9.
   */
  watchEvent(watcher: WatcherId, event: WatchEvent): void {
    const connection = this.#connections.get(watcher);
    if (connection === undefined) return;
    if (connection.hasPersistentWatches && !permits(this.policy, event.acl, Perms.read, connection.ids)) return;
    if (event !== this.#lastEvent) {
      this.#lastEvent = event;
      this.#lastNotification = notification(event);
    }
    connection.send(this.#lastNotification);
  }

  quotaExceeded(path: string, used: QuotaNumbers, limit: QuotaNumbers): void {
    const now = this.host.clock.monotonicMs();
    if (now - this.#quotaWarnedAt < QUOTA_WARNING_INTERVAL_MS) return;
    this.#quotaWarnedAt = now;
    this.#log.warn("Quota exceeded", { path, used, limit });
  }

  #bind(connection: ClientConnection, session: SessionId): void {
    connection.session = session;
    this.#sessions.set(session, connection);
  }

  #acceptSession(connection: ClientConnection): void {
    if (!connection.open) return;
    const { session, timeoutMs } = connection;
    connection.send(
      connectReply(
        { protocolVersion: 0, timeOut: timeoutMs, sessionId: session, passwd: sessionPassword(session) },
        this.#readOnlyFlag(connection),
      ),
    );
    connection.release(Hold.handshake);
  }

  #rejectSession(connection: ClientConnection): void {
    connection.send(connectReply(INVALID_SESSION, this.#readOnlyFlag(connection)));
    connection.end();
  }

  #readOnlyFlag(connection: ClientConnection): boolean | undefined {
    return connection.sentReadOnlyFlag ? this.role?.mode === "read-only" : undefined;
  }
}
