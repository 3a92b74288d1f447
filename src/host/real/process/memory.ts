import { totalmem } from "node:os";
import process from "node:process";
import { getHeapStatistics } from "node:v8";
import { memoryOf, memorySetting, type Memory } from "../../memory.ts";

const MIB = 2 ** 20;

/** The size at which Node.js ends the process. V8's own figure includes the young generation, so a flag is preferred. */
function heapLimitBytes(): number {
  const options = [process.env["NODE_OPTIONS"], ...process.execArgv].join(" ");
  const mib = Number([...options.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1]);
  return Math.min(mib > 0 ? mib * MIB : Infinity, getHeapStatistics().heap_size_limit);
}

let collectedBytes = 0;
/** Its callback follows each full collection. Unlike an observer of them, it costs nothing for the frequent small ones. */
let collections: FinalizationRegistry<undefined> | undefined;

function watchCollections(): void {
  collectedBytes = getHeapStatistics().used_heap_size;
  (collections ??= new FinalizationRegistry(watchCollections)).register({}, undefined);
}

export function realMemory(): Memory {
  const heapBytes = heapLimitBytes();
  const wanted = memorySetting(process.env) ?? 2 * heapBytes;
  if (collections === undefined) watchCollections();
  return {
    ...memoryOf(Math.min(wanted, process.constrainedMemory() || Infinity, totalmem()), heapBytes),
    liveHeapBytes: () => Math.min(collectedBytes, getHeapStatistics().used_heap_size),
  };
}
