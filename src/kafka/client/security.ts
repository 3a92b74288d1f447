import type { TlsCredentials } from "../../host/tls.ts";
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
