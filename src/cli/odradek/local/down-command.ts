import type { Command } from "commander";
import { io, setExitCode } from "../running.ts";
import { down } from "./down.ts";

export function addDown(program: Command, directory: string): void {
  program
    .command("down")
    .description("stop a local cluster")
    .option("--dir <directory>", "the cluster's directory", directory)
    .action((options: { dir: string }) => setExitCode(down(options, io)));
}
