import { existsSync } from "node:fs";
import process from "node:process";
import { Option, type Command } from "commander";
import { adminConfigOf } from "../../run/local-cluster/security.ts";
import type { Disk } from "../../host/disk.ts";
import { absolutePath } from "../../host/real/system.ts";
import { isOperational, toError, UsageError } from "../../lib/error.ts";
import type { RegistryAddress } from "../../schemas/client.ts";
import { clientPaths } from "../../run/node/security/client-files.ts";
import { readUserText } from "../options/user-file.ts";
import type { Properties } from "../../lib/java/properties.ts";
import { readProfile, registryLogin, splitUrls } from "../profiles/settings.ts";
import type { Profile } from "../profiles/store.ts";
import { loadTrusted } from "../../host/tls/stores.ts";
import { authoritySource } from "../../host/tls/authority-source.ts";
import { Secret } from "../../lib/config/key.ts";
import { REGISTRY_KEYS } from "./client-file.ts";
import { readProperties, withPlace } from "./client-properties.ts";
import { holdsCluster } from "../../run/local-cluster/cluster-directory.ts";
import { otherClusterLines } from "../../run/local-cluster/nearby.ts";
import { joined } from "../../lib/text/printable.ts";

const URL_VARIABLE = "ODRADEK_REGISTRY_URL";

export interface RegistryOptions {
  readonly activeProfile?: Profile | undefined;
  readonly dir: string;
  readonly registry?: string | undefined;
  readonly registryCa?: string | undefined;
  readonly bootstrap?: string | undefined;
  readonly bootstrapServer?: string | undefined;
  readonly commandConfig?: string | undefined;
}

export function addRegistryAddressOptions(command: Command): Command {
  const help =
    "a schema registry (default: that of the profile or of --dir); log in with ODRADEK_REGISTRY_LOGIN=user:password";
  return command
    .addOption(new Option("--registry <url>", help).env(URL_VARIABLE))
    .option("--registry-ca <file>", "the authority of the registry's certificate, in PEM");
}

/** `up` keeps it locked while the registry runs. Without a lock it is left from a killed `up`. */
export function registryUrlFile(directory: string): string {
  return `${directory}/registry.url`;
}

/**
 * The registry that the options name, or else that of the profile, local cluster or client file that the command uses.
 * That file may be an application's, with registry settings that we cannot use. With `warn`, those are no error.
 */
export async function registryOf(
  options: RegistryOptions,
  disk: Disk,
  warn?: (line: string) => void,
): Promise<RegistryAddress | undefined> {
  const { registry = "", registryCa } = options;
  const ca =
    registryCa === undefined ? undefined : await readUserText(disk, { option: "--registry-ca", path: registryCa });
  const login = process.env["ODRADEK_REGISTRY_LOGIN"] || undefined;
  if (registry !== "") return { ...parseUrls(registry, "--registry"), ca, ...(login !== undefined && { login }) };
  const local = options.activeProfile === undefined ? await localRegistry(options, disk, { ca, login }) : undefined;
  if (local !== undefined) return local;
  const saved = await registryIn(await clientProperties(options, disk), disk).catch((error: unknown) => {
    if (warn === undefined || options.activeProfile !== undefined || !isOperational(error)) throw error;
    warn(`warning: the schema registry of --command-config is not used: ${toError(error).message}`);
    return undefined;
  });
  if (saved === undefined) return undefined;
  // If both variables are set, their login belongs to their registry.
  const givenLogin = process.env[URL_VARIABLE] ? undefined : login;
  return { ...saved, ca: ca ?? saved.ca, login: givenLogin ?? saved.login };
}

