import type { Disk } from "../../host/disk.ts";
import { parseLoginModule } from "../../lib/java/jaas.ts";
import { quoteKey, type Properties } from "../../lib/java/properties.ts";
import { hidden, hideSecrets } from "../../lib/text/secrets.ts";
import { readLiteralProperties, readProperties } from "../connection/client-properties.ts";
import type { Profile } from "./store.ts";

/** What a profile's properties mean. Those of the registry have the names that Confluent's clients use. */

export const BROKERS_KEY = "bootstrap.servers";
export const SIZE_KEY = "max.request.size";
export const REGISTRY_KEYS = {
  url: "schema.registry.url",
  ca: "schema.registry.ssl.ca.location",
  login: "basic.auth.user.info",
  loginSource: "basic.auth.credentials.source",
} as const;
/** The login source that gives the registry the same login as the brokers. */
export const BROKERS_LOGIN = "SASL_INHERIT";

/** Any other key may hold a secret, under a name that we do not know. */
const PUBLIC_KEY =
  /\.(?:servers|protocol|mechanisms?|username|location|type|algorithm|url|source|enable|ms|bytes|size)$/;

export function readProfile(disk: Disk, { name, file }: Profile): Promise<Properties> {
  return readProperties({ disk, file: { option: `profile ${name}`, path: file } });
}

/** The settings without secrets. The variables of config providers are not resolved. */
export async function shownSettings(disk: Disk, { name, file }: Profile): Promise<Map<string, string>> {
  const properties = await readLiteralProperties({ disk, file: { option: `profile ${name}`, path: file } });
  const keys = [...properties.keys()];
  return new Map(
    [...properties.values()].map((property, index) => [
      quoteKey(property, keys.slice(0, index)),
      PUBLIC_KEY.test(property.key) ? publicValue(property.key, property.value) : hidden,
    ]),
  );
}

function publicValue(key: string, value: string): string {
  const isAddress = /\.(?:url|servers)$/.test(key);
  if (!isAddress) return hideSecrets(value);
  return hideSecrets(value.replace(/^(\w+:\/\/)?.*@/s, `$1${hidden}@`).replace(/\?.*/s, `?${hidden}`));
}

export interface RegistrySettings {
  readonly url: string;
  readonly caFile: string | undefined;
  readonly login: string | undefined;
}

/** Of several URLs, takes the first. */
export function registrySettings(properties: Properties): RegistrySettings | undefined {
  const text = (key: string): string | undefined => properties.get(key)?.value.trim() || undefined;
  const url = text(REGISTRY_KEYS.url)?.split(/\s*,\s*(?=https?:)/)[0];
  if (url === undefined) return undefined;
  const inheritsLogin = text(REGISTRY_KEYS.loginSource) === BROKERS_LOGIN;
  const login = inheritsLogin ? brokersLogin(properties) : properties.get(REGISTRY_KEYS.login)?.value;
  return { url, caFile: text(REGISTRY_KEYS.ca), login: login || undefined };
}

function brokersLogin(properties: Properties): string | undefined {
  const jaas = properties.get("sasl.jaas.config");
  const options = jaas && parseLoginModule(jaas.value, jaas.key).options;
  const parts = ["username", "password"].map((name) => options?.get(name) ?? properties.get(`sasl.${name}`)?.value);
  return parts.includes(undefined) ? undefined : parts.join(":");
}
