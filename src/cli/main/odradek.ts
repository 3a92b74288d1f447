import process from "node:process";
import { Command, CommanderError, InvalidArgumentError, Option } from "commander";
import { realHost } from "../../host/real/host.ts";
import { BUILD } from "../../lib/build.ts";
import { errorCode, errorText, toError } from "../../lib/error.ts";
import { multiline } from "../../lib/printable.ts";
import { hideSecrets } from "../../lib/secrets.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { installationDirectory } from "../../node/installed/files.ts";
import { addAcls } from "../odradek/acls.ts";
import { addBackup } from "../odradek/backup.ts";
import { positive } from "../odradek/cluster-command.ts";
import { addConsole, addConsoleOptions } from "../odradek/console.ts";
import { addConsume } from "../odradek/consume.ts";
import { addDeployCommands, addFileOptions, withDeployer, withLogsFile } from "../odradek/deploy-commands.ts";
import { doctor } from "../odradek/doctor.ts";
import { down } from "../odradek/down.ts";
import { addFault } from "../odradek/fault.ts";
import { fresh } from "../odradek/fresh.ts";
import { addGroups } from "../odradek/groups.ts";
import { ExitCode } from "../io/command-io.ts";
import { logs, type LogsOptions } from "../odradek/logs.ts";
import { addProduce } from "../odradek/produce.ts";
import { addQuotas } from "../odradek/quotas.ts";
import { addRebalance } from "../odradek/rebalance.ts";
import { addRegistry, addRegistryOptions } from "../odradek/registry.ts";
import { addRecover } from "../odradek/recover.ts";
import { addSchemas } from "../odradek/schemas.ts";
import { addSetAside } from "../odradek/set-aside.ts";
import { status } from "../odradek/status.ts";
import { addSubjectOptions, commandConfigOption, subjectOptions } from "../odradek/subject.ts";
import { addTopics } from "../odradek/topics.ts";
import { addTransactions } from "../odradek/transactions.ts";
import { up, upDetached, type UpOptions } from "../odradek/up.ts";
import { topicOption } from "../odradek/up-topics.ts";
import { addUsers } from "../odradek/users.ts";
import { addVerify } from "../odradek/verify.ts";
import { withSeparator, zkTarget } from "../odradek/zk.ts";
import type { ToolRun } from "../io/tool-io.ts";
import { processIo, withToolIo } from "../io/tool-process.ts";
import { SESSION_TIMEOUT_MS } from "../zookeeper/arguments.ts";
import { runShellProcess } from "../zookeeper/terminal.ts";

/** The odradek command: runs a local cluster, and administers any cluster. */

const DEFAULT_DIRECTORY = "./odradek-data";
const RESPONSE_TIMEOUT_MS = 2000;

const io = processIo();

function count(text: string): number {
  const value = Number(text);
  if (!/^\d+$/.test(text) || value < 1) throw new InvalidArgumentError("expected a positive integer.");
  return value;
}

const program = new Command("odradek")
  .description("A Kafka cluster on Node.js: brokers and ZooKeeper members, with no JVM and no container.")
  .version(
    process.argv.includes("--json") ? JSON.stringify(BUILD) : BUILD.version,
    "-V, --version",
    "print the version; with --json, also the commit",
  )
  .exitOverride()
  .configureOutput({
    writeOut: (text) => process.stdout.write(text),
    writeErr: (text) => io.err(multiline(text.trimEnd())),
    outputError: (text, write) => write(hideSecrets(text)),
  });

/** Sets the process's exit code to the command's result. */
async function setExitCode(run: Promise<number>): Promise<void> {
  process.exitCode = await run;
}

const upCommand = program
  .command("up")
  .description("create or restart a local cluster; Ctrl-C stops it")
  .option("--dir <directory>", "directory for the nodes' configuration and data", DEFAULT_DIRECTORY)
  .option("--nodes <n>", "number of nodes (default: 3)", count)
  .option("--kafka-port <port>", "first Kafka port; each node takes the next (default: 9092)", count)
  .option("--zookeeper-port <port>", "first ZooKeeper client port (default: 2181)", count)
  .option("--quorum-port <port>", "first ZooKeeper quorum port (default: 2888)", count)
  .option("--election-port <port>", "first ZooKeeper election port (default: 3888)", count)
  .option("--metrics-port <port>", "first port for /metrics and /ready (default: none)", count)
  .option("--host <host>", "address to listen on (default: localhost)")
  .option("--advertise <host>", "address that clients connect to (default: --host)")
  .addOption(topicOption())
  .option("--secure", "create the cluster with TLS, logins and ACLs on every port, and write client files")
  .option("-d, --detach", "run in the background")
  .addOption(
    new Option(
      "--ephemeral",
      "for tests: use free ports and a temporary directory, and stop when standard input closes",
    ).conflicts(["dir", "detach"]),
  )
  .addOption(
    new Option("--faults", "for tests: allow faults and resets through the console and odradek fault").conflicts(
      "console",
    ),
  )
  .option("--json", "print one JSON object when the cluster is ready")
  .action(async (options: UpOptions) =>
    setExitCode(
      options.detach === true
        ? upDetached(
            options,
            process.argv.slice(1).filter((arg) => arg !== "--detach" && arg !== "-d"),
            io,
          )
        : options.ephemeral === true
          ? (await import("../odradek/ephemeral.ts")).upEphemeral(options, io)
          : up(options, io),
    ),
  );
