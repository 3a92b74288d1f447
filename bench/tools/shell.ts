import { join } from "node:path";
import process from "node:process";
import { packageRoot } from "../../test/support/harness/package-root.ts";
import { run, temporaryDirectory } from "../../test/support/harness/processes.ts";
import { shippedNode } from "../../test/support/harness/shipped-node.ts";
import type { Contestant } from "../contestants/contestant.ts";

const SCRIPT_MS_MAX = 180_000;

let directory: string | undefined;

/** Where the scripts run. It is removed when the benchmark ends. */
export function workDirectory(): string {
  if (directory === undefined) {
    const created = temporaryDirectory();
    process.on("exit", () => created.remove());
    directory = created.path;
  }
  return directory;
}

/** Returns the script's trimmed output, and throws if any part of it fails. `$BROKERS` names the cluster. */
export async function shell(cluster: Contestant, script: string): Promise<string> {
  const { PATH } = (await shippedNode()).env;
  const { code, stdout, stderr } = await run("bash", ["-eo", "pipefail", "-c", script], {
    cwd: workDirectory(),
    env: { PATH: `${join(packageRoot, "bin")}:${PATH}`, ROOT: packageRoot, BROKERS: cluster.bootstrap },
    timeoutMs: SCRIPT_MS_MAX,
  });
  if (code !== 0) throw new Error(`"${script}" ended with ${code}: ${stderr.slice(-2000)}`);
  return stdout.trim();
}

export function check(what: string, actual: string | number, expected: string | number): void {
  if (String(actual) !== String(expected)) throw new Error(`${what}: expected ${expected}, but got ${actual}`);
}
