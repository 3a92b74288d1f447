import { execFileSync } from "node:child_process";
import { packageRoot } from "./package-root.ts";
import { run } from "./processes.ts";

const IN_CHECKOUT = ["-c", `safe.directory=${packageRoot}`, "-C", packageRoot];

const git = (...args: readonly string[]) => run("git", [...IN_CHECKOUT, ...args]);

export async function requireHistory(): Promise<void> {
  const { stdout, stderr } = await git("rev-parse", "--is-shallow-repository");
  if (stdout.trim() !== "false")
    throw new Error(`This test needs the git history. Clone the repository, or run git fetch --unshallow.\n${stderr}`);
}

/** A commit that a rebase has replaced does not count: it is still in this clone, but in nobody else's. */
export async function isInHistory(commit: string): Promise<boolean> {
  return (await git("merge-base", "--is-ancestor", commit, "HEAD")).code === 0;
}

export function fileAt(commit: string, path: string): string {
  return execFileSync("git", [...IN_CHECKOUT, "show", `${commit}:${path}`], { encoding: "utf8" });
}
