import { readFileEagerly, type Disk } from "../../../host/disk.ts";
import { writeFileSync } from "../../../host/durable-file.ts";
import { segmentFileName } from "../files/names.ts";
import { decodeSnapshot, encodeSnapshot } from "./producer-snapshot.ts";
import type { ProducerState } from "./producer-state.ts";

/** The `.snapshot` files of a log. Source: kafka.log.ProducerStateManager. */
export class SnapshotFiles {
  readonly #disk: Disk;
  readonly #directory: { readonly path: string };
  /** Ascending. */
  #offsets: number[];
  /** No snapshot is taken at or below this offset. */
  #lastSnapshotOffset = 0;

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
    if (offset <= this.#lastSnapshotOffset) return undefined;
    const path = this.#path(offset);
    writeFileSync(this.#disk, path, encodeSnapshot(state.producers));
    this.#lastSnapshotOffset = offset;
    this.#offsets = [...this.#offsets.filter((one) => one !== offset), offset].toSorted((a, b) => a - b);
    return path;
  }

  /**
   * Resets `state` to the newest valid snapshot in (logStart, upTo], or to an empty state at `logStart`. Removes the
   * corrupt snapshots that it encounters. Expired producers are loaded too: one with old timestamps may be retrying.
   */
  async load(state: ProducerState, logStart: number, upTo: number): Promise<void> {
    for (const offset of this.#offsets.toReversed()) {
      if (offset > upTo || offset <= logStart) continue;
      const entries = decodeSnapshot(await readFileEagerly(this.#disk, this.#path(offset)));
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
