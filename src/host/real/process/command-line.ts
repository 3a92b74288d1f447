import { spawnSync } from "node:child_process";
import fs from "node:fs";
import process from "node:process";
import { ignoreCodes, OperationalError } from "../../../lib/error.ts";

/** A process's arguments, or undefined if it has ended. Throws ERR_UNSUPPORTED_SYSTEM if nothing here can tell. */
export function commandLineOf(pid: number): string | undefined {
  if (fs.existsSync("/proc/self/cmdline")) {
    try {
      return fs.readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ").trimEnd() || undefined;
    } catch (error) {
      return ignoreCodes("ENOENT", "ESRCH", "EACCES", "EPERM")(error);
    }
  }
  const found = fromPs(pid);
  if (found !== undefined || !exists(pid) || fromPs(process.pid) !== undefined) return found;
  throw new OperationalError(
    "ERR_UNSUPPORTED_SYSTEM",
    `neither /proc nor ps shows which program process ${pid} is: mount /proc, or check and stop that process yourself`,
  );
}

function fromPs(pid: number): string | undefined {
  const { status, stdout } = spawnSync("ps", ["-ww", "-o", "args=", "-p", String(pid)], { encoding: "utf8" });
  return status === 0 ? stdout.trim() : undefined;
}

function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
