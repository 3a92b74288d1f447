import process from "node:process";
import type { Command } from "commander";
import type { Host } from "../../host/host.ts";
import { toolHost } from "../../host/real/tool-host.ts";
import { expectedAt } from "../../kafka/identity/expected-cluster.ts";
import { OperationalError, UsageError } from "../../lib/error.ts";
import { COMMAND_CONFIG_VARIABLE, readCommandConfig } from "../connection/client-security.ts";
import { readProfile } from "./settings.ts";
import {
  chosenProfile,
  currentChoice,
  NO_PROFILE,
  PROFILE_VARIABLE,
  profileHome,
  type ProfileChoice,
} from "./store.ts";
import { BROKERS_KEY } from "../connection/client-file.ts";

/** Decides whether a command uses a profile. It takes the address and the login together, or neither. */

const CLUSTER_OPTIONS = ["bootstrap", "bootstrapServer", "dir", "file", "serverConfig", "zookeeperConfig"];

interface Options {
  readonly profile?: string;
  readonly commandConfig?: string;
  readonly zookeeper?: string;
}

/**
 * Adds --profile. A profile that applies sets the options `activeProfile`, `clusterCheck`, `bootstrap` and `commandConfig`.
 * `sufficient` is a further option that is enough to tell this command where to connect.
 */
export function addProfileOption(command: Command, sufficient?: "zookeeper" | "registry"): Command {
  return command
    .option("--profile <name>", `a cluster saved with odradek profile, or ${NO_PROFILE} (env: ${PROFILE_VARIABLE})`)
    .hook("preAction", async () => {
      const { profile: name } = command.opts<Options>();
      if (name === NO_PROFILE) return;
      const host = toolHost();
      const choice =
        name === undefined ? await implicitChoice(command, sufficient, host) : explicitChoice(command, name);
      if (choice !== undefined) await apply(command, choice, host);
    });
}

/** The flag of the first of these options that is on the command line. */
function givenFlag(command: Command, names: readonly string[]): string | undefined {
  const given = names.find((name) => command.getOptionValueSource(name) === "cli");
  return command.options.find((option) => option.attributeName() === given)?.long;
}

function explicitChoice(command: Command, name: string): ProfileChoice {
  const other = givenFlag(command, [...CLUSTER_OPTIONS, "commandConfig"]);
  if (other !== undefined) throw new UsageError(`--profile can't be used with ${other}: give only one of them`);
  return { name, by: "--profile" };
}

/** The selected profile, unless something else names a cluster. Throws ERR_USAGE if it is unclear which is meant. */
async function implicitChoice(
  command: Command,
  sufficient: string | undefined,
  host: Host,
): Promise<ProfileChoice | undefined> {
  if (givenFlag(command, CLUSTER_OPTIONS) !== undefined) return undefined;
  if (sufficient !== undefined && command.getOptionValue(sufficient)) return undefined;
  const choice = await currentChoice(host.disk);
  if (choice === undefined) return undefined;

  const { commandConfig = process.env[COMMAND_CONFIG_VARIABLE] ?? "", zookeeper } = command.opts<Options>();
  if (zookeeper !== undefined)
    throw new UsageError(
      `--zookeeper may belong to another cluster than the selected one: add --profile ${choice.name}, --bootstrap or --dir`,
    );
  if (commandConfig === "") return choice;
  const areBothVariables = choice.by === PROFILE_VARIABLE && command.getOptionValueSource("commandConfig") !== "cli";
  if (areBothVariables)
    throw new UsageError(`${PROFILE_VARIABLE} and ${COMMAND_CONFIG_VARIABLE} are both set: unset one of them`);
  if ((await readCommandConfig(host, commandConfig)).text(BROKERS_KEY) !== undefined) return undefined;
  throw new UsageError(
    `profile ${choice.name} is selected, but ${commandConfig} has another login and no ${BROKERS_KEY}: add --bootstrap or --dir`,
  );
}

async function apply(command: Command, choice: ProfileChoice, host: Host): Promise<void> {
  const profile = chosenProfile(choice);
  const bootstrap = (await readProfile(host.disk, profile)).get(BROKERS_KEY)?.value.trim() ?? "";
  if (bootstrap === "")
    throw new OperationalError(
      "ERR_PROFILE",
      `profile ${profile.name} names no brokers: add ${BROKERS_KEY} to ${profile.file}`,
    );
  command.setOptionValue("activeProfile", profile);
  command.setOptionValue("clusterCheck", expectedAt(host, profileHome(profile)));
  command.setOptionValue("bootstrap", bootstrap);
  command.setOptionValue("commandConfig", profile.file);
  const overridesVariable = choice.by === "--profile" && command.getOptionValueSource("registry") === "env";
  if (overridesVariable) command.setOptionValue("registry", undefined);
}
