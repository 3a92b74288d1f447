import type { Host } from "../../host/host.ts";
import type { ClientAuth, TlsCredentials } from "../../host/tls.ts";
import { checkClientAuthorities, type ClientAuthKeys } from "../../host/tls/client-authorities.ts";
import type { PortUse } from "../../host/tls/self-check.ts";
import { OperationalError } from "../../lib/error.ts";
import type { Endpoint } from "../protocol/endpoint.ts";
import { loadCredentials, verifiesHostName } from "../security/tls/ssl-settings.ts";
import type { BrokerConfig } from "./broker-config.ts";
import { listenerConfig } from "./listener-keys.ts";

/** What a broker and `odradek doctor` both need to check a TLS listener. */

/** Throws ERR_TLS_STORE or ERR_TLS_SETTINGS. */
export async function loadListenerCredentials(
  host: Host,
  config: BrokerConfig,
  endpoint: Endpoint,
): Promise<TlsCredentials> {
  const credentials = await loadCredentials(host, listenerConfig(config, endpoint.listenerName));
  if (credentials.identity === undefined)
    throw new OperationalError(
      "ERR_TLS_SETTINGS",
      "it has no key: set ssl.keystore.location, or ssl.keystore.key and ssl.keystore.certificate.chain",
    );
  checkClientAuthorities(credentials, clientAuthOf(config, endpoint), clientAuthKeys(endpoint.listenerName));
  return credentials;
}

export function clientAuthKeys(listenerName: string): ClientAuthKeys {
  const prefix = `listener.name.${listenerName.toLowerCase()}`;
  return { trustStore: `${prefix}.ssl.truststore.location`, clientAuth: `${prefix}.ssl.client.auth` };
}

function clientAuthOf(config: BrokerConfig, { listenerName, securityProtocol }: Endpoint): ClientAuth {
  // Kafka 2.7 never asks SASL clients for a certificate. Since 2.8 (KIP-684), the listener's own setting does.
  const asks =
    securityProtocol === "SSL" ||
    config.listenerOverrides.some((one) => one.listenerName === listenerName && one.key === "ssl.client.auth");
  return asks ? listenerConfig(config, listenerName).sslClientAuth : "none";
}

export function listenerUse({ hostName }: Pick<Host, "hostName">, config: BrokerConfig, endpoint: Endpoint): PortUse {
  const { listenerName } = endpoint;
  const own = listenerConfig(config, listenerName);
  const advertised = config.advertisedListeners.find((one) => one.listenerName === listenerName)?.host;
  return {
    isForPeers: listenerName === config.interBrokerListenerName,
    clientAuth: clientAuthOf(config, endpoint),
    expected:
      advertised === undefined || !verifiesHostName(own)
        ? undefined
        : { host: advertised === "" ? hostName : advertised, setting: "advertised.listeners" },
  };
}
