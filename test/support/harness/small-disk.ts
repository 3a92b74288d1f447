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

export function canMountExt4(): boolean {
  const can = process.getuid?.() === 0 && spawnSync("sh", ["-c", "losetup -f && mkfs.ext4 -V"]).status === 0;
  if (!can) reportSkipped("what needs a small ext4 disk: it takes root, a loop device and mkfs.ext4");
  return can;
}

export function canMountBtrfs(): boolean {
  const check = "losetup -f && mkfs.btrfs -V && { grep -qw btrfs /proc/filesystems || modinfo btrfs; }";
  const can = process.getuid?.() === 0 && spawnSync("sh", ["-c", check]).status === 0;
  if (!can)
    reportSkipped("what needs a small btrfs disk: it takes root, a loop device, mkfs.btrfs and a kernel with btrfs");
  return can;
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

  static async mount(megabytes: number, type: "tmpfs" | "ext4" | "btrfs" = "tmpfs"): Promise<SmallDisk> {
    const directory = temporaryDirectory();
    const path = `${directory.path}/disk`;
    mkdirSync(path);
    const mount = {
      tmpfs: `mount -t tmpfs -o size=${megabytes}m none ${path}`,
      ext4: `mkfs.ext4 -q -b 4096 ${path}.img ${megabytes}m && mount -o loop ${path}.img ${path}`,
      btrfs: `truncate -s ${megabytes}M ${path}.img && mkfs.btrfs -q ${path}.img && mount -o loop,compress=zstd ${path}.img ${path}`,
    }[type];
    const holder = new ServerProcess("unshare", [
      type === "tmpfs" ? "-rm" : "-m",
      "sh",
      "-c",
      `${mount} && echo mounted && exec sleep 1000`,
    ]);
    await eventually("the disk is mounted", () => holder.output.includes("mounted"));
    return new SmallDisk(directory, path, holder);
  }

  /** Wraps a command so that it runs in the disk's mount namespace. */
  command(command: string, args: readonly string[]): [string, string[]] {
    const user = this.#holder.child.spawnargs.includes("-rm") ? ["--user"] : [];
    return [
      "nsenter",
      ["--target", String(this.#holder.child.pid), ...user, "--mount", "--preserve-credentials", command, ...args],
    ];
  }

  async mountAgain(options: string): Promise<void> {
    const { code, stderr } = await run(...this.command("mount", ["-o", `remount,${options}`, this.path]));
    if (code !== 0) throw new Error(stderr);
  }

  /** The mount point, as this process reaches it. */
  get outsidePath(): string {
    return `/proc/${this.#holder.child.pid}/root${this.path}`;
  }

  /** Lists a directory of the disk from this process. */
  names(path = ""): string[] {
    return readdirSync(this.outsidePath + path);
  }

  read(path: string): Buffer {
    return readFileSync(this.outsidePath + path);
  }

  async remove(): Promise<void> {
    await this.#holder.stop("SIGKILL");
    this.#directory.remove();
  }
}
