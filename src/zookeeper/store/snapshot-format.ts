import { buffer, int, juteRecord, long, longExact, time, vector } from "../../codec/jute.ts";
import type { Decoded } from "../../codec/schema.ts";
import { Writer } from "../../codec/writer.ts";
import { assert } from "../../lib/assert.ts";
import { RecordStream } from "../jute/stream.ts";
import type { SessionId, Zxid } from "../protocol/ids.ts";
import { acl, pathRecord, sessionIdField, zxidField } from "../protocol/records.ts";
import { OPEN, UNKNOWN_ACL, type Acl } from "../tree/acl-table.ts";
import type { Znode } from "../tree/nodes.ts";
import { ownershipOf } from "../tree/owner.ts";
import { childPath, nameOf, parentPath, ROOT_PATH } from "../tree/paths.ts";
import type { DataTree, SnapshotTracker } from "../tree/tree.ts";

/**
 * The serialized tree: sessions, ACLs, znodes (parents before children) and an end marker. Used in snapshot files and
 * in the snapshot that a leader sends to a learner. Sources: SerializeUtils, DataTree.serialize,
 * ReferenceCountedACLCache.
 */

const count = juteRecord("Count", { count: int() });
const sessionEntry = juteRecord("SessionEntry", { id: sessionIdField(), timeOut: int() });
const aclEntry = juteRecord("AclEntry", { id: long(), entries: vector(acl) });
/** Follows the znode's path. */
const nodeEntry = juteRecord("NodeEntry", {
  data: buffer({ nullable: true }),
  acl: long(),
  czxid: zxidField(),
  mzxid: zxidField(),
  ctime: time(),
  mtime: time(),
  version: int(),
  cversion: int(),
  aversion: int(),
  ephemeralOwner: longExact(),
  pzxid: zxidField(),
});

/** Written in place of a path after the last znode. */
const END_MARK = "/";

interface OpenDirectory {
  readonly node: Znode;
  readonly path: string;
  readonly children: Iterator<Znode>;
  /** The ephemeral children already written. */
  readonly written: Set<Znode>;
}

/**
 * Serializes a tree in chunks while it keeps changing. As in Apache ZooKeeper, the snapshot is fuzzy: it is consistent
 * only after the transactions that follow `zxid` are replayed over it, which `applyTransaction` supports.
 *
 * It contains no znode created after `zxid`, and has sessions and ACLs as of `zxid`. It may contain later data and
 * versions, and may lack znodes deleted since. It never lacks an ephemeral: a closeSession does not list the znodes it
 * deletes, so replay could not update the parent's pzxid.
 */
export class TreeWriter implements SnapshotTracker {
  readonly zxid: Zxid;
  readonly #tree: DataTree;
  readonly #sessions: readonly (readonly [SessionId, number])[];
  readonly #acls: readonly Acl[];
  /** The original ACLs of znodes whose ACL has changed since the start. */
  readonly #replaced = new Map<Znode, Acl>();
  /** The stack of directories being written, innermost last. */
  readonly #open: OpenDirectory[] = [];
  /** Ephemerals that were deleted before the traversal reached them. */
  #late: Writer | undefined;
  #step: "sessions" | "acls" | "root" | "nodes" | "done" = "sessions";
  #at = 0;

  /** The caller must call `close`. */
  constructor(tree: DataTree) {
    this.#tree = tree;
    this.zxid = tree.lastZxid;
    this.#sessions = [...tree.sessions];
    this.#acls = tree.acls.list();
    tree.snapshotTrackers.add(this);
  }

  close(): void {
    this.#tree.snapshotTrackers.delete(this);
  }

