import { InvalidArgumentError, Option, type Command } from "commander";
import { topicNameProblem } from "../../../kafka/protocol/topic-name.ts";
import { isInternalTopic } from "../../../kafka/protocol/internal-topics.ts";
import { UsageError } from "../../../lib/error.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import { installationDirectory } from "../../../run/node/installed/files.ts";
import { withBackupTopics } from "../../backup/topic-patterns.ts";
import { checkRestoreArguments, restore, type RestoreArguments } from "../../restore/restore.ts";
import { fixedTime } from "../../options/quantities.ts";
import { positive, type RunAdmin } from "../cluster-command.ts";
import { offsetGapOption } from "../offset-gap.ts";
import { withDeployer } from "../servers/deploy-commands.ts";
import { subjectOptions } from "../subject.ts";
import { givenOptions, withBackupAt } from "./backup-place.ts";
import { clusterOf } from "./transfer-cluster.ts";
import { transferCommand } from "./transfer-command.ts";

const REFILL_OPTIONS = ["partition", "append"];
const RECORD_OPTIONS = [
  "saveTo",
  "copy",
  "as",
  "skipDeleted",
  "keepRecords",
  "allowIncomplete",
  "throttle",
  ...REFILL_OPTIONS,
  "newestOffsets",
  "offsetGap",
];

export function addRestore(program: Command, directory: string, run: RunAdmin): void {
  transferCommand(
    program,
    "restore <directory>",
    "bring back topics or a whole cluster from a backup, or undo a mistake",
    directory,
  )
    .option("--until <time>", "restore the state at this time, e.g. 2026-11-22T14:05:00Z", fixedTime)
    .addOption(
      new Option("--until-offset <list>", "end these partitions before these offsets, e.g. orders-0=1000,orders-1=950")
        .argParser(partitionOffsets)
        .conflicts(["metadataOnly", ...REFILL_OPTIONS]),
    )
    .addOption(
      new Option("--copy <number>", "restore this copy of --topic, as backup --list numbers them")
        .argParser(positive)
        .conflicts(REFILL_OPTIONS),
    )
    .addOption(
      new Option("--as <name>", "restore --topic under this name, without its groups and ACLs")
        .argParser(topicName)
        .conflicts([...REFILL_OPTIONS, "newestOffsets", "offsetGap"]),
    )
    .option("--dry-run", "check the backup and the cluster, and report what would be restored")
    .option("-y, --yes", "do not ask before replacing a topic")
    .option(
      "--save-to <directory>",
      "where a replaced topic is saved (default: inside the backup, or the current directory)",
    )
    .addOption(
      new Option("--keep-offsets", "fail rather than give records new offsets").conflicts([
        "metadataOnly",
        ...REFILL_OPTIONS,
      ]),
    )
    .addOption(offsetGapOption().conflicts(REFILL_OPTIONS))
    .option("--skip-deleted", "leave out the records that had been deleted from the source (default)")
    .option("--no-skip-deleted", "also restore the records that had been deleted from the source")
    .option("--keep-records", "give the restored topics no retention limits")
    .option("--whole-transactions", "restore the last run whose transactions are whole, without later records")
    .option("--no-whole-transactions", "restore the newest records, even if they hold a part of a transaction")
    .option("--allow-incomplete", "restore what there is of a backup that did not finish")
    .option("--newest-offsets", "give groups their newest offsets, even if the backup lacks what they wrote")
    .addOption(
      new Option(
        "--metadata-only",
        "only the configs of groups and existing topics, and users, ACLs and quotas",
      ).conflicts(RECORD_OPTIONS),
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
        checkRestoreArguments(options);
        checkWholeTransactions(options);
        const { file } = options;
        return withBackupAt(path, command, options, io, async (folder) => {
          const named = { ...(await withBackupTopics(folder, options, io)), commandLine: commandLineOf(path, command) };
          // A pattern may have become several topics.
          checkRestoreArguments(named);
          if (file !== undefined) return withDeployer((deployer) => deployer.restore(folder, { ...named, file }, io));
          return restore(folder, await clusterOf(named, io), named, io);
        });
      }),
    );
}

/** Without --yes, so that it still asks if it is pasted without the options that name the cluster. */
function commandLineOf(path: string, command: Command): string {
  const words = [path, ...givenOptions(command).filter((word) => word !== "--yes")];
  return `odradek restore ${words.map(shellWord).join(" ")}`;
}

/** Commander's `conflicts` would refuse the negated option too. */
function checkWholeTransactions({ wholeTransactions, ...others }: RestoreArguments): void {
  const { newestOffsets, metadataOnly, partition, append, untilOffset } = others;
  if (wholeTransactions === true && untilOffset !== undefined)
    throw new UsageError("--whole-transactions chooses the offsets itself. Leave out either it or --until-offset");
  if (wholeTransactions === true && [newestOffsets, metadataOnly, partition, append].some((one) => one !== undefined))
    throw new UsageError(
      "--whole-transactions cannot be used with --newest-offsets, --metadata-only, --partition or --append",
    );
}

function topicName(text: string): string {
  const problem = isInternalTopic(text) ? "that is the name of an internal topic" : topicNameProblem(text);
  if (problem !== undefined) throw new InvalidArgumentError(`${problem}.`);
  return text;
}

function partitionOffsets(text: string, earlier: readonly string[] = []): string[] {
  const items = text.split(",");
  if (!items.every((item) => /^[\w.-]+-(0|[1-9]\d{0,8})=\d{1,15}$/.test(item)))
    throw new InvalidArgumentError("expected TOPIC-PARTITION=OFFSET, such as orders-0=1000,orders-1=950.");
  return [...earlier, ...items];
}

function partitions(text: string, earlier: readonly number[] = []): number[] {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError("expected a partition's number, such as 0.");
  return [...earlier, Number(text)];
}
