import { Option, type Command } from "commander";
import { UsageError } from "../../../lib/error.ts";
import { installationDirectory } from "../../../run/node/installed/files.ts";
import { backup, check, versions, type BackupArguments } from "../../backup/backup.ts";
import { list } from "../../backup/list.ts";
import { stopMonitoring } from "../../backup/monitoring.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { release } from "../../backup/release.ts";
import { download } from "../../backup/remote.ts";
import { withBackupTopics } from "../../backup/topic-patterns.ts";
import { durationWithUnit } from "../../options/quantities.ts";
import { NO_PROFILE } from "../../profiles/store.ts";
import type { RunAdmin } from "../cluster-command.ts";
import { withDeployer } from "../servers/deploy-commands.ts";
import { subjectOptions } from "../subject.ts";
import { withBackupAt } from "./backup-place.ts";
import { clusterOf } from "./transfer-cluster.ts";
import { transferCommand } from "./transfer-command.ts";
import { previewPruning } from "../../backup/preview-pruning.ts";

/** The options with which the command only reads the directory. */
const READ_ONLY = ["check", "versions", "list"];
const WITHOUT_A_RUN = [...READ_ONLY, "download"];

export function addBackup(program: Command, directory: string, run: RunAdmin): void {
  transferCommand(
    program,
    "backup [directory]",
    "copy a running cluster into a directory, or add what is new to it",
    directory,
  )
    .addOption(
      new Option("--keep <duration>", "prune records this long after the cluster deleted them, such as 30d")
        .argParser(durationWithUnit)
        .conflicts(READ_ONLY),
    )
    .addOption(
      new Option("--dry-run", "only print what --keep would prune").conflicts([...WITHOUT_A_RUN, "stopMonitoring"]),
    )
    .addOption(
      new Option("--release", "only give up the held records of --topic, and accept its gaps; needs no cluster")
        .implies({ profile: NO_PROFILE })
        .conflicts([
          ...WITHOUT_A_RUN,
          "file",
          "throttle",
          "keep",
          "dryRun",
          "wholeTransactions",
          "remote",
          "maxAge",
          "stopMonitoring",
        ]),
    )
    .addOption(
      new Option(
        "--whole-transactions",
        "delay transactions for a moment, so that none is copied in part (the default)",
      ).conflicts([...WITHOUT_A_RUN, "stopMonitoring"]),
    )
    .option("--no-whole-transactions", "never delay transactions, although one may then be copied in part")
    .addOption(
      new Option("--without-zookeeper", "leave out the users' passwords and the offsets in ZooKeeper").conflicts([
        ...WITHOUT_A_RUN,
        "zookeeper",
        "maxAge",
        "stopMonitoring",
      ]),
    )
    .addOption(new Option("--remote <name:path>", "also upload the backup with rclone").conflicts(READ_ONLY))
    .addOption(
      new Option("--download <name:path>", "only fetch a backup that --remote uploaded; needs no cluster")
        .implies({ profile: NO_PROFILE })
        .conflicts([...READ_ONLY, "file", "topic", "keep", "remote"]),
    )
    .option("--rclone-config <file>", "rclone's config file (default: where rclone looks for it)")
    .addOption(
      new Option("--check", "only verify the directory's files; needs no cluster")
        .implies({ profile: NO_PROFILE })
        .conflicts(["throttle"]),
    )
    .addOption(
      new Option("--list", "only list the topics and their copies; needs no cluster")
        .implies({ profile: NO_PROFILE })
        .conflicts(["throttle", "check", "versions"]),
    )
    .addOption(
      new Option("--versions", "only list how the topics, configs, users, ACLs and quotas have changed")
        .implies({ profile: NO_PROFILE })
        .conflicts(["throttle", "check", "topic"]),
    )
    .addOption(
      new Option(
        "--max-age <duration>",
        "for a scheduled backup: have the cluster warn if the last one is older, such as 3h",
      )
        .argParser(durationWithUnit)
        .conflicts([...WITHOUT_A_RUN, "topic"]),
    )
    .addOption(
      new Option("--stop-monitoring", "only end the warnings of --max-age; needs no directory").conflicts([
        ...WITHOUT_A_RUN,
        "topic",
        "throttle",
        "maxAge",
        "keep",
        "remote",
        "rcloneConfig",
      ]),
    )
    .action((path: string | undefined, _options, command: Command) =>
      run(async (io) => {
        const options = subjectOptions<BackupArguments>(command, installationDirectory());
        if (options.stopMonitoring === true) return runStopMonitoring(path, options, io);
        if (path === undefined) throw new UsageError("missing required argument 'directory'");
        if (options.dryRun === true) return previewPruning(path, await withBackupTopics(path, options, io), io);
        const { file } = options;
        const usesRclone = options.remote !== undefined || options.download !== undefined;
        if (options.rcloneConfig !== undefined && !usesRclone)
          throw new UsageError("--rclone-config needs --remote or --download");
        if (options.download !== undefined) return download(path, options.download, options, io);
        const onlyReads = [options.check, options.list, options.versions].includes(true);
        if (onlyReads) return withBackupAt(path, command, options, io, (folder) => inspect(folder, options, io));
        if (file !== undefined) return withDeployer((deployer) => deployer.backup(path, { ...options, file }, io));
        if (options.release === true) return release(path, await withBackupTopics(path, options, io), io);
        return backup(path, await clusterOf(options, io), options, io);
      }),
    );
}

async function inspect(path: string, given: BackupArguments, io: AdminIo): Promise<number> {
  const options = await withBackupTopics(path, given, io);
  if (options.check === true) return check(path, options, io);
  return options.list === true ? list(path, options, io) : versions(path, options, io);
}

async function runStopMonitoring(path: string | undefined, options: BackupArguments, io: AdminIo): Promise<number> {
  if (path !== undefined) throw new UsageError("--stop-monitoring takes no directory, because it makes no backup");
  const { file } = options;
  if (file !== undefined) return withDeployer((deployer) => deployer.stopMonitoringBackups({ ...options, file }, io));
  return stopMonitoring(await clusterOf(options, io), options, io);
}
