import { MAP_ENTRY_BYTES, SET_ENTRY_BYTES, stringBytes } from "../../lib/bytes/heap-bytes.ts";

/** Opaque: the server gives each connection a number. */
export type WatcherId = number;

const PATH_BYTES = 56 + MAP_ENTRY_BYTES;
const MAP_BYTES = 100;

/** The watchers of one path in registration order, each with a bit mask of modes. A single one needs no Map. */
export class PathWatchers {
  /** The one copy that all its watchers share. */
  readonly path: string;
  #only: WatcherId | undefined;
  #onlyModes = 0;
  #several: Map<WatcherId, number> | undefined;

  constructor(path: string) {
    this.path = path;
  }

  get size(): number {
    return this.#several?.size ?? (this.#only === undefined ? 0 : 1);
  }

  /** An estimate of their memory, with their places in the table. */
  get bytes(): number {
    const { size } = this;
    if (size === 0) return 0;
    const mapBytes = this.#several === undefined ? 0 : MAP_BYTES + size * MAP_ENTRY_BYTES;
    return PATH_BYTES + stringBytes(this.path) + mapBytes + size * SET_ENTRY_BYTES;
  }

  modesOf(watcher: WatcherId): number {
    return watcher === this.#only ? this.#onlyModes : (this.#several?.get(watcher) ?? 0);
  }

  set(watcher: WatcherId, modes: number): void {
    if (this.#several === undefined && (this.#only ??= watcher) === watcher) this.#onlyModes = modes;
    else {
      (this.#several ??= new Map(this.entries())).set(watcher, modes);
      this.#only = undefined;
    }
  }

  delete(watcher: WatcherId): void {
    if (watcher === this.#only) this.#only = undefined;
    else this.#several?.delete(watcher);
  }

  keys(): Iterable<WatcherId> {
    return this.#several?.keys() ?? (this.#only === undefined ? [] : [this.#only]);
  }

  entries(): Iterable<readonly [watcher: WatcherId, modes: number]> {
    return this.#several ?? (this.#only === undefined ? [] : [[this.#only, this.#onlyModes]]);
  }
}
