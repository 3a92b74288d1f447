import { toError } from "../../lib/error.ts";
import type { Properties, Property } from "../../lib/java/properties.ts";
import type { Endpoint } from "../protocol/endpoint.ts";
import { usesTls } from "../protocol/security-protocol.ts";
import { parseMappingRules } from "../security/tls/principal-mapping.ts";
import {
  choosesJavaImplementation,
  isTypeOfAbsentStore,
  unsupportedSslValue,
} from "../security/tls/supported-values.ts";
import { brokerKeys } from "./broker-keys.ts";
import { isBrokerKey, parseListenerKey, type Notes } from "./listener-keys.ts";

const DEFAULT_PRINCIPAL_BUILDER = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder";

interface Endpoints {
  readonly listeners: readonly Endpoint[];
  readonly interBrokerListenerName: string;
}

/**
 * A TLS config that a listener uses and that can't be honoured stops the start. One that no listener uses only gets a
 * warning, so a plaintext broker starts whatever its file says about TLS.
 */
export function checkSslConfigs(properties: Properties, endpoints: Endpoints, notes: Notes): void {
  const { listeners, interBrokerListenerName } = endpoints;
  for (const property of properties.values()) {
    const prefixed = parseListenerKey(property.key);
    const key = prefixed?.key ?? property.key;
    if (!isBrokerKey(key) || !/^(ssl\.|security\.providers$|principal\.builder\.class$)/.test(key)) continue;
    const text = property.value.trim();
    if (text === (brokerKeys[key].default?.text ?? "") || text === DEFAULT_PRINCIPAL_BUILDER) continue;
    const concerned = listeners.filter(({ listenerName }) => (prefixed?.listenerName ?? listenerName) === listenerName);
    const isUsed = key.startsWith("ssl.")
      ? concerned.some(({ securityProtocol }) => usesTls(securityProtocol))
      : concerned.some(({ securityProtocol }) => securityProtocol !== "PLAINTEXT") ||
        (properties.get("authorizer.class.name")?.value.trim() ?? "") !== "";
    if (isUsed && property.key === "ssl.client.auth" && !concerned.some((one) => one.securityProtocol === "SSL"))
      notes.warn(
        property,
        "has no effect on SASL_SSL listeners, as in Kafka: set listener.name.<name>.ssl.client.auth",
      );
    else if (isUsed) {
      const problem = problemOf(key, text);
      if (problem === undefined) continue;
      const isRead = concerned.some((listener) =>
        listenerReads(listener, property, properties, interBrokerListenerName),
      );
      const needsJava = key === "principal.builder.class" || choosesJavaImplementation(key);
      if (isRead) notes.addProblem(property, problem);
      else
        notes.warn(
          property,
          `has no effect, because no connection uses it: ${problem}`,
          needsJava ? ["needs-java"] : [],
        );
    } else if (!key.startsWith("ssl."))
      notes.warn(property, "has no effect: Java classes can't be loaded", ["needs-java"]);
    else notes.warn(property, `has no effect: no listener ${prefixed === undefined ? "" : "of this name "}uses TLS`);
  }
}

/** Apache Kafka rejects a value only when a listener reads it. */
export function listenerReads(
  { listenerName, securityProtocol }: Endpoint,
  property: Property,
  properties: Properties,
  interBrokerListenerName: string,
): boolean {
  const key: string = parseListenerKey(property.key)?.key ?? property.key;
  if (!key.startsWith("ssl.")) return true;
  const inEffect = (name: string): Property | undefined =>
    properties.get(`listener.name.${listenerName.toLowerCase()}.${name}`) ?? properties.get(name);
  const isOverridden = property.key === key && (inEffect(key) ?? property).key !== key;
  if (!usesTls(securityProtocol) || isOverridden) return false;
  if (key === "ssl.principal.mapping.rules") return securityProtocol === "SSL";
  if (key === "ssl.endpoint.identification.algorithm") {
    // Only the side that connects checks a host name.
    const controlPlane = properties.get("control.plane.listener.name")?.value.trim().toUpperCase();
    return listenerName === interBrokerListenerName || listenerName === controlPlane;
  }
  return !isTypeOfAbsentStore(key, (name) => inEffect(name)?.value.trim());
}

function problemOf(key: string, text: string): string | undefined {
  if (key === "principal.builder.class")
    return "Java classes can't be loaded: remove it, and use ssl.principal.mapping.rules to derive user names";
  if (key !== "ssl.principal.mapping.rules") return unsupportedSslValue(key, text);
  try {
    parseMappingRules(text);
    return undefined;
  } catch (error) {
    return toError(error).message;
  }
}
