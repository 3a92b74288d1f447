import type { X509Certificate } from "node:crypto";
import { tlsVersions } from "../../../host/tls.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import type { Address } from "../../../lib/network/address.ts";
import { isBroker, portOf } from "../cluster-file/brokers.ts";
import type { Update } from "../plan/steps.ts";
import { certificateIn } from "../security/certificates.ts";
import type { Reach } from "../survey/reach.ts";

const HANDSHAKE_MS_MAX = 5000;

/** Why a broker that was not restarted for an update does not serve its new certificates yet. */
export async function pendingReload(reach: Reach, { place, files, stop }: Update): Promise<string | undefined> {
  for (const { service, reloadedOnPort, content } of files.map(({ file }) => file)) {
    if (reloadedOnPort === undefined || !isBroker(service) || stop.includes(service)) continue;
    const port = portOf(reloadedOnPort, service);
    const presented = await presentedAt(reach, { host: place.address, port });
    // With TLS 1.2, a port that needs a client's certificate ends the handshake too early to tell.
    if (presented !== undefined && presented.fingerprint256 !== certificateIn(content)?.fingerprint256)
      return `port ${port} still presents its former certificate`;
  }
  return undefined;
}

async function presentedAt({ host }: Reach, at: Address): Promise<X509Certificate | undefined> {
  let presented: X509Certificate | undefined;
  const credentials = { identity: undefined, trusted: [], versions: tlsVersions, cipherSuites: [] };
  const options = { credentials, serverName: at.host, verifiesHostName: false, timeoutMs: HANDSHAKE_MS_MAX };
  // Nothing is trusted, so the handshake fails and closes the connection.
  await host.net
    .connect({ ...at, timeoutMs: HANDSHAKE_MS_MAX })
    .then((connection) => host.tls.connect(connection, { ...options, onChain: ([leaf]) => (presented = leaf) }))
    .catch(ignoreOperational);
  return presented;
}
