import { batchesOf } from "../../lib/collections/lists.ts";
import { ZNODES_AT_ONCE } from "./batches.ts";
import { expectCode, getChildren, remove, sendAll, sendOne, ZkCode, type Step } from "./requests.ts";

/** What the readers of config and ACL change notifications share. */

/** Older notifications are removed by whichever broker sees them. */
const EXPIRY_MS = 15 * 60_000;

const LISTED_PER_REST_MS = 50;
const REST_MS_MAX = 1000;

/**
 * How long to wait before listing the notifications again. ZooKeeper lists only all of them at once, so a listing after
 * each change of a long series would take quadratic time.
 */
export function restMsAfter(listed: number): number {
  return listed < ZNODES_AT_ONCE ? 0 : Math.min(REST_MS_MAX, Math.ceil(listed / LISTED_PER_REST_MS));
}

/** Sets the watch, and returns the names that `known` lacks, in order. Drops from `known` those that are gone. */
export function* listUnknown(root: string, known: Map<string, number>): Step<string[]> {
  const request = getChildren(root, true);
  const { children } = expectCode(request, yield* sendOne(request), ZkCode.NO_NODE);
  const unknown = children.filter((name) => !known.has(name));
  if (children.length - unknown.length < known.size) {
    const listed = new Set(children);
    for (const name of known.keys()) if (!listed.has(name)) known.delete(name);
  }
  return unknown.toSorted();
}

/** `sinceMs` has each notification's time, by name. */
export function* removeExpired(root: string, sinceMs: ReadonlyMap<string, number>, nowMs: number): Step<void> {
  const expired: string[] = [];
  for (const [name, ms] of sinceMs) if (nowMs - ms > EXPIRY_MS) expired.push(name);
  for (const names of batchesOf(expired, ZNODES_AT_ONCE))
    yield* sendAll(names.map((name) => remove(`${root}/${name}`)));
}
