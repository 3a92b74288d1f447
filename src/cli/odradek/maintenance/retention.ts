import type { Command } from "commander";
import { confirmRetention, type ConfirmOptions } from "../../recover/confirm-retention.ts";
import { clusterCommand, withCluster, type ClusterOptions, type RunAdmin } from "../cluster-command.ts";
import { addFileOptions, withDeployer } from "../servers/deploy-commands.ts";
import { dryRunAsPlan } from "../../options/dry-run.ts";

type Options = ClusterOptions & ConfirmOptions & { readonly file?: string };

export function addRetention(program: Command, directory: string, run: RunAdmin): void {
  const retention = program.command("retention").description("resume the retention that a recovery has suspended");
  const description = "resume retention and compaction; shows what they will delete, and asks";
  addFileOptions(clusterCommand(retention, "confirm [topic...]", description, directory))
    .option("--plan", "only print the plan")
    .addOption(dryRunAsPlan())
    .option("-y, --yes", "do not ask")
    .action((names: readonly string[], { file, ...options }: Options) =>
      run((io) =>
        file === undefined
          ? withCluster(options, io, (admin) => confirmRetention(admin, names, options, io))
          : withDeployer(({ confirmSiteRetention }) => confirmSiteRetention(names, { ...options, file }, io)),
      ),
    );
}
