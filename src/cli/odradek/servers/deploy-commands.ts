import { createRequire } from "node:module";
import process from "node:process";
import { Option, type Command } from "commander";
import { IS_WINDOWS } from "../../../host/real/system.ts";
import { errorCode, OperationalError, toError } from "../../../lib/error.ts";
import type { DestroyOptions } from "../../deploy/destroy.ts";
import type { PlanOptions } from "../../deploy/run-plan.ts";
import type * as Deployer from "../../main/odradek-deploy.ts";
import { collect, type RunAdmin } from "../cluster-command.ts";
import type { InitOptions } from "./init.ts";
import { addMoveOptions } from "../maintenance/moves.ts";
import { duration } from "../../options/quantities.ts";
import { dryRunAsPlan } from "../../options/dry-run.ts";

const CLUSTER_FILE = "cluster.yaml";
export const WAIT_MS = 300_000;

/** Loads the deployer's bundle, which is beside this one and has error classes of its own. */
export async function withDeployer<T>(work: (deployer: typeof Deployer) => Promise<T>): Promise<T> {
  if (IS_WINDOWS)
    throw new OperationalError(
      "ERR_UNSUPPORTED_SYSTEM",
      "the commands for a cluster file need a POSIX shell and OpenSSH's shared connections, which Windows lacks: run them in WSL",
    );
  const deployer = createRequire(import.meta.url)("./odradek-deploy.js") as typeof Deployer;
  return work(deployer).catch((error: unknown) => {
    throw new OperationalError(errorCode(error) ?? "ERR_DEPLOY", deployer.errorText(toError(error)));
  });
}

export function waitOption(description: string): Option {
  return new Option("--timeout <duration>", `${description}; the default is extended while replicas catch up`)
    .argParser(duration)
    .default(WAIT_MS)
    .implies({ isTimeoutGiven: true });
}

function addSshOption(command: Command): Command {
  return command.option("--ssh-option <key=value>", "an option for ssh -o; may be repeated", collect);
}

function addSudoOption(command: Command): Command {
  return command.option(
    "--sudo-password-file <file>",
    "a file whose first line is the password for sudo on the servers",
  );
}

/** For a command that also works without a cluster file. */
export function addFileOptions(command: Command, flags = "-f, --file <file>"): Command {
  const others = ["dir", "bootstrap", "bootstrapServer", "zookeeper", "serverConfig", "zookeeperConfig"];
  return addSshOption(
    addSudoOption(command).addOption(new Option(flags, "the servers of a cluster file, over ssh").conflicts(others)),
  );
}

export function addDeployCommands(program: Command, run: RunAdmin): void {
  const command = (usage: string, description: string): Command =>
    addSshOption(
      program.command(usage).description(description).option("-f, --file <file>", "the cluster file", CLUSTER_FILE),
    );
  const planning = (usage: string, description: string): Command =>
    addSudoOption(command(usage, description))
      .option("--skip <node>", "leave out a node that is down; may be repeated", collect)
      .option(
        "--allow-downtime",
        "accept an outage: with --skip, on unknown health, for new addresses, or where all nodes must stop",
      )
      .option("--plan", "only check the servers and print the plan")
      .addOption(dryRunAsPlan())
      .addOption(waitOption("how long to wait for a node, or for the cluster to be healthy"))
      .option("--json", "print one JSON object, and the progress on the standard error");

  addSudoOption(command("init", "write a cluster file for odradek deploy; asks unless --hosts is given"))
    .option("--hosts <address,...>", "the servers")
    .addOption(
      new Option("--racks <name,...>", "the room or zone of each server, in the same order").conflicts("adopt"),
    )
    .addOption(
      new Option(
        "--zookeeper-only <address,...>",
        "those of the servers that run a ZooKeeper member and no broker",
      ).conflicts("adopt"),
    )
    .option("--ssh-user <user>", "the user that ssh logs in as")
    .option("--ssh-key <file>", "the private key that ssh logs in with")
    .addOption(
      new Option("--adopt", "describe the cluster that the servers already have; only reads them").conflicts([
        "secure",
        "open",
      ]),
    )
    .option("--secure", "set security: true, for TLS, passwords and ACLs, without asking; the default")
    .addOption(
      new Option("--open", "no TLS, passwords or ACLs: anyone who reaches the ports may do everything").conflicts(
        "secure",
      ),
    )
    .option("--force", "replace an existing file")
    .action((options: InitOptions) => {
      const { stdin: input, stdout: output } = process;
      return run((io) =>
        withDeployer(({ init }) => init(options, io, input.isTTY && output.isTTY ? { input, output } : undefined)),
      );
    });
  addMoveOptions(planning("deploy", "make the servers match the cluster file, one node at a time"))
    .option("--close-plaintext", "close the plaintext ports of a cluster that was secured while it ran")
    .option("--switch-authority", "use certificates of a new authority, once the clients trust it")
    .option("--rotate-secrets", "add a new authority and passwords beside the old ones, or beside lost ones")
    .option("--finish-rotation", "use the new authority and passwords, and drop the old ones")
    .option("--accept-irreversible", "do not ask before a stage on the way to Kafka 4 that can't be undone")
    .option("--accept-data-loss", "give up only copies on lost servers, or risk unclean elections in a full stop")
    .option("-y, --yes", "do not ask")
    .action((options: PlanOptions) => run((io) => withDeployer(({ deploy }) => deploy(options, io))));
  planning("restart [node]", "restart the servers' nodes one at a time, or one node")
    .option("-y, --yes", "has no effect, since restart does not ask")
    .action((node: string | undefined, options: PlanOptions) =>
      run((io) => withDeployer(({ restart }) => restart(node, options, io))),
    );
  addSudoOption(command("destroy", "stop the servers' cluster and remove its programs; keeps the data unless told"))
    .option("--plan", "only print what would be removed")
    .addOption(dryRunAsPlan())
    .option("--data", "also delete the data and the settings")
    .option("-y, --yes", "do not ask")
    .option("--json", "print one JSON object")
    .action((options: DestroyOptions) => run((io) => withDeployer(({ destroy }) => destroy(options, io))));
}
