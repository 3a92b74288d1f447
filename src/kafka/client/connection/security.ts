import type { Decoded, Input } from "../../../codec/schema.ts";
import type { ClientTls } from "../../../host/tls.ts";
import { isTlsError } from "../../../host/tls/errors.ts";
import { errorCode } from "../../../lib/error.ts";
import type { Address } from "../../../lib/network/address.ts";
import type { Api } from "../../protocol/api.ts";
import type { SecurityProtocol } from "../../protocol/security-protocol.ts";

/** How a client or a broker secures the connections that it opens. Empty for PLAINTEXT. */
export interface ClientSecurity {
  readonly tls?: ClientTls | undefined;
  readonly sasl?: ClientSasl | undefined;
  /** Whether a `KafkaClient` calls its bootstrap servers by their canonical names, which tickets and certificates have. */
  readonly canonicalizesBootstrap?: boolean | undefined;
  /** Asked on each new connection of a `KafkaClient`, before the caller's first request. */
  readonly cluster?: ClusterCheck | undefined;
}

/** Tells the cluster that is meant from another one on its ports. */
export interface ClusterCheck {
  /** ERR_OTHER_CLUSTER, or undefined if this is the cluster that is meant. */
  refusal(at: Address, clusterId: string): Promise<Error | undefined>;
  /** The refusals of the addresses at which another cluster has responded last. */
  readonly strangers: readonly Error[];
  isStranger(at: Address): boolean;
  /** What is known of why the cluster does not respond, and what to do. */
  whyAbsent(): string | undefined;
}

export type Send = <A extends Api>(
  api: A,
  version: number,
  request: Input<A["request"]>,
) => Promise<Decoded<A["response"]>>;

export interface ClientSasl {
  /** Known only for a login with a password. */
  readonly user?: string | undefined;
  readonly mechanism?: string | undefined;
  /**
   * Runs on each new connection before any other request, and again before its session expires. Resolves with the
   * session's lifetime in ms, which may be Infinity. A rejection closes the connection.
   */
  authenticate(send: Send, broker: { readonly host: string; readonly port: number }): Promise<number>;
}

export function protocolOf({ tls, sasl }: ClientSecurity = {}): SecurityProtocol {
  if (sasl === undefined) return tls === undefined ? "PLAINTEXT" : "SSL";
  return tls === undefined ? "SASL_PLAINTEXT" : "SASL_SSL";
}

const SASL_REFUSALS = [
  "ERR_AUTHENTICATION",
  "ERR_KERBEROS",
  "SASL_AUTHENTICATION_FAILED",
  "UNSUPPORTED_SASL_MECHANISM",
];

export function isOtherClusterError(error: unknown): boolean {
  return errorCode(error) === "ERR_OTHER_CLUSTER";
}

/** Whether TLS or authentication failed in a way that another attempt would too. */
export function isSecurityError(error: unknown): boolean {
  return isTlsError(error) || SASL_REFUSALS.includes(errorCode(error) ?? "");
}
