import type { Host } from "../../host/host.ts";
import type { TlsCredentials } from "../../host/tls.ts";
import type { PortUse } from "../../host/tls/self-check.ts";
import { OperationalError } from "../../lib/error.ts";
import type { Endpoint } from "../protocol/endpoint.ts";
import { loadCredentials, verifiesHostName, type SslSettings } from "../security/tls/ssl-settings.ts";
import type { BrokerConfig } from "./broker-config.ts";
import { listenerConfig } from "./listener-keys.ts";

/** What a broker and `odradek doctor` both need to check a TLS listener. */

/** Throws ERR_TLS_STORE or ERR_TLS_SETTINGS. */
export async function loadListenerCredentials(host: Host, ssl: SslSettings): Promise<TlsCredentials> {
  const credentials = await loadCredentials(host, ssl);
  if (credentials.identity !== undefined) return credentials;
  throw new OperationalError(
    "ERR_TLS_SETTINGS",
    "it has no key: set ssl.keystore.location, or ssl.keystore.key and ssl.keystore.certificate.chain",
  );
}

export function listenerUse(
  { hostName }: Pick<Host, "hostName">,
  config: BrokerConfig,
  { listenerName, securityProtocol }: Endpoint,
): PortUse {
  const own = listenerConfig(config, listenerName);
  // Kafka 2.7 never asks SASL clients for a certificate. Since 2.8 (KIP-684), the listener's own setting does.
  const asks =
    securityProtocol === "SSL" ||
    config.listenerOverrides.some((one) => one.listenerName === listenerName && one.key === "ssl.client.auth");
  const advertised = config.advertisedListeners.find((one) => one.listenerName === listenerName)?.host;
  return {
    isForPeers: listenerName === config.interBrokerListenerName,
    clientAuth: asks ? own.sslClientAuth : "none",
    expected:
      advertised === undefined || !verifiesHostName(own)
        ? undefined
        : { host: advertised === "" ? hostName : advertised, setting: "advertised.listeners" },
  };
}
