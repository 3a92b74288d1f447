import { spawn } from "node:child_process";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import type { Host } from "../../../host/host.ts";
import { within } from "../../../host/wait.ts";
import { errorCode, isOperational } from "../../../lib/error.ts";
import { sizeText } from "../../../lib/text/wording.ts";
import type { Pin } from "./pins.ts";
import { unpack } from "./unpack.ts";

/** npm does the downloading, because it knows the user's registries, tokens, proxy and certificates. */

/** Where a wheel holds npm's package, relative to the installation. */
export const PACKED_NPM = "runtime/npm.tgz";

export interface NpmOptions {
  /** The path of npm's package, to run instead of the `npm` on the PATH. */
  readonly packedNpm?: string | undefined;
  readonly host: Pick<Host, "clock" | "timers">;
  readonly env: NodeJS.ProcessEnv;
  readonly limits?: Partial<typeof LIMITS>;
}

export interface NpmFailure {
  /** npm's own. Undefined if npm did not run to its end. */
  readonly code: string | undefined;
  readonly reason: string;
}

/** `extraBytes` is for the packages' metadata. */
const LIMITS = { silenceMs: 60_000, totalMs: 30 * 60_000, extraBytes: 256 * 1024 ** 2 };
const POLL_MS = 200;
const OUTPUT_CHARACTERS_MAX = 64 * 1024;
const REASON_CHARACTERS_MAX = 300;

const FLAGS = [
  "--json",
  "--ignore-scripts",
  "--dry-run=false",
  "--update-notifier=false",
  "--loglevel=error",
  // By default, npm retries a registry that refuses connections for 70 s.
  "--fetch-retries=2",
  "--fetch-retry-mintimeout=250",
  "--fetch-retry-maxtimeout=1000",
];

/** Downloads the packages into the empty `directory`, and does not verify them. */
export async function npmPack(
  pins: readonly Pin[],
  directory: string,
  { host: { clock, timers }, env, limits, packedNpm }: NpmOptions,
  onProgress: (bytes: number) => void,
): Promise<NpmFailure | undefined> {
  const { silenceMs, totalMs, extraBytes } = { ...LIMITS, ...limits };
  // npm reports no progress, but a cache of its own grows as the bytes arrive.
  const cache = join(directory, "npm");
  const specifiers = pins.map(({ name, version }) => `${name}@${version}`);
  const args = ["pack", ...FLAGS, `--cache=${cache}`, `--pack-destination=${directory}`, ...specifiers];
  const [program, ...first] = npmCommand(packedNpm, join(directory, "program"));
  const npm = spawn(program, [...first, ...args], { env, stdio: ["ignore", "pipe", "pipe"] });
  const output = { stdout: "", stderr: "" };
  for (const name of ["stdout", "stderr"] as const)
    npm[name].setEncoding("utf8").on("data", (text: string) => {
      if (output[name].length < OUTPUT_CHARACTERS_MAX) output[name] += text;
    });
  const ended = new Promise<NpmFailure | "done">((resolve) => {
    npm.on("error", (error) =>
      resolve(stopped(errorCode(error) === "ENOENT" ? "npm is not installed" : error.message)),
    );
    npm.on("close", (status) => resolve(status === 0 ? "done" : failureOf(output)));
  });
  const kill = (): void => void npm.kill("SIGKILL");
  process.prependOnceListener("exit", kill);

  const bytesMax = sum(pins.map(({ bytes }) => bytes)) + extraBytes;
  const beganAtMs = clock.monotonicMs();
  let last = { bytes: 0, atMs: beganAtMs };
  try {
    for (;;) {
      const outcome = await within(timers, POLL_MS, ended);
      if (outcome !== undefined) return outcome === "done" ? undefined : outcome;
      const [arriving, complete] = [
        fileSizes(join(cache, "_cacache/tmp")),
        fileSizes(join(cache, "_cacache/content-v2")),
      ];
      const [bytes, nowMs] = [sum([...arriving, ...complete]), clock.monotonicMs()];
      if (bytes !== last.bytes) last = { bytes, atMs: nowMs };
      if (nowMs - last.atMs > silenceMs) return stopped(`the registry sent nothing for ${silenceMs / 1000} s`);
      if (nowMs - beganAtMs > totalMs) return stopped(`the download took more than ${totalMs / 1000} s`);
      if (bytes > bytesMax) return stopped(`the registry sent more than ${sizeText(bytesMax)}`);
      onProgress(sum([...arriving, ...complete.filter((size) => pins.some((pin) => pin.bytes === size))]));
    }
  } finally {
    process.off("exit", kill);
    kill();
    // If npm is a wrapper, its child holds the pipes open.
    for (const pipe of [npm.stdout, npm.stderr]) pipe.destroy();
    await ended;
  }
}

function npmCommand(packedNpm: string | undefined, directory: string): [string, ...string[]] {
  if (packedNpm === undefined) return ["npm"];
  unpack(readFileSync(packedNpm), directory);
  return [process.execPath, join(directory, "bin/npm-cli.js")];
}

const stopped = (reason: string): NpmFailure => ({ code: undefined, reason });

export const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

function failureOf({ stdout, stderr }: { readonly stdout: string; readonly stderr: string }): NpmFailure {
  const field = (name: string): string | undefined =>
    new RegExp(`"${name}": "((?:[^"\\\\]|\\\\[^n])*)`).exec(stdout)?.[1];
  const reason = field("summary") ?? /\S.*/.exec(stderr)?.[0] ?? "it was stopped";
  return { code: field("code"), reason: `npm: ${reason.slice(0, REASON_CHARACTERS_MAX)}` };
}

/** npm moves the files meanwhile. */
function fileSizes(directory: string): number[] {
  try {
    return readdirSync(directory, { recursive: true, encoding: "utf8" })
      .map((name) => statSync(join(directory, name), { throwIfNoEntry: false }))
      .map((stats) => (stats?.isFile() === true ? stats.size : 0));
  } catch (error) {
    if (isOperational(error)) return [];
    throw error;
  }
}
