import { toError } from "../../lib/error.ts";
import type { Properties, Property } from "../../lib/properties.ts";
import type { Endpoint } from "../protocol/endpoint.ts";
import { usesTls } from "../protocol/security-protocol.ts";
import { parseMappingRules } from "../security/tls/principal-mapping.ts";
import { unsupportedSslValue } from "../security/tls/supported-values.ts";
import { brokerKeys } from "./broker-keys.ts";
import { isBrokerKey, parseListenerKey, type Notes } from "./listener-keys.ts";

const DEFAULT_PRINCIPAL_BUILDER = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder";

/**
 * A TLS config that a listener uses and that can't be honoured stops the start. One that no listener uses only gets a
 * warning, so a plaintext broker starts whatever its file says about TLS.
 */
export function checkSslConfigs(properties: Properties, listeners: readonly Endpoint[], notes: Notes): void {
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
    else if (isUsed) check(key, property, notes);
    else if (!key.startsWith("ssl.")) notes.warn(property, "has no effect: Java classes can't be loaded");
    else notes.warn(property, `has no effect: no listener ${prefixed === undefined ? "" : "of this name "}uses TLS`);
  }
}

function check(key: string, property: Property, notes: Notes): void {
  const problem = problemOf(key, property.value.trim());
  if (problem !== undefined) notes.addProblem(property, problem);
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
