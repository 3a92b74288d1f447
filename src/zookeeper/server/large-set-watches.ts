import type { Decoded } from "../../codec/schema.ts";
import { ZXID_ZERO } from "../protocol/ids.ts";
import { OpCode } from "../protocol/op-codes.ts";
import { setWatches, setWatches2 } from "../protocol/records.ts";

/** Java clients and ours restore watches in requests of about 128 KiB. Others send them all in one. */
const WHOLE_BYTES_MAX = 192 * 1024;
const PART_PATHS = 5000;

export type WatchLists = Decoded<typeof setWatches2>;

const NO_PATHS = {
  dataWatches: [],
  existWatches: [],
  childWatches: [],
  persistentWatches: [],
  persistentRecursiveWatches: [],
};
const LIST_NAMES = Object.keys(NO_PATHS) as (keyof typeof NO_PATHS)[];

/** A body for setWatches and setWatches2 that restores nothing. */
export const NO_WATCHES = setWatches2.encode({ relativeZxid: ZXID_ZERO, ...NO_PATHS });

/** Splits a request that is too large for one turn. Returns undefined for any other request, or a malformed one. */
export function partsOfSetWatches(type: number, body: Buffer): Iterator<WatchLists> | undefined {
  if (body.length <= WHOLE_BYTES_MAX || (type !== OpCode.setWatches && type !== OpCode.setWatches2)) return undefined;
  const lists = (type === OpCode.setWatches ? setWatches : setWatches2).decode(body);
  return lists && partsOf({ ...NO_PATHS, ...lists });
}

function* partsOf(lists: WatchLists): Generator<WatchLists> {
  for (const name of LIST_NAMES) {
    const seen = new Set<string>();
    for (let at = 0; at < lists[name].length; at += PART_PATHS) {
      const paths = lists[name].slice(at, at + PART_PATHS).filter((path) => !seen.has(path) && seen.add(path));
      yield { relativeZxid: lists.relativeZxid, ...NO_PATHS, [name]: paths };
    }
  }
}
