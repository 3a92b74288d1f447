import process from "node:process";
import { nativeLocks } from "../host/real/file-lock.ts";
import { checkRuntime } from "../host/real/runtime.ts";
import { nativeCrc } from "../kafka/records/crc.ts";
import { OperationalError } from "../lib/error.ts";

/** Throws ERR_UNSUPPORTED_SYSTEM or ERR_NATIVE_MODULE if this machine cannot run a node. Call it before writing files. */
export function checkSystem(): void {
  // Durability depends on syncing directories and renaming open files, and Windows allows neither.
  if (process.platform === "win32") {
    throw new OperationalError(
      "ERR_UNSUPPORTED_SYSTEM",
      "Odradek's servers do not run on Windows: run them in WSL, and connect from here with --bootstrap-server",
    );
  }
  checkRuntime();
  nativeLocks();
  nativeCrc();
}
