import { missingClientAuthorities } from "../../../host/tls/client-authorities.ts";
import { isBrokerKey, parseListenerKey } from "../../../kafka/config/listener-keys.ts";
import { clientAuthKeys } from "../../../kafka/config/listener-tls-use.ts";
import { splitList } from "../../../kafka/config/listeners.ts";
import { listenerReads } from "../../../kafka/config/ssl-config.ts";
import { KEY_SET_URL, missingTokenCheck, tokenCheck } from "../../../kafka/security/sasl/token-checks.ts";
import type { Endpoint } from "../../../kafka/protocol/endpoint.ts";
import { usesSasl, usesTls } from "../../../kafka/protocol/security-protocol.ts";
import { handlerClasses, NO_JAVA } from "../../../kafka/security/sasl/login-keys.ts";
import { checkJaas } from "../../../kafka/security/sasl/login-modules.ts";
import { unsupportedSslValue } from "../../../kafka/security/tls/supported-values.ts";
import { OperationalError } from "../../../lib/error.ts";
import { JAAS_FILE_PROPERTY } from "../../../lib/java/jaas-file.ts";
import { TRUST_STORE_PROPERTY } from "../../../lib/java/java-options.ts";
import { parseLoginModule } from "../../../lib/java/jaas.ts";
import type { Properties, Property } from "../../../lib/java/properties.ts";
import { isOlderLine, lineOf, SHARED_PROTOCOL } from "../kraft/versions.ts";
import { listenersOf } from "../node-files/settings.ts";
import { error, warning, type EngineProblem } from "./problem.ts";

/** The security settings that one engine would refuse, or would serve with less protection than the other. */

export interface Context {
  /** All settings of the service. */
  readonly all: Properties;
  /** Its KAFKA_OPTS. */
  readonly jvmOptions: string;
  /** Of Apache's release. */
  readonly version?: string;
}

const NETTY_CLIENT = "org.apache.zookeeper.ClientCnxnSocketNetty";
const NETTY_SERVER = "org.apache.zookeeper.server.NettyServerCnxnFactory";
const LATER_HANDLERS = [...handlerClasses.signedValidator, ...handlerClasses.providerLogin];

/** A key without its listener's prefix, with the listeners that it applies to and the settings beside it. */
function scopeOf({ key: written }: Property, all: Properties) {
  const prefixed = parseListenerKey(written);
  const key: string = prefixed?.key ?? written;
  const listeners = listenersOf(all).filter(({ listenerName: name }) => (prefixed?.listenerName ?? name) === name);
  return {
    key,
    listeners,
    isPrefixed: prefixed !== undefined,
    hasTls: listeners.some(({ securityProtocol }) => usesTls(securityProtocol)),
    hasSasl: listeners.some(({ securityProtocol }) => usesSasl(securityProtocol)),
    beside: (other: string): string | undefined =>
      (all.get(written.slice(0, -key.length) + other) ?? all.get(other))?.value.trim(),
  };
}

