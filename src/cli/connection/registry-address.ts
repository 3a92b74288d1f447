import { existsSync } from "node:fs";
import process from "node:process";
import { Option, type Command } from "commander";
import { adminConfigOf } from "../../cluster/security.ts";
import type { Disk } from "../../host/disk.ts";
import { absolutePath } from "../../host/real/system.ts";
import { UsageError } from "../../lib/error.ts";
import type { RegistryAddress } from "../../schemas/client.ts";
import { clientPaths } from "../../node/security/client-files.ts";
import { readUserText } from "../options/user-file.ts";

export interface RegistryOptions {
  readonly dir: string;
  readonly registry?: string | undefined;
  readonly registryCa?: string | undefined;
  readonly bootstrap?: string | undefined;
  readonly bootstrapServer?: string | undefined;
  readonly commandConfig?: string | undefined;
}

export function addRegistryAddressOptions(command: Command): Command {
  const help =
    "a schema registry (default: that of the cluster in --dir); log in with ODRADEK_REGISTRY_LOGIN=user:password";
  return command
    .addOption(new Option("--registry <url>", help).env("ODRADEK_REGISTRY_URL"))
    .option("--registry-ca <file>", "the authority of the registry's certificate, in PEM");
}

/** `up` keeps it locked while the registry runs. Without a lock it is left from a killed `up`. */
export function registryUrlFile(directory: string): string {
  return `${directory}/registry.url`;
}

/** The registry that the options name, or else that of the local cluster if the command uses that cluster. */
export async function registryOf(options: RegistryOptions, disk: Disk): Promise<RegistryAddress | undefined> {
  const { registry = "", registryCa, commandConfig = "" } = options;
  const ca =
    registryCa === undefined ? undefined : await readUserText(disk, { option: "--registry-ca", path: registryCa });
  const login = process.env["ODRADEK_REGISTRY_LOGIN"] || undefined;
  if (registry !== "") return { ...parseUrl(registry), ca, ...(login !== undefined && { login }) };

  const directory = absolutePath(options.dir);
  const read = (path: string): Promise<string> => readUserText(disk, { option: "--dir", path });
  const file = registryUrlFile(directory);
  if ((options.bootstrap ?? options.bootstrapServer) !== undefined || !existsSync(file)) return undefined;
  if (!(await import("../../cluster/cluster-lock.ts")).isHeld(file)) return undefined;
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

export async function requireRegistry(options: RegistryOptions, disk: Disk): Promise<RegistryAddress> {
  const address = await registryOf(options, disk);
  if (address !== undefined) return address;
  throw new UsageError(
    "no schema registry is known: start one with odradek up --registry, or name one with --registry URL",
  );
}

function parseUrl(text: string): RegistryAddress {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  // The text is not repeated, since it may hold a password.
  if (url === undefined || !/^https?:$/.test(url.protocol) || url.search !== "" || url.hash !== "")
    throw new UsageError("--registry: expected one URL such as http://localhost:8081");
  const login =
    url.username === ""
      ? undefined
      : `${url.username}:${url.password}`.replace(/(?:%[\da-f]{2})+/gi, (hex) =>
          Buffer.from(hex.replaceAll("%", ""), "hex").toString(),
        );
  return { url: url.origin + url.pathname.replace(/\/$/, ""), login };
}
