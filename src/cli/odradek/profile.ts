import { existsSync } from "node:fs";
import { Option, type Command } from "commander";
import type { Disk } from "../../host/disk.ts";
import { scramMechanisms } from "../../kafka/security/sasl/mechanism.ts";
import { isOperational, OperationalError, toError } from "../../lib/error.ts";
import { formatAddress } from "../../lib/network/address.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { DEFAULT_PORT, parseBootstrap } from "../connection/bootstrap.ts";
import { ExitCode } from "../io/command-io.ts";
import { fittedTable } from "../print/table.ts";
import { DEFAULT_MECHANISM, newSettings, type ProfileFlags } from "../profiles/create.ts";
import { readProfile, shownSettings } from "../profiles/settings.ts";
import {
  chosenProfile,
  currentChoice,
  existingProfile,
  forgetClusterId,
  listProfiles,
  NO_PROFILE,
  PROFILE_VARIABLE,
  profileNamed,
  saveProfile,
  selectProfile,
  type Profile,
} from "../profiles/store.ts";
import type { RunAdmin } from "./cluster-command.ts";
import { withDeployer } from "./servers/deploy-commands.ts";
import { dryRunOption, type DryRunOptions } from "../options/dry-run.ts";
import { BROKERS_KEY, REGISTRY_KEYS } from "../connection/client-file.ts";

interface CreateOptions extends ProfileFlags {
  readonly file?: string;
  readonly use?: boolean;
  readonly force?: boolean;
}

interface PrintOptions {
  readonly json?: boolean;
}

const HELP = `
A command uses the first of these:
  1. --profile NAME, or an option such as --bootstrap, --dir or --file
  2. the variable ${PROFILE_VARIABLE} or ODRADEK_COMMAND_CONFIG
  3. the profile that "odradek profile use" has selected
  4. the local cluster
Commands that work on this machine's files, such as up, ignore profiles.
To change a profile, edit the file that "odradek profile show" names.`;

async function create(name: string, options: CreateOptions, io: AdminIo): Promise<number> {
  const { disk } = io.host;
  const { file } = options;
  const profile = profileNamed(name);
  if (existsSync(profile.file) && options.force !== true)
    throw new OperationalError("ERR_PROFILE", `profile ${name} already exists: replace it with --force`);
  const cluster =
    file === undefined ? undefined : await withDeployer(({ clientAddresses }) => clientAddresses(disk, file));
  const { settings, warnings } = await newSettings(io, options, cluster);
  for (const warning of warnings) io.err(warning);
  // A new login for the same address must not let another cluster pass that has taken the address over.
  const keepsCluster = existsSync(profile.file) && (await sharesBroker(disk, profile, settings));
  await saveProfile(disk, profile, settings);
  if (!keepsCluster) await forgetClusterId(disk, profile);
  io.out(`created profile ${name}`);
  if (options.use === true) return use(name, io);
  if ((await currentChoice(disk))?.name !== name) io.err(`select it with: odradek profile use ${name}`);
  return ExitCode.ok;
}

/** True too if that is unknown, as for a profile that can't be read. */
async function sharesBroker(disk: Disk, profile: Profile, settings: ReadonlyMap<string, string>): Promise<boolean> {
  const addresses = (text = ""): string[] =>
    parseBootstrap(text.toLowerCase(), BROKERS_KEY, { defaultPort: DEFAULT_PORT }).map(formatAddress);
  try {
    const former = addresses((await readProfile(disk, profile)).get(BROKERS_KEY)?.value);
    return addresses(settings.get(BROKERS_KEY)).some((address) => former.includes(address));
  } catch (error) {
    if (!isOperational(error)) throw error;
    return true;
  }
}

async function use(name: string, io: AdminIo): Promise<number> {
  const profile = name === NO_PROFILE ? undefined : existingProfile(name);
  await selectProfile(io.host.disk, profile);
  io.out(profile === undefined ? "no profile is selected" : `selected profile ${name}`);
  const isOverridden = (await currentChoice(io.host.disk))?.name !== profile?.name;
  if (isOverridden) io.err(`warning: ${PROFILE_VARIABLE} is set, and overrides this selection`);
  return ExitCode.ok;
}

async function accept(name: string, io: AdminIo): Promise<number> {
  await forgetClusterId(io.host.disk, existingProfile(name));
  io.out(
    `profile ${name} is now for the next cluster that responds at its brokers. Restart any console or registry that uses it`,
  );
  return ExitCode.ok;
}

