import { InvalidArgumentError, type Command } from "commander";
import { absolutePath } from "../../../host/real/system.ts";
import { partitionName } from "../../../kafka/log/files/names.ts";
import { SET_ASIDE_REASONS, listEntries, type SetAsideEntry } from "../../../kafka/log/set-aside/entry.ts";
import { UsageError } from "../../../lib/error.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { counted, sizeText } from "../../../lib/text/wording.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { installationDirectory, loadNode } from "../../../node/installed/files.ts";
import { fittedTable } from "../../print/table.ts";
import { entryAt, moveEntryBack, produceEntry } from "../../set-aside/restore.ts";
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

async function list(options: ListOptions, io: AdminIo): Promise<number> {
  const entries: SetAsideEntry[] = [];
  for (const directory of await logDirectories(options, io))
    pushAll(entries, await listEntries(io.host.disk, directory));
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
  const nodes = await filesOf(await subjectOf(options, host));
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

async function remove(
  paths: readonly string[],
  { yes = false, dryRun = false }: DryRunOptions & { yes?: boolean },
  io: AdminIo,
): Promise<number> {
  const entries: SetAsideEntry[] = [];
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

export function addSetAside(program: Command, directory: string, run: RunAdmin): void {
  const parent = program
    .command("set-aside")
    .description("list, restore or remove records that a broker has set aside");
  parent
    .command("list")
    .description("list what the brokers on this machine have set aside")
    .option("--dir <directory>", "a local cluster, or a node's directory; by default also this installation", directory)
    .option("--server-config <file>", "a node's server.properties")
    .option("--log-dir <directory>", "a log directory; can be repeated", collect)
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
  parent
    .command("remove <path...>")
    .description("delete the records for good")
    .option("--yes", "confirm the deletion")
    .addOption(dryRunOption())
    .action((paths: string[], options: { yes?: boolean }) => run((io) => remove(paths, options, io)));
}
