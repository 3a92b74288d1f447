import { ErrorCode } from "../protocol/errors.ts";
import { EventType } from "../protocol/op-codes.ts";

export interface WatchEvent {
  readonly type: EventType;
  readonly path: string;
}

/** Called at most once: a watch is removed when it fires. Watches do not carry over to a new session. */
export type Watcher = (event: WatchEvent) => void;

export type WatchKind = "data" | "exist" | "child";

/** A watch that a read asks for, with its server-side path. */
export interface Watch {
  readonly kind: WatchKind;
  readonly path: string;
  readonly watcher: Watcher;
}

/**
 * A session's one-shot watches, keyed by server-side path so that they can be set again after reconnecting.
 * Source: ZooKeeper.ZKWatchManager.
 */
export class ClientWatchTable {
  readonly #watchers: Readonly<Record<WatchKind, Map<string, Set<Watcher>>>> = {
    data: new Map(),
    exist: new Map(),
    child: new Map(),
  };

  /** Adds the watch if the server has set it, given the result of its read. */
  register({ kind, path, watcher }: Watch, code: ErrorCode): void {
    if (code === ErrorCode.ok) this.#add(kind === "exist" ? "data" : kind, path, watcher);
    else if (code === ErrorCode.noNode && kind === "exist") this.#add("exist", path, watcher);
  }

  #add(kind: WatchKind, path: string, watcher: Watcher): void {
    const watchers = this.#watchers[kind].get(path) ?? new Set();
    this.#watchers[kind].set(path, watchers);
    watchers.add(watcher);
  }

  /** Removes and returns the watchers that the event triggers. */
  take(type: EventType, path: string): Watcher[] {
    const fired = new Set<Watcher>();
    for (const kind of FIRED_BY[type] ?? []) {
      for (const watcher of this.#watchers[kind].get(path) ?? []) fired.add(watcher);
      this.#watchers[kind].delete(path);
    }
    return [...fired];
  }

  paths(kind: WatchKind): string[] {
    return [...this.#watchers[kind].keys()];
  }

  clear(): void {
    for (const watchers of Object.values(this.#watchers)) watchers.clear();
  }
}

const FIRED_BY: Readonly<Partial<Record<EventType, readonly WatchKind[]>>> = {
  [EventType.nodeCreated]: ["data", "exist"],
  [EventType.nodeDataChanged]: ["data", "exist"],
  [EventType.nodeChildrenChanged]: ["child"],
  [EventType.nodeDeleted]: ["data", "exist", "child"],
};
