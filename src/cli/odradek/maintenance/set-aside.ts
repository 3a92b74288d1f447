import { InvalidArgumentError, Option, type Command } from "commander";
import { absolutePath } from "../../../host/real/system.ts";
import { partitionName } from "../../../kafka/log/files/names.ts";
import { coordinatorAdvice } from "../../../kafka/log/set-aside/advice.ts";
import { SET_ASIDE_REASONS, listEntries, type SetAsideEntry } from "../../../kafka/log/set-aside/entry.ts";
import { UsageError } from "../../../lib/error.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { counted, sizeText } from "../../../lib/text/wording.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { installationDirectory, loadNode } from "../../../run/node/installed/files.ts";
import { fittedTable } from "../../print/table.ts";
import { entryAt, moveEntryBack, produceEntry } from "../../set-aside/restore.ts";
import { printOffsetsReport } from "../../old-offsets/report.ts";
import { restoreSetAsideOffsets } from "../../old-offsets/set-aside.ts";
import { addRestoreOffsetsOptions, type GroupOffsetsOptions } from "../data/restore-offsets.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import { clusterCommand, collect, withCluster, type ClusterOptions, type RunAdmin } from "../cluster-command.ts";
import { ExitCode } from "../../io/command-io.ts";
import { filesOf, subjectOf, subjectOptions, type SubjectOptions } from "../subject.ts";
import { NO_PROFILE } from "../../profiles/store.ts";
import { dryRunOption, withDryRun, type DryRunOptions } from "../../options/dry-run.ts";

interface ListOptions extends SubjectOptions {
  readonly logDir?: readonly string[];
  readonly json?: boolean;
}

interface RestoreOptions extends ClusterOptions, DryRunOptions {
  readonly topic?: string;
  readonly partition?: number;
  readonly inPlace?: boolean;
}

interface RemoveOptions extends ListOptions, DryRunOptions {
  readonly topic?: string;
  readonly yes?: boolean;
}

async function localEntries(options: ListOptions, io: AdminIo): Promise<SetAsideEntry[]> {
  const entries: SetAsideEntry[] = [];
  for (const directory of await logDirectories(options, io))
    pushAll(entries, await listEntries(io.host.disk, directory));
  return entries;
}

async function list(options: ListOptions, io: AdminIo): Promise<number> {
  const entries = await localEntries(options, io);
  if (options.json === true) io.out(JSON.stringify(entries));
  else if (entries.length === 0) io.out("No records are set aside.");
  else {
    const rows = entries.map((entry) => [
      partitionName(entry.topic, entry.partition),
      `${entry.startOffset}-${entry.endOffset - 1}`,
      sizeText(entry.sizeBytes),
      new Date(entry.setAsideMs).toISOString(),
      entry.reason,
      entry.path,
    ]);
    for (const line of fittedTable(["PARTITION", "OFFSETS", "SIZE", "SINCE", "REASON", "PATH"], rows)) io.out(line);
    io.out("");
    for (const reason of new Set(entries.map((entry) => entry.reason)))
      io.out(`${reason}: ${SET_ASIDE_REASONS[reason]}`);
    for (const advice of coordinatorAdvice(entries)) io.out(`${advice}.`);
  }
  return ExitCode.ok;
}

async function logDirectories(options: ListOptions, { host }: AdminIo): Promise<string[]> {
  if (options.logDir !== undefined) {
    for (const path of options.logDir)
      if ((await host.disk.stat(absolutePath(path)))?.kind !== "directory")
        throw new UsageError(`--log-dir: ${path} is not a directory`);
    return options.logDir.map((path) => absolutePath(path));
  }
  const { dir, installation, serverConfig } = options;
  const nodes = await filesOf(await subjectOf({ dir, installation, serverConfig }, host));
  const loaded = await Promise.all(nodes.map((files) => loadNode(host, files)));
  const directories = loaded.flatMap(({ broker }) => broker?.config?.logDirs ?? []);
  if (directories.length > 0) return directories.map((path) => absolutePath(path));
  throw new UsageError("found no valid server.properties. Name a log directory with --log-dir");
}

async function restore(path: string, options: RestoreOptions, io: AdminIo): Promise<number> {
  const { topic, inPlace = false, dryRun = false } = options;
  if ((topic !== undefined) === inPlace)
    throw new UsageError("give either --topic, to write the records to a topic, or --in-place");
  const entry = await entryAt(io.host.disk, absolutePath(path));
  if (topic === undefined) {
    const directory = await moveEntryBack(io.host.disk, entry, { dryRun });
    io.out(
      options.json === true
        ? JSON.stringify(withDryRun({ directory }, options))
        : `${dryRun ? "Would move" : "Moved"} the log back to ${directory}.`,
    );
    return ExitCode.ok;
  }
  const to = { topic, partition: options.partition ?? entry.partition, timeoutMs: options.timeout };
  const restored = await withCluster(options, io, (admin) => produceEntry(admin, io.host.disk, entry, to, { dryRun }));
  if (options.json === true) io.out(JSON.stringify(withDryRun(restored, options)));
  else {
    io.out(
      `${dryRun ? "Would write" : "Wrote"} ${counted(restored.records, "record")} to ${partitionName(topic, to.partition)}.`,
    );
    if (restored.uncommitted > 0)
      io.out(`Left out ${counted(restored.uncommitted, "record")} of aborted or unfinished transactions.`);
    if (restored.corruptBytes > 0) io.out(`Left out ${counted(restored.corruptBytes, "corrupt byte")}.`);
    if (!dryRun) io.out(`The files are kept until you run: odradek set-aside remove ${entry.path} --yes`);
  }
  return restored.corruptBytes > 0 ? ExitCode.failed : ExitCode.ok;
}

