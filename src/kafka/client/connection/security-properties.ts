import { OperationalError } from "../../../lib/error.ts";
import { securityProtocols, usesSasl, usesTls } from "../../protocol/security-protocol.ts";
import { clientLoginOf, type ClientHost } from "../../security/sasl/client-properties.ts";
import { clientTlsOf } from "../../security/tls/client-properties.ts";
import { clientSasl } from "./sasl-login.ts";
import type { ClientSecurity } from "./security.ts";

export const DNS_LOOKUP_KEY = "client.dns.lookup";

export function canonicalizesBootstrap(dnsLookup: string | undefined): boolean {
  return dnsLookup?.trim() === "resolve_canonical_bootstrap_servers_only";
}

/** Builds a client's security from its properties, by Java's or librdkafka's names. Other properties are ignored. */
export async function clientSecurityOf(
  host: ClientHost,
  properties: ReadonlyMap<string, string>,
): Promise<ClientSecurity> {
  const name = properties.get("security.protocol")?.trim().toUpperCase() ?? "PLAINTEXT";
  const protocol = securityProtocols.find((known) => known === name);
  if (protocol === undefined)
    throw new OperationalError("ERR_CONFIG", "security.protocol: expected PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
  const sasl = usesSasl(protocol) ? await clientLoginOf(host, properties) : undefined;
  return {
    tls: usesTls(protocol) ? await clientTlsOf(host, properties) : undefined,
    sasl: sasl && { ...clientSasl(sasl.mechanism, sasl.login), user: sasl.user },
    ...(canonicalizesBootstrap(properties.get(DNS_LOOKUP_KEY)) && { canonicalizesBootstrap: true }),
  };
}
