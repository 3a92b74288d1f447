import { existsSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { cacheDirectory } from "../../run/packaging/downloads/cache.ts";
import type { FetchOptions } from "../../run/packaging/downloads/fetch.ts";
import { PACKED_NPM } from "../../run/packaging/downloads/npm-pack.ts";
import { installationDirectory } from "../../run/node/installed/files.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { ProgressBar } from "../odradek/progress-bar.ts";

/** Downloads with the user's npm settings and cache, and with progress on the standard error. */
export function userDownloads(io: AdminIo): FetchOptions {
  const { env, platform, stderr } = process;
  const progress = new ProgressBar({ ...io, out: io.err, terminal: stderr.isTTY ? stderr : undefined });
  const packedNpm = [join(installationDirectory(), PACKED_NPM)].find((path) => existsSync(path));
  return { host: io.host, env, packedNpm, cache: cacheDirectory(env, platform), progress, say: io.err };
}
