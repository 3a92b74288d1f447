import { PRESSURE_CONFIG } from "../../host/memory-pressure.ts";
import { SATURATION_CONFIG } from "../../host/saturation.ts";
import { must } from "../../lib/assert.ts";
import { ABSENT_RACKS_CONFIG } from "../protocol/absent-racks.ts";
import {
  AWAITED_REPLICAS_CONFIG,
  CREATABLE_TOPICS_CONFIG,
  LOST_LOGS_CONFIG,
  ONE_PER_RACK_KEY,
  PROTECTED_CONFIG,
  PROTECTION_KEY,
  RECENT_LOSSES_CONFIG,
  UNCLEAN_ELECTIONS_CONFIG,
} from "../protocol/extensions.ts";
import { ownKeys } from "./keys/own.ts";
import { BUILD, BUILD_CONFIG } from "../../lib/build.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import { defaultMinIsr, MIN_ISR } from "./replication-defaults.ts";
import { brokerKeys } from "./broker-keys.ts";
import { brokerSynonyms, effectiveProperties, isDynamic, isDynamicOnly, type BrokerLayers } from "./dynamic.ts";
import { defaultNameOf } from "./group-config.ts";
import { authorizerKeys } from "./keys/authorizer.ts";
import { dynamicOnlyKeys } from "./keys/coordinator.ts";
import { isBrokerKey, parseListenerKey } from "./listener-keys.ts";
import { isTopicKey, topicKeys, type TopicConfig } from "./topic-config.ts";
import { camelCase, type ConfigKey, type ConfigType } from "../../lib/config/key.ts";

/** Where a value comes from. Source: clients/…/requests/DescribeConfigsResponse.java, ConfigSource. */
export const ConfigSource = {
  topic: 1,
  dynamicBroker: 2,
  dynamicDefaultBroker: 3,
  staticBroker: 4,
  default: 5,
  brokerLogger: 6,
  group: 8,
} as const;
export type ConfigSource = (typeof ConfigSource)[keyof typeof ConfigSource];

/** ConfigType in the same file; 0 is used for unknown keys. */
const typeIds: Readonly<Record<ConfigType, number>> = {
  boolean: 1,
  string: 2,
  int: 3,
  short: 4,
  long: 5,
  double: 6,
  list: 7,
  class: 8,
  password: 9,
};

/** One entry of a DescribeConfigs response, with the fields of all versions. */
export interface ConfigEntry {
  readonly name: string;
  readonly value: string | null;
  readonly readOnly: boolean;
  readonly isDefault: boolean;
  readonly configSource: ConfigSource;
  readonly isSensitive: boolean;
  readonly synonyms: readonly ConfigSynonym[];
  readonly configType: number;
  readonly documentation: string | null;
}

export interface ConfigSynonym {
  readonly name: string;
  readonly value: string | null;
  readonly source: ConfigSource;
}

export interface DescribeOptions {
  /** Null or empty for all keys. */
  readonly keys: readonly string[] | null;
  readonly synonyms: boolean;
  readonly documentation: boolean;
}

/** Not a setting: it is described so that tools can tell which build a broker runs. */
const BUILD_KEY = { type: "string", doc: "The version and commit of Odradek that the broker runs" } as const;
const STRAIN_KEYS = {
  [PRESSURE_CONFIG]: { type: "string", doc: "What is near its memory limit on the broker" },
  [SATURATION_CONFIG]: { type: "string", doc: "How busy the broker's event loop is, while cores beside it are idle" },
  [LOST_LOGS_CONFIG]: { type: "string", doc: "The partitions whose last in-sync replica the broker has lost" },
  [AWAITED_REPLICAS_CONFIG]: {
    type: "string",
    doc: "The partitions that wait for replicas which may have more records",
  },
  [CREATABLE_TOPICS_CONFIG]: { type: "string", doc: "The internal topics that can be created while brokers are down" },
  [RECENT_LOSSES_CONFIG]: { type: "string", doc: "What the partitions that the broker leads have lost lately" },
  [ABSENT_RACKS_CONFIG]: { type: "string", doc: "The racks of the brokers that have replicas but are down" },
  [UNCLEAN_ELECTIONS_CONFIG]: {
    type: "string",
    doc: "The partitions and leader epochs of the latest unclean elections",
  },
} as const;

/** What a broker is short of. Each is described only while it has a value. */
export type Strain = Readonly<Partial<Record<keyof typeof STRAIN_KEYS, string | undefined>>>;

