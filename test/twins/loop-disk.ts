import { existsSync, renameSync, rmdirSync, rmSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { eventually, run } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";

const FILLER = "filler";

export function canMountLoopDisk(): boolean {
  const can = process.getuid?.() === 0 && existsSync("/dev/loop-control");
  if (!can) reportSkipped("what needs power cuts: only root can mount a loop device");
  return can;
}

/** An ext4 file system on an image file next to its mount point. */
export class LoopDisk {
  readonly #path: string;
  readonly #image: string;
  #mounted = false;

  constructor(path: string) {
    this.#path = path;
    this.#image = `${path}.image`;
  }

  async create(size = "128M"): Promise<void> {
    await succeed("mkfs.ext4", "-q", "-b", "4096", this.#image, size);
    await this.#mount();
    // Apache's broker refuses a directory that is not a partition's.
    rmdirSync(join(this.#path, "lost+found"));
  }

  sync(): Promise<void> {
    return succeed("sync", "-f", this.#path);
  }

  /** Makes the renames in the top directory durable, but no file's content. */
  syncNames(): Promise<void> {
    return succeed("sync", this.#path);
  }

  async fill(): Promise<void> {
    const filler = join(this.#path, FILLER);
    const { bavail, bsize } = statfsSync(this.#path);
    await succeed("fallocate", "-l", String(bavail * bsize), filler);
    // This takes the blocks that are reserved for root.
    const args = ["if=/dev/zero", `of=${filler}`, "bs=4096", "oflag=append", "conv=notrunc"];
    const { stderr } = await run("dd", args);
    if (statfsSync(this.#path).bavail > 0) throw new Error(`dd did not fill ${this.#path}: ${stderr}`);
  }

  free(): void {
    rmSync(join(this.#path, FILLER));
  }

  /** Loses whatever the kernel has not written to the device. No process may be using the disk. */
  async cutPower(): Promise<void> {
    const copy = `${this.#image}.copy`;
    // A copy that overlaps the kernel's writeback could hold a state that the disk never had.
    await eventually("a consistent copy of the image", async () => {
      await succeed("cp", "--sparse=always", this.#image, copy);
      return (await run("cmp", ["-s", this.#image, copy])).code === 0;
    });
    await this.unmount();
    renameSync(copy, this.#image);
    await this.#mount();
  }

  async unmount(): Promise<void> {
    if (this.#mounted) await succeed("umount", this.#path);
    this.#mounted = false;
  }

  async #mount(): Promise<void> {
    await succeed("mount", "-o", "loop", this.#image, this.#path);
    this.#mounted = true;
  }
}

async function succeed(command: string, ...args: string[]): Promise<void> {
  const { code, stderr } = await run(command, args);
  if (code !== 0) throw new Error(`${command} ${args.join(" ")} failed: ${stderr}`);
}
