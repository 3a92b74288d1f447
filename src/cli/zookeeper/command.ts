import type { Printable } from "../../lib/text/printable.ts";
import type { Stat } from "../../zookeeper/protocol/records.ts";
import type { CommandLine } from "./arguments.ts";
import { statLines } from "./format.ts";
import type { ShellSession } from "./session.ts";

/** Each call prints one line. */
export interface ShellOutput {
  readonly out: (line: Printable) => void;
  readonly err: (line: Printable) => void;
  /** A znode's data: unchanged, unless the output is a terminal. */
  readonly bytes: (data: Buffer) => void;
}

export interface Invocation extends CommandLine, ShellOutput {
  readonly session: ShellSession;
}

export interface ShellCommand {
  /** What follows the name in the help. */
  readonly usage: string;
  /** As `parseCommandLine` takes them. */
  readonly options?: readonly string[];
  readonly operandsMin: number;
  run(invocation: Invocation): Promise<void>;
}

export type ShellCommands = Readonly<Record<string, ShellCommand>>;

export function printStat({ out }: ShellOutput, stat: Stat): void {
  for (const line of statLines(stat)) out(line);
}
