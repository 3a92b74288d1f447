import { InvalidArgumentError, Option, type Command } from "commander";
import type { PlanOptions } from "../../deploy/run-plan.ts";
import { installationDirectory } from "../../../run/node/installed/files.ts";
import type { OnServerOptions } from "../../recover/on-server.ts";
import { addProfileOption } from "../../profiles/option.ts";
import { collect, type RunAdmin } from "../cluster-command.ts";
import { offsetGapOption } from "../offset-gap.ts";
import { addFileOptions, waitOption, withDeployer } from "../servers/deploy-commands.ts";
import { filesOf, subjectOf, subjectOptions, type SubjectOptions } from "../subject.ts";
import { commandConfigOption, useConfiguredBrokers } from "../command-config.ts";
import { fixedTime } from "../../options/quantities.ts";
import { dryRunAsPlan } from "../../options/dry-run.ts";

type Options = SubjectOptions & OnServerOptions & Omit<PlanOptions, "file"> & { readonly file?: string };

function nodeIds(text: string, earlier: readonly number[] = []): number[] {
  const ids = text.split(",").map((word) => (/^\d+$/.test(word.trim()) ? Number(word) : Infinity));
  if (ids.some((id) => id > 0x7fff_ffff))
    throw new InvalidArgumentError("expected ids from 0 to 2147483647, such as 2,3.");
  return [...new Set([...earlier, ...ids])];
}

function brokersOption(flags: string, description: string): Option {
  return new Option(flags, description).conflicts(["report", "with", "clusterId", "serverConfig", "zookeeperConfig"]);
}

export function addRecover(program: Command, directory: string, run: RunAdmin): void {
  const command = program
    .command("recover")
    .description(
      "get a cluster going again after it has lost servers, logs or ZooKeeper's data; shows a plan, and asks",
    )
    .option("--lost <id,...>", "nodes that will never return with their data", nodeIds)
    .option("--topic <name>", "in a running cluster, recover only this topic; may be repeated", collect)
    .option("--backup <directory>", "a backup, for the partitions' ends and the settings that ZooKeeper has lost")
    .option("--until <time>", "use the backup's configs, users, ACLs and quotas as they were at this time", fixedTime)
    .option("--cluster-id <id>", "the cluster to keep, if the disks have records of two")
    .addOption(offsetGapOption())
    .option("--plan", "only print the plan")
    .addOption(dryRunAsPlan())
    .option("-y, --yes", "do not ask")
    .option("--json", "print one JSON object, and the text on the standard error")
    .addOption(brokersOption("-b, --bootstrap <host:port,...>", "brokers of a cluster that runs"))
    .addOption(brokersOption("--bootstrap-server <host:port,...>", "same as --bootstrap"))
    .addOption(commandConfigOption())
    .option("--dir <directory>", "a local cluster, or a node's directory; by default also this installation", directory)
    .option("--server-config <file>", "a node's server.properties")
    .option("--zookeeper-config <file>", "a node's zookeeper.properties")
    .addOption(new Option("--report", "only print what this server has, for --with on another").conflicts("file"))
    .addOption(new Option("--with <files...>", "the other servers' reports").conflicts("file"))
    .addOption(new Option("--carry-out").hideHelp().conflicts(["file", "plan"]))
    .addOption(new Option("--myid <id>").hideHelp());
  addFileOptions(addProfileOption(command))
    .addOption(waitOption("how long to wait for the partitions to be served, or with --file for a healthy cluster"))
    .hook("preAction", useConfiguredBrokers)
    .action(() =>
      run(async (io) => {
        const options = subjectOptions<Options>(command, installationDirectory());
        const { file } = options;
        if (file !== undefined) return withDeployer(({ recover }) => recover({ ...options, file }, io));
        const { bootstrap, bootstrapServer, ...local } = options;
        // A profile that is only selected does not apply to a server's own files.
        const needsFiles = [options.report, options.with, options.clusterId].some((given) => given !== undefined);
        if ((bootstrap ?? bootstrapServer) !== undefined && !needsFiles)
          return withDeployer(({ recoverThroughBrokers }) => recoverThroughBrokers(options, io));
        const nodes = await filesOf(await subjectOf(local, io.host));
        return withDeployer(({ recoverHere }) => recoverHere(nodes, options, io));
      }),
    );
}
