import { readFile, stat } from "node:fs/promises";
import { ignoreOperational } from "../../../lib/error.ts";
import type { FileIdentity } from "../../file-identity.ts";

/** Unlike /etc/machine-id, the boot id is not on the disk, so a cloned image does not share it. */
const BOOT_ID = "/proc/sys/kernel/random/boot_id";

export const realFileIdentity: FileIdentity = async (path) => {
  try {
    const bootId = (await readFile(BOOT_ID, "latin1")).trim();
    const { dev, ino } = await stat(path, { bigint: true });
    return bootId === "" ? undefined : `${bootId}:${dev}:${ino}`;
  } catch (error) {
    return ignoreOperational(error);
  }
};
