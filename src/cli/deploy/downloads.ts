import process from "node:process";
import { cacheDirectory } from "../../deploy/downloads/cache.ts";
import type { FetchOptions } from "../../deploy/downloads/fetch.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { ProgressBar } from "../odradek/progress-bar.ts";

/** Downloads with the user's npm settings and cache, and with progress on the standard error. */
export function userDownloads(io: AdminIo): FetchOptions {
  const { env, platform, stderr } = process;
  const progress = new ProgressBar({ ...io, out: io.err, terminal: stderr.isTTY ? stderr : undefined });
  return { host: io.host, env, cache: cacheDirectory(env, platform), progress, say: io.err };
}
