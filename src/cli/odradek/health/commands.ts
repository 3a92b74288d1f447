import type { Command } from "commander";
import { installationDirectory } from "../../../run/node/installed/files.ts";
import { duration } from "../../options/quantities.ts";
import type { RunAdmin } from "../cluster-command.ts";
import { addFileOptions, withDeployer } from "../servers/deploy-commands.ts";
import { addSubjectOptions, subjectOptions } from "../subject.ts";
import { doctor } from "./doctor.ts";
import { status } from "./status.ts";

const RESPONSE_TIMEOUT_MS = 2000;

export function addStatusAndDoctor(program: Command, directory: string, administering: RunAdmin): void {
  for (const [name, description, run] of [
    ["status", "show the members, the brokers, the controller and unhealthy partitions of any cluster", status],
    ["doctor", "check a node's files and its cluster, and print each finding with its fix", doctor],
  ] as const) {
    addFileOptions(addSubjectOptions(program.command(name).description(description), directory))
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
}
