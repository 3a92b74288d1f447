import { hasTag, type ConfigNote, type ConfigReading, type NoteTag } from "../../lib/config/read.ts";
import { OperationalError } from "../../lib/error.ts";
import { parseKafkaRules } from "../../lib/java/kerberos-rules.ts";
import type { Properties, Property } from "../../lib/java/properties.ts";
import { hidden } from "../../lib/text/secrets.ts";
import type { Endpoint } from "../protocol/endpoint.ts";
import { usesSasl } from "../protocol/security-protocol.ts";
import { PRINCIPAL_RULES_KEY } from "../security/sasl/gssapi.ts";
import { mechanismProblem } from "../security/sasl/login-modules.ts";
import { isMechanism, mechanisms } from "../security/sasl/mechanism.ts";
import type { brokerKeys } from "./broker-keys.ts";
import { saslKeys } from "./keys/sasl.ts";
import { isBrokerKey, listenerConfig, parseListenerKey, type ListenerOverride } from "./listener-keys.ts";
import { clientKeyAdvice, isKnownMechanism, unknownKeyProblem, whyIgnored, type SaslUse } from "./stray-sasl-keys.ts";

type Reading = ConfigReading<typeof brokerKeys>;

interface Listeners {
  readonly listeners: readonly Endpoint[];
  readonly interBrokerListenerName: string;
}

function isSaslKey(name: string): boolean {
  return /^(?:listener\.name\..*\.)?(?:sasl\.|delegation\.token\.|connections\.max\.reauth\.ms$)/.test(name);
}

function saslListeners(listeners: readonly Endpoint[]): string[] {
  return listeners.filter(({ securityProtocol }) => usesSasl(securityProtocol)).map(({ listenerName }) => listenerName);
}

/** With a SASL listener, a SASL config that can't be honoured is a problem. Without one, it only gets a warning. */
export function checkSasl(
  reading: Reading,
  properties: Properties,
  { listeners, interBrokerListenerName }: Listeners,
  listenerOverrides: readonly ListenerOverride[],
): void {
  const names = saslListeners(listeners);
  const useOf = (concerned: readonly string[]): SaslUse => ({
    mechanisms: concerned.flatMap(
      (name) => listenerConfig({ ...reading.values, listenerOverrides }, name).saslEnabledMechanisms,
    ),
    isInterBroker: concerned.includes(interBrokerListenerName),
  });
  for (const property of properties.values())
    if (isSaslKey(property.key)) checkProperty(reading, property, names, useOf);
  for (const name of names) {
    const config = listenerConfig({ ...reading.values, listenerOverrides }, name);
    const refuse = (key: keyof typeof saslKeys, problem: string): void => {
      const own = properties.get(`listener.name.${name.toLowerCase()}.${key}`);
      if (own === undefined) reading.expect(false, [key], problem);
      else reading.addProblem(own, problem);
    };
    const enabled = config.saslEnabledMechanisms;
    const problem = (enabled.length === 0 ? [""] : enabled).map(mechanismProblem).find((found) => found !== undefined);
    if (problem !== undefined) refuse("sasl.enabled.mechanisms", `listener ${name}: ${problem}`);
    else if (name === interBrokerListenerName && !enabled.includes(config.saslMechanismInterBrokerProtocol))
      refuse(
        "sasl.mechanism.inter.broker.protocol",
        `expected a mechanism of the inter-broker listener ${name}: ${enabled.join(" or ")}`,
      );
    try {
      if (enabled.includes("GSSAPI")) parseKafkaRules(config.saslKerberosPrincipalToLocalRules);
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      refuse(PRINCIPAL_RULES_KEY, error.message);
    }
  }
}

function withdraw(notes: ConfigNote[], key: string, tag?: NoteTag): boolean {
  const found = notes.findIndex(
    (note) => note.keys.length === 1 && note.keys[0] === key && (tag === undefined || hasTag(note, tag)),
  );
  if (found !== -1) notes.splice(found, 1);
  return found !== -1;
}

function checkProperty(
  reading: Reading,
  property: Property,
  names: readonly string[],
  useOf: (listenerNames: readonly string[]) => SaslUse,
): void {
  const { key } = property;
  const listener = parseListenerKey(key);
  const name = listener?.key ?? key;
  if (!isBrokerKey(name)) {
    if (names.length === 0) return;
    // Its value may be a secret.
    const quoted = { ...property, written: hidden };
    const [problem, advice] = [unknownKeyProblem(key, useOf(names)), clientKeyAdvice(key)];
    if (problem !== undefined) reading.addProblem(quoted, `${problem}; correct it or remove it`);
    else if (advice !== undefined) {
      withdraw(reading.warnings, key, "unknown-key");
      reading.warn(quoted, `has no effect: ${advice}`);
    }
    return;
  }
  const concerned = names.filter((one) => (listener?.listenerName ?? one) === one);
  const reason =
    concerned.length === 0
      ? `no listener ${listener ? `named ${listener.listenerName} ` : ""}uses SASL`
      : whyIgnored(name, listener?.mechanism, useOf(concerned));
  if (reason !== undefined) {
    const wasRefused = withdraw(reading.problems, key);
    // Valid configs for a supported mechanism may be kept for the day when it is enabled.
    const mechanism = listener?.mechanism?.toUpperCase() ?? "";
    // Kerberos is enabled by default, so it is easily forgotten in a listener's own list.
    if (!wasRefused && concerned.length > 0 && isMechanism(mechanism) && mechanism !== "GSSAPI") return;
    withdraw(reading.warnings, key, "no-effect");
    const spec = Object.hasOwn(saslKeys, name) ? saslKeys[name as keyof typeof saslKeys] : undefined;
    if (listener !== undefined || property.value.trim() !== spec?.default?.text)
      reading.warn(property, `has no effect: ${reason}`);
  } else if (listener?.mechanism !== undefined && !isKnownMechanism(listener.mechanism)) {
    reading.warn(
      property,
      `has no effect: expected one of ${mechanisms.join(", ").toLowerCase()} after the listener's name`,
    );
  } else if (name === "sasl.jaas.config" && listener?.mechanism === undefined) {
    reading.warn(property, "is ignored, as in Kafka: use listener.name.<listener>.<mechanism>.sasl.jaas.config");
  }
}
