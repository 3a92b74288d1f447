import type { Disk } from "../../host/disk.ts";
import { parseLoginModule } from "../../lib/java/jaas.ts";
import { quoteKey, type Properties, type Property } from "../../lib/java/properties.ts";
import { hidden, hideSecrets, hideAssignedSecrets } from "../../lib/text/secrets.ts";
import { readLiteralProperties, readProperties } from "../connection/client-properties.ts";
import type { Profile } from "./store.ts";
import { REGISTRY_KEYS } from "../connection/client-file.ts";

/** What a profile's properties mean. */

export const SIZE_KEY = "max.request.size";
/** The login source that gives the registry the same login as the brokers. */
export const BROKERS_LOGIN = "SASL_INHERIT";

/** Any other key may hold a secret, under a name that we do not know. */
const PUBLIC_ENDINGS = new Set(
  (
    "servers protocol protocols mechanism mechanisms username location type algorithm url source enable ms bytes size " +
    "acks retries debug level reset commit idempotence lookup rack class providers serializer deserializer partitioner " +
    "strategy suites verification method scope codec records family request"
  ).split(" "),
);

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
      isPublic(property) ? publicValue(property.key, property.value) : hidden,
    ]),
  );
}

function isPublic({ key, value }: Property): boolean {
  const isSwitch = /^(?:true|false)$/.test(value) && hideSecrets(`${key}=${value}`).endsWith(value);
  // Another id may be a credential, as Vault's secret.id is.
  const isName = /(?:^|\.)(?:client|group|group\.instance|transactional)\.id$/.test(key);
  return isSwitch || isName || PUBLIC_ENDINGS.has(key.split(".").at(-1) ?? "");
}

function publicValue(key: string, value: string): string {
  const isAddress = /\.(?:url|servers)$/.test(key);
  // A path such as /run/secret/ca.pem is no secret, but a line that was joined to it may have one.
  if (!isAddress)
    return key.endsWith(".location") && !/\s|:.*:/.test(value) ? hideAssignedSecrets(value) : hideSecrets(value);
  const shown = splitUrls(value).map((url) =>
    url.replace(/^(\w+:\/\/)?.*@/s, `$1${hidden}@`).replace(/\?.*/s, `?${hidden}`),
  );
  return hideSecrets(shown.join(","));
}

/** A comma that no URL follows may be part of a password. */
export function splitUrls(text: string): string[] {
  return text
    .trim()
    .replace(/,$/, "")
    .split(/\s*,\s*(?=https?:\/\/)/i);
}

/** `user:password`, unless the properties leave it to the registry's URL. */
export function registryLogin(properties: Properties): string | undefined {
  const inheritsLogin = properties.get(REGISTRY_KEYS.loginSource)?.value.trim() === BROKERS_LOGIN;
  return (inheritsLogin ? brokersLogin(properties) : properties.get(REGISTRY_KEYS.login)?.value) || undefined;
}

function brokersLogin(properties: Properties): string | undefined {
  const jaas = properties.get("sasl.jaas.config");
  const options = jaas && parseLoginModule(jaas.value, jaas.key).options;
  const parts = ["username", "password"].map((name) => options?.get(name) ?? properties.get(`sasl.${name}`)?.value);
  return parts.includes(undefined) ? undefined : parts.join(":");
}
