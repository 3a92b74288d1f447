import { Option, type Command } from "commander";
import { installationDirectory } from "../../../node/installed/files.ts";
import { backup, check, versions, type BackupArguments } from "../../backup/backup.ts";
import { NO_PROFILE } from "../../profiles/store.ts";
import type { RunAdmin } from "../cluster-command.ts";
import { withDeployer } from "../servers/deploy-commands.ts";
import { subjectOptions } from "../subject.ts";
import { clusterOf, transferCommand } from "./transfer-command.ts";

export function addBackup(program: Command, directory: string, run: RunAdmin): void {
  transferCommand(program, "backup", "copy a running cluster into a directory, or add what is new to it", directory)
    .addOption(
      new Option("--check", "only verify the directory's files; needs no cluster")
        .implies({ profile: NO_PROFILE })
        .conflicts(["file", "throttle"]),
    )
    .addOption(
      new Option("--versions", "only list the versions of the configs, users, ACLs and quotas")
        .implies({ profile: NO_PROFILE })
        .conflicts(["file", "throttle", "check", "topic"]),
    )
    .action((path: string, _options, command: Command) =>
      run(async (io) => {
        const options = subjectOptions<BackupArguments>(command, installationDirectory());
        const { file } = options;
        if (file !== undefined) return withDeployer((deployer) => deployer.backup(path, { ...options, file }, io));
        if (options.check === true) return check(path, options, io);
        if (options.versions === true) return versions(path, options, io);
        return backup(path, await clusterOf(options, io), options, io);
      }),
    );
}
