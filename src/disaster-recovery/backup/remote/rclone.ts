import { execFile } from "node:child_process";
import { chmod } from "node:fs/promises";
import { isAbsolute } from "node:path";
import process from "node:process";
import { ignoreOperational, OperationalError, UsageError } from "../../../lib/error.ts";
import type { Listing, Remote } from "./remote.ts";

interface RcloneOptions {
  /** Default: where rclone looks for it. */
  readonly configFile?: string | undefined;
  readonly bytesPerSecond?: number | undefined;
}

const NAMED_REMOTE = /^[\p{L}\p{N}_.][\p{L}\p{N}_.+@ -]*:(?!\/\/)/u;
/** A listing has about 50 bytes for each file. */
const OUTPUT_BYTES_MAX = 256 * 1024 * 1024;
const COMPLAINT_CHARS_MAX = 500;
const EXIT_DIRECTORY_NOT_FOUND = 3;
/** With rclone's own default, an unreachable S3 server takes minutes to fail. The user's environment overrides this. */
const DEFAULT_ENVIRONMENT = { RCLONE_LOW_LEVEL_RETRIES: "5" };
/** One stream writes a file in order, so a file with the right size is whole. */
const ONE_STREAM = "--multi-thread-streams=0";
const NAMES_FROM_INPUT = "--files-from-raw=-";

/** Remote storage, reached by running the rclone program. */
export class Rclone implements Remote {
  readonly path: string;
  readonly #options: RcloneOptions;

  constructor(path: string, options: RcloneOptions) {
    // The message leaves the path out, because it may be a connection string with a key.
    if (!NAMED_REMOTE.test(path) && !isAbsolute(path))
      throw new UsageError(
        "a remote must be NAME:PATH, with a NAME from rclone's config file, or an absolute path. " +
          "Put its address and keys in that file",
      );
    this.path = path;
    this.#options = options;
  }

  subfolder(name: string): Remote {
    const separator = /[:/]$/.test(this.path) ? "" : "/";
    return new Rclone(this.path + separator + name, this.#options);
  }

  async list(): Promise<Listing> {
    const output = await this.#run("lsf", ["--format=sp", this.path]);
    const sizes = new Map<string, number>();
    for (const [, size, name = ""] of output.matchAll(/^(-?\d+);(.+)$/gm)) sizes.set(name, Number(size));
    return sizes;
  }

  async put(directory: string): Promise<void> {
    // An existing folder may be open to everyone. It may not exist yet, and some file systems have no modes.
    if (isAbsolute(this.path)) await chmod(this.path, 0o700).catch(ignoreOperational);
    // With --no-traverse, rclone would not see that the bucket exists, and would need the right to create it.
    await this.#run("copy", [ONE_STREAM, directory, this.path]);
  }

  async get(names: readonly string[], directory: string): Promise<void> {
    await this.#run("copy", [ONE_STREAM, "--no-traverse", NAMES_FROM_INPUT, this.path, directory], names);
  }

  async remove(names: readonly string[]): Promise<void> {
    if (names.length > 0) await this.#run("delete", [NAMES_FROM_INPUT, this.path], names);
  }

  #run(command: string, args: readonly string[], inputLines: readonly string[] = []): Promise<string> {
    const { configFile, bytesPerSecond } = this.#options;
    const flags = ["--ask-password=false"];
    if (configFile !== undefined) flags.push(`--config=${configFile}`);
    if (bytesPerSecond !== undefined) flags.push(`--bwlimit=${bytesPerSecond}B`);
    const settings = { env: { ...DEFAULT_ENVIRONMENT, ...process.env }, maxBuffer: OUTPUT_BYTES_MAX };
    return new Promise((resolve, reject) => {
      const fail = (message: string): void => reject(new OperationalError("ERR_BACKUP_REMOTE", message));
      const child = withPrivateFiles(() =>
        execFile("rclone", [command, ...flags, ...args], settings, (error, stdout, stderr) => {
          const isEmptyListing = command === "lsf" && error?.code === EXIT_DIRECTORY_NOT_FOUND;
          if (error === null || isEmptyListing) resolve(stdout);
          else if (error.code === "ENOENT")
            fail("rclone is not on the PATH. Install it, for example with apt install rclone");
          else
            fail(`rclone ${command} failed for ${this.path}: ${lastComplaint(stderr) || (error.signal ?? error.code)}`);
        }),
      );
      // If rclone ends before it has read its input, its exit code says why.
      child.stdin?.on("error", () => undefined).end(inputLines.join("\n"));
    });
  }
}

/** rclone has no option for the mode of its files, but a child process inherits the umask. */
function withPrivateFiles<T>(start: () => T): T {
  const umask = process.umask(0o077);
  try {
    return start();
  } finally {
    process.umask(umask);
  }
}

/** rclone quotes a line of its config file that it cannot parse, and URLs, either of which may hold a key. */
function lastComplaint(stderr: string): string {
  const entries = stderr.split(/^(?:\d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d |<\d>)/m);
  return (entries.at(-1) ?? "")
    .replaceAll(/\s+/g, " ")
    .replace(/could not parse line.*/, "could not parse a line")
    .replaceAll(/(:\/\/)[^\s/]*@/g, "$1")
    .replaceAll(/\?[^\s"]+/g, "")
    .replaceAll(/,\w+=.*/g, "")
    .trim()
    .slice(0, COMPLAINT_CHARS_MAX);
}
