import { assert, must } from "../../lib/assert.ts";
import { NO_ZXID, type SessionId, type Zxid } from "../protocol/ids.ts";
import type { AclEntry } from "../protocol/records.ts";
import { ROOT_PATH } from "./paths.ts";
import { NO_OWNER } from "./owner.ts";
import type { DataTree } from "./tree.ts";

/** A znode as it will be once everything prepared is applied; what checks look at. Source: ZooKeeperServer.ChangeRecord. */
export interface PreparedNode {
  readonly path: string;
  /** Of the transaction that makes it so; -1 for what the tree holds already. */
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
 * The tree with the transactions that are prepared but not applied laid over it. Requests are prepared against
 * this, in zxid order, and it forgets what has been applied.
 */
export class PreparedState {
  readonly #tree: DataTree;
  /** The last change of each path. */
  readonly #byPath = new Map<string, PreparedNode>();
  /** Those of `#byPath` that have an owner, by it: thousands of sessions may end in one turn. */
  readonly #owned = new Map<bigint, Set<PreparedNode>>();
  /** In zxid order; entries before #head are done with. */
  #queue: PreparedNode[] = [];
  #head = 0;
  /** While a multi is prepared: what stood at the paths that it touched. */
  #undo: { readonly path: string; readonly before: PreparedNode | undefined }[] | undefined;

  constructor(tree: DataTree) {
    this.#tree = tree;
  }

  /** Changes that wait to be applied. */
  get size(): number {
    return this.#queue.length - this.#head;
  }

  /** Undefined where there will be no such node. */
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
    assert(last === undefined || last.zxid <= change.zxid, "changes are prepared in zxid order");
    this.#undo?.push({ path: change.path, before: this.#byPath.get(change.path) });
    this.#queue.push(change);
    this.#lay(change.path, change);
  }

  /** What `changes` does not name stays as it is. */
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

  /** From here on changes can be taken back together. */
  begin(): void {
    assert(this.#undo === undefined, "one multi is prepared at a time");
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
      this.#lay(path, before);
    }
  }

  /** The transactions up to `zxid` are in the tree. */
  applied(zxid: Zxid): void {
    const queue = this.#queue;
    for (let change = queue[this.#head]; change !== undefined && change.zxid <= zxid; change = queue[this.#head]) {
      this.#head += 1;
      if (this.#byPath.get(change.path) === change) this.#lay(change.path, undefined);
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

  /** Undefined: what the tree holds at `path` shows again. */
  #lay(path: string, change: PreparedNode | undefined): void {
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
