import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import process from "node:process";
import { must } from "../../../src/lib/assert.ts";
import { withCacheLock } from "./cache-lock.ts";
import { checkoutFiles } from "./checkout.ts";
import { packageRoot } from "./package-root.ts";

/** What no package, tarball, wheel or image is made from. */
const NOT_SHIPPED = /^(test|sim|bench|charts|examples|\.ci|\.github)\/|\.test\.ts$/;

/** The programs in dist/bundle name their commit, and have code caches for this Node.js. */
export function buildIdentity(): string {
  return readFileSync(join(packageRoot, "dist/bundle/build.json"), "utf8") + process.version;
}

/**
 * The path of a file that `build` makes from this checkout, in the directory that it is given. It is built once for all
 * tests, and again when a shipped file or `otherInputs` has changed. Do not modify it.
 */
export async function artifact(
  { name, extension, otherInputs }: { name: string; extension: string; otherInputs: string },
  build: (directory: string) => Promise<unknown>,
): Promise<string> {
  const hash = createHash("sha256").update(otherInputs);
  for (const path of await checkoutFiles())
    if (!NOT_SHIPPED.test(path)) hash.update(`${path}\0`).update(readFileSync(join(packageRoot, path)));
  // Not beside the downloads, which other checkouts share.
  const folder = resolve(packageRoot, ".cache/artifacts", name);
  const directory = join(folder, hash.digest("hex").slice(0, 16));
  const find = (): string | undefined => readdirSync(directory).find((one) => one.endsWith(extension));
  await withCacheLock(name, async () => {
    if (existsSync(directory) && find() !== undefined) return;
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(`${directory}.partial`, { recursive: true });
    await build(`${directory}.partial`);
    renameSync(`${directory}.partial`, directory);
  });
  return join(directory, must(find(), `the ${name} in ${directory}`));
}
