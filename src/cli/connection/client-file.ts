import { decodeProperties, type Properties } from "../../lib/java/properties.ts";
import { decodeText } from "../../lib/text/text-file.ts";

/**
 * Reads the file of a Java client or of kcat. Unlike Java, kcat drops the blanks at the end of a line, reads UTF-8, and
 * keeps every backslash that is not before `:` or `=`.
 */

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
/** The values that may have any character. Others, such as PEM texts and JAAS entries, need Java's escapes. */
const FREE_TEXT = /^([\w.]+\.(?:username|password|secret|location|user\.info))=(.*)$/s;
/** What a program writes for Java. Such files have always been read with these escapes. */
const JAVA_ESCAPE = /\\(?:[\\:=#! ]|u[\da-fA-F]{4})/g;
const KCAT_ESCAPE = /\\([:=])/g;
const OWN_LINE = /^\s*(?:$|#|[a-z][\w.]*=)/;
/** A secret may really end with a blank, and such files have always logged in. */
const LOGIN_SECRET = /^sasl\.(?:password|oauthbearer\.client\.secret)$|\.user\.info$/;
const BLANK_NOTICE = "it ends with a blank, which kcat would drop. Remove it, unless it is a part of the secret";
const ESCAPE_NOTICE =
  "its backslashes are read as Java's escapes, but kcat would keep them. To keep one, write it twice";

export function decodeClientFile(bytes: Buffer, origin: string): Properties {
  if (!LIBRDKAFKA_ONLY.test(decodeText(bytes))) return decodeProperties(bytes, origin);
  const ambiguities = new Map<string, string>();
  const properties = decodeProperties(bytes, origin, (line, next) => {
    const [, key, value = ""] = FREE_TEXT.exec(line) ?? [];
    const isContinued = value.endsWith("\\") && !OWN_LINE.test(next);
    if (key === undefined || isContinued) return undefined;
    const trimmed = value.replace(/[ \t]+$/, "");
    const keepsBlank = trimmed !== value && LOGIN_SECRET.test(key);
    if (keepsBlank) ambiguities.set(key, BLANK_NOTICE);
    const literal = (keepsBlank ? value : trimmed).replace(KCAT_ESCAPE, "$1");
    const isEscapedForJava = literal.includes("\\") && !value.replace(JAVA_ESCAPE, "").includes("\\");
    if (!isEscapedForJava) return `${key}=${literal.replaceAll("\\", "\\\\")}`;
    // A wrong path shows in its error, but a wrong password does not.
    if (!key.endsWith(".location")) ambiguities.set(key, ESCAPE_NOTICE);
    return line;
  });
  return new Map(
    [...properties].map(([key, one]) => {
      const ambiguity = ambiguities.get(key);
      return [key, ambiguity === undefined ? one : { ...one, ambiguity }];
    }),
  );
}

/** Renames the keys that clients know under several names. The usual name wins. */
export function withUsualKeys(properties: Properties, synonyms = SYNONYMS): Properties {
  return new Map(
    [...properties.values()].flatMap((property) => {
      const key = synonyms.get(property.key);
      if (key === undefined) return [[property.key, property] as const];
      return properties.has(key) ? [] : [[key, { ...property, key, writtenKey: property.key }] as const];
    }),
  );
}
