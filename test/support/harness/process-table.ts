import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import process from "node:process";

export const HAS_PROC: boolean = existsSync("/proc/self/status");

export interface ListedProcess {
  readonly pid: number;
  readonly parent: number;
  /** Its arguments, joined with blanks. */
  readonly command: string;
}

/** The processes that have not ended. A slim Linux has no ps, and macOS has no /proc. */
export function processTable(): ListedProcess[] {
  const lines = HAS_PROC
    ? readdirSync("/proc").flatMap(procLine)
    : (spawnSync("ps", "-Aww -o pid= -o ppid= -o state= -o args=".split(" ")).stdout?.toString().split("\n") ?? []);
  return lines.flatMap((line) => {
    const [, pid, parent, command] = /^\s*(\d+)\s+(\d+)\s+[^Z\s]\S*\s+(.*)$/s.exec(line) ?? [];
    return command === undefined ? [] : { pid: Number(pid), parent: Number(parent), command: command.trimEnd() };
  });
}

function procLine(entry: string): string[] {
  try {
    const [state, parent] = readFileSync(`/proc/${entry}/stat`, "latin1")
      .replace(/^.*\) /s, "")
      .split(" ");
    return [`${entry} ${parent} ${state} ${readFileSync(`/proc/${entry}/cmdline`, "utf8").replaceAll("\0", " ")}`];
  } catch {
    return [];
  }
}

/** False on Windows, and on Linux without /proc. */
export function canListProcesses(): boolean {
  return HAS_PROC || processTable().some(({ pid }) => pid === process.pid);
}

export function childrenOf(pid: number | undefined): number[] {
  return processTable().flatMap((one) => (one.parent === pid ? one.pid : []));
}
