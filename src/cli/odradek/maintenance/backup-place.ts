import type { Command, Option } from "commander";
import { findBackupFolder } from "../../../disaster-recovery/backup/find-folder.ts";
import { backupDirectory, type TransferArguments } from "../../backup/transfer.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { CONNECTION_HEADING } from "../help-groups.ts";
import { withDeployer } from "../servers/deploy-commands.ts";

/** Runs a command that reads a backup where that backup is: on the backup host of `--file`, or else here with `work`. */
export async function withBackupAt(
  path: string,
  command: Command,
  options: TransferArguments,
  io: AdminIo,
  work: (folder: string) => Promise<number>,
): Promise<number> {
  const here = async (): Promise<number> => work(await findBackupFolder(io.host.disk, backupDirectory(path)));
  const { file } = options;
  if (file === undefined) return here();
  const there = { name: command.name(), path, options: givenOptions(command) };
  return (await withDeployer(({ tryBackupHost }) => tryBackupHost(there, { ...options, file }, io))) ?? here();
}

/** The options on the command line, for the same command on a server. Those that name the cluster are left out. */
export function givenOptions(command: Command): string[] {
  const isGiven = (option: Option): boolean => command.getOptionValueSource(option.attributeName()) === "cli";
  return command.options
    .filter((option) => isGiven(option) && option.helpGroupHeading !== CONNECTION_HEADING)
    .flatMap((option) => wordsOf(option, command.getOptionValue(option.attributeName())));
}

function wordsOf({ long = "", negate }: Option, value: unknown): string[] {
  // An option and its negation share one value.
  if (typeof value === "boolean") return value === negate ? [] : [long];
  if (long === "--until") return [`${long}=${new Date(Number(value)).toISOString()}`];
  return [value].flat().map((one) => `${long}=${String(one)}`);
}
