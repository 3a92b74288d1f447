import { nearest } from "../../lib/config/read.ts";
import {
  systemProperties,
  TRUST_PASSWORD_PROPERTY,
  TRUST_STORE_PROPERTY,
  type Environment,
} from "../../lib/java/java-options.ts";
import type { Properties, Property } from "../../lib/java/properties.ts";
import { hidden } from "../../lib/text/secrets.ts";
import { commandLineKeys, memberKeys, propertyKeys } from "./member-keys.ts";
import { isAuthProviderKey, securityPropertyKeys } from "./security-keys.ts";

/** The config key that each option sets. */
const OPTIONS: ReadonlyMap<string, string> = new Map([
  ...Object.keys({ ...propertyKeys, ...securityPropertyKeys }).map((key) => [`-Dzookeeper.${key}`, key] as const),
  ...[...Object.keys(commandLineKeys), "fsync.warningthresholdms"].map((key) => [`-D${key}`, key] as const),
]);

const DEFAULT_TRUST: ReadonlyMap<string, string> = new Map([
  [`-D${TRUST_STORE_PROPERTY}`, "location"],
  [`-D${TRUST_PASSWORD_PROPERTY}`, "password"],
]);

/**
 * Reads a member's config from JVM options in the environment: `-Dzookeeper.<key>=value`, and a few keys without the
 * prefix. Apache's manual sets jute.maxbuffer and extendedTypesEnabled this way, and existing data may be unreadable
 * without them. An option that is meant for ZooKeeper but sets nothing keeps its `-D` in the key, and gets a warning.
 */
export function readJavaOptions(environment: Environment): Properties {
  const found = new Map<string, Property>();
  for (const { name, value, origin } of systemProperties(environment)) {
    const option = `-D${name}`;
    const short = name.replace(/^zookeeper\./, "");
    const key = short !== name && isAuthProviderKey(short) ? short : OPTIONS.get(option);
    if (key !== undefined) found.set(key, { key, value, origin, line: undefined });
    else if (name.startsWith("zookeeper.") || DEFAULT_TRUST.has(option) || Object.hasOwn(memberKeys, name))
      found.set(option, { key: option, value, written: hidden, origin, line: undefined });
  }
  return found;
}

/** Replaces the options for Java's default trust store by the keys of each port that has no trust store of its own. */
export function withDefaultTrustStore(properties: Properties): Properties {
  const result = new Map([...properties].filter(([key]) => !DEFAULT_TRUST.has(key)));
  if (!properties.get(`-D${TRUST_STORE_PROPERTY}`)?.value) return result;
  for (const store of ["ssl.trustStore", "ssl.quorum.trustStore"]) {
    if (properties.get(`${store}.location`)?.value.trim()) continue;
    for (const [option, part] of DEFAULT_TRUST) {
      const [given, key] = [properties.get(option), `${store}.${part}`];
      if (given !== undefined) result.set(key, { key, value: given.value, origin: given.origin, line: undefined });
    }
  }
  return result;
}

/** The warning for an option that sets nothing, or that stands in the config file. */
export function unusedOptionAdvice(option: string): string {
  const key = nearest(option.replace(/^-D(?:zookeeper\.)?/, ""), Object.keys(memberKeys));
  return `this option has no effect${key === undefined ? "" : `; did you mean ${key}= in the config file?`}`;
}
