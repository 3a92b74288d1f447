import { InvalidArgumentError, Option, type Command } from "commander";
import { installationDirectory } from "../../../node/installed/files.ts";
import { restore, type RestoreArguments } from "../../backup/restore.ts";
import { fixedTime } from "../../options/quantities.ts";
import type { RunAdmin } from "../cluster-command.ts";
import { withDeployer } from "../servers/deploy-commands.ts";
import { subjectOptions } from "../subject.ts";
import { clusterOf, transferCommand } from "./transfer-command.ts";

const RECORD_OPTIONS = ["keepRecords", "allowIncomplete", "newestOffsets", "throttle", "partition", "append"];

export function addRestore(program: Command, directory: string, run: RunAdmin): void {
  transferCommand(
    program,
    "restore <directory>",
    "fill a cluster from a backup, refill lost partitions, or finish a restore that stopped",
    directory,
  )
    .option(
      "--until <time>",
      "leave out later records and metadata, e.g. 2026-11-22T14:05:00Z (default zone: UTC)",
      fixedTime,
    )
    .option("--keep-records", "give the restored topics no retention limits")
    .option("--allow-incomplete", "restore what there is of a backup that did not finish")
    .option("--newest-offsets", "give groups their newest offsets, even if the backup lacks what they wrote")
    .addOption(
      new Option("--metadata-only", "only the configs of existing topics, and users, ACLs and quotas").conflicts(
        RECORD_OPTIONS,
      ),
    )
    .addOption(
      new Option("--partition <number>", "refill only this partition of --topic; may be repeated")
        .argParser(partitions)
        .conflicts("until"),
    )
    .addOption(new Option("--append", "refill a partition even behind newer records").conflicts("until"))
    .action((path: string, _options, command: Command) =>
      run(async (io) => {
        const options = subjectOptions<RestoreArguments>(command, installationDirectory());
        const { file } = options;
        if (file !== undefined) return withDeployer((deployer) => deployer.restore(path, { ...options, file }, io));
        return restore(path, await clusterOf(options, io), options, io);
      }),
    );
}

function partitions(text: string, earlier: readonly number[] = []): number[] {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError("expected a partition's number, such as 0.");
  return [...earlier, Number(text)];
}
