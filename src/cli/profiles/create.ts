import { existsSync } from "node:fs";
import { basename } from "node:path";
import process from "node:process";
import { USER_FILE_BYTES_MAX, type Disk } from "../../host/disk.ts";
import type { Host } from "../../host/host.ts";
import { absolutePath } from "../../host/real/system.ts";
import { resolveVariables } from "../../lib/config/providers.ts";
import { OperationalError, UsageError } from "../../lib/error.ts";
import { clientPaths } from "../../run/node/security/client-files.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { checkBrokers } from "../connection/bootstrap.ts";
import { ClientConfig } from "../connection/client-properties.ts";
import { registryIn } from "../connection/registry-address.ts";
import type { ClientAddresses } from "../deploy/client-addresses.ts";
import { readNewPassword } from "../options/new-password.ts";
import { importProperties } from "./import.ts";
import { BROKERS_LOGIN, SIZE_KEY } from "./settings.ts";
import { must } from "../../lib/assert.ts";
import type { Properties } from "../../lib/java/properties.ts";
import { BROKERS_KEY, REGISTRY_KEYS } from "../connection/client-file.ts";

export const DEFAULT_MECHANISM = "SCRAM-SHA-512";

export interface ProfileFlags {
  readonly bootstrap?: string;
  readonly bootstrapServer?: string;
  readonly commandConfig?: string;
  readonly user?: string;
  readonly passwordFile?: string;
  readonly mechanism?: string;
  readonly tls?: boolean;
  readonly tlsCa?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly registry?: string;
  readonly registryCa?: string;
  readonly registryUser?: string;
  readonly registryPasswordFile?: string;
}

type Settings = Map<string, string>;
type Io = Pick<AdminIo, "host" | "err">;

/**
 * A new profile's settings, and warnings about them. Flags override a properties file, which overrides a cluster file.
 * Rejects if they can't be used. Contacts no server.
 */
export async function newSettings(
  io: Io,
  flags: ProfileFlags,
  cluster?: ClientAddresses,
): Promise<{ readonly settings: Settings; readonly warnings: readonly string[] }> {
  const { host } = io;
  const { disk } = host;
  const imported: Properties =
    flags.commandConfig === undefined ? new Map() : await importProperties(disk, flags.commandConfig);
  const settings: Settings = new Map([
    ...(cluster === undefined ? [] : await clusterSettings(disk, cluster, flags)),
    ...settingsOf(imported),
  ]);
  const bootstrap = flags.bootstrap ?? flags.bootstrapServer;
  if (bootstrap !== undefined) settings.set(BROKERS_KEY, bootstrap);
  if (!settings.has(BROKERS_KEY))
    throw new UsageError(`name the brokers with --bootstrap, --file, or a --command-config that has ${BROKERS_KEY}`);
  applyTls(settings, flags);
  await applyLogin(settings, flags, io);
  await applyRegistry(settings, flags, io);
  return { settings, warnings: await checkSettings(settings, imported, host) };
}

function settingsOf(properties: Properties): Settings {
  return new Map([...properties].map(([key, { value }]) => [key, value]));
}

async function clusterSettings(
  disk: Disk,
  { bootstrap, registry, vault }: ClientAddresses,
  flags: ProfileFlags,
): Promise<Settings> {
  const settings = vault === undefined ? new Map([[BROKERS_KEY, bootstrap]]) : await vaultSettings(disk, vault, flags);
  if (registry === undefined) return settings;
  settings.set(REGISTRY_KEYS.url, registry);
  if (vault === undefined) return settings;
  return settings.set(REGISTRY_KEYS.ca, clientPaths(vault).ca).set(REGISTRY_KEYS.loginSource, BROKERS_LOGIN);
}

/** The brokers come from the client file too: the cluster file lacks the port of a cluster that was secured while it ran. */
async function vaultSettings(disk: Disk, vault: string, flags: ProfileFlags): Promise<Settings> {
  const { java } = clientPaths(vault);
  if (!existsSync(java))
    throw new OperationalError(
      "ERR_CONFIG_FILE",
      `${java} does not exist: deploy the cluster first, or copy ${vault} from the machine that deployed it`,
    );
  const settings = settingsOf(await importProperties(disk, java));
  // The directory may have been copied from another machine.
  for (const [key, value] of settings) if (key.endsWith(".location")) settings.set(key, `${vault}/${basename(value)}`);
  // Someone who gives another login gets none of the administrator's credentials.
  if (flags.user !== undefined) removeKeys(settings, /^(?:sasl|zookeeper)\./);
  if (flags.commandConfig !== undefined) removeKeys(settings, /^(?:sasl|zookeeper|ssl)\./);
  return settings;
}

