import os from "node:os";
import process from "node:process";
import { getHeapStatistics } from "node:v8";

/** This machine and process, under the names of Java's system properties. The memory is the JavaScript heap. */
export function processEnvironment(): Readonly<Record<string, string>> {
  const { total_heap_size: total, used_heap_size: used, heap_size_limit: max } = getHeapStatistics();
  const megabytes = (bytes: number): string => `${Math.floor(bytes / 2 ** 20)}MB`;
  const { username, homedir } = currentUser();
  return {
    "node.version": process.versions.node,
    "os.name": os.type(),
    "os.arch": os.machine().replace("x86_64", "amd64"),
    "os.version": os.release(),
    "user.name": username,
    "user.home": homedir,
    "user.dir": process.cwd(),
    "os.memory.free": megabytes(total - used),
    "os.memory.max": megabytes(max),
    "os.memory.total": megabytes(total),
  };
}

/** A container's user may have no entry in /etc/passwd. */
function currentUser(): { readonly username: string; readonly homedir: string } {
  try {
    return os.userInfo();
  } catch {
    return { username: "?", homedir: "?" };
  }
}