/** Source: DefaultSslEngineFactory.java, JaasContext.java and ChannelBuilders.java of Kafka 2.7.1. */
export function apacheBrokerSecurity(property: Property, context: Context): EngineProblem | undefined {
  const { all, jvmOptions, version = SHARED_PROTOCOL } = context;
  const { key, listeners, isPrefixed, hasTls, hasSasl, beside } = scopeOf(property, all);
  const value = property.value.trim();
  const hasHandler = (name: string): boolean => [...all.keys()].some((other) => other.endsWith(name));
  if (key === "zookeeper.ssl.client.enable" && value.toLowerCase() === "true")
    return beside("zookeeper.clientCnxnSocket") === NETTY_CLIENT || jvmOptions.includes(NETTY_CLIENT)
      ? undefined
      : error(`Apache needs zookeeper.clientCnxnSocket: ${NETTY_CLIENT} for this: add that line`);
  if (/^zookeeper\.ssl\.\w+store\.location$/.test(key)) return zookeeperStore(property, all);
  if (isOlderLine(version, "2.8") && hasTls && key === "ssl.client.auth" && isPrefixed && value !== "none" && hasSasl)
    return error("Apache Kafka 2.7 asks for no certificate on a SASL_SSL listener: remove the line, or use SSL");
  if (hasTls && /^ssl\.(?:keystore\.(?:location|key)|truststore\.(?:location|certificates))$/.test(key))
    return kafkaStore(key, value, beside, version);
  if (!hasSasl) return undefined;
  if (LATER_HANDLERS.includes(value) && isOlderLine(version, value.includes(".secured.") ? "3.1" : "3.4"))
    return error(`Apache Kafka ${lineOf(version)} lacks this class and would not start`);
  if (key === "sasl.oauthbearer.jwks.endpoint.url" && !hasHandler("sasl.server.callback.handler.class"))
    return error(
      "Apache Kafka 2.7 ignores this and would accept unsigned tokens, so that anyone could be any user: " +
        "remove OAUTHBEARER, or name a validator of your own in sasl.server.callback.handler.class",
    );
  if (key === "sasl.oauthbearer.token.endpoint.url" && !hasHandler("sasl.login.callback.handler.class"))
    return error("Apache Kafka 2.7 ignores this and would log in with an unsigned token: use another mechanism");
  if (isOlderLine(version, "2.8") && key === "sasl.server.max.receive.size")
    return warning("Apache Kafka 2.7 ignores this setting");
  if (key !== "sasl.enabled.mechanisms" || jvmOptions.includes("-Djava.security.auth.login.config=")) return undefined;
  const missing = listeners
    .filter(({ securityProtocol }) => usesSasl(securityProtocol))
    .map(({ listenerName }) => `listener.name.${listenerName.toLowerCase()}.`)
    .filter((prefix) => isPrefixed || !all.has(prefix + key))
    .flatMap((prefix) => splitList(value).map((name) => `${prefix}${name.toLowerCase()}.sasl.jaas.config`))
    .find((jaas) => !all.has(jaas));
  return missing === undefined ? undefined : error(`Apache needs a login module for each mechanism: add ${missing}`);
}

function kafkaStore(key: string, value: string, beside: (key: string) => string | undefined, version: string) {
  const store = key.replace(/\.\w+$/, "");
  const isFile = key.endsWith(".location");
  if (beside(`${store}.type`) !== "PEM")
    return !isFile || /\.(?:pem|crt|key)$/i.test(value) || beside(`${store}.type`)?.toUpperCase() === "PEM"
      ? error(`Apache does not recognize PEM by its content: set ${store}.type to PEM`)
      : store === "ssl.keystore" && beside(`${store}.password`) === undefined
        ? error(`Apache needs ${store}.password, or ${store}.type if this is a PEM file`)
        : undefined;
  if (beside(`${store}.password`) !== undefined) return error(`Apache refuses ${store}.password with PEM: remove it`);
  return store === "ssl.keystore" && isFile && beside("ssl.key.password") === undefined && isOlderLine(version, "3.3")
    ? error(
        `Apache Kafka ${lineOf(version)} reads only an encrypted key from a PEM file: encrypt it, and set ssl.key.password`,
      )
    : undefined;
}

/** Source: KeyStoreFileType.java of ZooKeeper 3.5.9. */
function zookeeperStore({ key, value }: Property, all: Properties): EngineProblem | undefined {
  const type = key.replace(/location$/, "type");
  return all.has(type) || /\.(?:jks|pem|p12)$/.test(value.trim())
    ? undefined
    : error(`Apache recognizes only the endings .jks, .pem and .p12: set ${type} to JKS, PEM or PKCS12`);
}

export function apacheMemberSecurity(property: Property, { all, jvmOptions }: Context): EngineProblem | undefined {
  const { key, value } = property;
  if (/^ssl\.(?:quorum\.)?\w+Store\.location$/.test(key)) return zookeeperStore(property, all);
  const servesTls =
    (key === "secureClientPort" && Number(value) > 0) || (key === "client.portUnification" && /true/i.test(value));
  return servesTls && all.get("serverCnxnFactory")?.value.trim() !== NETTY_SERVER && !jvmOptions.includes(NETTY_SERVER)
    ? error(`Apache needs serverCnxnFactory: ${NETTY_SERVER} for this: add that line`)
    : undefined;
}

