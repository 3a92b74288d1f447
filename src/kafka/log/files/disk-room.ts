import type { Disk, DiskSpace } from "../../../host/disk.ts";
import { spaceOf } from "../../../host/space-probe.ts";

const RESERVE_SHARE = 0.05;
const RESERVE_BYTES_MAX = 10 * 1024 ** 3;

/** Whether `bytes` more fit on the disk of `path`, leaving a reserve for appends: 5% of it, and at most 10 GiB. */
export async function hasRoom(disk: Pick<Disk, "space">, path: string, bytes: number): Promise<boolean> {
  return bytes <= spareBytes(await spaceOf(disk, path));
}

/** Negative if the reserve is in use. */
export function spareBytes({ totalBytes, usableBytes }: DiskSpace): number {
  return usableBytes - Math.min(totalBytes * RESERVE_SHARE, RESERVE_BYTES_MAX);
}
