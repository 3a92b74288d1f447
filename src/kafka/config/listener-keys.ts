import { camelCase } from "../../lib/config/key.ts";
import { noEffectTags, type NoteTag } from "../../lib/config/read.ts";
import type { Properties, Property } from "../../lib/java/properties.ts";
import { brokerKeys, type BrokerKey } from "./broker-keys.ts";

/** A per-listener config: `listener.name.<name>.<key>` or, for SASL, `listener.name.<name>.<mechanism>.<key>`. */
export interface ListenerKey {
  /** Upper case, as in `listeners`. */
  readonly listenerName: string;
  readonly mechanism: string | undefined;
  readonly key: BrokerKey;
}

const mechanismKeys: readonly BrokerKey[] = [
  "sasl.jaas.config",
  ...(Object.keys(brokerKeys) as BrokerKey[]).filter((key) => /^sasl\.(?:login|oauthbearer)\./.test(key)),
  "sasl.server.callback.handler.class",
  "connections.max.reauth.ms",
];

/** Returns undefined if the name has another form or does not end in a broker key. */
export function parseListenerKey(name: string): ListenerKey | undefined {
  const match = /^listener\.name\.([^.]*)\.(.*)$/.exec(name);
  if (match === null) return undefined;
  const [, listener = "", rest = ""] = match;
  const ending = mechanismKeys.find((known) => rest.endsWith(`.${known}`));
  const key = ending ?? rest;
  if (!isBrokerKey(key)) return undefined;
  return {
    listenerName: listener.toUpperCase(),
    mechanism: ending === undefined ? undefined : rest.slice(0, -ending.length - 1),
    key,
  };
}

export function isBrokerKey(name: string): name is BrokerKey {
  return Object.hasOwn(brokerKeys, name);
}

export interface Notes {
  /** Reports an invalid value. */
  addProblem(property: Property, message: string): void;
  warn(property: Property, message: string, tags?: readonly NoteTag[]): void;
}

export interface ListenerOverride extends ListenerKey {
  readonly value: unknown;
}

/** Validates and parses all per-listener configs. */
export function readListenerOverrides(properties: Properties, notes: Notes): readonly ListenerOverride[] {
  const overrides: ListenerOverride[] = [];
  for (const property of properties.values()) {
    const parsed = parseListenerKey(property.key);
    if (parsed === undefined) continue;
    const key = brokerKeys[parsed.key];
    const setting = key.parse(property.value);
    if (setting === undefined) notes.addProblem(property, `expected ${key.allowed}`);
    else if (key.effect !== "no effect" && PER_LISTENER.test(parsed.key)) {
      if (key.effect === "refused" && setting.text !== key.default?.text) notes.addProblem(property, key.reason ?? "");
      overrides.push({ ...parsed, value: setting.value });
    } else
      notes.warn(
        property,
        `has no effect: ${key.reason ?? "this config is not supported per listener"}`,
        noEffectTags(key),
      );
  }
  return overrides;
}

const PER_LISTENER =
  /^(ssl\.|sasl\.|(max\.connections|max\.connection\.creation\.rate|connections\.max\.reauth\.ms|principal\.builder\.class)$)/;

/** The max.connections values by listener name. */
export function listenerConnectionsMax(overrides: readonly ListenerOverride[]): ReadonlyMap<string, number> {
  const limits = overrides.filter(({ key }) => key === "max.connections");
  return new Map(limits.map(({ listenerName, value }) => [listenerName, Number(value)]));
}

/**
 * The config as one listener sees it: `listener.name.<name>.<key>` replaces `<key>`, and with `mechanism`,
 * `listener.name.<name>.<mechanism>.<key>` replaces both. It copies the config, so keep the result.
 */
export function listenerConfig<Config extends { readonly listenerOverrides: readonly ListenerOverride[] }>(
  config: Config,
  listenerName: string,
  mechanism?: string,
): Config {
  const own = config.listenerOverrides.filter((override) => override.listenerName === listenerName);
  const applied = [
    ...own.filter((override) => override.mechanism === undefined),
    ...own.filter((override) => mechanism !== undefined && override.mechanism === mechanism.toLowerCase()),
  ];
  return { ...config, ...Object.fromEntries(applied.map(({ key, value }) => [camelCase(key), value])) };
}
