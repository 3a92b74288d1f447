import { readFile } from "node:fs/promises";
import { uptime } from "node:os";
import { ignoreOperational } from "../../lib/error.ts";
import type { Boot } from "../boot.ts";

/** Unlike /etc/machine-id, the boot id is not on the disk, so a cloned image does not share it. */
const BOOT_ID = "/proc/sys/kernel/random/boot_id";

export async function readBootId(): Promise<string | undefined> {
  const id = (await readFile(BOOT_ID, "latin1").catch(ignoreOperational))?.trim();
  return id === "" ? undefined : id;
}

export async function realBoot(): Promise<Boot> {
  return { id: await readBootId(), uptimeMs: 1000 * uptime(), wallMs: Date.now() };
}