/** Every config of this broker, including unknown keys (kafka/server/AdminManager.scala, describeConfigs). */
export function describeBroker(layers: BrokerLayers, options: DescribeOptions, strain: Strain = {}): ConfigEntry[] {
  const properties = effectiveProperties(layers);
  const names = new Set([...Object.keys(brokerKeys), ...properties.keys(), BUILD_CONFIG]);
  for (const [name, value] of Object.entries(strain)) if (value !== undefined) names.add(name);
  for (const name of [UNCLEAN_ELECTIONS_CONFIG, RECENT_LOSSES_CONFIG])
    if (options.keys?.includes(name) !== true) names.delete(name);
  if (options.keys?.includes(PROTECTION_KEY) === true) names.add(PROTECTION_KEY);
  return wanted(names, options).map((name) => {
    if (name === PROTECTION_KEY) {
      const value = shown(ownKeys[name], properties.get(name)?.value);
      return entry(name, value, ownKeys[name], brokerValues(layers, name), { readOnly: true, options });
    }
    if (isStrainKey(name)) return entry(name, strain[name] ?? null, STRAIN_KEYS[name], [], { readOnly: true, options });
    if (name === BUILD_CONFIG) return entry(name, BUILD.build, BUILD_KEY, [], { readOnly: true, options });
    const spec = specOf(name);
    const text = properties.get(name)?.value;
    const value = isBrokerKey(name) ? shown(brokerKeys[name], text) : (text ?? null);
    return entry(name, value, spec, brokerValues(layers, name), { readOnly: !isDynamic(name), options });
  });
}

/** The cluster-wide defaults: only the configs in /config/brokers/<default>. */
export function describeClusterDefaults(layers: BrokerLayers, options: DescribeOptions): ConfigEntry[] {
  return wanted(layers.clusterDefault.keys(), options).map((name) => {
    const synonyms = brokerValues(layers, name).filter(
      (synonym) => synonym.source === ConfigSource.dynamicDefaultBroker,
    );
    return entry(name, layers.clusterDefault.get(name) ?? null, specOf(name), synonyms, {
      readOnly: !isDynamic(name),
      options,
    });
  });
}

/** The others are listed only for a topic that has them. */
const DESCRIBED_TOPIC_KEYS = Object.keys(topicKeys).filter((name) => !/^(internal|odradek)\./.test(name));

/**
 * Every config of a topic. `overrides` is the content of its znode under /config/topics, and `defaults` are the topic
 * defaults that result from `layers`.
 */
export function describeTopic(
  layers: BrokerLayers,
  defaults: TopicConfig,
  overrides: ReadonlyMap<string, string>,
  replicas: number,
  options: DescribeOptions,
): ConfigEntry[] {
  const names = new Set([...DESCRIBED_TOPIC_KEYS, ...overrides.keys()]);
  const entries = wanted(names, options).map((name) => {
    const spec = topicSpecOf(name);
    const text = overrides.get(name);
    const value = spec === undefined ? null : text === undefined ? inherited(defaults, name, spec) : shown(spec, text);
    const synonyms: ConfigSynonym[] = text === undefined ? [] : [{ name, value, source: ConfigSource.topic }];
    if (spec?.brokerKey !== undefined) pushAll(synonyms, brokerValues(layers, spec.brokerKey));
    // MirrorMaker copies every config that is not read-only, and Apache's brokers would refuse the topic.
    return entry(name, value, spec, synonyms, { readOnly: name === PROTECTED_CONFIG, options });
  });
  return entries.map((one) => withDefaultMinIsr(one, replicas));
}

/** The default of min.insync.replicas depends on the number of replicas. Other entries stay as they are. */
export function withDefaultMinIsr(described: ConfigEntry, replicas: number): ConfigEntry {
  if (described.name !== MIN_ISR) return described;
  const value = String(defaultMinIsr(replicas));
  return {
    ...described,
    value: described.isDefault ? value : described.value,
    synonyms: described.synonyms.map((one) => (one.source === ConfigSource.default ? { ...one, value } : one)),
  };
}

/** Every config of a group. `keys` have the broker's values as their defaults. */
export function describeGroup(
  layers: BrokerLayers,
  keys: Readonly<Record<string, ConfigKey<unknown>>>,
  overrides: ReadonlyMap<string, string>,
  options: DescribeOptions,
): ConfigEntry[] {
  return wanted(Object.keys(keys), options).map((name) => {
    const spec = must(keys[name], "a group's key");
    const defaultName = defaultNameOf(name);
    const synonyms = defaultName === name ? [] : brokerValues(layers, defaultName);
    const brokerText = isBrokerKey(defaultName) ? undefined : synonyms[0]?.value;
    const value = shown(spec, overrides.get(name) ?? brokerText ?? undefined);
    if (overrides.has(name)) synonyms.unshift({ name, value, source: ConfigSource.group });
    if (!isBrokerKey(defaultName))
      synonyms.push({ name: defaultName, value: shown(spec, undefined), source: ConfigSource.default });
    return entry(name, value, spec, synonyms, { readOnly: false, options });
  });
}

