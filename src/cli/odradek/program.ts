import process from "node:process";
import { Command, Option } from "commander";
import { DEFAULT_DIRECTORY } from "../../run/local-cluster/layout.ts";
import { realHost } from "../../host/real/host.ts";
import { BUILD } from "../../lib/build.ts";
import { multiline } from "../../lib/text/printable.ts";
import { hideSecrets } from "../../lib/text/secrets.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { installationDirectory } from "../../run/node/installed/files.ts";
import { addAcls } from "./access/acls.ts";
import { addApply } from "./data/apply.ts";
import { addBackup } from "./maintenance/backup.ts";
import { addRestore } from "./maintenance/restore.ts";
import { positive } from "./cluster-command.ts";
import { addClusterNotices } from "./cluster-notice.ts";
import { addCompletion } from "./completion/command.ts";
import { addConsole, addConsoleOptions } from "./console/console.ts";
import { addConsume } from "./data/consume.ts";
import { addStandby } from "./maintenance/standby.ts";
import { addDeployCommands, addFileOptions, withDeployer } from "./servers/deploy-commands.ts";
import { doctor } from "./health/doctor.ts";
import { down } from "./local/down.ts";
import { addExamples } from "./examples.ts";
import { addFault } from "./local/fault.ts";
import { fresh } from "./local/fresh.ts";
import { addGroups } from "./data/groups.ts";
import { addHelpGroups } from "./help-groups.ts";
import { logs, type LogsOptions } from "./local/logs.ts";
import { addProduce } from "./data/produce.ts";
import { addProfile } from "./profile.ts";
import { addQuotas } from "./access/quotas.ts";
import { addRebalance } from "./maintenance/rebalance.ts";
import { addRegistry, addRegistryOptions } from "./registry/registry.ts";
import { addRecover } from "./maintenance/recover.ts";
import { addRetention } from "./maintenance/retention.ts";
import { addSchemas } from "./registry/schemas.ts";
import { addSetAside } from "./maintenance/set-aside.ts";
import { status } from "./health/status.ts";
import { addSubjectOptions, commandConfigOption, subjectOptions } from "./subject.ts";
import { addTopics } from "./data/topics.ts";
import { addTransactions } from "./data/transactions.ts";
import { up, upDetached, type UpOptions } from "./local/up.ts";
import { onFreePorts } from "./local/up-ports.ts";
import { settingOption } from "./local/up-settings.ts";
import { topicOption } from "./local/up-topics.ts";
import { addUsers } from "./access/users.ts";
import { addVerify } from "./health/verify.ts";
import { withSeparator, zkTarget } from "./maintenance/zk.ts";
import type { ToolRun } from "../io/tool-io.ts";
import { processIo, withToolIo } from "../io/tool-process.ts";
import { SESSION_TIMEOUT_MS } from "../zookeeper/arguments.ts";
import { runShellProcess } from "../zookeeper/terminal.ts";
import { duration } from "../options/quantities.ts";
import { addTimeNotices } from "../options/time-notices.ts";
import { dryRunOption } from "../options/dry-run.ts";

/** Declares the commands of odradek, in the order of its help. */

const RESPONSE_TIMEOUT_MS = 2000;
const JOURNAL_TIMEOUT_MS = 30_000;

export const io = processIo();

export const program = new Command("odradek")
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

/** Runs a command that administers a cluster. */
const administering = (run: (adminIo: AdminIo) => Promise<number>): Promise<void> =>
  setExitCode(
    run({ ...io, host: realHost({ logLevel: "silent" }), terminal: process.stdout.isTTY ? process.stdout : undefined }),
  );

/** Exits explicitly, because unread standard input would keep the process alive. */
const streaming = async (run: ToolRun): Promise<void> => process.exit(await withToolIo(run));

