import type { Disk } from "../../../host/disk.ts";
import type { Host } from "../../../host/host.ts";
import { nextTurn } from "../../../host/wait.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import { LEADER_EPOCH_FILE, parseSegmentFile, type SegmentFile } from "../files/names.ts";

/** Prefetching doubles the processor time of a load, which does not pay on a disk that is faster than this. */
const SLOW_LOAD_MS = 2;
/** One slow load may be a garbage collection or a busy processor. So many in a row are the disk. */
const SLOW_LOADS_MIN = 8;
/** So many logs are then prefetched, before loads are timed again. */
const PREFETCHED_LOGS = 500;
const PAGE_BYTES = 4096;

/**
 * Runs the loads of one directory's logs. A load reads synchronously, which is the fastest way if its files are in the
 * page cache. If they are not, as after a reboot, the disk would get one read at a time. So once loads are slow, the
 * files of several logs are first brought into the cache concurrently.
 */
export class LoadPacer {
  readonly #host: Pick<Host, "clock" | "timers" | "disk">;
  #slowLoads = 0;
  #prefetches = 0;

  constructor(host: Pick<Host, "clock" | "timers" | "disk">) {
    this.#host = host;
  }

  /** Always yields to the event loop first, because the ZooKeeper session needs its heartbeats meanwhile. */
  async run<T>(directory: string, load: () => Promise<T>): Promise<T> {
    const { clock, timers, disk } = this.#host;
    if (this.#prefetches > 0) {
      this.#prefetches--;
      // The load reads the same files, and reports what is wrong with them.
      await prefetchLog(disk, directory).catch(ignoreOperational);
      return load();
    }
    await nextTurn(timers);
    const startMs = clock.monotonicMs();
    const loaded = await load();
    this.#slowLoads = clock.monotonicMs() - startMs > SLOW_LOAD_MS ? this.#slowLoads + 1 : 0;
    if (this.#slowLoads === SLOW_LOADS_MIN) {
      this.#slowLoads = 0;
      this.#prefetches = PREFETCHED_LOGS;
    }
    return loaded;
  }
}

/** Reads what every load reads: the leader epochs, and the newest file of each kind. */
async function prefetchLog(disk: Disk, directory: string): Promise<void> {
  const newest = new Map<SegmentFile["kind"] | "epochs", { name: string; offset: number }>();
  for (const { name } of await disk.readDirectory(directory)) {
    const file = name === LEADER_EPOCH_FILE ? { kind: "epochs" as const, offset: 0 } : parseSegmentFile(name);
    if (file !== undefined && file.offset > (newest.get(file.kind)?.offset ?? -1))
      newest.set(file.kind, { name, offset: file.offset });
  }
  await Promise.all(
    Array.from(newest.values(), ({ name }) => prefetchEnds(disk, `${directory}/${name}`).catch(ignoreOperational)),
  );
}

async function prefetchEnds(disk: Disk, path: string): Promise<void> {
  const file = disk.openSync(path, "read");
  try {
    const size = file.sizeSync();
    if (size > 0) await file.read(Buffer.alloc(1), 0);
    if (size > PAGE_BYTES) await file.read(Buffer.alloc(1), size - 1);
  } finally {
    file.closeSync();
  }
}
