import { readFileEagerly, type Disk } from "../../../host/disk.ts";
import { writeFileSync } from "../../../host/durable-file.ts";
import { errorCode, isOperational } from "../../../lib/error.ts";
import { segmentFileName } from "../files/names.ts";
import type { StoredProducer } from "./producer-entry.ts";
import { decodeSnapshot, encodeSnapshot } from "./producer-snapshot.ts";
import type { ProducerState } from "./producer-state.ts";

/** A truncation replays the batches since the last snapshot, while writes with acks=all wait for it. */
export const SNAPSHOT_INTERVAL_BYTES = 8 * 1024 * 1024;
/** Many producers make the interval longer, so that snapshots stay below 3% of what is written. */
const INTERVAL_BYTES_PER_PRODUCER = 8 * 1024;

/** The `.snapshot` files of a log. Source: kafka.log.ProducerStateManager. */
export class SnapshotFiles {
  /** The lowest offset from which a replay has begun. */
  replayedFrom = Infinity;
  readonly #disk: Disk;
  readonly #directory: { readonly path: string };
  /** Ascending. */
  #offsets: number[];
  /** No snapshot is taken at or below this offset. */
  #lastSnapshotOffset = 0;
  #bytesSinceSnapshot = 0;

  constructor(disk: Disk, directory: { readonly path: string }, offsets: Iterable<number>) {
    this.#disk = disk;
    this.#directory = directory;
    this.#offsets = [...offsets].toSorted((a, b) => a - b);
  }

  get offsets(): readonly number[] {
    return this.#offsets;
  }

  /** Writes a snapshot at the state's end offset, unless one was already taken. Returns the path if it wrote a file. */
  take(state: ProducerState): string | undefined {
    const offset = state.endOffset;
    this.#bytesSinceSnapshot = 0;
    if (offset <= this.#lastSnapshotOffset) return undefined;
    const path = this.#path(offset);
    writeFileSync(this.#disk, path, encodeSnapshot(state.producers));
    this.#lastSnapshotOffset = offset;
    this.#add(offset);
    return path;
  }

  #add(offset: number): void {
    this.#offsets = [...this.#offsets.filter((one) => one !== offset), offset].toSorted((a, b) => a - b);
  }

  /** Call after `state` has learned from batches. Such a snapshot only saves time, so its failure fails nothing else. */
  takeIfDue(state: ProducerState, batchBytes: number): void {
    this.#bytesSinceSnapshot += batchBytes;
    const intervalBytes = Math.max(SNAPSHOT_INTERVAL_BYTES, state.producers.size * INTERVAL_BYTES_PER_PRODUCER);
    if (this.#bytesSinceSnapshot < intervalBytes) return;
    try {
      this.take(state);
    } catch (error) {
      if (!isOperational(error)) throw error;
      // Whatever was written must be pruned like any snapshot.
      this.#add(state.endOffset);
    }
  }

  /**
   * Resets `state` to the newest valid snapshot in (logStart, upTo], or to an empty state at `logStart`. Removes the
   * corrupt snapshots that it encounters. Expired producers are loaded too: one with old timestamps may be retrying.
   */
  async load(state: ProducerState, logStart: number, upTo: number): Promise<void> {
    for (const offset of this.#offsets.toReversed()) {
      if (offset > upTo || offset <= logStart) continue;
      const entries = await this.#read(offset);
      if (entries !== undefined) {
        state.reset(offset, entries);
        this.#lastSnapshotOffset = offset;
        return;
      }
      await this.#remove(offset);
    }
    state.reset(logStart);
    this.#lastSnapshotOffset = logStart;
  }

  /** Undefined if it is corrupt, or has just been pruned. */
  async #read(offset: number): Promise<Iterable<StoredProducer> | undefined> {
    try {
      return decodeSnapshot(await readFileEagerly(this.#disk, this.#path(offset)));
    } catch (error) {
      if (errorCode(error) === "ENOENT") return undefined;
      throw error;
    }
  }

  /** Removes the snapshots whose offset satisfies `unwanted`. */
  async prune(unwanted: (offset: number) => boolean): Promise<void> {
    for (const offset of this.#offsets.filter(unwanted)) await this.#remove(offset);
  }

  /** Like `prune`, but removes the files in the background. The in-memory list is updated immediately. */
  pruneLater(background: (task: () => Promise<void>) => void, unwanted: (offset: number) => boolean): void {
    const gone = this.#offsets.filter(unwanted);
    if (gone.length === 0) return;
    this.#offsets = this.#offsets.filter((offset) => !unwanted(offset));
    background(async () => {
      for (const offset of gone) {
        if (!this.#offsets.includes(offset)) await this.#disk.remove(this.#path(offset));
      }
    });
  }

  /** Called when the producer state is reset to `offset`, so that snapshots above it can be taken again. */
  resetLastSnapshotOffset(offset: number): void {
    this.#lastSnapshotOffset = offset;
  }

  async #remove(offset: number): Promise<void> {
    this.#offsets = this.#offsets.filter((one) => one !== offset);
    await this.#disk.remove(this.#path(offset));
  }

  #path(offset: number): string {
    return `${this.#directory.path}/${segmentFileName(offset, "snapshot")}`;
  }
}
