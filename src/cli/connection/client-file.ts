import { decodeProperties, decodeUnicodeProperties, type Properties } from "../../lib/java/properties.ts";
import { decodeLeniently } from "../../lib/text/text-file.ts";

/** Reads the file of a Java client or of kcat. */

export const BROKERS_KEY = "bootstrap.servers";
/** The names that Confluent's clients use. */
export const REGISTRY_KEYS = {
  url: "schema.registry.url",
  ca: "schema.registry.ssl.ca.location",
  caPassword: "schema.registry.ssl.truststore.password",
  caType: "schema.registry.ssl.truststore.type",
  login: "basic.auth.user.info",
  loginSource: "basic.auth.credentials.source",
} as const;

const SYNONYMS: ReadonlyMap<string, string> = new Map([
  ["metadata.broker.list", BROKERS_KEY],
  ["schema.registry.basic.auth.user.info", REGISTRY_KEYS.login],
  ["schema.registry.basic.auth.credentials.source", REGISTRY_KEYS.loginSource],
  ["schema.registry.ssl.truststore.location", REGISTRY_KEYS.ca],
]);

const LIBRDKAFKA_ONLY =
  /^[ \t]*(?:metadata\.broker\.list|sasl\.(?:username|password|mechanisms|oauthbearer\.method)|ssl\.(?:ca|key|certificate)\.location)=/m;
/** PEM texts and JAAS entries take several lines, which only Java's syntax can give them. */
const MULTI_LINE_KEY = /(?:\.pem|\.jaas\.config|store\.(?:key|certificates|certificate\.chain))$/;

export function decodeClientFile(bytes: Buffer, origin: string): Properties {
  const isKcats = LIBRDKAFKA_ONLY.test(decodeLeniently(bytes));
  return isKcats ? decodeUnicodeProperties(bytes, origin, fromKcat) : decodeProperties(bytes, origin);
}

/**
 * Unlike Java, kcat drops the blanks at the end of a value, and keeps every backslash that is not before `:` or `=`.
 * Source: read_conf_file in kcat.c. A line that kcat would refuse keeps Java's syntax.
 */
function fromKcat(line: string): string {
  const [, key, value = ""] = /^([\w.-]+)=(.*)$/s.exec(line) ?? [];
  if (key === undefined || MULTI_LINE_KEY.test(key)) return line;
  const literal = value.replace(/[ \t\v\f]+$/, "").replace(/\\([:=])/g, "$1");
  return `${key}=${literal.replaceAll("\\", "\\\\")}`;
}

/** Renames the keys that clients know under several names. The usual name wins. */
export function withUsualKeys(properties: Properties, synonyms = SYNONYMS): Properties {
  return new Map(
    [...properties.values()].flatMap((property) => {
      const key = synonyms.get(property.key);
      if (key === undefined) return [[property.key, property] as const];
      return properties.has(key) ? [] : [[key, { ...property, key }] as const];
    }),
  );
}
