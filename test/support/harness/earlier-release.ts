import { existsSync, mkdirSync, renameSync } from "node:fs";
import { resolve } from "node:path";
import { withCacheLock } from "./cache-lock.ts";
import { CACHE } from "./cache.ts";
import { packageRoot } from "./package-root.ts";
import { run } from "./processes.ts";

const BUILD = `
  git -c safe.directory="$0" -C "$0" archive "$1" | tar -x
  npm ci --ignore-scripts --no-audit --no-fund
  npm run build
  npm prune --omit=dev --ignore-scripts --no-audit --no-fund`;

/** The directory of an earlier commit of this repository, built and ready to run. The first call builds it. */
export function earlierRelease(commit: string): Promise<string> {
  return withCacheLock(`release-${commit}`, () => build(commit));
}

async function build(commit: string): Promise<string> {
  const path = resolve(CACHE, `release-${commit}`);
  if (existsSync(path)) return path;
  // Renamed when complete, so that an interrupted build is never used.
  const partial = `${path}.${process.pid}`;
  mkdirSync(partial, { recursive: true });
  const args = ["-o", "pipefail", "-ec", BUILD, packageRoot, commit];
  const env = { NODE_EXTRA_CA_CERTS: process.env["NODE_EXTRA_CA_CERTS"] };
  const { code, stdout, stderr } = await run("bash", args, { cwd: partial, env, timeoutMs: 600_000 });
  if (code !== 0) throw new Error(`Failed to build commit ${commit}, which needs the git history:\n${stdout}${stderr}`);
  renameSync(partial, path);
  return path;
}
