import { readFileSync } from "node:fs";
import process from "node:process";
import { hasSystemCalls, libcFunction, type LibcFunction } from "../system-calls.ts";

/** Without the flags that wait. With them, the call would report a failed write, and the next fsync would not. */
const SYNC_FILE_RANGE_WRITE = 2;

let syncFileRange: LibcFunction | "unavailable" | undefined = hasSystemCalls ? undefined : "unavailable";

/**
 * sync_file_range(2) on the thread pool. Its result is ignored: without the call, the kernel writes the pages later. If `fd`
 * is closed before a thread runs the call, and its number is reused, another file's pages are merely written early.
 */
export function startWriteback(fd: number, position: number, length: number, done: () => void): void {
  syncFileRange ??= declare();
  if (syncFileRange === "unavailable") done();
  else syncFileRange.async(fd, position, length, SYNC_FILE_RANGE_WRITE, done);
}

function declare(): LibcFunction | "unavailable" {
  try {
    if (mayEndProcess()) return "unavailable";
    return libcFunction("int sync_file_range(int fd, int64_t position, int64_t length, unsigned int flags)");
  } catch {
    return "unavailable";
  }
}

/** A seccomp filter may kill a process for a call that it does not list, and nothing tells in advance whether it would. */
function mayEndProcess(): boolean {
  if (process.env["ODRADEK_ALLOW_SYNC_FILE_RANGE"] === "yes") return false;
  return /^Seccomp:\s*[1-9]/m.test(readFileSync("/proc/self/status", "latin1"));
}
