import { Option, type Command } from "commander";
import { duration } from "../../options/quantities.ts";
import type { RunAdmin } from "../cluster-command.ts";
import { addFileOptions, withDeployer } from "../servers/deploy-commands.ts";
import { logs, type LogsOptions } from "./logs.ts";

const JOURNAL_TIMEOUT_MS = 30_000;

export function addLogs(program: Command, directory: string, administering: RunAdmin): void {
  addFileOptions(program.command("logs [node]"), "--file <file>")
    .description("show the last log lines of all nodes, or of one")
    .option("--dir <directory>", "the cluster's directory", directory)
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
}
