import { Condition } from "../../../host/condition.ts";
import { spaceOf } from "../../../host/space-probe.ts";
import { FULL_RESERVE_FROM_BYTES } from "../files/disk-reserve.ts";
import type { LogDirectory } from "../files/log-directory.ts";
import type { LogStore } from "./log-store.ts";

/** Measures a log directory's free space. While it is full, reports that and removes deleted files without delay. */
export class SpaceWatch {
  readonly #store: LogStore;
  readonly #directory: LogDirectory;
  readonly #full: Condition;
  #isMeasuring = false;

  constructor(store: LogStore, directory: LogDirectory) {
    const { host } = store.options;
    this.#store = store;
    this.#directory = directory;
    this.#full = new Condition(host, host.log, { level: "error", lasting: true });
    directory.reserve.onStale = () => {
      if (!this.#isMeasuring) store.tasks.run(() => this.check());
    };
  }

  async check(): Promise<void> {
    const { path, reserve, failure } = this.#directory;
    if (failure !== undefined) return this.close();
    if (this.#isMeasuring) return;
    this.#isMeasuring = true;
    reserve.measuring();
    const space = await spaceOf(this.#store.context.disk, path);
    reserve.measured(space, space.usableBytes < FULL_RESERVE_FROM_BYTES ? this.#logBytes() : 0);
    this.#isMeasuring = false;
    if (!reserve.isFull) return this.#full.end("Log directory has free space again", { directory: path });
    this.#full.holds(() => ({
      message: "Log directory is full; refusing produce requests",
      reason: "The disk's free space is down to its reserve (odradek.disk.reserve.bytes)",
      action: "Delete topics, lower their retention, or free or add disk space. No restart is needed",
      fields: { directory: path, freeBytes: reserve.freeBytes, resumesAtBytes: reserve.resumeBytes },
    }));
    this.#store.removeDeleted(path);
  }

  #logBytes(): number {
    return this.#store.logsIn(this.#directory.path).reduce((sum, log) => sum + log.sizeBytes, 0);
  }

  close(): void {
    this.#full.close();
  }
}
