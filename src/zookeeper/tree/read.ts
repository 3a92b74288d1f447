import type { Input } from "../../codec/schema.ts";
import { ErrorCode } from "../protocol/errors.ts";
import type { SessionId } from "../protocol/ids.ts";
import { SUBTREE_DEPTH_MAX } from "../protocol/limits.ts";
import { AddWatchMode, EventType, Perms, WatcherType } from "../protocol/op-codes.ts";
import type {
  getACLResponse,
  getAllChildrenNumberResponse,
  getDataResponse,
  getEphemeralsResponse,
  Id,
  ReadRequest,
  setWatches,
  setWatches2,
  statResponse,
  whoAmIResponse,
} from "../protocol/records.ts";
import { hideDigests, permits, type AclPolicy } from "./acl.ts";
import type { Znode } from "./nodes.ts";
import { depthOf } from "./paths.ts";
import type { DataTree } from "./tree.ts";
import { WatchMode, type WatcherId, type WatchTable } from "./watches.ts";

/** Reads, served from the member's local tree. Source: FinalRequestProcessor. */

export interface ReadContext {
  readonly tree: DataTree;
  readonly policy: AclPolicy;
  readonly session: SessionId;
  /** The ids that the connection holds. */
  readonly ids: readonly Id[];
  /** The connection, for watches. */
  readonly watcher: WatcherId;
  /** Not asked for the watches that a client restores, which another member has admitted. */
  readonly watchLimit?: { admits(path: string, context: ReadContext): boolean };
}

/** A reply body or an error code. */
export type ReadResult<Body> = Body | ErrorCode;

/** Sets the watch even if the node does not exist. As in 3.5.9, no permission is required. */
export function exists(context: ReadContext, { path, watch }: ReadRequest): ReadResult<Input<typeof statResponse>> {
  const { tree, watcher } = context;
  if (path.includes("\0")) return ErrorCode.badArguments;
  const node = tree.find(path);
  if (node === undefined)
    return !watch || tree.watches.data.addLoose(path, watcher, WatchMode.once)
      ? ErrorCode.noNode
      : ErrorCode.badArguments;
  if (watch && !watchOnce(context, tree.watches.data, path)) return ErrorCode.badArguments;
  return { stat: tree.statOf(node) };
}

export function getData(context: ReadContext, { path, watch }: ReadRequest): ReadResult<Input<typeof getDataResponse>> {
  const { tree } = context;
  const node = readable(context, path, Perms.read);
  if (typeof node === "number") return node;
  if (watch && !watchOnce(context, tree.watches.data, path)) return ErrorCode.badArguments;
  return { data: tree.dataOf(node), stat: tree.statOf(node) };
}

/** Returns the znode to list, for both getChildren and getChildren2. */
export function getChildren(context: ReadContext, { path, watch }: ReadRequest): ReadResult<Znode> {
  const node = readable(context, path, Perms.read);
  if (typeof node === "number") return node;
  return !watch || watchOnce(context, context.tree.watches.child, path) ? node : ErrorCode.badArguments;
}

function watchOnce(context: ReadContext, table: WatchTable, path: string): boolean {
  const { watcher, watchLimit } = context;
  if (table.has(path, watcher, WatchMode.once)) return true;
  if (watchLimit?.admits(path, context) === false) return false;
  table.add(path, watcher, WatchMode.once);
  return true;
}

/** Digests are masked for clients that have read but not admin permission. */
export function getAcl(context: ReadContext, path: string): ReadResult<Input<typeof getACLResponse>> {
  const { tree, policy, ids } = context;
  const node = readable(context, path, Perms.read | Perms.admin);
  if (typeof node === "number") return node;
  const { entries } = node.acl;
  return { acl: permits(policy, entries, Perms.admin, ids) ? entries : hideDigests(entries), stat: tree.statOf(node) };
}

export function getAllChildrenNumber(
  context: ReadContext,
  path: string,
): ReadResult<Input<typeof getAllChildrenNumberResponse>> {
  const node = readable(context, path, Perms.read);
  return typeof node === "number" ? node : { totalNumber: context.tree.countDescendants(node) };
}

export function getEphemerals(
  { tree, session }: ReadContext,
  prefix: string | null,
): Input<typeof getEphemeralsResponse> {
  const all = tree.ephemeralsOf(session);
  const trimmed = prefix === null ? "" : prefix.trim();
  return {
    ephemerals:
      prefix === null || trimmed === "" || trimmed === "/" ? all : all.filter((path) => path.startsWith(prefix)),
  };
}

export function whoAmI({ policy, ids }: ReadContext): Input<typeof whoAmIResponse> {
  return {
    clientInfo: ids.map(({ scheme, id }) => ({
      authScheme: scheme ?? "",
      user: scheme === null || id === null ? "" : (policy.providers.get(scheme)?.userName(id) ?? ""),
    })),
  };
}

