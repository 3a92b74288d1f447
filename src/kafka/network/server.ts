import type { Timer } from "../../host/clock.ts";
import type { Host } from "../../host/host.ts";
import { listenWithRetry } from "../../host/listen-with-retry.ts";
import { CHANGES_COMPONENT, type Logger } from "../../host/log.ts";
import type { Connection, Listener } from "../../host/net.ts";
import { RequestBudget } from "../../host/request-budget.ts";
import { errorCode, toError } from "../../lib/error.ts";
import type { ClientObserver } from "../security/plaintext-clients.ts";
import { allowAll, ANONYMOUS, type Authorizer, type Principal } from "./authorizer.ts";
import {
  DELAYED_CONNECTIONS_MAX,
  type Admission,
  type ConnectionQuotas,
  type CountedConnection,
} from "./connection-quotas.ts";
import { LargeLogins } from "./large-logins.ts";
import type { ListenerServices, RefusalObserver } from "./listener-services.ts";
import { MissingFeatures } from "./missing-features.ts";
import { NewerProtocol } from "./newer-protocol.ts";
import { RequestMetrics, type ListenerCounts } from "./request-metrics.ts";
import { RequestQueueLimit } from "./request-queue-limit.ts";
import type { RequestMeters, Route } from "./request.ts";
import type { ListenerSasl } from "./sasl-session.ts";
import { acceptTls, type ListenerTls } from "./secure-accept.ts";
import { ServerConnection } from "./server-connection.ts";
import type { UnsentResponses } from "./unsent-responses.ts";

export interface ServerOptions {
  readonly listenerName: string;
  /** Set for SSL and SASL_SSL. */
  readonly tls?: ListenerTls | undefined;
  /** Set for SASL_PLAINTEXT and SASL_SSL. */
  readonly sasl?: ListenerSasl | undefined;
  readonly host: string | undefined;
  readonly port: number;
  /** socket.request.max.bytes */
  readonly requestBytesMax: number;
  /** connections.max.idle.ms; 0 or less disables the timeout. */
  readonly idleMsMax: number;
  /** Per-address limits, shared by all listeners. Without them no address is limited. */
  readonly quotas?: ConnectionQuotas;
  /** Without them no connection rate is limited. */
  readonly rates?: { admit(listenerName: string, address: string, mayWait: boolean): Admission };
  /** Without them no client is throttled. */
  readonly meters?: RequestMeters;
  /** queued.max.request.bytes, shared by all listeners. Without it there is no limit. */
  readonly budget?: RequestBudget;
  /** Shared by all listeners. Without it there is no limit. */
  readonly unsent?: UnsentResponses;
  /** queued.max.requests, shared by all listeners. Without it there is no limit. */
  readonly queueLimit?: RequestQueueLimit;
  /** Shared by all listeners, so that the numbers go on when one is replaced. Without it the listener counts alone. */
  readonly nextConnectionNumber?: () => number;
  /** max.connections */
  readonly connectionsMax: number;
  /** Whether it is set apart for the brokers. Its connections are then never closed to make room for others. */
  readonly isProtected?: boolean;
  /** Without one, every request is allowed. */
  readonly authorizer?: Authorizer | undefined;
  /** Called with the first request of each connection. */
  readonly onClient?: ClientObserver | undefined;
  readonly refusals?: RefusalObserver | undefined;
}

/** At the open-file limit, a connection that has been idle for this long may be closed in place of a new one. */
const LEAKED_IDLE_MS = 1000;

/** One listener: accepts connections within its limits, secures them, and closes idle ones. */
export class Server {
  readonly counts: ListenerCounts = { accepted: 0, failedAuthentications: 0 };
  readonly #host: Host;
  readonly #log: Logger;
  readonly #options: ServerOptions;
  readonly #services: ListenerServices;
  readonly #connections = new Set<ServerConnection>();
  /** Connections in their TLS handshake. They count towards the connection limits. */
  readonly #handshaking = new Set<Connection>();
  /** Connections that wait, unread, because of a connection rate. They count towards the limits too. */
  readonly #delayed = new Map<CountedConnection, Timer>();
  #listener: Listener | undefined;
  #idleTimer: Timer | undefined;
  #connectionCount = 0;
  #processing = false;

