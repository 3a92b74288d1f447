import { fstatSync } from "node:fs";
import process from "node:process";
import { isatty } from "node:tty";
import { toolHost } from "../../host/real/tool-host.ts";
import { watchReader } from "../../host/real/pipe-reader.ts";
import { UsageError } from "../../lib/error.ts";
import { ExitCode } from "./command-io.ts";
import { interruptExitCode, type ToolRun } from "./tool-io.ts";
import { OutputError, streamOutput } from "./output.ts";
import { processIo } from "./process-io.ts";

const SIGNALS = ["SIGINT", "SIGTERM"] as const;

/**
 * Runs a command on this process's streams and resolves with its exit code. The first SIGINT or SIGTERM asks the
 * command to stop; the second exits the process.
 */
export async function withToolIo(run: ToolRun): Promise<number> {
  const { err } = processIo();
  const interrupt = new AbortController();
  for (const signal of SIGNALS) {
    process.on(signal, () => {
      if (interrupt.signal.aborted) process.exit(interruptExitCode(interrupt.signal));
      interrupt.abort(signal);
    });
  }
  return run({
    host: toolHost(),
    input: standardInput(),
    isInputComplete: fstatSync(0).isFile(),
    output: streamOutput(process.stdout),
    readerState: watchReader(1),
    err,
    interrupt: interrupt.signal,
    interactive: isatty(0) && isatty(1),
  }).catch((error: unknown) => {
    if (!(error instanceof OutputError)) throw error;
    err(error.message);
    return ExitCode.failed;
  });
}

/** Node would read a directory as an empty input. */
function standardInput(): AsyncIterable<Buffer> {
  return {
    [Symbol.asyncIterator]() {
      if (fstatSync(0).isDirectory()) throw new UsageError("the standard input is a directory: give a file or a pipe");
      return process.stdin[Symbol.asyncIterator]();
    },
  };
}