/** What reading the cluster file does not find: the content of JAAS settings, and dynamic configs. */
export function odradekSecurity(property: Property, context: Context): EngineProblem | undefined {
  const { all } = context;
  if (property.key === "listeners") return missingKerberosEntry(context);
  const { key, listeners, hasTls, hasSasl } = scopeOf(property, all);
  const value = property.value.trim();
  // A password that is stored in ZooKeeper has no value here, and that of a config provider is on the server.
  if (value === "" || /\$\{[^}]*:/.test(value) || !isBrokerKey(key)) return undefined;
  for (const listener of listeners) {
    const unchecked = uncheckedClients(key, listener, context);
    if (unchecked !== undefined) return error(`Odradek refuses this: ${unchecked}`);
  }
  const interBroker = all.get("inter.broker.listener.name") ?? all.get("security.inter.broker.protocol");
  const interBrokerName = interBroker?.value.trim().toUpperCase() ?? "PLAINTEXT";
  const isRead = listeners.some((listener) => listenerReads(listener, property, all, interBrokerName));
  const reason =
    key === "sasl.jaas.config" && hasSasl
      ? jaasProblem(value)
      : key === "principal.builder.class" && (hasTls || hasSasl) && !value.endsWith(".DefaultKafkaPrincipalBuilder")
        ? NO_JAVA
        : hasTls && isRead
          ? unsupportedSslValue(key, value)
          : undefined;
  return reason === undefined ? undefined : error(`Odradek refuses this: ${reason}`);
}

/** Set if `key` lets the listener's clients identify themselves, but the broker has nothing to check that against. */
function uncheckedClients(
  key: string,
  { listenerName, securityProtocol }: Endpoint,
  { all, jvmOptions }: Context,
): string | undefined {
  const prefix = `listener.name.${listenerName.toLowerCase()}.`;
  const first = (...keys: string[]): string | undefined =>
    keys.flatMap((one) => all.get(one) ?? [])[0]?.value.trim() || undefined;
  const own = (name: string): string | undefined => first(prefix + name, name);
  if (key === "sasl.enabled.mechanisms" && usesSasl(securityProtocol)) {
    const ofMechanism = (name: string): string | undefined =>
      first(`${prefix}oauthbearer.${name}`, prefix + name, name);
    const check = tokenCheck({
      saslOauthbearerJwksEndpointUrl: ofMechanism(KEY_SET_URL),
      saslServerCallbackHandlerClass: ofMechanism("sasl.server.callback.handler.class"),
    });
    const isEnabled = splitList(own(key) ?? "").includes("OAUTHBEARER");
    return isEnabled && check === "missing" ? missingTokenCheck(listenerName) : undefined;
  }
  if (key !== "ssl.client.auth" || !usesTls(securityProtocol)) return undefined;
  const clientAuth = (securityProtocol === "SSL" ? own(key) : first(prefix + key)) ?? "none";
  const hasStore = (own("ssl.truststore.location") ?? own("ssl.truststore.certificates")) !== undefined;
  if (clientAuth === "none" || hasStore || jvmOptions.includes(`-D${TRUST_STORE_PROPERTY}=`)) return undefined;
  return `listener ${listenerName}: ${missingClientAuthorities(clientAuthKeys(listenerName))}`;
}

/** GSSAPI is the default, so this is usually a forgotten sasl.enabled.mechanisms. */
function missingKerberosEntry({ all, jvmOptions }: Context): EngineProblem | undefined {
  const key = "sasl.enabled.mechanisms";
  const hasFile = jvmOptions.includes(`-D${JAAS_FILE_PROPERTY}=`);
  for (const { listenerName, securityProtocol } of listenersOf(all)) {
    const prefix = `listener.name.${listenerName.toLowerCase()}.`;
    const enabled = splitList((all.get(prefix + key) ?? all.get(key))?.value ?? "GSSAPI");
    const jaas = `${prefix}gssapi.sasl.jaas.config`;
    if (usesSasl(securityProtocol) && enabled.includes("GSSAPI") && !hasFile && !all.has(jaas))
      return error(`Kerberos (GSSAPI) needs ${jaas} or a JAAS file: add one, or set ${key} to other mechanisms`);
  }
  return undefined;
}

function jaasProblem(text: string): string | undefined {
  try {
    checkJaas({ origin: "JAAS", modules: [parseLoginModule(text, "JAAS")] });
    return undefined;
  } catch (thrown) {
    if (thrown instanceof OperationalError) return thrown.message;
    throw thrown;
  }
}
