import type { Host } from "../../host/host.ts";
import type { Logger } from "../../host/log.ts";
import type { Connection } from "../../host/net.ts";
import type { RequestBudget } from "../../host/request-budget.ts";
import type { Api } from "../protocol/api.ts";
import type { ClientObserver } from "../security/plaintext-clients.ts";
import type { Authorizer, Principal } from "./authorizer.ts";
import type { Exchange } from "./exchange.ts";
import type { LargeLogins } from "./large-logins.ts";
import type { MissingFeatures } from "./missing-features.ts";
import type { NewerProtocol } from "./newer-protocol.ts";
import type { ListenerCounts, RequestMetrics } from "./request-metrics.ts";
import type { RequestQueueLimit } from "./request-queue-limit.ts";
import type { Reply, RequestContext, RequestMeters, Route } from "./request.ts";
import type { ListenerSasl } from "./sasl-session.ts";
import type { UnsentResponses } from "./unsent-responses.ts";

/** What all connections of a listener share. */
export interface ListenerServices {
  readonly host: Host;
  readonly log: Logger;
  readonly changeLog: Logger;
  readonly listenerName: string;
  readonly requestBytesMax: number;
  readonly budget: RequestBudget;
  readonly unsent: UnsentResponses | undefined;
  readonly queueLimit: RequestQueueLimit;
  readonly sasl: ListenerSasl | undefined;
  readonly largeLogins: LargeLogins;
  readonly routes: ReadonlyMap<number, Route>;
  readonly newerProtocol: NewerProtocol;
  readonly missingFeatures: MissingFeatures;
  readonly authorizer: Authorizer;
  readonly meters: RequestMeters | undefined;
  readonly metrics: RequestMetrics;
  readonly counts: ListenerCounts;
  readonly onClient: ClientObserver | undefined;
  readonly refusals: RefusalObserver | undefined;
}

export type Sender = Pick<RequestContext, "principal" | "clientHost" | "clientId">;

/** Of SASL, or of a TLS handshake. */
export interface LoginFailure {
  readonly clientHost: string;
  readonly clientId: string;
  /** Set only if the broker knows the user: an unknown name may be a misplaced password. */
  readonly user: string | undefined;
  readonly reason: string;
}

/** Hears only of requests that went wrong, so that the others cost nothing. */
export interface RefusalObserver {
  /** The reply has an error code, or closes the connection of a request without a response. */
  failed(exchange: Exchange, reply: Reply<Api>): void;
  throttled(exchange: Exchange, delayMs: number): void;
  oversized(sender: Sender, bytes: number, bytesMax: number): void;
  failedLogin(failure: LoginFailure): void;
}

/** The other end of one connection. */
export interface Client {
  readonly socket: Connection;
  readonly connectionId: string;
  readonly connectionNumber: number;
  /** The transport's principal, until SASL replaces it. */
  principal: Principal;
}

/** The same for all connections of one user on one machine. */
export function nameOf({ socket, principal }: Client): string {
  return `${socket.remoteHost} ${principal.name}`;
}