program.commandsGroup("Run a local cluster:");
const upCommand = program
  .command("up")
  .description("create or restart a local cluster; Ctrl-C stops it")
  .option("--dir <directory>", "directory for the nodes' configuration and data", DEFAULT_DIRECTORY)
  .option("--nodes <n>", "number of nodes (default: 3)", positive)
  .option("--kafka-port <port>", "first Kafka port; each node takes the next (default: 9092)", positive)
  .option("--zookeeper-port <port>", "first ZooKeeper client port (default: 2181)", positive)
  .option("--quorum-port <port>", "first ZooKeeper quorum port (default: 2888)", positive)
  .option("--election-port <port>", "first ZooKeeper election port (default: 3888)", positive)
  .option("--free-ports", "give a new cluster free ports instead of the defaults; it keeps them")
  .option("--metrics-port <port>", "first port for /metrics and /ready (default: none)", positive)
  .option("--host <host>", "address to listen on (default: localhost)")
  .option("--advertise <host>", "address that clients connect to (default: --host)")
  .addOption(topicOption())
  .option("--apply <file>", "apply this file of topics, users, ACLs and quotas, with no more replicas than nodes")
  .addOption(settingOption())
  .option("--secure", "create the cluster with TLS, logins and ACLs on every port, and write client files")
  .option("-d, --detach", "run in the background")
  .addOption(
    new Option(
      "--ephemeral",
      "for tests: use free ports and a temporary directory, and stop when standard input closes",
    ).conflicts(["dir", "detach"]),
  )
  .addOption(
    new Option("--keep <directory>", "for tests: like --ephemeral, but keep the data in this directory")
      .implies({ ephemeral: true })
      .conflicts(["dir", "detach"]),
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
          ? (await import("./local/ephemeral.ts")).upEphemeral(options, io)
          : options.freePorts === true
            ? onFreePorts(options, (chosen) => up(chosen, io))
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

addFileOptions(program.command("logs [node]"), "--file <file>")
  .description("show the last log lines of all nodes, or of one")
  .option("--dir <directory>", "the cluster's directory", DEFAULT_DIRECTORY)
  .option("-f, --follow", "keep printing new lines; -f before a .yaml file means --file")
  .option("--changes", "show only who changed topics, configs, ACLs, users, quotas and offsets, in order of time")
  .addOption(
    new Option("--topic <name>", "show only the changes of this topic, its ACLs and its offsets").implies({
      changes: true,
    }),
  )
  .addOption(
    new Option("--user <name>", "show only the changes that this user made, or that were made to it").implies({
      changes: true,
    }),
  )
  .option("--json", "print the raw JSON lines")
  .option("--timeout <duration>", "with --file, how long to wait for a server", duration, JOURNAL_TIMEOUT_MS)
  .action((node: string | undefined, { file, ...options }: LogsOptions & { file?: string; timeout: number }) =>
    administering((adminIo) =>
      file === undefined
        ? logs(node, options, adminIo)
        : withDeployer((deployer) => deployer.logs(node, { file, ...options }, adminIo)),
    ),
  );

addFault(program, DEFAULT_DIRECTORY, administering);
program
  .command("fresh <node-directory>")
  .description("reset a copied node directory: delete its data, keep its config and myid")
  .option("--yes", "confirm the deletion")
  .addOption(dryRunOption())
  .action((directory: string, options: { yes?: boolean }) => setExitCode(fresh(directory, options, io)));

program.commandsGroup("Choose a cluster:");
addProfile(program, administering);

program.commandsGroup("Work with topics and records:");
addTopics(program, DEFAULT_DIRECTORY, administering);
addApply(program, DEFAULT_DIRECTORY, administering);
addProduce(program, DEFAULT_DIRECTORY, streaming);
addConsume(program, DEFAULT_DIRECTORY, streaming);
addGroups(program, DEFAULT_DIRECTORY, administering);
addTransactions(program, DEFAULT_DIRECTORY, administering);
addSchemas(program, DEFAULT_DIRECTORY, administering);
addRegistry(program, DEFAULT_DIRECTORY, administering);

program.commandsGroup("Deploy to servers:");
addDeployCommands(program, administering);

program.commandsGroup("Inspect a cluster:");
for (const [name, description, run] of [
  ["status", "show the members, the brokers, the controller and unhealthy partitions of any cluster", status],
  ["doctor", "check a node's files and its cluster, and print each finding with its fix", doctor],
] as const) {
  addFileOptions(addSubjectOptions(program.command(name).description(description), DEFAULT_DIRECTORY))
    .option("--timeout <duration>", "how long to wait for each response", duration, RESPONSE_TIMEOUT_MS)
    .option("--json", "print one JSON object")
    .action(({ file }: { file?: string }, command: Command) =>
      administering((adminIo) =>
        file === undefined
          ? run(subjectOptions(command, installationDirectory()), adminIo)
          : withDeployer((deployer) =>
              deployer[name](
                { ...command.opts(), isTimeoutGiven: command.getOptionValueSource("timeout") !== "default" },
                adminIo,
              ),
            ),
      ),
    );
}

addConsole(program, DEFAULT_DIRECTORY, administering);
addVerify(program, DEFAULT_DIRECTORY, administering);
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

program.commandsGroup("Move, back up and recover data:");
addRebalance(program, DEFAULT_DIRECTORY, administering);
addBackup(program, DEFAULT_DIRECTORY, administering);
addRestore(program, DEFAULT_DIRECTORY, administering);
addStandby(program, DEFAULT_DIRECTORY, administering);
addRecover(program, DEFAULT_DIRECTORY, administering);
addRetention(program, DEFAULT_DIRECTORY, administering);
addSetAside(program, DEFAULT_DIRECTORY, administering);

program.commandsGroup("Control access:");
addUsers(program, DEFAULT_DIRECTORY, administering);
addAcls(program, DEFAULT_DIRECTORY, administering);
addQuotas(program, DEFAULT_DIRECTORY, administering);

program.commandsGroup("Get help:");
addCompletion(program);
program.helpCommand("help [command]", "show a command's options and examples");
addExamples(program);
addHelpGroups(program);
addClusterNotices(program, io.err);
addTimeNotices(program, io.err);
// Set last, so that subcommands do not inherit them. Names alone leave room for the descriptions.
program.configureHelp({ subcommandTerm: (command) => command.name() });
program.configureOutput({
  outputError(text, write) {
    write(hideSecrets(text));
    if (text.includes("unknown option")) write("Options go after the command: odradek topics list --profile NAME");
  },
});
