import process from "node:process";
import { existingCluster } from "../../../run/local-cluster/cluster-directory.ts";
import { followNodeLog, lastLines } from "../../../run/local-cluster/node-log.ts";
import { readableLines } from "../../../host/log-text.ts";
import { UsageError } from "../../../lib/error.ts";
import { ExitCode, type CommandIo } from "../../io/command-io.ts";

const LINES = 100;
const POLL_MS = 200;

export interface LogsOptions {
  readonly dir: string;
  readonly follow?: boolean;
  /** Print the raw JSON lines. */
  readonly json?: boolean;
}

/** Prints the nodes' last log lines, each prefixed with its node id; with `follow`, new lines too. */
export async function logs(node: string | undefined, options: LogsOptions, io: CommandIo): Promise<number> {
  const { nodes } = await existingCluster(options.dir);
  const chosen = nodes.filter(({ id }) => node === undefined || String(id) === node);
  if (chosen.length === 0)
    throw new UsageError(`there is no node ${node ?? ""}: the cluster has ${nodes.map(({ id }) => id).join(", ")}`);
  const print = (id: number, line: string): void => {
    if (options.json === true) io.out(line);
    else for (const text of readableLines(line)) io.out(chosen.length > 1 ? `${id} ${text}` : text);
  };
  for (const { id, logFile } of chosen) for (const line of lastLines(logFile, LINES)) print(id, line);
  if (options.follow !== true) return ExitCode.ok;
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
