import { assert, must } from "../../lib/assert.ts";
import { NO_ZXID, type SessionId, type Zxid } from "../protocol/ids.ts";
import type { AclEntry } from "../protocol/records.ts";
import { ROOT_PATH } from "./paths.ts";
import { NO_OWNER } from "./owner.ts";
import type { DataTree } from "./tree.ts";

/** A znode as it will be once all prepared transactions are applied. Source: ZooKeeperServer.ChangeRecord. */
export interface PreparedNode {
  readonly path: string;
  /** The transaction that produces this state; -1 if it is already in the tree. */
  readonly zxid: Zxid;
  readonly deleted: boolean;
  readonly version: number;
  readonly cversion: number;
  readonly aversion: number;
  readonly owner: bigint;
  readonly childCount: number;
  readonly acl: readonly AclEntry[];
}

/**
 * An overlay on the tree with the transactions that are prepared but not yet applied. Requests are validated against it
 * in zxid order, and entries are dropped once they are applied.
 */
export class PreparedState {
  readonly #tree: DataTree;
  /** The last change of each path. */
  readonly #byPath = new Map<string, PreparedNode>();
  /** The owned entries of `#byPath`, indexed by owner: thousands of sessions may close in one turn. */
  readonly #owned = new Map<bigint, Set<PreparedNode>>();
  /** In zxid order. Entries before #head have been applied. */
  #queue: PreparedNode[] = [];
  #head = 0;
  /** While a multi is being prepared: the previous state of each path that it touched. */
  #undo: { readonly path: string; readonly before: PreparedNode | undefined }[] | undefined;

  constructor(tree: DataTree) {
    this.#tree = tree;
  }

  /** Number of changes waiting to be applied. */
  get size(): number {
    return this.#queue.length - this.#head;
  }

  /** Returns undefined if the node will not exist. */
  find(path: string): PreparedNode | undefined {
    const key = path === "" ? ROOT_PATH : path;
    const change = this.#byPath.get(key);
    if (change !== undefined) return change.deleted ? undefined : change;
    const node = this.#tree.find(key);
    if (node === undefined) return undefined;
    const { stats } = this.#tree;
    return {
      path: key,
      zxid: NO_ZXID,
      deleted: false,
      version: stats.version(node.row),
      cversion: stats.cversion(node.row),
      aversion: stats.aversion(node.row),
      owner: node.owner,
      childCount: node.childCount,
      acl: node.acl.entries,
    };
  }

  put(change: PreparedNode): void {
    const last = this.#queue.at(-1);
    assert(last === undefined || last.zxid <= change.zxid, "changes must be prepared in zxid order");
    this.#undo?.push({ path: change.path, before: this.#byPath.get(change.path) });
    this.#queue.push(change);
    this.#setOverlay(change.path, change);
  }

  /** Fields not in `changes` keep their values. */
  change(
    node: PreparedNode,
    zxid: Zxid,
    changes: Partial<Pick<PreparedNode, "version" | "cversion" | "aversion" | "childCount" | "acl">>,
  ): void {
    const { path, owner } = node;
    const {
      version = node.version,
      cversion = node.cversion,
      aversion = node.aversion,
      childCount = node.childCount,
      acl = node.acl,
    } = changes;
    this.put({ path, zxid, deleted: false, version, cversion, aversion, owner, childCount, acl });
  }

  delete(path: string, zxid: Zxid): void {
    this.put({ path, zxid, deleted: true, version: 0, cversion: 0, aversion: 0, owner: 0n, childCount: 0, acl: [] });
  }

  /** Starts a group of changes that can be rolled back together. */
  begin(): void {
    assert(this.#undo === undefined, "another multi is already being prepared");
    this.#undo = [];
  }

  commit(): void {
    this.#undo = undefined;
  }

  rollback(): void {
    const undo = this.#undo ?? [];
    this.#undo = undefined;
    for (const { path, before } of undo.toReversed()) {
      this.#queue.pop();
      this.#setOverlay(path, before);
    }
  }

  /** Drops the changes up to `zxid`, which are now in the tree. */
  applied(zxid: Zxid): void {
    const queue = this.#queue;
    for (let change = queue[this.#head]; change !== undefined && change.zxid <= zxid; change = queue[this.#head]) {
      this.#head += 1;
      if (this.#byPath.get(change.path) === change) this.#setOverlay(change.path, undefined);
    }
    if (this.#head === queue.length) {
      this.#queue = [];
      this.#head = 0;
    } else if (this.#head > COMPACT_AT && this.#head * 2 > queue.length) {
      this.#queue = queue.slice(this.#head);
      this.#head = 0;
    }
  }

  /** The ephemerals that a session will have. */
  ephemeralsOf(session: SessionId): string[] {
    const paths = this.#tree.ephemeralsOf(session).filter((path) => !this.#byPath.has(path));
    for (const { path } of this.#owned.get(session) ?? []) paths.push(path);
    return paths;
  }

  /** Sets the overlay entry for `path`. Undefined removes it, exposing the tree's own node. */
  #setOverlay(path: string, change: PreparedNode | undefined): void {
    const before = this.#byPath.get(path);
    if (before !== undefined && before.owner !== NO_OWNER) {
      const owned = must(this.#owned.get(before.owner), "changes of the owner");
      owned.delete(before);
      if (owned.size === 0) this.#owned.delete(before.owner);
    }
    if (change === undefined) {
      this.#byPath.delete(path);
      return;
    }
    this.#byPath.set(path, change);
    if (change.owner === NO_OWNER) return;
    const owned = this.#owned.get(change.owner);
    if (owned === undefined) this.#owned.set(change.owner, new Set([change]));
    else owned.add(change);
  }
}

const COMPACT_AT = 1024;
