import { cpSync, existsSync } from "node:fs";
import { join } from "node:path";
import { packageRoot } from "./package-root.ts";
import { run } from "./processes.ts";

/** Copies the working tree without the files that git ignores, like a fresh clone plus uncommitted changes. */
export async function copyCheckout(to: string): Promise<void> {
  const listed = await run("git", ["ls-files", "-z", "--cached", "--others", "--exclude-standard"], {
    cwd: packageRoot,
  });
  if (listed.code !== 0) throw new Error(`this test needs a git checkout: ${listed.stderr}`);
  for (const path of listed.stdout.split("\0")) {
    if (path !== "" && existsSync(join(packageRoot, path))) cpSync(join(packageRoot, path), join(to, path));
  }
}