/** Lists a profile that can't be read too, and then exits with 1. */
async function list({ json }: PrintOptions, io: AdminIo): Promise<number> {
  const { disk } = io.host;
  const choice = await currentChoice(disk);
  let exitCode: number = ExitCode.ok;
  const rows: { name: string; selected: boolean; bootstrap: string | null; registry: string | null }[] = [];
  for (const profile of await listProfiles(disk)) {
    const settings = await shownSettings(disk, profile).catch((error: unknown) => {
      if (!isOperational(error)) throw error;
      io.err(toError(error).message);
      exitCode = ExitCode.failed;
      return new Map<string, string>();
    });
    rows.push({
      name: profile.name,
      selected: profile.name === choice?.name,
      bootstrap: settings.get(BROKERS_KEY) ?? null,
      registry: settings.get(REGISTRY_KEYS.url) ?? null,
    });
  }
  const cells = rows.map(({ name, selected, bootstrap, registry }) => [
    name,
    selected ? "yes" : "no",
    bootstrap,
    registry,
  ]);
  if (json === true) io.out(JSON.stringify(rows));
  else if (rows.length === 0) io.err("no profiles: add one with odradek profile create NAME");
  else for (const line of fittedTable(["NAME", "SELECTED", "BROKERS", "REGISTRY"], cells)) io.out(line);
  return exitCode;
}

async function selectedProfile({ host }: AdminIo): Promise<Profile> {
  const choice = await currentChoice(host.disk);
  if (choice !== undefined) return chosenProfile(choice);
  throw new OperationalError("ERR_PROFILE", "no profile is selected: select one with odradek profile use NAME");
}

async function current(io: AdminIo): Promise<number> {
  io.out((await selectedProfile(io)).name);
  return ExitCode.ok;
}

async function show(name: string | undefined, { json }: PrintOptions, io: AdminIo): Promise<number> {
  const profile = name === undefined ? await selectedProfile(io) : existingProfile(name);
  const settings = await shownSettings(io.host.disk, profile);
  if (json === true) io.out(JSON.stringify({ ...profile, settings: Object.fromEntries(settings) }));
  else {
    io.out(`# profile ${profile.name}, in ${profile.file}`);
    for (const [key, value] of settings) io.out(`${key}=${value}`);
  }
  return ExitCode.ok;
}

/** Keeps the selection, so that later commands do not turn to the local cluster unnoticed. */
async function remove(name: string, { dryRun }: DryRunOptions, io: AdminIo): Promise<number> {
  const profile = existingProfile(name);
  const { file } = profile;
  if (dryRun === true) {
    io.out(`would delete profile ${name}, in ${file}`);
    return ExitCode.ok;
  }
  await io.host.disk.remove(file);
  await forgetClusterId(io.host.disk, profile);
  io.out(`deleted profile ${name}`);
  if ((await currentChoice(io.host.disk))?.name === name)
    io.err(`it was selected, so commands fail until you select another, or run: odradek profile use ${NO_PROFILE}`);
  return ExitCode.ok;
}

export function addProfile(program: Command, run: RunAdmin): void {
  const parent = program
    .command("profile")
    .description("save a cluster's address and login under a name, and select one")
    .addHelpText("after", HELP);
  parent
    .command("create <name>")
    .description("save a profile from options, a cluster file or client properties")
    .option("-b, --bootstrap <host:port,...>", "the brokers")
    .addOption(new Option("--bootstrap-server <host:port,...>", "same as --bootstrap").conflicts("bootstrap"))
    .option("-f, --file <file>", "copy the brokers, the registry and the admin's login of a cluster.yaml")
    .option("--command-config <file>", "copy a file of client properties, by Java's or librdkafka's names")
    .option("--user <name>", "log in with SASL as this user")
    .option("--password-file <file>", "file that holds the password (default: ask, or read standard input)")
    .addOption(
      new Option("--mechanism <name>", `the SASL mechanism, by default ${DEFAULT_MECHANISM}`).choices([
        ...scramMechanisms,
        "PLAIN",
      ]),
    )
    .option("--tls", "connect with TLS; the other --tls options imply it")
    .option("--tls-ca <file>", "the authority of the brokers' certificates, in PEM")
    .option("--tls-cert <file>", "this client's certificate, in PEM")
    .option("--tls-key <file>", "its PEM key (default: in the file of --tls-cert)")
    .option("--registry <url>", "the schema registry")
    .option("--registry-ca <file>", "the authority of the registry's certificate, in PEM")
    .option("--registry-user <name>", "log in to the registry as this user")
    .option("--registry-password-file <file>", "file that holds that user's password, unless it is --user")
    .option("--use", "also select the profile")
    .option("--force", "replace an existing profile")
    .action((name: string, options: CreateOptions) => run((io) => create(name, options, io)));
  parent
    .command("use <name>")
    .description(`select a profile for later commands; "${NO_PROFILE}" returns to the local cluster`)
    .action((name: string) => run((io) => use(name, io)));
  parent
    .command("accept <name>")
    .description("let a profile reach the cluster that has replaced its own")
    .action((name: string) => run((io) => accept(name, io)));
  parent
    .command("current")
    .description("print the selected profile's name")
    .action(() => run(current));
  parent
    .command("list")
    .description("list the profiles")
    .option("--json", "print JSON")
    .action((options: PrintOptions) => run((io) => list(options, io)));
  parent
    .command("show [name]")
    .description("print a profile without its secrets, by default the selected one")
    .option("--json", "print JSON")
    .action((name: string | undefined, options: PrintOptions) => run((io) => show(name, options, io)));
  parent
    .command("delete <name>")
    .description("delete a profile")
    .addOption(dryRunOption())
    .action((name: string, options: DryRunOptions) => run((io) => remove(name, options, io)));
}
