import { cpSync, existsSync } from "node:fs";
import { join } from "node:path";
import { packageRoot } from "./package-root.ts";
import { run } from "./processes.ts";

/** The working tree's files that git does not ignore, like a fresh clone plus uncommitted changes. */
export async function checkoutFiles(): Promise<string[]> {
  const listed = await run("git", ["ls-files", "-z", "--cached", "--others", "--exclude-standard"], {
    cwd: packageRoot,
  });
  if (listed.code !== 0) throw new Error(`this test needs a git checkout: ${listed.stderr}`);
  return listed.stdout.split("\0").filter((path) => path !== "" && existsSync(join(packageRoot, path)));
}

export async function copyCheckout(to: string): Promise<void> {
  for (const path of await checkoutFiles()) cpSync(join(packageRoot, path), join(to, path), { verbatimSymlinks: true });
}
