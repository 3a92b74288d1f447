import type { Host } from "../../host/host.ts";
import { OperationalError } from "../../lib/error.ts";
import { securityProtocols, usesSasl, usesTls } from "../protocol/security-protocol.ts";
import { clientTlsOf } from "../security/tls/client-properties.ts";
import type { ClientSecurity } from "./security.ts";

/** Builds a client's security from its properties, by Java's or librdkafka's names. Other properties are ignored. */
export async function clientSecurityOf(host: Host, properties: ReadonlyMap<string, string>): Promise<ClientSecurity> {
  const name = properties.get("security.protocol")?.trim().toUpperCase() ?? "PLAINTEXT";
  const protocol = securityProtocols.find((known) => known === name);
  if (protocol === undefined)
    throw new OperationalError("ERR_CONFIG", "security.protocol: expected PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
  if (usesSasl(protocol)) throw new OperationalError("ERR_CONFIG", "SASL is not supported yet");
  return { tls: usesTls(protocol) ? await clientTlsOf(host, properties) : undefined };
}
