import { hostname } from "node:os";
import type { BrokerConfig } from "../../kafka/config/broker-config.ts";
import { sslKeys } from "../../kafka/config/keys/ssl.ts";
import { listenerConfig } from "../../kafka/config/listener-keys.ts";
import type { Endpoint } from "../../kafka/config/listeners.ts";
import { usesSasl } from "../../kafka/protocol/security-protocol.ts";
import { camelCase, Secret } from "../../lib/config/key.ts";

/**
 * The listener by which commands on a node reach its broker. A secured inter-broker listener comes first: the node's
 * files hold credentials for it, and its advertised host is the one in the certificate.
 */
export function ownListener(config: BrokerConfig): Endpoint | undefined {
  const { listeners, advertisedListeners, controlPlaneListenerName, interBrokerListenerName } = config;
  if (config.interBrokerSecurityProtocol === "PLAINTEXT")
    return listeners.find(
      ({ listenerName, port, securityProtocol }) =>
        securityProtocol === "PLAINTEXT" && listenerName !== controlPlaneListenerName && port !== 0,
    );
  const own = advertisedListeners.find(
    ({ listenerName, port }) => listenerName === interBrokerListenerName && port !== 0,
  );
  return own?.host === "" ? { ...own, host: hostname() } : own;
}

/** The client properties with which the broker itself connects to `ownListener`; undefined for plaintext. */
export function ownClientProperties(config: BrokerConfig): ReadonlyMap<string, string> | undefined {
  const { interBrokerSecurityProtocol: protocol, interBrokerListenerName: listenerName } = config;
  if (protocol === "PLAINTEXT") return undefined;
  const mechanism = listenerConfig(config, listenerName).saslMechanismInterBrokerProtocol;
  const own: Readonly<Record<string, unknown>> = { ...listenerConfig(config, listenerName, mechanism) };
  const properties = new Map<string, string>([["security.protocol", protocol]]);
  for (const key of [...Object.keys(sslKeys), ...(usesSasl(protocol) ? ["sasl.jaas.config"] : [])]) {
    const value = own[camelCase(key)] as Secret | string | readonly string[] | undefined;
    if (value !== undefined) properties.set(key, value instanceof Secret ? value.reveal() : value.toString());
  }
  if (usesSasl(protocol)) properties.set("sasl.mechanism", mechanism);
  return properties;
}
