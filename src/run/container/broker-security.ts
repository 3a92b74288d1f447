import { basename } from "node:path";
import { splitList } from "../../kafka/config/listeners.ts";
import { usesSasl, usesTls } from "../../kafka/protocol/security-protocol.ts";
import { MODULE_CLASSES } from "../../kafka/security/sasl/login-modules.ts";
import { usesPassword } from "../../kafka/security/sasl/mechanism.ts";
import { JAAS_FILE_PROPERTY } from "../../lib/java/jaas-file.ts";
import { formatLoginModule } from "../../lib/java/jaas.ts";
import { systemProperty, type Environment } from "../../lib/java/java-options.ts";
import type { Given } from "./given.ts";
import { interBrokerListenerOf, listenersOf } from "./listeners.ts";
import { digestSection, takeLogin, takeUsers, type Login } from "./logins.ts";
import type { Settings } from "./settings.ts";
import type { Variables } from "./variables.ts";

export interface BrokerSecurity {
  /** Whether a JAAS file is mounted. */
  readonly hasJaasFile: boolean;
  /** A mounted JAAS file that no JVM option names. */
  readonly jaasPath: string | undefined;
  /** The text of a JAAS file to generate. */
  readonly jaasText: string | undefined;
  /** To store in ZooKeeper before the broker starts. */
  readonly scramUsers: readonly Login[];
}

const SECRETS = "/etc/kafka/secrets";
const BITNAMI_CONFIG = ["/bitnami/kafka/config", "/opt/bitnami/kafka/config"];

/** Applies the security variables that are not named after a key. */
export function secureBroker({ variables, broker, security }: Given, environment: Environment): BrokerSecurity {
  const listeners = listenersOf(broker);
  const hasPlaintext = listeners.some(({ securityProtocol }) => securityProtocol === "PLAINTEXT");
  if (variables.flag("ALLOW_PLAINTEXT_LISTENER") === false && hasPlaintext)
    variables.refuse("ALLOW_PLAINTEXT_LISTENER", "forbids the plaintext listener that the other settings ask for");
  readSecretsDirectory(variables, broker, "KAFKA_SSL", "ssl");
  readSecretsDirectory(variables, broker, "KAFKA_ZOOKEEPER_SSL", "zookeeper.ssl");
  if (listeners.some(({ securityProtocol }) => usesTls(securityProtocol))) readBitnamiTls(variables, broker);
  else setAsideAll(variables, /^KAFKA_(TLS_\w+|CERTIFICATE_PASSWORD)$/, "no listener uses TLS");

  const isNamed = systemProperty(environment, JAAS_FILE_PROPERTY) !== undefined;
  const jaasPath = isNamed ? undefined : bitnamiFile(variables, "kafka_jaas.conf");
  const hasFile = isNamed || jaasPath !== undefined;
  const jaasText = readZooKeeperSecurity(variables, broker, hasFile);
  variables.take("KAFKA_CLIENT_LISTENER_NAME");
  if (listeners.some(({ securityProtocol }) => usesSasl(securityProtocol)))
    return {
      hasJaasFile: hasFile,
      jaasPath,
      jaasText,
      scramUsers: readUsers(variables, broker, hasFile, security !== undefined),
    };
  setAsideAll(variables, /^KAFKA_(CLIENT|INTER_BROKER)_(USER|PASSWORD)S?$/, "no listener uses SASL, so nobody logs in");
  return { hasJaasFile: hasFile, jaasPath, jaasText, scramUsers: [] };
}

/** Other images ignore a stray variable such as KAFKA_SECURITY_PROTOCOL. It is harmless if it asks for nothing more. */
export function setAsideProtocols(variables: Variables, broker: Settings): void {
  const listeners = listenersOf(broker);
  const isMet = (entry: string): boolean => {
    const [, name, protocol] = /^(?:(.*):)?(.*)$/s.exec(entry.toUpperCase()) ?? [];
    const named = listeners.filter(({ listenerName }) => listenerName === (name ?? listenerName));
    return protocol === "PLAINTEXT" || named.some(({ securityProtocol }) => securityProtocol === protocol);
  };
  for (const { name, value } of variables.unused(/^KAFKA_.*SECURITY_PROTOCOL(_MAP)?$/)) {
    // These name another connection than a client's to a listener.
    const isOfListeners = !/INTER|ZOOKEEPER|CONTROLLER/.test(name);
    if (!splitList(value).every((entry) => (isOfListeners ? isMet(entry) : /^plaintext$/i.test(entry)))) continue;
    variables.take(name);
    variables.setAside([name], "unknown variable, which asks for no more security than the listeners have");
  }
}

