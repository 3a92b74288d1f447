import { assertNever, must } from "../../../lib/assert.ts";
import { ZkCode, type ZkCheck, type ZkReply, type ZkRequest, type ZkWrite } from "../../znodes/requests.ts";
import type { WatchEvent } from "../ports.ts";

interface Znode {
  data: Buffer | null;
  czxid: number;
  mzxid: number;
  ctime: number;
  version: number;
  owner: bigint;
  /** The number of children created so far, which is the next sequence number. */
  made: number;
  readonly children: Set<string>;
}

const nothing: ZkReply = { code: ZkCode.OK, data: null, stat: undefined, children: [], path: "", results: [] };

/** An in-memory ZooKeeper that supports the broker's requests, enough to run the controller's steps in tests. */
export class ZooKeeperModel {
  readonly #znodes = new Map<string, Znode>([
    ["", { data: null, czxid: 0, mzxid: 0, ctime: 0, version: 0, owner: 0n, made: 0, children: new Set() }],
  ]);
  /** The stale snapshot that reads see while lagging. */
  #earlier: ReadonlyMap<string, Znode> | undefined;
  readonly #sessions = new Map<bigint, ModelSession>();
  #zxid = 0;
  #lastSession = 100n;
  nowMs = 1_000_000;
  /** Called with the data of every write. */
  onWrite: (path: string, data: Buffer | null, czxid: number) => void = () => {};

  connect(listener: (event: WatchEvent) => void): ModelSession {
    const session = new ModelSession(this, ++this.#lastSession, listener);
    this.#sessions.set(session.id, session);
    return session;
  }

  /** Ends a session and removes its ephemeral znodes. */
  expire(session: ModelSession): void {
    this.#sessions.delete(session.id);
    session.alive = false;
    for (const [path, znode] of this.#znodes)
      if (znode.owner === session.id) this.#commit([{ op: "delete", path, version: -1 }], 0n);
  }

  /** Simulates a lagging server: until the next sync, reads see the current state. */
  lag(): void {
    this.#earlier = copyOf(this.#znodes);
  }

  /** Runs a request as a separate client. */
  apply(request: ZkRequest, session?: ModelSession): ZkReply {
    switch (request.op) {
      case "getData":
      case "exists":
      case "getChildren":
        return this.#read(request, session);
      case "sync":
        this.#earlier = undefined;
        return nothing;
      case "multi":
        return this.#commit(request.ops, session?.id ?? 0n);
      default: {
        const reply = this.#commit([request], session?.id ?? 0n);
        return reply.results[0] ?? reply;
      }
    }
  }

  data(path: string): Buffer | null | undefined {
    return this.#znodes.get(path)?.data;
  }

  json(path: string): unknown {
    return JSON.parse(this.data(path)?.toString() ?? "null");
  }

  has(path: string): boolean {
    return this.#znodes.has(path);
  }

  version(path: string): number | undefined {
    return this.#znodes.get(path)?.version;
  }

  czxid(path: string): number | undefined {
    return this.#znodes.get(path)?.czxid;
  }

  owner(path: string): bigint | undefined {
    return this.#znodes.get(path)?.owner;
  }

  children(path: string, znodes: ReadonlyMap<string, Znode> = this.#znodes): string[] {
    return [...(znodes.get(path)?.children ?? [])];
  }

  #read(request: ZkRequest & { op: "getData" | "exists" | "getChildren" }, session: ModelSession | undefined): ZkReply {
    const { op, path, watch } = request;
    const znodes = this.#earlier ?? this.#znodes;
    const znode = znodes.get(path);
    const watches = op === "getChildren" ? session?.childWatches : session?.dataWatches;
    if (watch && (znode !== undefined || op === "exists")) watches?.add(path);
    if (znode === undefined) return { ...nothing, code: ZkCode.NO_NODE };
    if (op === "getChildren") return { ...nothing, children: this.children(path, znodes) };
    return { ...nothing, data: op === "getData" ? znode.data : null, stat: statOf(znode) };
  }

  /** Applies the operations atomically, under one zxid. */
  #commit(ops: readonly (ZkWrite | ZkCheck)[], owner: bigint): ZkReply {
    const undos: (() => void)[] = [];
    const events: WatchEvent[] = [];
    const results: ZkReply[] = [];
    this.#zxid++;
    for (const op of ops) {
      const found = this.#znodes.get(op.path);
      const before = found && { ...found };
      const reply = this.#write(op, owner, events);
      if (reply.code === ZkCode.OK) {
        undos.push(op.op === "create" ? () => this.#undoCreate(reply.path) : () => this.#put(op.path, before));
        results.push(reply);
        continue;
      }
      for (const undo of undos.toReversed()) undo();
      const done = results.map(() => nothing);
      const undone = ops.slice(results.length + 1).map(() => ({ ...nothing, code: ZkCode.RUNTIME_INCONSISTENCY }));
      return { ...nothing, code: reply.code, results: [...done, reply, ...undone] };
    }
    for (const op of ops)
      if (op.op === "create" || op.op === "setData")
        this.onWrite(op.path, op.data, this.#znodes.get(op.path)?.czxid ?? 0);
    for (const event of events) for (const session of this.#sessions.values()) session.fire(event);
    return { ...nothing, results };
  }

  #undoCreate(path: string): void {
    this.#put(path, undefined);
    must(this.#znodes.get(parentOf(path)), "parent").made--;
  }

  /** Stores or removes a znode. */
  #put(path: string, znode: Znode | undefined): void {
    const siblings = this.#znodes.get(parentOf(path))?.children;
    const name = path.slice(path.lastIndexOf("/") + 1);
    if (znode === undefined) {
      this.#znodes.delete(path);
      siblings?.delete(name);
    } else {
      this.#znodes.set(path, znode);
      siblings?.add(name);
    }
  }

  #write(op: ZkWrite | ZkCheck, owner: bigint, events: WatchEvent[]): ZkReply {
    if (op.op === "create") return this.#create(op, owner, events);
    const znode = this.#znodes.get(op.path);
    if (znode === undefined) return { ...nothing, code: ZkCode.NO_NODE };
    if (op.version !== -1 && op.version !== znode.version) return { ...nothing, code: ZkCode.BAD_VERSION };
    switch (op.op) {
      case "check":
        return nothing;
      case "setData":
        znode.data = op.data;
        znode.mzxid = this.#zxid;
        znode.version++;
        events.push({ kind: "dataChanged", path: op.path });
        return { ...nothing, stat: statOf(znode) };
      case "delete":
        if (znode.children.size > 0) return { ...nothing, code: ZkCode.NOT_EMPTY };
        this.#put(op.path, undefined);
        events.push({ kind: "deleted", path: op.path }, { kind: "childrenChanged", path: parentOf(op.path) });
        return nothing;
      default:
        return assertNever(op);
    }
  }

  #create(op: ZkWrite & { op: "create" }, owner: bigint, events: WatchEvent[]): ZkReply {
    const parent = this.#znodes.get(parentOf(op.path));
    if (parent === undefined) return { ...nothing, code: ZkCode.NO_NODE };
    const path = op.mode === "persistentSequential" ? `${op.path}${String(parent.made).padStart(10, "0")}` : op.path;
    if (this.#znodes.has(path)) return { ...nothing, code: ZkCode.NODE_EXISTS };
    parent.made++;
    this.#put(path, {
      data: op.data,
      czxid: this.#zxid,
      mzxid: this.#zxid,
      ctime: this.nowMs,
      version: 0,
      owner: op.mode === "ephemeral" ? owner : 0n,
      made: 0,
      children: new Set(),
    });
    events.push({ kind: "created", path }, { kind: "childrenChanged", path: parentOf(path) });
    return { ...nothing, path };
  }
}