function applyTls(settings: Settings, { tls, tlsCa, tlsCert, tlsKey }: ProfileFlags): void {
  if (tlsKey !== undefined && tlsCert === undefined) throw new UsageError("--tls-key needs --tls-cert");
  if ([tls, tlsCa, tlsCert].every((flag) => flag === undefined)) return;
  settings.set("security.protocol", protocolOf(settings).startsWith("SASL") ? "SASL_SSL" : "SSL");
  if (tlsCa !== undefined) {
    removeKeys(settings, /^ssl\.(?:truststore|ca)\./);
    settings.set("ssl.ca.location", absolutePath(tlsCa));
  }
  if (tlsCert !== undefined) {
    removeKeys(settings, /^ssl\.(?:keystore\.|certificate\.|key\.(?:location|pem))/);
    settings.set("ssl.certificate.location", absolutePath(tlsCert));
  }
  if (tlsKey !== undefined) settings.set("ssl.key.location", absolutePath(tlsKey));
}

async function applyLogin(settings: Settings, { user, passwordFile, mechanism }: ProfileFlags, io: Io): Promise<void> {
  if (user === undefined) {
    if ((passwordFile ?? mechanism) !== undefined) throw new UsageError("--password-file and --mechanism need --user");
    return;
  }
  // A file's mechanism and ZooKeeper credentials belong to the login that it has, if any.
  const hasOtherLogin = settings.has("sasl.jaas.config") || settings.has("sasl.username");
  if (hasOtherLogin) removeKeys(settings, /^(?:sasl|zookeeper)\./);
  const usualMechanism = settings.get("sasl.mechanism") ?? DEFAULT_MECHANISM;
  removeKeys(settings, /^sasl\./);
  settings.set("security.protocol", protocolOf(settings).endsWith("SSL") ? "SASL_SSL" : "SASL_PLAINTEXT");
  settings.set("sasl.mechanism", mechanism ?? usualMechanism);
  settings.set("sasl.username", user);
  settings.set("sasl.password", await readNewPassword(io, passwordFile));
}

async function applyRegistry(settings: Settings, flags: ProfileFlags, io: Io): Promise<void> {
  const { registry, registryCa, registryUser, registryPasswordFile } = flags;
  if (registry !== undefined) settings.set(REGISTRY_KEYS.url, registry);
  const needsRegistry = (registryCa ?? registryUser) !== undefined;
  if (needsRegistry && !settings.has(REGISTRY_KEYS.url))
    throw new UsageError("--registry-ca and --registry-user need --registry");
  if (registryCa !== undefined) settings.set(REGISTRY_KEYS.ca, absolutePath(registryCa));
  if (registryPasswordFile !== undefined) {
    if (registryUser === undefined) throw new UsageError("--registry-password-file needs --registry-user");
    const password = await readNewPassword(io, registryPasswordFile, "--registry-password-file");
    settings.set(REGISTRY_KEYS.loginSource, "USER_INFO").set(REGISTRY_KEYS.login, `${registryUser}:${password}`);
  } else if (registryUser !== undefined) {
    if (registryUser !== flags.user)
      throw new UsageError("--registry-user needs --registry-password-file, unless it is the same as --user");
    settings.set(REGISTRY_KEYS.loginSource, BROKERS_LOGIN).delete(REGISTRY_KEYS.login);
  }
}

/** Loads the settings as a command would, and rejects if they can't be used. Returns warnings, such as of unused keys. */
async function checkSettings(settings: Settings, imported: Properties, host: Host): Promise<readonly string[]> {
  const origin = "the new profile";
  const literal = new Map(
    [...settings].map(([key, value]) => {
      const inFile = imported.get(key);
      return [key, inFile?.value === value ? inFile : { key, value, origin, line: undefined }];
    }),
  );
  const properties = await resolveVariables(literal, origin, {
    readFile: (path) => host.disk.readFile(path, USER_FILE_BYTES_MAX),
    environment: process.env,
  });
  const config = new ClientConfig(properties, [...Object.values(REGISTRY_KEYS), SIZE_KEY]);
  checkBrokers(must(properties.get(BROKERS_KEY), BROKERS_KEY));
  await config.security(host);
  await registryIn(properties, host.disk);
  return config.notices;
}

function protocolOf(settings: Settings): string {
  return settings.get("security.protocol")?.trim().toUpperCase() ?? "PLAINTEXT";
}

function removeKeys(settings: Settings, pattern: RegExp): void {
  for (const key of settings.keys()) if (pattern.test(key)) settings.delete(key);
}
