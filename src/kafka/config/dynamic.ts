import { longMax, refusalOf } from "../../lib/config/key.ts";
import { toError } from "../../lib/error.ts";
import type { Properties } from "../../lib/java/properties.ts";
import { readBrokerConfig, type BrokerConfig } from "./broker-config.ts";
import { brokerKeys, type BrokerKey } from "./broker-keys.ts";
import { dynamicOnlyKeys } from "./keys/coordinator.ts";
import { laterBrokerKeys } from "./keys/later.ts";
import { listenerChangeProblem } from "./listener-changes.ts";
import { isBrokerKey, parseListenerKey } from "./listener-keys.ts";

/**
 * The sources of a broker's configs; later ones take precedence (kafka/server/DynamicBrokerConfig.scala). The two
 * dynamic layers hold the znodes' content, minus what `acceptDynamic` ignores.
 */
export interface BrokerLayers {
  /** The file and the command line. */
  readonly static: Properties;
  /** /config/brokers/<default> */
  readonly clusterDefault: ReadonlyMap<string, string>;
  /** /config/brokers/<id> */
  readonly perBroker: ReadonlyMap<string, string>;
}

/** Which of the two znodes a config is stored in. */
export type DynamicScope = "cluster default" | "broker";

const synonyms: readonly (readonly BrokerKey[])[] = [
  ["log.roll.ms", "log.roll.hours"],
  ["log.roll.jitter.ms", "log.roll.jitter.hours"],
  ["log.retention.ms", "log.retention.minutes", "log.retention.hours"],
];

/** A config's synonyms in order of precedence. With `listeners`, includes the name without its listener prefix. */
export function brokerSynonyms(name: string, listeners: boolean): readonly string[] {
  if (name === "log.flush.interval.ms") return [name, "log.flush.scheduler.interval.ms"];
  const group = synonyms.find((names) => (names as readonly string[]).includes(name));
  if (group !== undefined) return group;
  const listener = listeners ? /^listener\.name\.[^.]*\.(.*)$/.exec(name) : null;
  return listener === null ? [name] : [name, parseListenerKey(name)?.key ?? listener[1] ?? ""];
}

/** Merges the layers. A config set in a higher layer also removes its synonyms from the lower ones. */
export function effectiveProperties(layers: BrokerLayers): Properties {
  const effective = new Map(layers.static);
  const dynamic = [
    { settings: layers.clusterDefault, origin: "/config/brokers/<default>" },
    { settings: layers.perBroker, origin: "this broker's znode under /config/brokers" },
  ];
  for (const { settings, origin } of dynamic) {
    for (const [key, value] of settings) {
      for (const name of brokerSynonyms(key, false)) effective.delete(name);
      effective.set(key, { key, value, origin, line: undefined });
    }
  }
  return effective;
}

/** Whether a config can be updated at run time. False for names with a listener prefix, as in Kafka 2.7.1. */
export function isDynamic(name: string): boolean {
  return isBrokerKey(name) && brokerKeys[name].update !== "read-only";
}

/** Returns the valid configs of a znode, and one message in `ignored` for each of the others. */
export function acceptDynamic(
  settings: ReadonlyMap<string, string>,
  scope: DynamicScope,
): { readonly accepted: ReadonlyMap<string, string>; readonly ignored: readonly string[] } {
  const accepted = new Map<string, string>();
  const ignored: string[] = [];
  for (const [name, value] of settings) {
    const problem = dynamicProblem(name, value, scope);
    if (problem === undefined) accepted.set(name, value);
    else ignored.push(problem);
  }
  return { accepted, ignored };
}

/**
 * Returns why these configs can't replace a znode's content, or undefined if they can. `current` is the broker's
 * current configuration, which limits how much a thread count may change in one step.
 */
