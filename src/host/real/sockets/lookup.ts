import dns from "node:dns";
import type { LookupFunction } from "node:net";
import process from "node:process";
import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";

type Callback = Parameters<LookupFunction>[2];

/**
 * Runs one look-up of a name at a time, and gives its result to all who wait. A look-up cannot be canceled and only a
 * few run at once, so the retries for a name whose DNS server does not respond would otherwise queue up in front of all
 * other names. Nothing is cached: a peer may come back under another address.
 */
export function sharingLookup(lookup: LookupFunction): LookupFunction {
  const waiting = new Map<string, Callback[]>();
  return (name, options, callback) => {
    const key = JSON.stringify([name, options]);
    const callbacks = waiting.get(key);
    if (callbacks !== undefined) return void callbacks.push(callback);
    const all = [callback];
    lookup(name, options, (...result) => {
      waiting.delete(key);
      for (const each of all) each(...result);
    });
    waiting.set(key, all);
  };
}

const COUNTER = "odradek.lookups";
/** Counts the shared look-ups in progress. Worker threads inherit it. */
const inProgress = (getEnvironmentData(COUNTER) as Int32Array | undefined) ?? new Int32Array(new SharedArrayBuffer(4));
setEnvironmentData(COUNTER, inProgress);

export const sharedLookup = sharingLookup((name, options, callback) => {
  dns.lookup(name, options, (...result) => {
    Atomics.sub(inProgress, 0, 1);
    callback(...result);
  });
  Atomics.add(inProgress, 0, 1);
});

/** For other work that can't be canceled and must not delay the exit, such as a request to a KDC. */
export function countAsLookup<T>(work: Promise<T>): Promise<T> {
  Atomics.add(inProgress, 0, 1);
  return work.finally(() => Atomics.sub(inProgress, 0, 1));
}

/** Whether a shared look-up is in progress in any thread, or one of another kind, such as for HTTP, in this thread. */
export function isLookingUp(): boolean {
  return Atomics.load(inProgress, 0) > 0 || process.getActiveResourcesInfo().includes("GetAddrInfoReqWrap");
}