addConsoleOptions(upCommand, "console-").option("--no-console", "serve no web console");
addRegistryOptions(upCommand.option("--registry", "also serve a schema registry"), "registry-");

program
  .command("down")
  .description("stop a local cluster")
  .option("--dir <directory>", "the cluster's directory", DEFAULT_DIRECTORY)
  .action((options: { dir: string }) => setExitCode(down(options, io)));

/** Runs a command that administers a cluster. */
const administering = (run: (adminIo: AdminIo) => Promise<number>): Promise<void> =>
  setExitCode(
    run({ ...io, host: realHost({ logLevel: "silent" }), terminal: process.stdout.isTTY ? process.stdout : undefined }),
  );

for (const [name, description, run] of [
  ["status", "show the members, the brokers, the controller and unhealthy partitions of any cluster", status],
  ["doctor", "check a node's files and its cluster, and print each finding with its fix", doctor],
] as const) {
  addFileOptions(addSubjectOptions(program.command(name).description(description), DEFAULT_DIRECTORY))
    .option("--timeout <ms>", "how long to wait for each response", positive, RESPONSE_TIMEOUT_MS)
    .option("--json", "print one JSON object")
    .action(({ file }: { file?: string }, command: Command) =>
      administering((adminIo) =>
        file === undefined
          ? run(subjectOptions(command, installationDirectory()), adminIo)
          : withDeployer((deployer) => deployer[name](command.opts(), adminIo)),
      ),
    );
}

addFileOptions(program.command("logs [node]"), "--file <file>")
  .description("show the last log lines of all nodes, or of one")
  .option("--dir <directory>", "the cluster's directory", DEFAULT_DIRECTORY)
  .option("-f, --follow", "keep printing new lines; -f before a .yaml file means --file")
  .option("--json", "print the raw JSON lines")
  .action((node: string | undefined, { file, ...options }: LogsOptions & { file?: string }) =>
    file === undefined
      ? setExitCode(logs(node, options, io))
      : administering((adminIo) => withDeployer((deployer) => deployer.logs(node, { file, ...options }, adminIo))),
  );

addDeployCommands(program, administering);

program
  .command("fresh <node-directory>")
  .description("reset a copied node directory: delete its data, keep its config and myid")
  .option("--yes", "confirm the deletion")
  .action((directory: string, options: { yes?: boolean }) => setExitCode(fresh(directory, options, io)));

/** Exits explicitly, because unread standard input would keep the process alive. */
const streaming = async (run: ToolRun): Promise<void> => process.exit(await withToolIo(run));
addProduce(program, DEFAULT_DIRECTORY, streaming);
addConsume(program, DEFAULT_DIRECTORY, streaming);

addConsole(program, DEFAULT_DIRECTORY, administering);
addRegistry(program, DEFAULT_DIRECTORY, administering);
addFault(program, DEFAULT_DIRECTORY, administering);
addTopics(program, DEFAULT_DIRECTORY, administering);
addSchemas(program, DEFAULT_DIRECTORY, administering);
addRebalance(program, DEFAULT_DIRECTORY, administering);
addVerify(program, DEFAULT_DIRECTORY, administering);
addBackup(program, DEFAULT_DIRECTORY, administering);
addRecover(program, DEFAULT_DIRECTORY, administering);
addSetAside(program, DEFAULT_DIRECTORY, administering);
addGroups(program, DEFAULT_DIRECTORY, administering);
addTransactions(program, DEFAULT_DIRECTORY, administering);
addAcls(program, DEFAULT_DIRECTORY, administering);
addQuotas(program, DEFAULT_DIRECTORY, administering);
addUsers(program, DEFAULT_DIRECTORY, administering);

program
  .command("zk [command...]")
  .description("run one command of ZooKeeper's shell, such as ls /brokers/ids, or open the shell")
  .option(
    "--zookeeper <host:port,.../chroot>",
    "members to connect to (default: the cluster in --dir, or this server's)",
  )
  .option("--dir <directory>", "a local cluster, or a node's directory", DEFAULT_DIRECTORY)
  .addOption(commandConfigOption())
  // The shell's commands have options of their own.
  .allowUnknownOption()
  .action((words: string[], _options, command: Command) =>
    administering(async ({ host }) => {
      const options = subjectOptions(command, installationDirectory());
      const target = await zkTarget(withSeparator(words, process.argv), options, host);
      return runShellProcess({ ...target, sessionTimeoutMs: SESSION_TIMEOUT_MS, banner: false });
    }),
  );

program.parseAsync(withLogsFile(process.argv)).catch((thrown: unknown) => {
  if (thrown instanceof CommanderError) {
    // Commander has already printed the message.
    process.exitCode = thrown.exitCode === 0 ? ExitCode.ok : ExitCode.usage;
  } else {
    const error = toError(thrown);
    io.err(errorText(error));
    process.exitCode = errorCode(error) === "ERR_USAGE" ? ExitCode.usage : ExitCode.failed;
  }
});
