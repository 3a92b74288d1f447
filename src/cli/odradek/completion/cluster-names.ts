import { execFile } from "node:child_process";
import { homedir } from "node:os";
import process from "node:process";

export type NameKind = "topics" | "groups";

/** Lists the names in the cluster that these options select. */
export type ListNames = (kind: NameKind, options: ReadonlyMap<string, string>) => Promise<string[]>;

const CONNECTION_FLAGS = ["--bootstrap", "--bootstrap-server", "--dir", "--profile", "--command-config"];
const CLUSTER_WAIT = "1s";
const PROCESS_MS_MAX = 3000;
const OUTPUT_BYTES_MAX = 16 * 2 ** 20;

/** Clients choose the ids of groups, and bash inserts a candidate without quoting it. */
const PLAIN_NAME = /^[\p{L}\p{N}_.][\p{L}\p{N}_.+,/-]*$/u;

/** Runs `odradek KIND list` in another process, which can be killed whatever it waits for. A failure gives no names. */
export function listClusterNames(kind: NameKind, options: ReadonlyMap<string, string>): Promise<string[]> {
  const connection = [...options]
    .filter(([flag]) => CONNECTION_FLAGS.includes(flag))
    .map(([flag, value]) => `${flag}=${value.replace(/^~(?=\/|$)/, () => homedir())}`);
  const args = [...process.argv.slice(1, 2), kind, "list", `--timeout=${CLUSTER_WAIT}`, ...connection];
  const limits = { timeout: PROCESS_MS_MAX, killSignal: "SIGKILL", maxBuffer: OUTPUT_BYTES_MAX } as const;
  return new Promise((resolve) => {
    const child = execFile(process.execPath, [...process.execArgv, ...args], limits, (_error, stdout) => {
      const wholeLines = stdout.split("\n").slice(0, -1);
      resolve(wholeLines.filter((name) => PLAIN_NAME.test(name)));
    });
    child.stdin?.end();
  });
}