  replacingAcl(node: Znode): void {
    if (!this.#replaced.has(node)) this.#replaced.set(node, node.acl);
  }

  /** Matters only while the parent's directory is open, when the parent is written but the node may not be. */
  removing(node: Znode): void {
    const directory = this.#open.find((open) => open.node === node.parent);
    if (directory === undefined || directory.written.has(node) || !this.#isEphemeral(node) || !this.#isOld(node))
      return;
    this.#writeNode((this.#late ??= new Writer()), node, childPath(directory.path, node.name));
  }

  /** Returns the next chunks, slightly more than `bytesMin` in total, or undefined at the end. */
  next(bytesMin: number): readonly Buffer[] | undefined {
    if (this.#step === "done") return undefined;
    const writer = new Writer(bytesMin + 1024);
    for (const chunk of this.#late?.finish() ?? []) writer.bytes(chunk);
    this.#late = undefined;
    while (writer.length < bytesMin && this.#write(writer));
    return writer.finish();
  }

  /** Writes one item. Returns false after the last. */
  #write(writer: Writer): boolean {
    switch (this.#step) {
      case "sessions": {
        if (this.#at === 0) count.write(writer, { count: this.#sessions.length });
        const session = this.#sessions[this.#at++];
        if (session === undefined) this.#begin("acls");
        else sessionEntry.write(writer, { id: session[0], timeOut: session[1] });
        return true;
      }
      case "acls": {
        if (this.#at === 0) count.write(writer, { count: this.#acls.length });
        const listed = this.#acls[this.#at++];
        if (listed === undefined) this.#begin("root");
        else aclEntry.write(writer, listed);
        return true;
      }
      case "root":
        this.#writeNode(writer, this.#tree.root, "");
        this.#step = "nodes";
        return true;
      case "nodes":
        if (this.#writeNext(writer)) return true;
        pathRecord.write(writer, { path: END_MARK });
        this.#step = "done";
        return false;
      case "done":
        return false;
    }
  }

  #begin(step: "acls" | "root"): void {
    this.#step = step;
    this.#at = 0;
  }

  #writeNext(writer: Writer): boolean {
    const directory = this.#open.at(-1);
    if (directory === undefined) return false;
    const { value: node, done } = directory.children.next();
    if (done === true) this.#open.pop();
    // If the directory was sharded since the last turn, its iterator may still yield deleted nodes.
    else if (node.row >= 0 && this.#isOld(node)) {
      this.#writeNode(writer, node, childPath(directory.path, node.name));
      if (this.#isEphemeral(node)) directory.written.add(node);
    }
    return true;
  }

  #isOld(node: Znode): boolean {
    return this.#tree.stats.czxid(node.row) <= this.zxid;
  }

  #isEphemeral(node: Znode): boolean {
    return ownershipOf(node.owner, this.#tree.options) === "session";
  }

  #writeNode(writer: Writer, node: Znode, path: string): void {
    const { stats } = this.#tree;
    const { row } = node;
    const listed = this.#replaced.get(node) ?? node.acl;
    pathRecord.write(writer, { path });
    nodeEntry.write(writer, {
      data: this.#tree.dataOf(node),
      acl: listed.id,
      czxid: stats.czxid(row),
      mzxid: stats.mzxid(row),
      ctime: stats.ctime(row),
      mtime: stats.mtime(row),
      version: stats.version(row),
      cversion: stats.cversion(row),
      aversion: stats.aversion(row),
      ephemeralOwner: node.owner,
      pzxid: stats.pzxid(row),
    });
    if (node.children !== undefined)
      this.#open.push({
        node,
        path: path === "" ? ROOT_PATH : path,
        children: node.children.values(),
        written: new Set(),
      });
  }
}

/** Builds a tree incrementally from its serialized form. */
export class TreeReader {
  readonly #tree: DataTree;
  readonly #stream: RecordStream;
  readonly #acls = new Map<number, Acl>([[OPEN.id, OPEN]]);
  #step: "sessionCount" | "sessions" | "aclCount" | "acls" | "nodes" | "done" = "sessionCount";
  #left = 0;
  /** A path that has been read while its znode record has not arrived yet. */
  #path: string | undefined;
  #lastParent: { path: string; node: Znode } | undefined;
  #unknownAcls = 0;
  #problem: string | undefined;

  constructor(tree: DataTree, fieldBytesMax: number) {
    this.#tree = tree;
    // The longest record is a znode with its data, or an ACL list, which Apache ZooKeeper does not limit.
    this.#stream = new RecordStream(4 * fieldBytesMax);
  }

  /** Whether the whole tree has been read. `rest` returns the bytes after it. */
  get done(): boolean {
    return this.#step === "done";
  }

  /** Why the input is invalid, if it is. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** Number of znodes whose ACL is not listed. Apache's fuzzy snapshots can have these; replay repairs them. */
  get unknownAcls(): number {
    return this.#unknownAcls;
  }

  /** Takes ownership of the chunk and returns the bytes consumed by this call. */
  push(chunk: Buffer): Buffer {
    this.#stream.push(chunk);
    while (this.#problem === undefined && this.#read());
    if (this.#stream.malformed) this.#problem ??= "a record exceeds the size limit";
    return this.#stream.takeRead();
  }

  /** The bytes after the tree. */
  rest(): Buffer {
    return this.#stream.rest();
  }

  /** Call after the last byte, with the snapshot's zxid. */
  finish(lastZxid: Zxid): void {
    assert(this.done, "the snapshot must be fully read");
    this.#tree.finishLoading(lastZxid);
  }

  /** Reads one item. Returns false if more bytes are needed or the tree is complete. */
  #read(): boolean {
    switch (this.#step) {
      case "sessionCount":
        return this.#readCount("sessions");
      case "sessions": {
        if (this.#left === 0) return this.#begin("aclCount");
        const entry = this.#stream.read(sessionEntry);
        if (entry === undefined) return false;
        this.#tree.sessions.set(entry.id, entry.timeOut);
        this.#left -= 1;
        return true;
      }
      case "aclCount":
        return this.#readCount("acls");
      case "acls": {
        if (this.#left === 0) return this.#begin("nodes");
        const entry = this.#stream.read(aclEntry);
        if (entry === undefined) return false;
        this.#acls.set(entry.id, { id: entry.id, entries: entry.entries });
        this.#left -= 1;
        return true;
      }
      case "nodes":
        return this.#readNode();
      case "done":
        return false;
    }
  }

  #begin(step: "aclCount" | "nodes"): boolean {
    this.#step = step;
    return true;
  }

  #readCount(then: "sessions" | "acls"): boolean {
    const entry = this.#stream.read(count);
    if (entry === undefined) return false;
    this.#left = Math.max(entry.count, 0);
    this.#step = then;
    return true;
  }

  #readNode(): boolean {
    this.#path ??= this.#stream.read(pathRecord)?.path;
    const path = this.#path;
    if (path === undefined) return false;
    if (path === END_MARK) {
      this.#step = "done";
      return false;
    }
    const entry = this.#stream.read(nodeEntry);
    if (entry === undefined) return false;
    this.#path = undefined;
    this.#place(path, entry);
    return true;
  }

  #place(path: string, entry: Decoded<typeof nodeEntry>): void {
    const tree = this.#tree;
    const listed = this.#acls.get(entry.acl);
    if (listed === undefined) this.#unknownAcls += 1;
    const shared = tree.acls.intern(listed === undefined ? UNKNOWN_ACL : listed.entries);
    if (path === "") {
      tree.loadRoot(entry.data, shared, entry);
      return;
    }
    const parent = this.#parentOf(path);
    const name = nameOf(path);
    if (parent === undefined || name === "" || !path.startsWith("/"))
      this.#problem = `znode ${JSON.stringify(path)} has no parent`;
    else if (parent.children?.get(name) !== undefined) this.#problem = `duplicate znode ${JSON.stringify(path)}`;
    else tree.attach(parent, path, entry.data, shared, entry.ephemeralOwner, entry);
  }

  /** Caches the last parent, because siblings are usually adjacent. */
  #parentOf(path: string): Znode | undefined {
    const parent = parentPath(path);
    if (this.#lastParent?.path === parent) return this.#lastParent.node;
    const node = this.#tree.find(parent);
    if (node !== undefined) this.#lastParent = { path: parent, node };
    return node;
  }
}
