import process from "node:process";
import { existingCluster } from "../../../run/local-cluster/cluster-directory.ts";
import { firstLines, followNodeLog, lastLines, matchingLines } from "../../../run/local-cluster/node-log.ts";
import { isChangeLine, parseLogLine, readableLines } from "../../../host/log-text.ts";
import { UsageError } from "../../../lib/error.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { ExitCode } from "../../io/command-io.ts";
import { reportReach, showsChange, type ChangeFilter, type LogReach } from "../../print/change-lines.ts";
import { mergedByTime } from "../../print/merged-lines.ts";

const LINES = 100;
const POLL_MS = 200;

export interface LogsOptions extends ChangeFilter {
  readonly dir: string;
  readonly follow?: boolean;
  readonly changes?: boolean;
  /** Print the raw JSON lines. */
  readonly json?: boolean;
}

/** Prints the nodes' last log lines, each prefixed with its node id; with `follow`, new lines too. */
export async function logs(node: string | undefined, options: LogsOptions, io: AdminIo): Promise<number> {
  const { nodes } = await existingCluster(options.dir);
  const chosen = nodes.filter(({ id }) => node === undefined || String(id) === node);
  if (chosen.length === 0)
    throw new UsageError(`there is no node ${node ?? ""}: the cluster has ${nodes.map(({ id }) => id).join(", ")}`);
  const { changes = false } = options;
  const print = (id: number, line: string): void => {
    if (changes && !(isChangeLine(line) && showsChange(line, options))) return;
    if (options.json === true) io.out(line);
    else for (const text of readableLines(line)) io.out(chosen.length > 1 ? `${id} ${text}` : text);
  };
  const last = chosen.flatMap(({ id, logFile }) =>
    (changes ? matchingLines(logFile, isChangeLine) : lastLines(logFile, LINES)).map((line) => ({ source: id, line })),
  );
  const isMerged = changes || (io.terminal !== undefined && options.json !== true);
  const ordered = isMerged ? mergedByTime(last, (line) => parseLogLine(line)?.timeMs) : last;
  for (const { source, line } of ordered) print(source, line);
  const hasAll = !changes || reportReach(chosen.map(reachOf), io);
  if (options.follow !== true) return hasAll ? ExitCode.ok : ExitCode.failed;
  const ended = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => ended.abort());
  process.stdout.once("error", () => ended.abort());
  await Promise.all(
    chosen.map(({ id, logFile }) =>
      followNodeLog(logFile, (line) => print(id, line), { fromEnd: true, signal: ended.signal, pollMs: POLL_MS }),
    ),
  );
  return ExitCode.ok;
}

function reachOf({ id, logFile }: { readonly id: number; readonly logFile: string }): LogReach {
  const node = `node ${id}`;
  const [sinceMs] = firstLines(logFile).flatMap((line) => parseLogLine(line)?.timeMs ?? []);
  return sinceMs === undefined ? { node, problem: `${logFile} is empty or gone` } : { node, sinceMs };
}