  constructor(host: Host, options: ServerOptions, routes: readonly Route[], metrics = new RequestMetrics()) {
    this.#host = host;
    this.#log = host.log.child("network");
    this.#options = options;
    this.#services = {
      host,
      log: this.#log,
      changeLog: host.log.child(CHANGES_COMPONENT),
      listenerName: options.listenerName,
      requestBytesMax: options.requestBytesMax,
      budget: options.budget ?? new RequestBudget(host, { bytesMax: Infinity, stallMsMax: Infinity }),
      unsent: options.unsent,
      queueLimit: options.queueLimit ?? new RequestQueueLimit(Infinity),
      sasl: options.sasl,
      largeLogins: new LargeLogins(),
      routes: new Map(routes.map((route) => [route.api.key, route])),
      newerProtocol: new NewerProtocol(host, this.#log),
      missingFeatures: new MissingFeatures(host, this.#log),
      authorizer: options.authorizer ?? allowAll,
      meters: options.meters,
      metrics,
      counts: this.counts,
      onClient: options.onClient,
      refusals: options.refusals,
    };
  }

  get connectionCount(): number {
    return this.#connections.size + this.#handshaking.size + this.#delayed.size;
  }

  get port(): number {
    return this.#listener?.port ?? this.#options.port;
  }

  /** Binds the port, by default waiting up to a minute for its address to exist. Requests wait for `process`. */
  async bind({ waitsForAddress = true } = {}): Promise<void> {
    const { host, port, quotas } = this.#options;
    const makeRoom = (remoteHost: string): boolean =>
      quotas?.closeLeaked(remoteHost, this.#host.clock.monotonicMs() - LEAKED_IDLE_MS) ?? false;
    const address = { host, port, makeRoom };
    const accept = (connection: Connection): void => this.#accept(connection);
    this.#listener = await (waitsForAddress
      ? listenWithRetry(this.#host, address, accept)
      : this.#host.net.listen(address, accept));
    this.#scheduleIdleCheck();
  }

  /** Starts handling requests. */
  process(): void {
    this.#processing = true;
    for (const connection of this.#connections) connection.begin();
  }

  async close(): Promise<void> {
    this.#idleTimer?.cancel();
    this.#services.newerProtocol.close();
    this.#services.missingFeatures.close();
    await this.#listener?.close();
    for (const counted of this.#delayed.keys()) counted.destroy();
    for (const connection of this.#handshaking) connection.destroy();
    this.closeConnections();
  }

  closeConnections(): void {
    for (const connection of this.#connections) connection.close();
  }

  #accept(connection: Connection): void {
    const { quotas, connectionsMax, rates, listenerName } = this.#options;
    const { remoteHost } = connection;
    this.#host.scheduler.accepted("broker");
    if (this.connectionCount >= connectionsMax || quotas?.isAtLimit(remoteHost) === true) {
      this.#log.info("Rejected connection: too many connections", {
        from: remoteHost,
        open: this.connectionCount,
        openFromThere: quotas?.countOf(remoteHost),
      });
      connection.destroy();
      return;
    }
    this.counts.accepted++;
    const acceptedMs = this.#host.clock.monotonicMs();
    const counted: CountedConnection = {
      address: remoteHost,
      isTls: this.#options.tls !== undefined,
      isProtected: this.#options.isProtected === true,
      idleSince: () => acceptedMs,
      hasRequested: () => false,
      destroy: () => this.#discard(connection, counted),
    };
    quotas?.add(counted);
    const mayWait = this.#delayed.size < DELAYED_CONNECTIONS_MAX;
    const { isAdmitted = true, delayMs = 0 } = rates?.admit(listenerName, remoteHost, mayWait) ?? {};
    const proceed = (): void => {
      this.#delayed.delete(counted);
      if (isAdmitted) this.#open(connection, counted);
      else counted.destroy();
    };
    if (delayMs === 0) proceed();
    else this.#delayed.set(counted, this.#host.timers.after(delayMs, proceed));
  }

  #discard(connection: Connection, counted: CountedConnection): void {
    this.#delayed.get(counted)?.cancel();
    this.#delayed.delete(counted);
    this.#options.quotas?.release(counted);
    connection.destroy();
  }

  #open(connection: Connection, counted: CountedConnection): void {
    const { tls } = this.#options;
    if (tls === undefined) this.#serve(connection, counted, ANONYMOUS);
    else void this.#secure(connection, counted, tls);
  }

  async #secure(accepted: Connection, counted: CountedConnection, tls: ListenerTls): Promise<void> {
    this.#handshaking.add(accepted);
    const { handshake } = this.#host.scheduler.queues(this.#options.listenerName);
    const secured = await acceptTls(this.#host, accepted, tls, handshake).catch((error: unknown) => {
      this.#options.quotas?.release(counted);
      // Health checks connect and leave without a word.
      const hasLeft = errorCode(error) === "ECONNRESET";
      const reason = toError(error).message;
      if (!hasLeft) {
        this.counts.failedAuthentications++;
        this.#options.refusals?.failedLogin({ clientHost: accepted.remoteHost, clientId: "", user: undefined, reason });
      }
      this.#log[hasLeft ? "debug" : "info"]("Failed authentication", {
        listener: this.#options.listenerName,
        from: accepted.remoteHost,
        reason,
      });
    });
    this.#handshaking.delete(accepted);
    if (secured !== undefined) this.#serve(secured.connection, counted, secured.principal);
  }

  /** `principal` is the transport's: that of the client's certificate, or ANONYMOUS. */
  #serve(connection: Connection, counted: CountedConnection, principal: Principal): void {
    const { quotas } = this.#options;
    const number = this.#options.nextConnectionNumber?.() ?? this.#connectionCount++;
    const id = `${connection.localHost}:${connection.localPort}-${connection.remoteHost}:${connection.remotePort}-${number}`;
    const client = { socket: connection, connectionId: id, connectionNumber: number, principal };
    const served = new ServerConnection(this.#services, client, {
      onClose: () => quotas?.release(counted),
      onDone: () => this.#connections.delete(served),
    });
    counted.idleSince = () => served.idleSince;
    counted.hasRequested = () => served.hasRequested;
    counted.destroy = () => connection.destroy();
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