export function validateDynamic(
  settings: ReadonlyMap<string, string>,
  scope: DynamicScope,
  layers: BrokerLayers,
  current: BrokerConfig,
): string | undefined {
  for (const [name, value] of settings) {
    const problem = dynamicProblem(name, value, scope);
    if (problem !== undefined) return problem;
  }
  const next: BrokerLayers =
    scope === "broker" ? { ...layers, perBroker: settings } : { ...layers, clusterDefault: settings };
  try {
    const { config } = readBrokerConfig(effectiveProperties(next), "the broker's configuration");
    return listenerChangeProblem(current, config) ?? threadProblem(config, current);
  } catch (error) {
    return toError(error).message;
  }
}

function dynamicProblem(name: string, value: string, scope: DynamicScope): string | undefined {
  const listener = parseListenerKey(name);
  const key = listener?.key ?? name;
  if (isBrokerKey(name) && !isDynamic(name)) return `${name} can't be changed while the broker is running`;
  if (listener === undefined && isBrokerKey(name) && securityStores.has(name))
    return `${name} can only be changed per listener: use listener.name.<name>.${name}`;
  const spec = isBrokerKey(key) ? brokerKeys[key] : isDynamicOnly(key) ? dynamicOnlyKeys[key] : undefined;
  if (spec !== undefined && spec.parse(value) === undefined)
    return `${name}=${spec.type === "password" ? "…" : value}: expected ${spec.allowed}`;
  // The SASL keys are refused only if a listener uses them, which readBrokerConfig knows.
  const refusal = spec !== undefined && Object.hasOwn(laterBrokerKeys, key) ? refusalOf(spec, value) : undefined;
  if (refusal !== undefined) return `${name}=${value}: ${refusal}`;
  const oneBroker = listener === undefined ? spec?.update === "per-broker" : spec?.update !== "cluster-wide";
  if (scope === "cluster default" && oneBroker) return `${name} can only be set per broker, not cluster-wide`;
  return undefined;
}

/** The replication throttles, in bytes per second; `longMax` means no limit. */
export type ThrottleRates = Readonly<Record<"leader" | "follower" | "logDirs", number>>;

export function throttleRates({ perBroker, clusterDefault }: BrokerLayers): ThrottleRates {
  const rate = (name: keyof typeof dynamicOnlyKeys): number =>
    dynamicOnlyKeys[name].parse(perBroker.get(name) ?? clusterDefault.get(name) ?? "")?.value ?? longMax;
  return {
    leader: rate("leader.replication.throttled.rate"),
    follower: rate("follower.replication.throttled.rate"),
    logDirs: rate("replica.alter.log.dirs.io.max.bytes.per.second"),
  };
}

export function isDynamicOnly(name: string): name is keyof typeof dynamicOnlyKeys {
  return Object.hasOwn(dynamicOnlyKeys, name);
}

const securityStores: ReadonlySet<BrokerKey> = new Set<BrokerKey>([
  "ssl.keystore.type",
  "ssl.keystore.location",
  "ssl.keystore.password",
  "ssl.key.password",
  "ssl.keystore.key",
  "ssl.keystore.certificate.chain",
  "ssl.truststore.type",
  "ssl.truststore.location",
  "ssl.truststore.password",
  "ssl.truststore.certificates",
]);

const threadCounts = {
  "num.io.threads": "numIoThreads",
  "num.network.threads": "numNetworkThreads",
  "num.replica.fetchers": "numReplicaFetchers",
  "num.recovery.threads.per.data.dir": "numRecoveryThreadsPerDataDir",
  "background.threads": "backgroundThreads",
  "log.cleaner.threads": "logCleanerThreads",
} as const;

function threadProblem(next: BrokerConfig, current: BrokerConfig): string | undefined {
  for (const [name, field] of Object.entries(threadCounts)) {
    const [now, then] = [current[field], next[field]];
    const least = Math.max(1, Math.floor(now / 2));
    if (then !== now && (then < least || then > now * 2))
      return `${name}=${then}: expected ${least} to ${now * 2}, between half and double the current value`;
  }
  return undefined;
}
