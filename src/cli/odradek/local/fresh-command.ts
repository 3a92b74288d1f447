import type { Command } from "commander";
import { dryRunOption } from "../../options/dry-run.ts";
import { io, setExitCode } from "../running.ts";
import { fresh } from "./fresh.ts";

export function addFresh(program: Command): void {
  program
    .command("fresh <node-directory>")
    .description("reset a copied node directory: delete its data, keep its config and myid")
    .option("--yes", "confirm the deletion")
    .addOption(dryRunOption())
    .action((directory: string, options: { yes?: boolean }) => setExitCode(fresh(directory, options, io)));
}
