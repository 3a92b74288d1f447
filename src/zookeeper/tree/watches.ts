import type { Zxid } from "../protocol/ids.ts";
import { LOOSE_WATCH_BYTES_MAX, LOOSE_WATCH_BYTES_OWN, PATH_CHARS_MAX, SUBTREE_DEPTH_MAX } from "../protocol/limits.ts";
import type { EventType } from "../protocol/op-codes.ts";
import { EventType as Event } from "../protocol/op-codes.ts";
import type { AclEntry } from "../protocol/records.ts";
import { PathWatchers, type WatcherId } from "./path-watchers.ts";
import { ancestorsOf, parentPath } from "./paths.ts";

/**
 * The registry of watches by path. Sources: WatchManager (3.5.9 for one-shot watches, 3.9.5 for persistent ones, where
 * a watcher can have several modes on one path).
 */

export type { WatcherId };

export const WatchMode = { once: 1, persistent: 2, recursive: 4 } as const;
export type WatchMode = (typeof WatchMode)[keyof typeof WatchMode];

/** One object for all watchers of one trigger, so that its encoding can be shared. */
export interface WatchEvent {
  readonly type: EventType;
  readonly path: string;
  readonly zxid: Zxid;
  /** The node's ACL, or its last one if deleted: 3.9.5 withholds events from clients that may not read the node. */
  readonly acl: readonly AclEntry[];
}

/** In a mask of modes: the watch counts towards LOOSE_WATCH_BYTES_MAX. */
const LOOSE = 8;
/** An estimate of the memory that a watch takes besides its path. */
const WATCH_BYTES = 256;

export class WatchTable {
  readonly #byPath = new Map<string, PathWatchers>();
  readonly #byWatcher = new Map<WatcherId, Set<string>>();
  readonly #looseBytesByWatcher = new Map<WatcherId, number>();
  looseBytesMax = LOOSE_WATCH_BYTES_MAX;
  #looseBytes = 0;
  #recursive = 0;
  #size = 0;
  #bytes = 0;

  /** An estimate of the table's memory. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Number of (path, watcher) pairs. */
  get size(): number {
    return this.#size;
  }

  get pathCount(): number {
    return this.#byPath.size;
  }

  get watcherCount(): number {
    return this.#byWatcher.size;
  }

  *paths(): Iterable<readonly [path: string, watchers: Iterable<WatcherId>]> {
    for (const [path, watchers] of this.#byPath) yield [path, watchers.keys()];
  }

  watchers(): Iterable<readonly [watcher: WatcherId, paths: ReadonlySet<string>]> {
    return this.#byWatcher;
  }

  add(path: string, watcher: WatcherId, mode: WatchMode): void {
    this.#add(path, watcher, mode);
  }

  #add(path: string, watcher: WatcherId, mode: number): void {
    let watchers = this.#byPath.get(path);
    if (watchers === undefined) this.#byPath.set(path, (watchers = new PathWatchers(path)));
    const modes = watchers.modesOf(watcher);
    this.#bytes -= watchers.bytes;
    watchers.set(watcher, modes | mode);
    this.#bytes += watchers.bytes;
    if ((mode & ~modes & WatchMode.recursive) !== 0) this.#recursive += 1;
    if (modes !== 0) return;
    this.#size += 1;
    const paths = this.#byWatcher.get(watcher);
    if (paths === undefined) this.#byWatcher.set(watcher, new Set([watchers.path]));
    else paths.add(watchers.path);
  }

