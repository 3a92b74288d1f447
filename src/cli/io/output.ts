import { writeSync } from "node:fs";
import { Socket } from "node:net";
import process from "node:process";
import type { Writable } from "node:stream";
import { errorCode, OperationalError, plainMessage, toError } from "../../lib/error.ts";
import { multiline, printable } from "../../lib/text/printable.ts";
import { ExitCode } from "./command-io.ts";
import type { ByteOutput } from "./tool-io.ts";

/** A write to the standard output has failed, and not because the reader has closed it. */
export class OutputError extends OperationalError {
  /** How many bytes at the start of the failed write are known to be in the output. */
  readonly bytesWritten: number;

  constructor(cause: Error, bytesWritten = 0) {
    super("ERR_OUTPUT", `the standard output is incomplete, because a write failed: ${plainMessage(cause)}`, { cause });
    this.bytesWritten = bytesWritten;
  }
}

/** Undefined if the reader has only closed the pipe or socket, as `head` does. */
function failureOf(error: Error): OutputError | undefined {
  if (error instanceof OutputError) return error;
  return ["EPIPE", "ECONNRESET"].includes(errorCode(error) ?? "") ? undefined : new OutputError(error);
}

let isWatching = false;
/** Whether a command has been given the failure, and so has printed it. */
let isFailureThrown = false;

/**
 * Makes a failed write to the standard output fail this process when it exits. The command runs on until then, because
 * a full disk is no reason to abandon a deployment or a restore halfway.
 */
export function watchStandardOutput(): void {
  if (isWatching) return;
  isWatching = true;
  let failure: OutputError | undefined;
  const stdout: Writable & { readonly fd?: number } = process.stdout;
  const { fd } = stdout;
  stdout.on("error", (error) => (failure ??= failureOf(error)));
  const isFile = fd !== undefined && !(stdout instanceof Socket);
  if (isFile) {
    // Node's own method takes a short write for a complete one.
    stdout._write = (bytes: Buffer, _encoding, done) => {
      // Nothing is written after a failure, so that the file has no gap in its middle.
      failure = failure === undefined ? writeAll(fd, bytes) : new OutputError(toError(failure.cause));
      done(failure);
    };
  }
  process.on("exit", (code) => {
    if (failure === undefined) return;
    const claimsSuccess = code === ExitCode.ok;
    if (claimsSuccess || !isFailureThrown) process.stderr.write(`${failure.message}\n`);
    if (claimsSuccess) process.exitCode = ExitCode.failed;
  });
}

function writeAll(fd: number, bytes: Buffer): OutputError | undefined {
  let written = 0;
  try {
    while (written < bytes.length) {
      const count = writeSync(fd, bytes, written);
      if (count === 0) return new OutputError(new Error("the device takes no more bytes"), written);
      written += count;
    }
    return undefined;
  } catch (error) {
    return new OutputError(toError(error), written);
  }
}

/** Passes bytes on unchanged, except that a terminal gets no control characters other than line breaks and tabs. */
export function streamOutput(stream: Writable & { readonly isTTY?: boolean }): ByteOutput {
  let isOpen = true;
  // The write's callback gets the same error.
  stream.on("error", () => undefined);
  return {
    async write(bytes) {
      if (!isOpen) return false;
      const data = stream.isTTY === true ? printable(multiline(bytes.toString("utf8"))) : bytes;
      const error = await new Promise<Error | null | undefined>((done) => void stream.write(data, done));
      if (error === undefined || error === null) return true;
      isOpen = false;
      const failure = failureOf(error);
      if (failure === undefined) return false;
      isFailureThrown = true;
      throw failure;
    },
  };
}
