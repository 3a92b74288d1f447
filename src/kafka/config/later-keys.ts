import type { ConfigNote } from "../../lib/config/read.ts";
import type { Properties } from "../../lib/java/properties.ts";
import { consumerGroupKeys } from "./keys/consumer-groups.ts";
import { laterBrokerKeys } from "./keys/later.ts";
import { shareGroupKeys } from "./keys/share-groups.ts";
import { parseListenerKey } from "./listener-keys.ts";

/**
 * Apache Kafka 2.7.1 starts whatever the value of a key that came later, because it does not know the key. So such a
 * key must not stop a start. Returns the properties without those that cause problems, and a warning for each problem;
 * undefined if there are none.
 */
export function withoutUnusableLaterKeys(
  properties: Properties,
  problems: readonly ConfigNote[],
): { readonly properties: Properties; readonly warnings: readonly ConfigNote[] } | undefined {
  const kept = new Map(properties);
  const warnings: ConfigNote[] = [];
  for (const { keys, message, tags } of problems) {
    const ignored = keys.filter((key) => properties.has(key) && isLaterKey(key));
    for (const key of ignored) kept.delete(key);
    if (ignored.length > 0)
      warnings.push({ keys, message: `${message}; the broker runs without ${ignored.join(" and ")}`, tags });
  }
  return warnings.length === 0 ? undefined : { properties: kept, warnings };
}

function isLaterKey(name: string): boolean {
  const key = parseListenerKey(name)?.key ?? name;
  return [laterBrokerKeys, consumerGroupKeys, shareGroupKeys].some((table) => Object.hasOwn(table, key));
}
