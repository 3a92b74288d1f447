import { isDeepStrictEqual } from "node:util";
import { Secret } from "../../lib/config/key.ts";
import { formatEndpoint } from "../protocol/endpoint.ts";
import { usesSasl } from "../protocol/security-protocol.ts";
import type { BrokerConfig } from "./broker-config.ts";

const RESTART = "change it in the broker's properties file, and restart the broker";

/**
 * Returns why a running broker can't go from one config's listeners to the other's, or undefined if it can.
 * Source: DynamicListenerConfig in DynamicBrokerConfig.scala, which accepts a new address and then ignores it.
 */
export function listenerChangeProblem(now: BrokerConfig, next: BrokerConfig): string | undefined {
  for (const before of now.listeners) {
    const { listenerName, securityProtocol } = before;
    const after = next.listeners.find((endpoint) => endpoint.listenerName === listenerName);
    const isInterBroker = listenerName === now.interBrokerListenerName;
    if (isInterBroker && !isDeepStrictEqual(before, after))
      return `the inter-broker listener ${formatEndpoint(before)} can't be changed while the broker is running: ${RESTART}`;
    if (after === undefined) continue;
    const what = `can't be changed while listener ${listenerName} is open: add a listener with another name, or ${RESTART}`;
    if (after.securityProtocol !== securityProtocol) return `the security protocol ${securityProtocol} ${what}`;
    if (!usesSasl(securityProtocol)) continue;
    const [own, ownNext] = [saslOverrides(now, listenerName), saslOverrides(next, listenerName)];
    const changed = [...own.keys(), ...ownNext.keys()].find(
      (name) => !isDeepStrictEqual(own.get(name), ownNext.get(name)),
    );
    if (changed !== undefined) return `${changed} ${what}`;
    const mechanism = "sasl.mechanism.inter.broker.protocol";
    if (isInterBroker && now.saslMechanismInterBrokerProtocol !== next.saslMechanismInterBrokerProtocol)
      return `${mechanism} can't be changed while the broker is running: ${RESTART}`;
  }
  return undefined;
}

/** The values that a listener's SASL depends on, in a form that `isDeepStrictEqual` can compare. */
export function saslInputs(config: BrokerConfig, listenerName: string): unknown {
  const common = Object.entries(config).filter(([field]) => field.startsWith("sasl"));
  return [common.map(([, value]) => comparable(value)), saslOverrides(config, listenerName)];
}

/** The SASL configs that have the listener's prefix, by full name. */
function saslOverrides({ listenerOverrides }: BrokerConfig, name: string): ReadonlyMap<string, unknown> {
  return new Map(
    listenerOverrides
      .filter(({ listenerName, key }) => listenerName === name && /^sasl\.|\.reauth\./.test(key))
      .map(({ mechanism, key, value }) => [
        `listener.name.${name.toLowerCase()}.${mechanism === undefined ? "" : `${mechanism}.`}${key}`,
        comparable(value),
      ]),
  );
}

function comparable(value: unknown): unknown {
  return value instanceof Secret ? value.reveal() : value;
}
