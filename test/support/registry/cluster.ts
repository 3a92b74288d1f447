import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { onTestFinished } from "vitest";
import type * as Library from "../../../src/index.ts";
import { packageRoot } from "../harness/package-root.ts";

/** A cluster of the built package, for the current test. */
export async function startWithRegistry(options: Library.LocalClusterOptions = {}): Promise<Library.LocalCluster> {
  const library = (await import(pathToFileURL(join(packageRoot, "dist/bundle/index.mjs")).href)) as typeof Library;
  const cluster = await library.startCluster({ ...options, registry: true });
  onTestFinished(() => cluster.close());
  return cluster;
}
