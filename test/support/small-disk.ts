import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { eventually, run, ServerProcess, temporaryDirectory } from "./processes.ts";
import { reportSkipped } from "./skipped.ts";

const MAY_MOUNT =
  process.platform === "linux" &&
  spawnSync("unshare", ["-rm", "mount", "-t", "tmpfs", "-o", "size=64k", "none", "/mnt"]).status === 0;

/** Whether this machine allows a private mount (user namespaces). Warns if it does not. */
export function canMountSmallDisk(): boolean {
  if (!MAY_MOUNT) reportSkipped("what needs a disk of a few megabytes: unshare -rm can't mount a tmpfs here");
  return MAY_MOUNT;
}

/**
 * A file system of a few megabytes, visible only to processes started with `command`. It exists until
 * `remove`.
 */
export class SmallDisk {
  /** The mount point, as those processes see it. */
  readonly path: string;
  readonly #directory: ReturnType<typeof temporaryDirectory>;
  readonly #holder: ServerProcess;

  private constructor(directory: ReturnType<typeof temporaryDirectory>, path: string, holder: ServerProcess) {
    this.#directory = directory;
    this.path = path;
    this.#holder = holder;
  }

  static async mount(megabytes: number): Promise<SmallDisk> {
    const directory = temporaryDirectory();
    const path = `${directory.path}/disk`;
    mkdirSync(path);
    const holder = new ServerProcess("unshare", [
      "-rm",
      "sh",
      "-c",
      `mount -t tmpfs -o size=${megabytes}m none ${path} && echo mounted && exec sleep 1000`,
    ]);
    await eventually("the disk is mounted", () => holder.output.includes("mounted"));
    return new SmallDisk(directory, path, holder);
  }

  /** Wraps a command so that it runs in the disk's mount namespace. */
  command(command: string, args: readonly string[]): [string, string[]] {
    return [
      "nsenter",
      ["--target", String(this.#holder.child.pid), "--user", "--mount", "--preserve-credentials", command, ...args],
    ];
  }

  async mountAgain(options: string): Promise<void> {
    const { code, stderr } = await run(...this.command("mount", ["-o", `remount,${options}`, this.path]));
    if (code !== 0) throw new Error(stderr);
  }

  /** Lists a directory of the disk from this process. */
  names(path = ""): string[] {
    return readdirSync(`/proc/${this.#holder.child.pid}/root${this.path}${path}`);
  }

  read(path: string): Buffer {
    return readFileSync(`/proc/${this.#holder.child.pid}/root${this.path}${path}`);
  }

  async remove(): Promise<void> {
    await this.#holder.stop("SIGKILL");
    this.#directory.remove();
  }
}
