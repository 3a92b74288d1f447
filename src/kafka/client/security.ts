import type { TlsCredentials } from "../../host/tls.ts";
import { isTlsError } from "../../host/tls/errors.ts";
import { errorCode } from "../../lib/error.ts";
import type { SecurityProtocol } from "../protocol/security-protocol.ts";
import type { BrokerConnection } from "./broker-connection.ts";

/** How a client or a broker secures the connections that it opens. Empty for PLAINTEXT. */
export interface ClientSecurity {
  readonly tls?: ClientTls | undefined;
  readonly sasl?: ClientSasl | undefined;
}

export interface ClientTls {
  /** Read for each new connection, so that a getter can supply reloaded certificates. */
  readonly credentials: TlsCredentials;
  readonly verifiesHostName: boolean;
}

export interface ClientSasl {
  /** Runs on each new connection, after the TLS handshake and before any other request. A rejection closes it. */
  authenticate(connection: BrokerConnection, broker: { readonly host: string; readonly port: number }): Promise<void>;
}

export function protocolOf({ tls, sasl }: ClientSecurity = {}): SecurityProtocol {
  if (sasl === undefined) return tls === undefined ? "PLAINTEXT" : "SSL";
  return tls === undefined ? "SASL_PLAINTEXT" : "SASL_SSL";
}

const SASL_REFUSALS = ["ERR_AUTHENTICATION", "SASL_AUTHENTICATION_FAILED", "UNSUPPORTED_SASL_MECHANISM"];

/** Whether TLS or authentication failed in a way that another attempt would too. */
export function isSecurityError(error: unknown): boolean {
  return isTlsError(error) || SASL_REFUSALS.includes(errorCode(error) ?? "");
}
