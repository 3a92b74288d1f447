import { resolve } from "node:path";
import process from "node:process";
import type { Architecture } from "../../../src/run/packaging/bare-server.ts";
import { cacheDirectory } from "../../../src/run/packaging/downloads/cache.ts";
import { fetchPackages, type FetchOptions } from "../../../src/run/packaging/downloads/fetch.ts";
import { pinnedRuntime, pinsFor, type Runtime } from "../../../src/run/packaging/runtime.ts";
import { realClock, realTimers } from "../../../src/host/real/clock.ts";
import { CACHE } from "../harness/cache.ts";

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
