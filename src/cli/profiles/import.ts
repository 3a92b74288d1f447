import { existsSync } from "node:fs";
import { dirname } from "node:path";
import type { Disk } from "../../host/disk.ts";
import { absolutePath } from "../../host/real/system.ts";
import { mapVariablePaths } from "../../lib/config/providers.ts";
import type { Property } from "../../lib/java/properties.ts";
import { readLiteralProperties } from "../connection/client-properties.ts";
import { BROKERS_KEY, REGISTRY_KEYS } from "./settings.ts";

/** Other clients' names for a profile's keys. */
const SYNONYMS: ReadonlyMap<string, string> = new Map([
  ["metadata.broker.list", BROKERS_KEY],
  ["sasl.mechanisms", "sasl.mechanism"],
  ["schema.registry.basic.auth.user.info", REGISTRY_KEYS.login],
  ["schema.registry.basic.auth.credentials.source", REGISTRY_KEYS.loginSource],
  ["schema.registry.ssl.truststore.location", REGISTRY_KEYS.ca],
]);

/** Unlike Java, librdkafka does not read its files as ISO 8859-1. */
const LIBRDKAFKA_LOGIN = new Set(["sasl.username", "sasl.password"]);

/** Reads a file of client properties into settings that work from any directory. */
export async function importProperties(disk: Disk, path: string): Promise<Map<string, string>> {
  const properties = await readLiteralProperties({ disk, file: { option: "--command-config", path } });
  // Clients look in the working directory, but a file that came with its certificates has them beside it.
  const locate = (named: string): string => {
    const candidates = [absolutePath(named), absolutePath(dirname(path), named)];
    return candidates.find((one) => existsSync(one)) ?? absolutePath(named);
  };
  const providers = (properties.get("config.providers")?.value ?? "").split(",").map((name) => name.trim());
  const settings = new Map<string, string>();
  for (const property of properties.values()) {
    const key = SYNONYMS.get(property.key) ?? property.key;
    const isOverridden = key !== property.key && properties.has(key);
    if (!isOverridden) settings.set(key, portableValue(property, providers, locate));
  }
  return settings;
}

function portableValue(property: Property, providers: readonly string[], locate: (path: string) => string): string {
  const { key, value, written = value } = property;
  const text = written.trim();
  if (text === "") return value;
  if (providers.some((name) => text.includes(`\${${name}:`))) return mapVariablePaths(written, locate);
  if (key.endsWith(".param.allowed.paths"))
    return text
      .split(/\s*,\s*/)
      .map(locate)
      .join(",");
  // "probe" is librdkafka's word for the system's authorities.
  if (key.endsWith(".location") && text !== "probe") return locate(text);
  return LIBRDKAFKA_LOGIN.has(key) ? written : value;
}
