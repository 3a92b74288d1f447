import { hostname } from "node:os";
import type { Host } from "../../../host/host.ts";
import { ALLOW_WEAK } from "../../../host/tls/keys.ts";
import type { BrokerConfig } from "../../../kafka/config/broker-config.ts";
import { sslKeys } from "../../../kafka/config/keys/ssl.ts";
import { listenerConfig } from "../../../kafka/config/listener-keys.ts";
import type { Endpoint } from "../../../kafka/protocol/endpoint.ts";
import { usesSasl } from "../../../kafka/protocol/security-protocol.ts";
import { loginKeys } from "../../../kafka/security/sasl/login-keys.ts";
import { loginModuleOf, serverSection } from "../../../kafka/security/sasl/login-modules.ts";
import { isMechanism } from "../../../kafka/security/sasl/mechanism.ts";
import { camelCase, Secret } from "../../../lib/config/key.ts";
import type { JaasFile } from "../../../lib/java/jaas-file.ts";
import { formatLoginModule } from "../../../lib/java/jaas.ts";
import { memberState, type MemberState } from "../../../zookeeper/client/four-letter-word.ts";
import { zookeeperTlsKeys } from "../../../zookeeper/client/tls-keys.ts";
import type { MemberConfig } from "../../../zookeeper/config/member-config.ts";
import { ownEnsembleSecurity } from "./credentials.ts";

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
  // A broker only warns about a login class that it would not use, whereas a client refuses it.
  const usedLoginKeys = Object.entries(loginKeys).flatMap(([key, { effect }]) => (effect === "refused" ? [] : [key]));
  const keys = [
    ...Object.keys(sslKeys),
    ...weakKeysOf(config),
    ...(usesSasl(protocol) ? ["sasl.jaas.config", ...usedLoginKeys] : []),
  ];
  const properties = propertiesOf(listenerConfig(config, listenerName, mechanism), keys);
  properties.set("security.protocol", protocol);
  if (usesSasl(protocol)) properties.set("sasl.mechanism", mechanism);
  const section = properties.has("sasl.jaas.config") ? undefined : serverSection(jaasFile, listenerName);
  const module = section !== undefined && isMechanism(mechanism) ? loginModuleOf(section, mechanism) : undefined;
  if (module !== undefined) properties.set("sasl.jaas.config", formatLoginModule(module));
  return properties;
}

/** The client properties that name a listener's key and certificate. Undefined if there is no such listener. */
export function listenerStores(config: BrokerConfig, name: string): ReadonlyMap<string, string> | undefined {
  if (!config.listeners.some(({ listenerName }) => listenerName === name)) return undefined;
  return propertiesOf(listenerConfig(config, name), [...Object.keys(sslKeys), ...weakKeysOf(config)]);
}

/** Empty if the broker connects without TLS. */
export function brokerZooKeeperProperties(config: BrokerConfig): ReadonlyMap<string, string> {
  return propertiesOf(
    config,
    config.zookeeperSslClientEnable ? [...Object.keys(zookeeperTlsKeys), ...weakKeysOf(config)] : [],
  );
}

/** Where a command on a member's machine reaches it: the plain port if there is one. */
export function memberClientAddress(config: MemberConfig): MemberConfig["clientAddress"] {
  return config.clientAddress ?? config.secureClientAddress;
}

/** Asks the member at `memberClientAddress`. Rejects only if the stores that it names can't be used. */
export async function ownMemberState(
  host: Host,
  config: MemberConfig,
  at: { host: string; port: number },
  timeoutMs: number,
): Promise<MemberState> {
  const nodeProperties = memberClientProperties(config);
  const security = nodeProperties.size === 0 ? undefined : await ownEnsembleSecurity(host, nodeProperties);
  return memberState(host, at, timeoutMs, security);
}

/** For `memberClientAddress`. The member's own certificate serves as the client's. */
export function memberClientProperties(config: MemberConfig): ReadonlyMap<string, string> {
  if (config.clientAddress !== undefined || config.secureClientAddress === undefined) return new Map();
  const values = {
    zookeeperSslClientEnable: true,
    zookeeperSslKeystoreLocation: config.sslKeyStoreLocation,
    zookeeperSslKeystorePassword: config.sslKeyStorePassword,
    zookeeperSslTruststoreLocation: config.sslTrustStoreLocation,
    zookeeperSslTruststorePassword: config.sslTrustStorePassword,
    zookeeperSslProtocol: config.sslProtocol,
    zookeeperSslEnabledProtocols: config.sslEnabledProtocols,
    // The address is this machine's own, and a certificate rarely names localhost.
    zookeeperSslEndpointIdentificationAlgorithm: "",
  };
  return new Map([...propertiesOf(values, Object.keys(zookeeperTlsKeys)), ...propertiesOf(config, weakKeysOf(config))]);
}

function weakKeysOf(config: BrokerConfig | MemberConfig): string[] {
  return config.odradekSslAllowWeakCertificates ? [ALLOW_WEAK] : [];
}

function propertiesOf(config: object, keys: readonly string[]): Map<string, string> {
  const values = config as Readonly<Record<string, Secret | string | number | boolean | readonly string[] | undefined>>;
  return new Map(
    keys.flatMap((key) => {
      const value = values[camelCase(key)];
      return value === undefined ? [] : [[key, value instanceof Secret ? value.reveal() : value.toString()] as const];
    }),
  );
}
