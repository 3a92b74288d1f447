import { join, resolve } from "node:path";
import process from "node:process";
import type { Architecture } from "../../../src/run/packaging/bare-server.ts";
import { cacheDirectory } from "../../../src/run/packaging/downloads/cache.ts";
import { fetchPackages, type FetchOptions } from "../../../src/run/packaging/downloads/fetch.ts";
import { pinnedRuntime, pinsFor, type Runtime } from "../../../src/run/packaging/runtime.ts";
import { realClock, realTimers } from "../../../src/host/real/clock.ts";
import { CACHE } from "../harness/cache.ts";
import { earlierRelease } from "../harness/earlier-release.ts";

/** Makes `odradek deploy` and `npm run dist` keep their downloads in the tests' cache. */
export const DOWNLOADS_ENV = { XDG_CACHE_HOME: resolve(CACHE) };

export const DOWNLOADS: FetchOptions = {
  host: { clock: realClock, timers: realTimers() },
  env: process.env,
  cache: cacheDirectory(DOWNLOADS_ENV, process.platform),
  progress: { show: () => undefined, stop: () => undefined },
  say: console.error,
};

/** Downloads it into that cache, the first time. */
export async function cachedRuntime(architecture = process.arch as Architecture): Promise<Runtime> {
  return pinnedRuntime(architecture, await fetchPackages(pinsFor(architecture), DOWNLOADS));
}

/** An earlier release, with the downloads of its deploy in that cache, because the operator's network has no registry. */
export async function releaseToDeploy(commit: string): Promise<{ path: string; program: string; node: string }> {
  const path = await earlierRelease(commit);
  const pins = (await import(join(path, "dist/src/run/packaging/runtime.js"))).pinsFor(process.arch);
  await fetchPackages(pins, DOWNLOADS);
  return { path, program: join(path, "bin/odradek"), node: pins[0].version };
}
