import { nativeLocks } from "../../host/real/files/file-lock.ts";
import { checkRuntime } from "../../host/real/process/runtime.ts";
import { nativeCrc } from "../../kafka/records/crc.ts";

/** Throws ERR_UNSUPPORTED_SYSTEM or ERR_NATIVE_MODULE if this machine cannot run a node. Call it before writing files. */
export function checkSystem(): void {
  checkRuntime();
  nativeLocks();
  nativeCrc();
}
