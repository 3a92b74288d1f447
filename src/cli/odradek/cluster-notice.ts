import type { Command, OptionValues } from "commander";
import { toolHost } from "../../host/real/tool-host.ts";
import { absolutePath } from "../../host/real/system.ts";
import { must } from "../../lib/assert.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { formatAddress } from "../../lib/network/address.ts";
import { bootstrapOf, type BootstrapOptions } from "../connection/bootstrap.ts";
import { currentChoice, NO_PROFILE, type Profile } from "../profiles/store.ts";

/** Tells the user which cluster a command acts on. It uses the standard error, because scripts read the output. */

interface Options extends BootstrapOptions {
  readonly file?: string;
  readonly activeProfile?: Profile;
}

/**
 * The commands that delete or overwrite something, each with the options that make it do so, if it needs any.
 * The plans of deploy, destroy and recover list their servers, and `schemas` names its registry itself.
 */
const DESTRUCTIVE: Readonly<Record<string, readonly string[]>> = {
  "topics delete": [],
  "topics alter": [],
  "topics trim": [],
  "groups config": ["set", "unset"],
  "groups retry": ["execute"],
  "groups delete": [],
  "groups reset": ["execute"],
  "groups restore-offsets": [],
  "transactions abort": ["yes"],
  "transactions decide": ["outcome"],
  rebalance: ["execute", "cancel"],
  restore: [],
  "standby follow": [],
  "standby take-over": [],
  "retention confirm": [],
  "set-aside restore": ["topic"],
  "set-aside restore-offsets": [],
  "users delete": [],
  "users set-password": [],
  "acls add": ["deny"],
  "acls remove": ["yes"],
  "quotas set": [],
  "quotas remove": [],
};

/** Call it after the commands are declared, so that their own hooks have chosen the cluster. */
export function addClusterNotices(program: Command, err: (line: string) => void): void {
  for (const [path, triggers] of Object.entries(DESTRUCTIVE))
    commandAt(program, path)?.hook("preAction", async (command) => {
      if (!isTriggered(triggers, command.opts())) return;
      // If there is no such cluster, the command itself says so.
      const cluster = await clusterText(command.opts<Options>()).catch(ignoreOperational);
      if (cluster !== undefined) err(`cluster: ${cluster}`);
    });
  commandAt(program, "up")?.hook("preAction", async (command) => {
    if (command.getOptionValue("ephemeral") === true) return;
    const choice = await currentChoice(toolHost().disk).catch(ignoreOperational);
    if (choice !== undefined)
      err(
        `profile ${choice.name} is selected, so other commands reach this cluster only with --dir or --profile ${NO_PROFILE}`,
      );
  });
}

function isTriggered(triggers: readonly string[], options: OptionValues): boolean {
  return triggers.length === 0 || triggers.some((name) => options[name] !== undefined);
}

/** Undefined if the program was loaded for another command. */
function commandAt(program: Command, path: string): Command | undefined {
  if (!program.commands.some((one) => one.name() === path.split(" ")[0])) return undefined;
  let command = program;
  for (const word of path.split(" "))
    command = must(
      command.commands.find((one) => one.name() === word),
      path,
    );
  return command;
}

async function clusterText(options: Options): Promise<string> {
  if (options.file !== undefined) return `the servers of ${absolutePath(options.file)}`;
  const brokers = (await bootstrapOf(options)).map(formatAddress).join(",");
  if (options.activeProfile !== undefined) return `${brokers} (profile ${options.activeProfile.name})`;
  const isLocal = (options.bootstrap ?? options.bootstrapServer) === undefined;
  return isLocal ? `${brokers} (in ${absolutePath(options.dir)})` : brokers;
}
