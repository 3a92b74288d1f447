import fs from "node:fs";
import { ignoreOperational } from "../../../lib/error.ts";
import type { DiskSpace } from "../../disk.ts";
import { fragmentSize, hasSystemCalls } from "../system-calls.ts";

const FUSE_MAGIC = 0x6573_5546;
const USUAL_BLOCK_BYTES = 4096;

/**
 * Linux counts blocks in `frsize`, which only recent versions of Node report. `bsize` is the same on local disks, but
 * 256 times as large on Docker Desktop's mounts.
 */
export async function diskSpace(path: string): Promise<DiskSpace> {
  const { type, blocks, bavail, bsize, frsize }: fs.StatsFs & { frsize?: number } = await fs.promises.statfs(path);
  const mayDiffer = hasSystemCalls && (type === FUSE_MAGIC || bsize !== USUAL_BLOCK_BYTES);
  const unit = (frsize ?? (mayDiffer ? await fragmentSize(path).catch(ignoreOperational) : undefined)) || bsize;
  return { totalBytes: blocks * unit, usableBytes: bavail * unit };
}
