import type { Zxid } from "../protocol/ids.ts";
import { setWatches } from "../protocol/records.ts";
import type { ClientWatchTable } from "./watches.ts";

/** The limit on path bytes in one setWatches packet, which keeps it below jute.maxbuffer. */
const SET_WATCHES_BYTES_MAX = 128 * 1024;

/** The bodies of the requests that restore the watches on a new connection. */
export function setWatchesBodies(watches: ClientWatchTable, relativeZxid: Zxid): Buffer[] {
  const packets: Buffer[] = [];
  let [lists, size] = [{ data: [] as string[], exist: [] as string[], child: [] as string[] }, 0];
  const flush = (): void => {
    if (size > 0)
      packets.push(
        setWatches.encode({
          relativeZxid,
          dataWatches: lists.data,
          existWatches: lists.exist,
          childWatches: lists.child,
        }),
      );
    [lists, size] = [{ data: [], exist: [], child: [] }, 0];
  };
  for (const kind of ["data", "exist", "child"] as const) {
    for (const path of watches.paths(kind)) {
      lists[kind].push(path);
      size += path.length + 4;
      if (size >= SET_WATCHES_BYTES_MAX) flush();
    }
  }
  flush();
  return packets;
}
