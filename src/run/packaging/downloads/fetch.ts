import { existsSync } from "node:fs";
import { join } from "node:path";
import { isOperational, OperationalError, plainMessage, toError } from "../../../lib/error.ts";
import { sizeText } from "../../../lib/text/wording.ts";
import { tarballError } from "../bare-server.ts";
import { withScratch } from "../scratch.ts";
import { fileNameOf, readVerified, store } from "./cache.ts";
import { npmPack, sum, type NpmOptions } from "./npm-pack.ts";
import type { Pin } from "./pins.ts";

export interface FetchOptions extends NpmOptions {
  readonly cache: string;
  readonly progress: {
    show(fraction: number, text: string, isLast: boolean): void;
    stop(): void;
  };
  readonly say: (line: string) => void;
}

/** Verified .tgz files, by package name. */
export type Packages = ReadonlyMap<string, Buffer>;

/** The only failure after which servers may keep the Node.js that they have. */
export class RegistryUnavailable extends OperationalError {
  constructor(reason: string) {
    super("ERR_TARBALL", `the download from the npm registry failed (${reason})`);
  }
}

/** npm's codes for a file that differs from the registry's own hash, or is no archive. */
const WRONG_CONTENT = /^(EINTEGRITY$|TAR_|Z_)/;
const WRONG_CONTENT_ADVICE =
  "The registry or a proxy may be damaged or tampered with, so the download was discarded. " +
  'Check what "npm config get registry" names, or use another registry.';

/**
 * Takes the packages from the cache, and downloads those that it lacks. Throws RegistryUnavailable if the registry does
 * not deliver, and a plain ERR_TARBALL if it delivers something else.
 */
export async function fetchPackages(pins: readonly Pin[], options: FetchOptions): Promise<Packages> {
  const { cache, host, progress, say } = options;
  const packages = new Map<string, Buffer>();
  const take = (directory: string, pin: Pin): Buffer | undefined => {
    const bytes = readVerified(directory, pin);
    if (bytes !== undefined) packages.set(pin.name, bytes);
    return bytes;
  };
  const missing = pins.filter((pin) => take(cache, pin) === undefined);
  if (missing.length === 0) return packages;

  const total = sum(missing.map(({ bytes }) => bytes));
  let shown = 0;
  const show = (bytes: number, isLast = false): void => {
    shown = Math.min(total, Math.max(shown, bytes));
    progress.show(shown / total, `Downloaded ${sizeText(shown)} of ${sizeText(total)}`, isLast);
  };
  say(`Downloading from the npm registry: ${missing.map(({ name, version }) => `${name}@${version}`).join(", ")}`);
  return withScratch(async (directory) => {
    const failure = await npmPack(missing, directory, options, show);
    if (failure === undefined) show(total, true);
    progress.stop();
    if (failure !== undefined && WRONG_CONTENT.test(failure.code ?? ""))
      throw tarballError(`a downloaded package is corrupt (${failure.reason}). ${WRONG_CONTENT_ADVICE}`);
    let cacheError: unknown;
    for (const pin of missing) {
      const bytes = take(directory, pin);
      // If npm was stopped or its disk is full, its last file may be incomplete.
      const isComplete = failure === undefined || (failure.code !== undefined && failure.code !== "ENOSPC");
      if (bytes === undefined && isComplete && existsSync(join(directory, fileNameOf(pin))))
        throw tarballError(
          `${pin.name}@${pin.version} does not have the hash that Odradek pins. ${WRONG_CONTENT_ADVICE}`,
        );
      try {
        if (bytes !== undefined) store(cache, pin, bytes, host.clock.wallMs());
      } catch (error) {
        if (!isOperational(error)) throw error;
        cacheError = error;
      }
    }
    if (cacheError !== undefined)
      say(
        `The download can't be kept in ${cache} (${plainMessage(toError(cacheError))}). XDG_CACHE_HOME moves that cache.`,
      );
    const absent = missing.find(({ name }) => !packages.has(name));
    if (absent === undefined) return packages;
    if (failure === undefined)
      throw tarballError(
        `the registry sent another package for ${absent.name}@${absent.version}. ${WRONG_CONTENT_ADVICE}`,
      );
    throw new RegistryUnavailable(failure.reason);
  });
}

/** What to do about RegistryUnavailable. */
export function registryAdvice(pins: readonly Pin[], { cache }: FetchOptions): string {
  const specifiers = pins.map(({ name, version }) => `${name}@${version}`).join(" ");
  return `Correct npm's settings, or run "npm pack ${specifiers}" on a machine that reaches a registry, and copy the files to ${cache}.`;
}