  /** Adds a watch that needs no znode, so that nothing else bounds their number. Returns false beyond the limits. */
  addLoose(path: string, watcher: WatcherId, mode: WatchMode): boolean {
    if (path.length > PATH_CHARS_MAX) return false;
    if (!this.has(path, watcher, LOOSE)) {
      const bytes = path.length + WATCH_BYTES;
      const own = this.#looseBytesByWatcher.get(watcher) ?? 0;
      if (own + bytes > LOOSE_WATCH_BYTES_OWN && this.#looseBytes + bytes > this.looseBytesMax) return false;
      this.#countLoose(watcher, bytes);
    }
    this.#add(path, watcher, mode | LOOSE);
    return true;
  }

  has(path: string, watcher: WatcherId, modes: number): boolean {
    return ((this.#byPath.get(path)?.modesOf(watcher) ?? 0) & modes) !== 0;
  }

  /** Returns whether the watcher had any of these modes. */
  remove(path: string, watcher: WatcherId, modes: number): boolean {
    const watchers = this.#byPath.get(path);
    const before = watchers?.modesOf(watcher) ?? 0;
    if (watchers === undefined || (before & modes) === 0) return false;
    this.#setModes(path, watchers, watcher, before, before & ~modes);
    return true;
  }

  /** Called when the watcher's connection closes. */
  removeWatcher(watcher: WatcherId): void {
    for (const path of this.#byWatcher.get(watcher) ?? []) {
      const watchers = this.#byPath.get(path);
      if (watchers !== undefined) this.#setModes(path, watchers, watcher, watchers.modesOf(watcher), 0);
    }
  }

  /** Returns the watchers to notify of an event on `path`, in registration order, and removes its one-shot watches. */
  fire(path: string): Set<WatcherId> | undefined {
    let fired: Set<WatcherId> | undefined;
    const here = this.#byPath.get(path);
    if (here !== undefined) {
      fired = new Set(here.keys());
      for (const [watcher, modes] of here.entries())
        if ((modes & WatchMode.once) !== 0) this.#setModes(path, here, watcher, modes, modes & ~WatchMode.once);
    }
    if (this.#recursive === 0) return fired;
    for (const above of ancestorsOf(path, SUBTREE_DEPTH_MAX)) {
      for (const [watcher, modes] of this.#byPath.get(above)?.entries() ?? [])
        if ((modes & WatchMode.recursive) !== 0) (fired ??= new Set()).add(watcher);
    }
    return fired;
  }

  #countLoose(watcher: WatcherId, bytes: number): void {
    const own = (this.#looseBytesByWatcher.get(watcher) ?? 0) + bytes;
    if (own === 0) this.#looseBytesByWatcher.delete(watcher);
    else this.#looseBytesByWatcher.set(watcher, own);
    this.#looseBytes += bytes;
  }

  #setModes(path: string, watchers: PathWatchers, watcher: WatcherId, before: number, after: number): void {
    if ((before & ~after & WatchMode.recursive) !== 0) this.#recursive -= 1;
    if ((after & ~LOOSE) !== 0) {
      watchers.set(watcher, after);
      return;
    }
    if ((before & LOOSE) !== 0) this.#countLoose(watcher, -(path.length + WATCH_BYTES));
    this.#size -= 1;
    this.#bytes -= watchers.bytes;
    watchers.delete(watcher);
    this.#bytes += watchers.bytes;
    if (watchers.size === 0) this.#byPath.delete(path);
    const paths = this.#byWatcher.get(watcher);
    paths?.delete(path);
    if (paths?.size === 0) this.#byWatcher.delete(watcher);
  }
}

export class Watches {
  /** Set by exists and getData, and by persistent watches. */
  readonly data = new WatchTable();
  /** Set by getChildren and by persistent watches. */
  readonly child = new WatchTable();
  readonly #deliver: (watcher: WatcherId, event: WatchEvent) => void;

  constructor(deliver: (watcher: WatcherId, event: WatchEvent) => void) {
    this.#deliver = deliver;
  }

  get bytes(): number {
    return this.data.bytes + this.child.bytes;
  }

  created(path: string, zxid: Zxid, acl: readonly AclEntry[], parentAcl: readonly AclEntry[]): void {
    this.#send(this.data.fire(path), { type: Event.nodeCreated, path, zxid, acl });
    this.#childrenChanged(parentPath(path), zxid, parentAcl);
  }

  /** A watcher in both tables is notified once. */
  deleted(path: string, zxid: Zxid, acl: readonly AclEntry[], parentAcl: readonly AclEntry[]): void {
    const event: WatchEvent = { type: Event.nodeDeleted, path, zxid, acl };
    const notified = this.data.fire(path);
    this.#send(notified, event);
    const others = this.child.fire(path);
    if (others !== undefined && notified !== undefined) for (const watcher of notified) others.delete(watcher);
    this.#send(others, event);
    this.#childrenChanged(parentPath(path), zxid, parentAcl);
  }

  changed(path: string, zxid: Zxid, acl: readonly AclEntry[]): void {
    this.#send(this.data.fire(path), { type: Event.nodeDataChanged, path, zxid, acl });
  }

  /** Sends an event to one watcher, bypassing the tables. Used for events missed while disconnected. */
  notify(watcher: WatcherId, event: WatchEvent): void {
    this.#deliver(watcher, event);
  }

  removeWatcher(watcher: WatcherId): void {
    this.data.removeWatcher(watcher);
    this.child.removeWatcher(watcher);
  }

  #childrenChanged(path: string, zxid: Zxid, acl: readonly AclEntry[]): void {
    this.#send(this.child.fire(path), { type: Event.nodeChildrenChanged, path, zxid, acl });
  }

  #send(watchers: Set<WatcherId> | undefined, event: WatchEvent): void {
    if (watchers === undefined) return;
    for (const watcher of watchers) this.#deliver(watcher, event);
  }
}
