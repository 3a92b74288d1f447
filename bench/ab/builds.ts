import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { OperationalError } from "../../src/lib/error.ts";
import { packageRoot } from "../../test/support/harness/package-root.ts";
import { run } from "../../test/support/harness/processes.ts";

const BUILDS = join(packageRoot, ".cache/bench-builds");
const STEP_MS_MAX = 900_000;

/** The directory of a built checkout, given as such or as a commit. A commit is built once, and then kept. */
export async function builtCheckout(name: string, say: (line: string) => void): Promise<string> {
  if (existsSync(join(name, "dist/bundle"))) return resolve(name);
  const found = await run("git", ["-C", packageRoot, "rev-parse", "--verify", "--end-of-options", `${name}^{commit}`]);
  if (found.code !== 0) throw new OperationalError("EINVAL", `${name} is neither a commit nor a built checkout`);
  const commit = found.stdout.trim();
  const directory = join(BUILDS, commit);
  if (existsSync(directory)) return directory;
  say(`Building ${commit.slice(0, 7)} in ${BUILDS}`);
  mkdirSync(BUILDS, { recursive: true });
  const partial = mkdtempSync(`${directory}.`);
  try {
    await step(packageRoot, "git", "archive", "--output", join(partial, "sources.tar"), commit);
    await step(partial, "tar", "-xf", "sources.tar");
    const lockfileOf = (root: string): string => readFileSync(join(root, "package-lock.json"), "utf8");
    if (lockfileOf(partial) === lockfileOf(packageRoot))
      symlinkSync(join(packageRoot, "node_modules"), join(partial, "node_modules"));
    else await step(partial, "npm", "ci", "--ignore-scripts");
    await step(partial, "npm", "run", "build");
    renameSync(partial, directory);
  } finally {
    rmSync(partial, { recursive: true, force: true });
  }
  return directory;
}

async function step(cwd: string, command: string, ...args: readonly string[]): Promise<void> {
  const { code, stdout, stderr } = await run(command, args, { cwd, timeoutMs: STEP_MS_MAX });
  if (code !== 0) throw new Error(`${command} ${args.join(" ")} failed:\n${`${stdout}${stderr}`.slice(-2000)}`);
}
