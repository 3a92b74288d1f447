import { InvalidArgumentError, Option, type Command } from "commander";
import type { ClusterTarget } from "../../../admin/health/target.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { bootstrapOf } from "../../connection/bootstrap.ts";
import { ensembleSecurityOf, securityOf } from "../../connection/client-security.ts";
import { backup, check, restore, versions, type BackupOptions } from "../../backup/commands.ts";
import {
  installationDirectory,
  loadNode,
  localNodeFiles,
  nodePropertiesOf,
  targetOf,
} from "../../../node/installed/files.ts";
import { clusterCommand, collect, type RunAdmin } from "../cluster-command.ts";
import { addFileOptions, withDeployer } from "../servers/deploy-commands.ts";
import { rate } from "./moves.ts";
import { subjectOf, subjectOptions } from "../subject.ts";
import { fixedTime } from "../../options/quantities.ts";
import { NO_PROFILE } from "../../profiles/store.ts";

const RECORD_OPTIONS = ["keepRecords", "allowIncomplete", "newestOffsets", "throttle", "partition", "append"];

export function addBackup(program: Command, directory: string, run: RunAdmin): void {
  const add = (name: "backup" | "restore", description: string): Command =>
    addFileOptions(clusterCommand(program, `${name} <directory>`, description, directory))
      .option("--topic <name>", "only this topic, and the groups' offsets in it; may be repeated", collect)
      .option("--throttle <rate>", "bytes per second, such as 500K or 1G (default: no limit)", rate)
      .option("--zookeeper <host:port,.../chroot>", "the cluster's ZooKeeper, which holds the users' passwords")
      .action((path: string, _options, command: Command) =>
        run(async (io) => {
          const options = subjectOptions<BackupOptions>(command, installationDirectory());
          const { file } = options;
          if (file !== undefined) return withDeployer((deployer) => deployer[name](path, { ...options, file }, io));
          if (options.check === true) return check(path, options, io);
          if (options.versions === true) return versions(path, options, io);
          return { backup, restore }[name](path, await clusterOf(options, io), options, io);
        }),
      );
  add("backup", "copy a running cluster into a directory, or add what is new to it")
    .addOption(
      new Option("--check", "only verify the directory's files; needs no cluster")
        .implies({ profile: NO_PROFILE })
        .conflicts(["file", "throttle"]),
    )
    .addOption(
      new Option("--versions", "only list the versions of the configs, users, ACLs and quotas")
        .implies({ profile: NO_PROFILE })
        .conflicts(["file", "throttle", "check", "topic"]),
    );
  add("restore", "fill a cluster from a backup, refill lost partitions, or finish a restore that stopped")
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
    .addOption(new Option("--append", "refill a partition even behind newer records").conflicts("until"));
}

function partitions(text: string, earlier: readonly number[] = []): number[] {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError("expected a partition's number, such as 0.");
  return [...earlier, Number(text)];
}

/** The brokers, and the ensemble if --zookeeper or the nodes' own files name it. */
async function clusterOf(options: BackupOptions, io: AdminIo): Promise<ClusterTarget> {
  const { host } = io;
  const bootstrap = await bootstrapOf(options);
  const security = await securityOf(options, io);
  // On a node, the options have got its broker's address from its files, which also name ZooKeeper.
  const subject = await subjectOf("nodeProperties" in options ? { ...options, bootstrap: undefined } : options, host);
  const files =
    subject.kind === "local" ? await localNodeFiles(subject.directory) : subject.kind === "node" ? [subject.files] : [];
  const nodes = await Promise.all(files.map((of) => loadNode(host, of)));
  const zookeeper = (subject.kind === "remote" ? subject.target : targetOf(nodes))?.zookeeper;
  if (zookeeper === undefined) return { bootstrap, security, zookeeper };
  const nodeProperties = nodes.length === 0 ? options.nodeProperties : nodePropertiesOf(nodes);
  return {
    bootstrap,
    security,
    zookeeper,
    zookeeperSecurity: await ensembleSecurityOf({ ...options, nodeProperties }, host),
  };
}