export class ModelSession {
  readonly #model: ZooKeeperModel;
  readonly id: bigint;
  readonly #listener: (event: WatchEvent) => void;
  readonly dataWatches = new Set<string>();
  readonly childWatches = new Set<string>();
  alive = true;

  constructor(model: ZooKeeperModel, id: bigint, listener: (event: WatchEvent) => void) {
    this.#model = model;
    this.id = id;
    this.#listener = listener;
  }

  request(batch: readonly ZkRequest[]): ZkReply[] {
    if (!this.alive) throw new Error("the session has ended");
    return batch.map((request) => this.#model.apply(request, this));
  }

  fire(event: WatchEvent): void {
    const watches = event.kind === "childrenChanged" ? this.childWatches : this.dataWatches;
    if (watches.delete(event.path)) this.#listener(event);
    else if (event.kind === "deleted" && this.childWatches.delete(event.path)) this.#listener(event);
  }
}

function statOf(znode: Znode): ZkReply["stat"] {
  return {
    czxid: znode.czxid,
    mzxid: znode.mzxid,
    ctime: znode.ctime,
    version: znode.version,
    cversion: 2 * znode.made - znode.children.size,
    numChildren: znode.children.size,
    ephemeralOwner: znode.owner,
  };
}

function copyOf(znodes: ReadonlyMap<string, Znode>): Map<string, Znode> {
  return new Map(Array.from(znodes, ([path, znode]) => [path, { ...znode, children: new Set(znode.children) }]));
}

function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/"));
}
