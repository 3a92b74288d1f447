import type { Properties, Property } from "../../lib/properties.ts";
import { commandLineKeys, propertyKeys } from "./member-keys.ts";

/** The environment variables that Apache's scripts pass to the JVM. */
const VARIABLES = [
  "KAFKA_OPTS",
  "KAFKA_JVM_PERFORMANCE_OPTS",
  "KAFKA_HEAP_OPTS",
  "SERVER_JVMFLAGS",
  "JVMFLAGS",
] as const;

/**
 * Reads a member's config from JVM options in the environment: `-Dzookeeper.<key>=value`, and a few keys without the
 * prefix. Apache's manual sets jute.maxbuffer and extendedTypesEnabled this way, and existing data may be unreadable
 * without them.
 */
export function readJavaOptions(environment: Readonly<Record<string, string | undefined>>): Properties {
  const found = new Map<string, Property>();
  for (const origin of VARIABLES) {
    for (const [, prefix, key = "", value = ""] of (environment[origin] ?? "").matchAll(
      /(?<!\S)-D(zookeeper\.)?([^\s=]+)=(\S*)/g,
    )) {
      if (Object.hasOwn(prefix === undefined ? commandLineKeys : propertyKeys, key))
        found.set(key, { key, value, origin, line: undefined });
    }
  }
  return found;
}
