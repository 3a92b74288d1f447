import process from "node:process";
import { commandIo, type CommandIo } from "./command-io.ts";
import { watchStandardOutput } from "./output.ts";

/** Line output on this process's streams. A failed write to the standard output is reported when the process exits. */
export function processIo(): CommandIo {
  watchStandardOutput();
  // There is nowhere to report this error.
  process.stderr.on("error", () => undefined);
  return commandIo(process.stdout, process.stderr);
}
