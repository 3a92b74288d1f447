import type { Properties, Property } from "../../lib/properties.ts";
import { commandLineKeys, propertyKeys } from "./member-keys.ts";

/** What Apache's scripts hand on to the JVM. */
const VARIABLES = [
  "KAFKA_OPTS",
  "KAFKA_JVM_PERFORMANCE_OPTS",
  "KAFKA_HEAP_OPTS",
  "SERVER_JVMFLAGS",
  "JVMFLAGS",
] as const;

/**
 * A member's settings among the options of a JVM in the environment: `-Dzookeeper.<key>=value`, and some without the
 * prefix. Apache's manual has jute.maxbuffer and extendedTypesEnabled set so, without which data that is there is unreadable.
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
