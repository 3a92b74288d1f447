import { multiline, printable, type Printable } from "../../lib/text/printable.ts";

/** A command's output, injected so that commands can be tested without a process. Each call adds a newline. */
export interface CommandIo {
  /** Prints a string as exactly one line, whatever it contains. */
  readonly out: (line: Printable) => void;
  readonly err: (line: Printable) => void;
  /** Prints a file's content: unchanged, unless the output is a terminal. */
  readonly data: (text: string) => void;
}

export interface TextStream {
  readonly isTTY?: boolean;
  write(text: string): unknown;
}

export function commandIo(stdout: TextStream, stderr: TextStream): CommandIo {
  return {
    out: (line) => void stdout.write(`${printable(line)}\n`),
    err: (line) => void stderr.write(`${printable(line)}\n`),
    data: (text) => void stdout.write(`${stdout.isTTY === true ? printable(multiline(text)) : text}\n`),
  };
}

/** Like most tools, we exit with 2 on a usage error. */
export const ExitCode = { ok: 0, failed: 1, usage: 2 } as const;