async function localRegistry(
  options: RegistryOptions,
  disk: Disk,
  { ca, login }: Pick<RegistryAddress, "ca" | "login">,
): Promise<RegistryAddress | undefined> {
  const { commandConfig = "" } = options;
  const directory = absolutePath(options.dir);
  const read = (path: string): Promise<string> => readUserText(disk, { option: "--dir", path });
  const file = registryUrlFile(directory);
  if ((options.bootstrap ?? options.bootstrapServer) !== undefined || !existsSync(file)) return undefined;
  if (!(await import("../../run/local-cluster/cluster-lock.ts")).isHeld(file)) return undefined;
  const url = (await read(file)).trim();
  if (!url.startsWith("https:")) return { url, login };
  const adminConfig = adminConfigOf(directory);
  const files = clientPaths(absolutePath(adminConfig, ".."));
  const address = { url, ca: ca ?? (await read(files.ca)), login };
  // Someone who gives other credentials for the brokers does not want to act as the administrator.
  if (login !== undefined || (commandConfig !== "" && absolutePath(commandConfig) !== adminConfig)) return address;
  const { sasl } = JSON.parse(await read(files.kafkajs)) as { sasl: { username: string; password: string } };
  return { ...address, login: `${sasl.username}:${sasl.password}` };
}

async function clientProperties(
  { activeProfile, commandConfig: path = "" }: RegistryOptions,
  disk: Disk,
): Promise<Properties> {
  if (activeProfile !== undefined) return readProfile(disk, activeProfile);
  if (path === "") return new Map();
  return readProperties({ disk, file: { option: "--command-config", path } });
}

/** The registry that a client's properties name. */
export async function registryIn(properties: Properties, disk: Disk): Promise<RegistryAddress | undefined> {
  const text = (key: string): string => properties.get(key)?.value.trim() ?? "";
  if (text(REGISTRY_KEYS.url) === "") return undefined;
  try {
    const address = parseUrls(text(REGISTRY_KEYS.url), REGISTRY_KEYS.url);
    const [source] = await authoritySource(disk, REGISTRY_KEYS.ca, text(REGISTRY_KEYS.ca));
    const password = new Secret(text(REGISTRY_KEYS.caPassword));
    const { trusted } = await loadTrusted(disk, source && { ...source, password });
    return { ...address, ca: trusted?.join(""), login: registryLogin(properties) ?? address.login };
  } catch (error) {
    throw withPlace(error, properties);
  }
}

export async function requireRegistry(options: RegistryOptions, disk: Disk): Promise<RegistryAddress> {
  const address = await registryOf(options, disk);
  if (address !== undefined) return address;
  if (options.activeProfile !== undefined) {
    const { name, file } = options.activeProfile;
    throw new UsageError(
      `profile ${name} has no schema registry: give --registry URL, or add ${REGISTRY_KEYS.url} to ${file}`,
    );
  }
  const first = "no schema registry is known: start one with odradek up --registry, or name one with --registry URL";
  const lacksCluster =
    (options.bootstrap ?? options.bootstrapServer) === undefined && !(await holdsCluster(options.dir));
  throw new UsageError(joined([first, ...(lacksCluster ? await otherClusterLines() : [])], "\n"));
}

/** The URLs are instances of one registry, so they share a login. */
function parseUrls(text: string, origin: string): RegistryAddress {
  const addresses = splitUrls(text).map((one) => parseUrl(one, origin));
  const [url = "", ...otherUrls] = addresses.map((one) => one.url);
  const login = addresses.find((one) => one.login !== undefined)?.login;
  return { url, login, ...(otherUrls.length > 0 && { otherUrls }) };
}

function parseUrl(text: string, origin: string): RegistryAddress {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  // The text is not repeated, since it may hold a password.
  if (url === undefined || !/^https?:$/.test(url.protocol) || url.search !== "" || url.hash !== "")
    throw new UsageError(
      `${origin}: expected one URL such as http://localhost:8081, or several with commas between them`,
    );
  const login =
    url.username === ""
      ? undefined
      : `${url.username}:${url.password}`.replace(/(?:%[\da-f]{2})+/gi, (hex) =>
          Buffer.from(hex.replaceAll("%", ""), "hex").toString(),
        );
  return { url: url.origin + url.pathname.replace(/\/$/, ""), login };
}