function setAsideAll(variables: Variables, pattern: RegExp, reason: string): void {
  const names = variables.takeAll(pattern).map(({ name }) => name);
  variables.setAside(names, reason);
}

/** apache/kafka and cp-kafka name the files in one directory that hold the stores and their passwords. */
function readSecretsDirectory(variables: Variables, broker: Settings, prefix: string, keyPrefix: string): void {
  for (const { name, value } of variables.takeAll(new RegExp(`^${prefix}_(KEY|TRUST)STORE_FILENAME$`)))
    broker.set(
      `${keyPrefix}.${name.includes("_KEYSTORE_") ? "key" : "trust"}store.location`,
      `${SECRETS}/${value}`,
      name,
    );
  for (const what of keyPrefix === "ssl" ? ["keystore", "truststore", "key"] : ["keystore", "truststore"]) {
    const file = variables.take(`${prefix}_${what.toUpperCase()}_CREDENTIALS`);
    const password = file && variables.readText(file.name, `${SECRETS}/${file.value}`);
    if (password !== undefined) broker.set(`${keyPrefix}.${what}.password`, password, file?.name);
  }
}

function bitnamiFile({ machine }: Variables, name: string): string | undefined {
  return BITNAMI_CONFIG.map((directory) => `${directory}/${name}`).find((path) => machine.exists(path));
}

function trustStore(variables: Variables, variable: string, usualName: string): string | undefined {
  const path = variables.take(variable)?.value;
  if (path === undefined) return bitnamiFile(variables, `certs/${usualName}`);
  return variables.machine.exists(path) ? path : (bitnamiFile(variables, `certs/${basename(path)}`) ?? path);
}

/** Bitnami's image finds the stores by their names, and asks clients for certificates unless told otherwise. */
function readBitnamiTls(variables: Variables, broker: Settings): void {
  const isPem = variables.take("KAFKA_TLS_TYPE")?.value.toUpperCase() === "PEM";
  const extension = isPem ? "pem" : "jks";
  const keyStore = bitnamiFile(variables, `certs/kafka.keystore.${extension}`);
  const trusted = trustStore(variables, "KAFKA_TLS_TRUSTSTORE_FILE", `kafka.truststore.${extension}`);
  const password = variables.take("KAFKA_CERTIFICATE_PASSWORD");
  const withPassword = isPem ? ["key"] : ["key", "keystore", "truststore"];
  for (const what of withPassword)
    if (password) broker.setDefault(`ssl.${what}.password`, password.value, password.name);
  if (trusted !== undefined) broker.setDefault("ssl.truststore.location", trusted, trusted);
  if (trusted !== undefined && isPem) broker.setDefault("ssl.truststore.type", "PEM", "KAFKA_TLS_TYPE");
  if (keyStore !== undefined && !broker.has("ssl.keystore.location")) {
    const text = (path: string): string => variables.readText("KAFKA_TLS_TYPE", path) ?? "";
    if (isPem) {
      broker.setDefault("ssl.keystore.type", "PEM", "KAFKA_TLS_TYPE");
      broker.setDefault("ssl.keystore.certificate.chain", text(keyStore), keyStore);
      broker.setDefault("ssl.keystore.key", text(keyStore.replace(/pem$/, "key")), keyStore.replace(/pem$/, "key"));
    } else broker.set("ssl.keystore.location", keyStore, keyStore);
  }
  const clientAuth = variables.take("KAFKA_TLS_CLIENT_AUTH");
  if (clientAuth !== undefined || keyStore !== undefined)
    broker.setDefault("ssl.client.auth", clientAuth?.value ?? "required", clientAuth?.name);
  for (const { listenerName } of listenersOf(broker)) {
    const own = variables.take(`KAFKA_TLS_${listenerName}_CLIENT_AUTH`);
    broker.setFrom(`listener.name.${listenerName.toLowerCase()}.ssl.client.auth`, own);
  }
}

