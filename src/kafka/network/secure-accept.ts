import type { Host } from "../../host/host.ts";
import type { Connection } from "../../host/net.ts";
import type { ClientAuth, HandshakeQueue, TlsCredentials } from "../../host/tls.ts";
import { ANONYMOUS, type Principal } from "./authorizer.ts";

/** How long a client has for the TLS handshake. */
const HANDSHAKE_MS_MAX = 10_000;

/** A listener's TLS settings. They are read for each connection, so getters can supply reloaded ones. */
export interface ListenerTls {
  readonly credentials: TlsCredentials;
  readonly clientAuth: ClientAuth;
  /** Applies ssl.principal.mapping.rules to a certificate's subject. Throws if no rule matches. */
  principalNameOf(subject: string): string;
}

/** Runs the handshake. The principal is ANONYMOUS without a client certificate. A rejection closes the connection. */
export async function acceptTls(
  host: Pick<Host, "tls">,
  accepted: Connection,
  tls: ListenerTls,
  queue: HandshakeQueue,
): Promise<{ readonly connection: Connection; readonly principal: Principal }> {
  const { credentials, clientAuth } = tls;
  const { connection, peer } = await host.tls.accept(accepted, {
    credentials,
    clientAuth,
    timeoutMs: HANDSHAKE_MS_MAX,
    queue,
  });
  if (peer === undefined) return { connection, principal: ANONYMOUS };
  try {
    return { connection, principal: { type: "User", name: tls.principalNameOf(peer.subject) } };
  } catch (error) {
    connection.end();
    throw error;
  }
}