function wanted(names: Iterable<string>, options: DescribeOptions): string[] {
  const { keys } = options;
  return [...names].filter((name) => keys === null || keys.length === 0 || keys.includes(name));
}

function entry(
  name: string,
  value: string | null,
  spec: Pick<ConfigKey<unknown>, "type" | "doc"> | undefined,
  synonyms: readonly ConfigSynonym[],
  facts: { readonly readOnly: boolean; readonly options: DescribeOptions },
): ConfigEntry {
  const isSensitive = mayBeSecret(spec);
  const configSource = synonyms[0]?.source ?? ConfigSource.default;
  return {
    name,
    value: isSensitive ? null : value,
    readOnly: facts.readOnly,
    isDefault: configSource === ConfigSource.default,
    configSource,
    isSensitive,
    synonyms: facts.options.synonyms
      ? synonyms.map((synonym) => (isSensitive ? { ...synonym, value: null } : synonym))
      : [],
    configType: spec === undefined ? 0 : typeIds[spec.type],
    documentation: facts.options.documentation ? (spec?.doc ?? null) : null,
  };
}

/** Whether DescribeConfigs hides the value. */
export function isSensitiveConfig(resource: "broker" | "topic", name: string): boolean {
  return mayBeSecret(resource === "broker" ? specOf(name) : topicSpecOf(name));
}

/** An unknown key may be a plug-in's password. */
function mayBeSecret(spec: Pick<ConfigKey<unknown>, "type"> | undefined): boolean {
  return spec === undefined || spec.type === "password";
}

function topicSpecOf(name: string): (typeof topicKeys)[keyof typeof topicKeys] | undefined {
  return isTopicKey(name) ? topicKeys[name] : undefined;
}

/** Looks up a broker key, a dynamic-only key, or a key with a listener prefix. */
function specOf(name: string): ConfigKey<unknown> | undefined {
  if (isBrokerKey(name)) return brokerKeys[name];
  if (isDynamicOnly(name)) return dynamicOnlyKeys[name];
  // Apache hides these as unknown keys. They are no secrets, and tools cannot interpret the ACLs without them.
  if (name === "allow.everyone.if.no.acl.found" || name === "super.users") return authorizerKeys[name];
  if (name === ONE_PER_RACK_KEY) return ownKeys[name];
  const listener = parseListenerKey(name);
  return listener === undefined ? undefined : brokerKeys[listener.key];
}

/**
 * All values of a config in order of precedence. Values before the first one under the config's own name belong to a
 * higher-priority synonym and are omitted.
 */
function brokerValues(layers: BrokerLayers, name: string): ConfigSynonym[] {
  const names = brokerSynonyms(name, true);
  const values: ConfigSynonym[] = [];
  const add = (source: ConfigSource, read: (synonym: string) => string | undefined): void => {
    for (const synonym of names) {
      const value = read(synonym);
      if (value !== undefined) values.push({ name: synonym, value, source });
    }
  };
  add(ConfigSource.dynamicBroker, (synonym) => layers.perBroker.get(synonym));
  add(ConfigSource.dynamicDefaultBroker, (synonym) => layers.clusterDefault.get(synonym));
  add(ConfigSource.staticBroker, (synonym) => {
    const property = layers.static.get(synonym);
    return property?.provided === undefined ? property?.value : property.written;
  });
  add(ConfigSource.default, (synonym) => (isBrokerKey(synonym) ? brokerKeys[synonym].default?.text : undefined));
  const first = values.findIndex((value) => value.name === name);
  return first === -1 ? [] : values.slice(first);
}

/** Formats a value as Java prints it. Invalid text is returned unchanged. */
function shown(spec: ConfigKey<unknown>, text: string | undefined): string | null {
  return (text === undefined ? spec.default?.text : (spec.parse(text)?.text ?? text)) ?? null;
}

function inherited(defaults: TopicConfig, name: string, spec: ConfigKey<unknown>): string | null {
  const value = (defaults as Readonly<Record<string, unknown>>)[camelCase(name)];
  return spec.show(value ?? spec.default?.value);
}

function isStrainKey(name: string): name is keyof typeof STRAIN_KEYS {
  return Object.hasOwn(STRAIN_KEYS, name);
}
