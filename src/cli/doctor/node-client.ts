import { hostname } from "node:os";
import type { BrokerConfig } from "../../kafka/config/broker-config.ts";
import { sslKeys } from "../../kafka/config/keys/ssl.ts";
import { listenerConfig } from "../../kafka/config/listener-keys.ts";
import type { Endpoint } from "../../kafka/config/listeners.ts";
import { usesSasl } from "../../kafka/protocol/security-protocol.ts";
import { loginKeys } from "../../kafka/security/sasl/login-keys.ts";
import { loginModuleOf, serverSection } from "../../kafka/security/sasl/login-modules.ts";
import { isMechanism } from "../../kafka/security/sasl/mechanism.ts";
import { camelCase, Secret } from "../../lib/config/key.ts";
import type { JaasFile } from "../../lib/jaas-file.ts";
import { formatLoginModule } from "../../lib/jaas.ts";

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
export function ownClientProperties(
  config: BrokerConfig,
  jaasFile?: JaasFile,
): ReadonlyMap<string, string> | undefined {
  const { interBrokerSecurityProtocol: protocol, interBrokerListenerName: listenerName } = config;
  if (protocol === "PLAINTEXT") return undefined;
  const mechanism = listenerConfig(config, listenerName).saslMechanismInterBrokerProtocol;
  const own: Readonly<Record<string, unknown>> = { ...listenerConfig(config, listenerName, mechanism) };
  const properties = new Map<string, string>([["security.protocol", protocol]]);
  for (const key of [
    ...Object.keys(sslKeys),
    ...(usesSasl(protocol) ? ["sasl.jaas.config", ...Object.keys(loginKeys)] : []),
  ]) {
    const value = own[camelCase(key)] as Secret | string | number | readonly string[] | undefined;
    if (value !== undefined) properties.set(key, value instanceof Secret ? value.reveal() : value.toString());
  }
  if (usesSasl(protocol)) properties.set("sasl.mechanism", mechanism);
  const section = properties.has("sasl.jaas.config") ? undefined : serverSection(jaasFile, listenerName);
  const module = section !== undefined && isMechanism(mechanism) ? loginModuleOf(section, mechanism) : undefined;
  if (module !== undefined) properties.set("sasl.jaas.config", formatLoginModule(module));
  return properties;
}