function readable({ tree, policy, ids }: ReadContext, path: string, perm: number): Znode | ErrorCode {
  const node = tree.find(path);
  if (node === undefined) return ErrorCode.noNode;
  return permits(policy, node.acl.entries, perm, ids) ? node : ErrorCode.noAuth;
}

/**
 * Restores a reconnecting client's watches. Missed events fire immediately, in list order and once for a path that is
 * repeated; the rest are set again. Returns badArguments if a watch exceeds a limit.
 */
export function restoreWatches(context: ReadContext, lists: Input<typeof setWatches>): ErrorCode {
  const { tree, watcher } = context;
  const { data, child } = tree.watches;
  const { relativeZxid } = lists;
  for (const path of new Set(lists.dataWatches)) {
    const node = tree.find(path);
    if (node === undefined) notify(context, EventType.nodeDeleted, path);
    else if (tree.stats.mzxid(node.row) > relativeZxid) notify(context, EventType.nodeDataChanged, path, node);
    else data.add(path, watcher, WatchMode.once);
  }
  for (const path of new Set(lists.existWatches)) {
    const node = tree.find(path);
    if (node !== undefined) notify(context, EventType.nodeCreated, path, node);
    else if (!data.addLoose(path, watcher, WatchMode.once)) return ErrorCode.badArguments;
  }
  for (const path of new Set(lists.childWatches)) {
    const node = tree.find(path);
    if (node === undefined) notify(context, EventType.nodeDeleted, path);
    else if (tree.stats.pzxid(node.row) > relativeZxid) notify(context, EventType.nodeChildrenChanged, path, node);
    else child.add(path, watcher, WatchMode.once);
  }
  return ErrorCode.ok;
}

/** Persistent watches are set without checking for missed events. */
export function restoreAllWatches(context: ReadContext, lists: Input<typeof setWatches2>): ErrorCode {
  const restore = (paths: readonly string[], mode: WatchMode): boolean =>
    [...new Set(paths)].every((path) => watchPersistently(context, path, mode));
  const isRestored =
    restoreWatches(context, lists) === ErrorCode.ok &&
    restore(lists.persistentWatches, WatchMode.persistent) &&
    restore(lists.persistentRecursiveWatches, WatchMode.recursive);
  return isRestored ? ErrorCode.ok : ErrorCode.badArguments;
}

function notify({ tree, watcher }: ReadContext, type: EventType, path: string, node?: Znode): void {
  tree.watches.notify(watcher, { type, path, zxid: tree.lastZxid, acl: node?.acl.entries ?? [] });
}

export function addWatch(context: ReadContext, path: string, mode: number): ErrorCode {
  if (mode !== AddWatchMode.persistent && mode !== AddWatchMode.persistentRecursive) return ErrorCode.marshallingError;
  const watchMode = mode === AddWatchMode.persistent ? WatchMode.persistent : WatchMode.recursive;
  return watchPersistently(context, path, watchMode) ? ErrorCode.ok : ErrorCode.badArguments;
}

/** A recursive watch never receives NodeChildrenChanged, so it goes in the data table only. */
function watchPersistently({ tree, watcher }: ReadContext, path: string, mode: WatchMode): boolean {
  if (mode === WatchMode.recursive && depthOf(path) > SUBTREE_DEPTH_MAX) return false;
  if (!tree.watches.data.addLoose(path, watcher, mode)) return false;
  if (mode === WatchMode.persistent) tree.watches.child.add(path, watcher, mode);
  return true;
}

/** The watch modes that each watcher type selects in each table. */
const WATCHER_MODES: Readonly<Record<WatcherType, { readonly data: number; readonly child: number }>> = {
  [WatcherType.children]: { data: 0, child: WatchMode.once },
  [WatcherType.data]: { data: WatchMode.once, child: 0 },
  [WatcherType.any]: { data: -1, child: -1 },
  [WatcherType.persistent]: { data: WatchMode.persistent, child: WatchMode.persistent },
  [WatcherType.persistentRecursive]: { data: WatchMode.recursive, child: 0 },
};

function isWatcherType(type: number): type is WatcherType {
  return Object.hasOwn(WATCHER_MODES, type);
}

export function checkWatches({ tree, watcher }: ReadContext, path: string, type: number): ErrorCode {
  if (!isWatcherType(type)) return ErrorCode.marshallingError;
  const { data, child } = tree.watches;
  const modes = WATCHER_MODES[type];
  return data.has(path, watcher, modes.data) || child.has(path, watcher, modes.child)
    ? ErrorCode.ok
    : ErrorCode.noWatcher;
}

export function removeWatches({ tree, watcher }: ReadContext, path: string, type: number): ErrorCode {
  if (!isWatcherType(type)) return ErrorCode.marshallingError;
  const { data, child } = tree.watches;
  const modes = WATCHER_MODES[type];
  const inData = data.remove(path, watcher, modes.data);
  const inChild = child.remove(path, watcher, modes.child);
  return inData || inChild ? ErrorCode.ok : ErrorCode.noWatcher;
}
