import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { succeed } from "../../servers/shell.ts";
import { LoopDisk } from "../../twins/loop-disk.ts";

/** The image is sparse. */
const SIZE = "8G";

/** Thaws when its input closes, so also if this process is killed. Without a mount, it would freeze the machine's disk. */
const FREEZE = 'trap "" PIPE; mountpoint -q "$0" && fsfreeze -f "$0" || exit; echo; read -r _; fsfreeze -u "$0"';

const THROTTLE = existsSync("/sys/fs/cgroup/blkio")
  ? { root: "/sys/fs/cgroup/blkio", file: "blkio.throttle.write_iops_device", slow: "1", normal: "0" }
  : { root: "/sys/fs/cgroup", file: "io.max", slow: "wiops=2", normal: "wiops=max" };
const READ_THROTTLE = existsSync("/sys/fs/cgroup/blkio")
  ? { file: "blkio.throttle.read_bps_device", slow: "1", normal: "0" }
  : { file: "io.max", slow: "rbps=2", normal: "rbps=max" };

/** A server's own file system, which can freeze or become slow. */
export class FaultyDisk {
  readonly path: string;
  readonly #disk: LoopDisk;
  readonly #undo: (() => Promise<unknown>)[] = [];
  #cgroup: string | undefined;

  constructor(path: string) {
    this.path = path;
    this.#disk = new LoopDisk(path);
  }

  async create(): Promise<void> {
    mkdirSync(this.path);
    await this.#disk.create(SIZE);
  }

  /** Every write blocks until `heal`. */
  async freeze(): Promise<void> {
    const holder = spawn("sh", ["-c", FREEZE, this.path], { detached: true, stdio: ["pipe", "pipe", "inherit"] });
    const exited = once(holder, "exit");
    this.#undo.push(() => {
      holder.stdin.destroy();
      return exited;
    });
    await Promise.race([once(holder.stdout, "data"), exited]);
    if (holder.exitCode !== null) throw new Error(`Failed to freeze ${this.path}`);
  }

  /** These processes get the lowest write rate that a cgroup allows, and the page cache does not hide it. */
  async slowDown(pids: readonly number[]): Promise<void> {
    await succeed(["mount", "-o", "remount,sync", this.path]);
    this.#undo.push(() => succeed(["mount", "-o", "remount,async", this.path]));
    await this.#throttle(pids, THROTTLE);
  }

  /** Until `heal`, these processes get nothing that is not in the page cache. */
  stallReads(pids: readonly number[]): Promise<void> {
    return this.#throttle(pids, READ_THROTTLE);
  }

  async #throttle(pids: readonly number[], { file, slow, normal }: typeof READ_THROTTLE): Promise<void> {
    const device = (await succeed(["mountpoint", "-d", this.path])).trim();
    const cgroup = (this.#cgroup ??= mkdtempSync(join(THROTTLE.root, "odradek-test-")));
    for (const pid of pids) writeFileSync(join(cgroup, "cgroup.procs"), String(pid));
    writeFileSync(join(cgroup, file), `${device} ${slow}`);
    this.#undo.push(async () => writeFileSync(join(cgroup, file), `${device} ${normal}`));
  }

  async heal(): Promise<void> {
    for (const undo of this.#undo.splice(0).toReversed()) await undo();
  }

  /** It must be healed, and its processes must have ended. */
  async remove(): Promise<void> {
    await this.#disk.unmount();
    if (this.#cgroup !== undefined) rmdirSync(this.#cgroup);
  }
}
