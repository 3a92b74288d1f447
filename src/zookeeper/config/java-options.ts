import { nearest } from "../../lib/config/read.ts";
import type { Properties, Property } from "../../lib/properties.ts";
import { hidden } from "../../lib/secrets.ts";
import { commandLineKeys, memberKeys, propertyKeys, tlsKeys } from "./member-keys.ts";

/** The environment variables that reach the JVM under Apache's scripts. Later ones take precedence. */
const VARIABLES = [
  "JAVA_TOOL_OPTIONS",
  "JDK_JAVA_OPTIONS",
  "KAFKA_HEAP_OPTS",
  "KAFKA_JVM_PERFORMANCE_OPTS",
  "KAFKA_GC_LOG_OPTS",
  "KAFKA_JMX_OPTS",
  "KAFKA_LOG4J_OPTS",
  "KAFKA_OPTS",
  "SERVER_JVMFLAGS",
  "JVMFLAGS",
  "_JAVA_OPTIONS",
] as const;

/** The config key that each option sets. */
const OPTIONS: ReadonlyMap<string, string> = new Map([
  ...Object.keys({ ...propertyKeys, ...tlsKeys }).map((key) => [`-Dzookeeper.${key}`, key] as const),
  ...[...Object.keys(commandLineKeys), "fsync.warningthresholdms"].map((key) => [`-D${key}`, key] as const),
]);

/**
 * Reads a member's config from JVM options in the environment: `-Dzookeeper.<key>=value`, and a few keys without the
 * prefix. Apache's manual sets jute.maxbuffer and extendedTypesEnabled this way, and existing data may be unreadable
 * without them. An option that is meant for ZooKeeper but sets nothing keeps its `-D` in the key, and gets a warning.
 */
export function readJavaOptions(environment: Readonly<Record<string, string | undefined>>): Properties {
  const found = new Map<string, Property>();
  for (const origin of VARIABLES) {
    for (const [, option = "", value = ""] of (environment[origin] ?? "").matchAll(/(?<!\S)(-D[^\s=]+)=?(\S*)/g)) {
      const key = OPTIONS.get(option);
      if (key !== undefined) found.set(key, { key, value, origin, line: undefined });
      else if (option.startsWith("-Dzookeeper.") || Object.hasOwn(memberKeys, option.slice(2)))
        found.set(option, { key: option, value, written: hidden, origin, line: undefined });
    }
  }
  return found;
}

/** The warning for an option that sets nothing, or that stands in the config file. */
export function unusedOptionAdvice(option: string): string {
  const key = nearest(option.replace(/^-D(?:zookeeper\.)?/, ""), Object.keys(memberKeys));
  return `this option has no effect${key === undefined ? "" : `; did you mean ${key}= in the config file?`}`;
}
