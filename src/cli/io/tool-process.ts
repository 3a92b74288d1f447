import process from "node:process";
import type { Writable } from "node:stream";
import { isatty } from "node:tty";
import { realHost } from "../../host/real/host.ts";
import { multiline, printable } from "../../lib/text/printable.ts";
import { commandIo, type CommandIo } from "./command-io.ts";
import { interruptExitCode, type ByteOutput, type ToolRun } from "./tool-io.ts";

const SIGNALS = ["SIGINT", "SIGTERM"] as const;

/**
 * Line output on this process's streams. Write errors are ignored, so a reader that exits early (`| head -1`) does not
 * crash the process with a stack trace.
 */
export function processIo(): CommandIo {
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => undefined);
  return commandIo(process.stdout, process.stderr);
}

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
    host: realHost({ logLevel: "silent" }),
    input: process.stdin as AsyncIterable<Buffer>,
    output: streamOutput(process.stdout),
    err,
    interrupt: interrupt.signal,
    interactive: isatty(0) && isatty(1),
  });
}

/** Passes bytes on unchanged, except that a terminal gets no control characters other than line breaks and tabs. */
export function streamOutput(stream: Writable & { readonly isTTY?: boolean }): ByteOutput {
  let open = true;
  stream.on("error", () => {
    open = false;
  });
  return {
    write: (bytes) =>
      open
        ? new Promise((done) => {
            stream.write(stream.isTTY === true ? forTerminal(bytes) : bytes, (error) =>
              done(error === undefined || error === null),
            );
          })
        : Promise.resolve(false),
  };
}

function forTerminal(bytes: Buffer): string {
  return printable(multiline(bytes.toString("utf8")));
}
