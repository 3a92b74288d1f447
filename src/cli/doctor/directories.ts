import { realpath, stat, statfs } from "node:fs/promises";
import { dirname } from "node:path";
import type { DirectoryFacts } from "../../admin/doctor/facts.ts";
import { diskSpace } from "../../host/real/files/disk-space.ts";
import { RESTORE_DIRECTORY } from "../../kafka/log/files/names.ts";
import { errorCode, ignoreOperational } from "../../lib/error.ts";
import { dataLeftBehind } from "../../run/node/installed/shipped-directories.ts";
import { missingMountOf, type Unit } from "./systemd.ts";

const TEMPORARY = /^(\/private)?(\/var)?\/tmp(\/|$)/;
const TMPFS_MAGIC = 0x0102_1994;
const WRITABLE_BY_OTHERS = 0o022;

/** `path` is absolute. A directory that is missing, or that the system fails to show, is judged by its nearest parent. */
export async function directoryFacts(key: string, path: string, user: Unit["user"]): Promise<DirectoryFacts> {
  let nearest = path;
  let status = await stat(nearest).catch(ignoreOperational);
  while (status === undefined && nearest !== dirname(nearest)) {
    nearest = dirname(nearest);
    status = await stat(nearest).catch(ignoreOperational);
  }
  const disk = await statfs(nearest).catch(ignoreOperational);
  let unreadable: string | undefined;
  const space = await diskSpace(nearest).catch((error: unknown) => {
    unreadable = errorCode(error);
    return ignoreOperational(error);
  });
  const isDenied = status !== undefined && status.uid !== user?.uid && (status.mode & WRITABLE_BY_OTHERS) === 0;
  const staging = `${path}/${RESTORE_DIRECTORY}`;
  const isBeingRestored = (await stat(staging).catch(ignoreOperational)) !== undefined;
  return {
    key,
    path,
    exists: nearest === path,
    isTemporary:
      TEMPORARY.test((await realpath(nearest).catch(ignoreOperational)) ?? nearest) || disk?.type === TMPFS_MAGIC,
    space:
      space === undefined || status === undefined || space.totalBytes === 0
        ? undefined
        : { device: status.dev, freeBytes: space.usableBytes, totalBytes: space.totalBytes },
    unreadable,
    missingMount: await missingMountOf(path),
    unfinishedRestore: isBeingRestored ? staging : undefined,
    leftBehind: await dataLeftBehind({ stat }, path),
    deniedUser: isDenied ? user?.name : undefined,
  };
}
