import { closeSync, mkdirSync, openSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { tryLock } from "../../../src/host/real/files/file-lock.ts";
import { CACHE } from "./cache.ts";

/** Test files run at the same time, so only one may fill an entry of the cache. The others then find it there. */
export async function withCacheLock<T>(entry: string, fill: () => Promise<T>): Promise<T> {
  mkdirSync(join(CACHE, "locks"), { recursive: true });
  const lock = openSync(join(CACHE, "locks", entry), "a");
  try {
    while (!tryLock(lock)) await sleep(100);
    return await fill();
  } finally {
    closeSync(lock);
  }
}
