import { Option, type Command } from "commander";
import { UsageError } from "../../../lib/error.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { NO_PROFILE } from "../../profiles/store.ts";
import type { KeepOffsetsArguments } from "../../restore/keep-offsets.ts";
import { WAIT_MS, withDeployer } from "../servers/deploy-commands.ts";
import { filesOf, subjectOf } from "../subject.ts";

/** The options of `restore` that need a running cluster. */
const CLIENT_OPTIONS = [
  "bootstrap",
  "bootstrapServer",
  "zookeeper",
  "throttle",
  "metadataOnly",
  "partition",
  "append",
  "advanceGroups",
];

export function addKeepOffsetsOptions(restore: Command): void {
  restore
    .addOption(
      new Option("--keep-offsets", "give every record its original offset, by writing to the disks of stopped servers")
        .implies({ profile: NO_PROFILE })
        .conflicts(CLIENT_OPTIONS),
    )
    .option("-y, --yes", "with --keep-offsets, do not ask")
    .option("--server-config <file>", "with --keep-offsets, a node's server.properties")
    .option("--zookeeper-config <file>", "with --keep-offsets, a node's zookeeper.properties");
}

/** Throws ERR_USAGE for options that have no effect in the chosen kind of restore. */
export function keepsOffsets(command: Command): boolean {
  const { keepOffsets = false, profile = NO_PROFILE } = command.opts<{ keepOffsets?: boolean; profile?: string }>();
  const isGiven = (name: string): boolean => command.getOptionValueSource(name) === "cli";
  if (!keepOffsets) {
    if (["yes", "serverConfig", "zookeeperConfig"].some(isGiven))
      throw new UsageError("--yes, --server-config and --zookeeper-config need --keep-offsets");
    return false;
  }
  const namesProfile = isGiven("profile") && profile !== NO_PROFILE;
  if (namesProfile || isGiven("commandConfig"))
    throw new UsageError("--keep-offsets is no client, so it takes no --profile or --command-config. Use -f or --dir");
  return true;
}

export async function runKeepOffsets(
  path: string,
  command: Command,
  options: KeepOffsetsArguments,
  io: AdminIo,
): Promise<number> {
  const { file } = options;
  if (file !== undefined) {
    const timeout = command.getOptionValueSource("timeout") === "default" ? WAIT_MS : options.timeout;
    return withDeployer(({ restoreOnSite }) => restoreOnSite(path, { ...options, file, timeout }, io));
  }
  // On a node, the options have got its broker's address from its files.
  const files = await filesOf(await subjectOf({ ...options, bootstrap: undefined }, io.host));
  return withDeployer(({ restoreHere }) => restoreHere(path, files, options, io));
}