async function restoreOffsets(options: ListOptions & GroupOffsetsOptions, io: AdminIo): Promise<number> {
  const directories = await logDirectories(options, io);
  const report = await withCluster(options, io, (admin) =>
    restoreSetAsideOffsets(admin, io.host.disk, directories, options),
  );
  const isDone = printOffsetsReport(report, options, io);
  if (options.json !== true && options.dryRun !== true) {
    const places = directories.map((path) => `--log-dir ${shellWord(path)}`).join(" ");
    io.out("Other servers may have the offsets of other groups, so run this on each of them.");
    if (isDone && options.group === undefined)
      io.out(`The files are kept until you run: odradek set-aside remove --topic __consumer_offsets ${places} --yes`);
  }
  return isDone ? ExitCode.ok : ExitCode.failed;
}

async function remove(paths: readonly string[], options: RemoveOptions, io: AdminIo): Promise<number> {
  const { topic: ofTopic, yes = false, dryRun = false } = options;
  const hasPaths = paths.length > 0;
  if (hasPaths === (ofTopic !== undefined)) throw new UsageError("give either the paths of entries, or --topic");
  const entries = hasPaths ? [] : (await localEntries(options, io)).filter(({ topic }) => topic === ofTopic);
  if (!hasPaths && entries.length === 0)
    throw new UsageError(
      `no records of topic ${ofTopic} are set aside here. Run "odradek set-aside list" for the topics`,
    );
  for (const path of paths) entries.push(await entryAt(io.host.disk, absolutePath(path)));
  if (!yes && !dryRun) throw new UsageError("this may delete the last copy of these records. Add --yes to confirm");
  for (const { path, sizeBytes, topic, partition } of entries) {
    if (!dryRun) await io.host.disk.removeDirectory(path);
    io.out(`${dryRun ? "Would remove" : "Removed"} ${sizeText(sizeBytes)} of ${partitionName(topic, partition)}.`);
  }
  return ExitCode.ok;
}

function partitionNumber(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError("expected a partition number.");
  return Number(text);
}

function logDirOption(): Option {
  return new Option("--log-dir <directory>", "a log directory; can be repeated").argParser(collect);
}

export function addSetAside(program: Command, directory: string, run: RunAdmin): void {
  const parent = program
    .command("set-aside")
    .description("list, restore or remove records that a broker has set aside");
  const localCommand = (usage: string, description: string): Command =>
    parent
      .command(usage)
      .description(description)
      .option(
        "--dir <directory>",
        "a local cluster, or a node's directory; by default also this installation",
        directory,
      )
      .option("--server-config <file>", "a node's server.properties")
      .addOption(logDirOption());
  localCommand("list", "list what the brokers on this machine have set aside")
    .option("--json", "print JSON")
    .action((_: unknown, command: Command) => run((io) => list(subjectOptions(command, installationDirectory()), io)));
  clusterCommand(parent, "restore <path>", "write the records to a topic, or move a whole log back", directory)
    // The records belong to this machine's cluster, whichever profile is selected.
    .setOptionValueWithSource("profile", NO_PROFILE, "default")
    .option("--topic <topic>", "write the records to this topic, at new offsets")
    .option("--partition <number>", "the partition to write to (default: the one that they came from)", partitionNumber)
    .option("--in-place", "make the log the empty partition's again; its brokers must be stopped")
    .addOption(dryRunOption())
    .action((path: string, options: RestoreOptions) => run((io) => restore(path, options, io)));
  addRestoreOffsetsOptions(
    clusterCommand(parent, "restore-offsets", "commit the groups' offsets from logs of __consumer_offsets", directory),
  )
    .setOptionValueWithSource("profile", NO_PROFILE, "default")
    .addOption(logDirOption())
    .action((_: unknown, command: Command) =>
      run((io) => restoreOffsets(subjectOptions(command, installationDirectory()), io)),
    );
  localCommand("remove [path...]", "delete the records for good")
    .option("--topic <topic>", "instead of paths: all of this topic's entries on this machine")
    .option("--yes", "confirm the deletion")
    .addOption(dryRunOption())
    .action((paths: string[], _: unknown, command: Command) =>
      run((io) => remove(paths, subjectOptions(command, installationDirectory()), io)),
    );
}
