import { existsSync, mkdtempSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const ROOT = "/sys/fs/cgroup";
const IS_V1 = existsSync(join(ROOT, "blkio"));

/** Limits one broker's memory, which includes its page cache, and the speed of its disk. */
export class Cgroups {
  readonly #memory = create("memory");
  readonly #io = IS_V1 ? create("blkio") : this.#memory;

  /** Runs the command that follows within the limits. */
  get prefix(): string[] {
    const script = 'echo $$ >"$0/cgroup.procs"; echo $$ >"$1/cgroup.procs"; shift; exec "$@"';
    return ["sh", "-ec", script, this.#memory, this.#io];
  }

  limitMemory(bytes: number): void {
    writeFileSync(join(this.#memory, IS_V1 ? "memory.limit_in_bytes" : "memory.max"), String(bytes));
    const swap = join(this.#memory, IS_V1 ? "memory.swappiness" : "memory.swap.max");
    if (existsSync(swap)) writeFileSync(swap, "0");
  }

  /** `device` is MAJOR:MINOR. Version 1 limits reads and syncs, but not the kernel's own writeback. */
  throttle(device: string, bytesPerSecond: number): void {
    if (!IS_V1) writeFileSync(join(this.#io, "io.max"), `${device} rbps=${bytesPerSecond} wbps=${bytesPerSecond}`);
    else
      for (const way of ["read", "write"])
        writeFileSync(join(this.#io, `blkio.throttle.${way}_bps_device`), `${device} ${bytesPerSecond}`);
  }

  /** Its processes must have ended. */
  remove(): void {
    for (const path of new Set([this.#memory, this.#io])) rmdirSync(path);
  }
}

/** Below this process's cgroup, so that its limits still hold. Version 2 allows no children beside processes. */
function create(controller: string): string {
  const own = new RegExp(`:${controller}:(.*)`).exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1] ?? "";
  return mkdtempSync(join(IS_V1 ? join(ROOT, controller, own) : ROOT, "odradek-bench-"));
}
