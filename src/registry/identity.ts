import type { ClientTls, TlsIdentity } from "../host/tls.ts";
import type { StoresHost } from "../host/tls/client-stores.ts";
import { ALLOW_WEAK } from "../host/tls/keys.ts";
import { clientTlsOf } from "../kafka/security/tls/client-properties.ts";
import { isOperational, toError } from "../lib/error.ts";
import type { RegistryIdentity } from "./messages.ts";

/** Undefined if the client properties name no key. Throws like `clientTlsOf`. */
export async function readIdentity(
  host: StoresHost,
  properties: ReadonlyMap<string, string>,
): Promise<RegistryIdentity | undefined> {
  const { credentials, refresh } = await clientTlsOf(host, properties);
  const source = refresh === undefined ? undefined : [...properties];
  return credentials.identity && { ...pemOf(credentials.identity), source };
}

/** In the registry's process, which may start long after `readIdentity`. */
export async function followIdentity(host: StoresHost, { key, cert, source }: RegistryIdentity): Promise<ClientTls> {
  try {
    if (source !== undefined) return await clientTlsOf(host, new Map(source));
  } catch (error) {
    if (!isOperational(error)) throw error;
    host.log.warn("Failed to read the TLS certificate again; a renewal will need a restart", {
      reason: toError(error).message,
    });
  }
  // It has already been checked under the user's own settings.
  return clientTlsOf(
    host,
    new Map(Object.entries({ "ssl.key.pem": key, "ssl.certificate.pem": cert, [ALLOW_WEAK]: "true" })),
  );
}

export function pemOf({ key, chain }: TlsIdentity): Pick<RegistryIdentity, "key" | "cert"> {
  return { key: key.reveal(), cert: chain.join("\n") };
}