/** Returns the text of a JAAS file, if one is needed. */
function readZooKeeperSecurity(variables: Variables, broker: Settings, hasJaasFile: boolean): string | undefined {
  const origin = "KAFKA_ZOOKEEPER_PROTOCOL";
  const protocol = variables.take(origin)?.value.toUpperCase() ?? "PLAINTEXT";
  if (!/^(PLAINTEXT|SASL|SSL|SASL_SSL)$/.test(protocol))
    return variables.refuse(origin, `expected PLAINTEXT, SASL, SSL or SASL_SSL, not ${protocol}`);
  if (protocol.endsWith("SSL")) {
    const type = variables.take("KAFKA_ZOOKEEPER_TLS_TYPE");
    if (type !== undefined && type.value.toUpperCase() !== "JKS")
      variables.refuse(type.name, "only JKS is supported: for PEM files, use the KAFKA_ZOOKEEPER_SSL_* variables");
    const stores = {
      keystore: bitnamiFile(variables, "certs/zookeeper.keystore.jks"),
      truststore: trustStore(variables, "KAFKA_ZOOKEEPER_TLS_TRUSTSTORE_FILE", "zookeeper.truststore.jks"),
    };
    broker.set("zookeeper.ssl.client.enable", "true", origin);
    broker.setDefault("zookeeper.clientCnxnSocket", "org.apache.zookeeper.ClientCnxnSocketNetty", origin);
    for (const [store, path] of Object.entries(stores)) {
      if (path !== undefined) broker.setDefault(`zookeeper.ssl.${store}.location`, path, path);
      const password = variables.take(`KAFKA_ZOOKEEPER_TLS_${store.toUpperCase()}_PASSWORD`);
      broker.setFrom(`zookeeper.ssl.${store}.password`, password);
    }
    if (variables.flag("KAFKA_ZOOKEEPER_TLS_VERIFY_HOSTNAME") === false)
      broker.set("zookeeper.ssl.endpoint.identification.algorithm", "", "KAFKA_ZOOKEEPER_TLS_VERIFY_HOSTNAME");
  } else setAsideAll(variables, /^KAFKA_ZOOKEEPER_TLS_/, `${origin} is ${protocol}`);

  if (hasJaasFile) setAsideAll(variables, /^KAFKA_ZOOKEEPER_(USER|PASSWORD)$/, "the JAAS file applies instead");
  const login = hasJaasFile ? undefined : takeLogin(variables, "KAFKA_ZOOKEEPER_USER", "KAFKA_ZOOKEEPER_PASSWORD");
  if (protocol.startsWith("SASL") && !hasJaasFile && login === undefined)
    variables.refuse(origin, "SASL requires KAFKA_ZOOKEEPER_USER and KAFKA_ZOOKEEPER_PASSWORD");
  return login && digestSection("Client", login, []);
}

/**
 * Bitnami's lists of users. Its built-in account, whose password is public, is never created. With `hasLogins`,
 * ODRADEK_TLS_DIR defines the users of PLAIN.
 */
function readUsers(variables: Variables, broker: Settings, hasJaasFile: boolean, hasLogins: boolean): Login[] {
  const clients = takeUsers(variables, "KAFKA_CLIENT_USERS", "KAFKA_CLIENT_PASSWORDS");
  const peer = takeLogin(variables, "KAFKA_INTER_BROKER_USER", "KAFKA_INTER_BROKER_PASSWORD") ?? clients[0];
  if (peer === undefined) return [];
  const origin = "KAFKA_CLIENT_USERS";
  broker.setDefault("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", origin);
  const peerListener = interBrokerListenerOf(broker);
  let hasScram = false;
  for (const { listenerName, securityProtocol } of listenersOf(broker)) {
    if (!usesSasl(securityProtocol)) continue;
    const prefix = `listener.name.${listenerName.toLowerCase()}`;
    const enabled = splitList(
      broker.get(`${prefix}.sasl.enabled.mechanisms`) ?? broker.get("sasl.enabled.mechanisms") ?? "",
    );
    const isPeers = listenerName === peerListener;
    if (isPeers) broker.setDefault("sasl.mechanism.inter.broker.protocol", enabled[0] ?? "PLAIN", origin);
    for (const mechanism of enabled.filter(usesPassword)) {
      hasScram ||= mechanism !== "PLAIN";
      const options = new Map(isPeers ? Object.entries({ username: peer.name, password: peer.password }) : []);
      if (mechanism === "PLAIN")
        for (const { name, password } of isPeers ? [...clients, peer] : clients) options.set(`user_${name}`, password);
      const module = formatLoginModule({ className: MODULE_CLASSES[mechanism], options });
      if (!hasJaasFile && !hasLogins)
        broker.setDefault(`${prefix}.${mechanism.toLowerCase()}.sasl.jaas.config`, module, origin);
    }
  }
  if (hasJaasFile)
    variables.notices.push(`The JAAS file defines the users of PLAIN, and ${origin} only those of SCRAM`);
  const peerUsesScram = broker.get("sasl.mechanism.inter.broker.protocol")?.startsWith("SCRAM") === true;
  return hasScram ? [...clients, ...(peerUsesScram && !clients.includes(peer) ? [peer] : [])] : [];
}
