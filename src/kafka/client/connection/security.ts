import type { Decoded, Input } from "../../../codec/schema.ts";
import type { ClientTls } from "../../../host/tls.ts";
import { isTlsError } from "../../../host/tls/errors.ts";
import { errorCode } from "../../../lib/error.ts";
import type { Api } from "../../protocol/api.ts";
import type { SecurityProtocol } from "../../protocol/security-protocol.ts";

/** How a client or a broker secures the connections that it opens. Empty for PLAINTEXT. */
export interface ClientSecurity {
  readonly tls?: ClientTls | undefined;
  readonly sasl?: ClientSasl | undefined;
}

export type Send = <A extends Api>(
  api: A,
  version: number,
  request: Input<A["request"]>,
) => Promise<Decoded<A["response"]>>;

export interface ClientSasl {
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

/** Whether TLS or authentication failed in a way that another attempt would too. */
export function isSecurityError(error: unknown): boolean {
  return isTlsError(error) || SASL_REFUSALS.includes(errorCode(error) ?? "");
}
