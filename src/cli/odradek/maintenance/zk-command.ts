import process from "node:process";
import type { Command } from "commander";
import { installationDirectory } from "../../../run/node/installed/files.ts";
import { SESSION_TIMEOUT_MS } from "../../zookeeper/arguments.ts";
import { runShellProcess } from "../../zookeeper/terminal.ts";
import type { RunAdmin } from "../cluster-command.ts";
import { commandConfigOption } from "../command-config.ts";
import { subjectOptions } from "../subject.ts";
import { withSeparator, zkTarget } from "./zk.ts";

export function addZk(program: Command, directory: string, administering: RunAdmin): void {
  program
    .command("zk [command...]")
    .description("run one command of ZooKeeper's shell, such as ls /brokers/ids, or open the shell")
    .option(
      "--zookeeper <host:port,.../chroot>",
      "members to connect to (default: the cluster in --dir, or this server's)",
    )
    .option("--dir <directory>", "a local cluster, or a node's directory", directory)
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
}
