import process from "node:process";
import { tarballError, type Architecture } from "../../run/packaging/bare-server.ts";
import { uninstalledPins } from "../../run/packaging/native-packages.ts";
import {
  fetchPackages,
  registryAdvice,
  RegistryUnavailable,
  type FetchOptions,
} from "../../run/packaging/downloads/fetch.ts";
import { NODE_VERSION } from "../../run/packaging/downloads/pins.ts";
import { archivedRuntime, pinnedRuntime, pinsFor, runningRuntime, type Runtime } from "../../run/packaging/runtime.ts";
import { writeTarball } from "../../run/packaging/tarball.ts";
import { OperationalError } from "../../lib/error.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { userDownloads } from "./downloads.ts";

export interface DistOptions {
  readonly packageRoot: string;
  readonly arch?: Architecture;
  readonly node?: string;
  readonly fallback: boolean;
  readonly out: string;
}

/** `npm run dist`, for scripts/dist.js. Throws ERR_TARBALL. */
export async function dist(options: DistOptions, io: AdminIo): Promise<void> {
  const { packageRoot, node, out } = options;
  const downloads = userDownloads(io);
  const runtime = await (node === undefined ? byDefault(options, downloads) : fromArchive(node, options, downloads));
  const { path, bytes } = await writeTarball({ packageRoot, runtime, directory: out });
  io.out(`Wrote ${path} (${(bytes / 1e6).toFixed(1)} MB, Node.js ${runtime.version})`);
}

async function byDefault({ arch, fallback }: DistOptions, downloads: FetchOptions): Promise<Runtime> {
  const architecture = arch ?? (process.arch === "arm64" ? "arm64" : "x64");
  const pins = pinsFor(architecture);
  try {
    return await pinnedRuntime(architecture, await fetchPackages(pins, downloads));
  } catch (error) {
    if (!(error instanceof RegistryUnavailable)) throw error;
    const failure = `Node.js ${NODE_VERSION} is not available: ${error.message}.`;
    const refusal = (why: string): Error => tarballError(`${failure} ${why}${registryAdvice(pins, downloads)}`, error);
    if (!fallback) throw refusal("");
    let runtime: Runtime;
    try {
      runtime = runningRuntime();
    } catch (obstacle) {
      throw obstacle instanceof OperationalError ? refusal(`As for this machine's, ${obstacle.message}. `) : obstacle;
    }
    if (runtime.architecture !== architecture) throw refusal(`This machine's is for ${runtime.architecture}. `);
    downloads.say(`${failure} Packing this machine's Node.js ${runtime.version} instead.`);
    return runtime;
  }
}

async function fromArchive(
  archive: string,
  { packageRoot, arch }: DistOptions,
  downloads: FetchOptions,
): Promise<Runtime> {
  const runtime = await archivedRuntime(archive);
  if (arch !== undefined && arch !== runtime.architecture)
    throw tarballError(
      `${archive} is for ${runtime.architecture}, not ${arch}: give another archive, or leave out --arch`,
    );
  const pins = uninstalledPins(packageRoot, runtime.architecture);
  const packages = await fetchPackages(pins, downloads).catch((error: unknown) => {
    if (!(error instanceof RegistryUnavailable)) throw error;
    throw tarballError(`${error.message}. ${registryAdvice(pins, downloads)}`, error);
  });
  return { ...runtime, packages };
}
