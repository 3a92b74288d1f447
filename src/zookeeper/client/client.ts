import type { Reader } from "../../codec/reader.ts";
import type { Decoded } from "../../codec/schema.ts";
import { Writer } from "../../codec/writer.ts";
import type { Host } from "../../host/host.ts";
import { ErrorCode } from "../protocol/errors.ts";
import { readMultiResults, writeMulti, type MultiOp, type MultiResult } from "../protocol/multi.ts";
import { CreateFlag, OpCode, type EventType } from "../protocol/op-codes.ts";
import {
  createRequest,
  deleteRequest,
  getACLResponse,
  getChildren2Response,
  getDataResponse,
  pathRecord,
  readRequest,
  setACLRequest,
  setDataRequest,
  statResponse,
  type AclEntry,
  type Stat,
} from "../protocol/records.ts";
import { fullPath, relativePath } from "./connect-string.ts";
import { OPEN_ACL } from "./operations.ts";
import { ClientSession, type Outcome, type SessionOptions } from "./session.ts";
import type { Watcher, WatchKind } from "./watches.ts";

export type { Session } from "./handshake.ts";
export type { Outcome } from "./session.ts";

export interface ZooKeeperClientOptions extends SessionOptions {
  /** The ACL of a new znode, by its path within the chroot. It replaces the default, which allows everyone everything. */
  readonly aclFor?: ((path: string) => readonly AclEntry[]) | undefined;
}

export interface NodeData {
  readonly data: Buffer | null;
  readonly stat: Stat;
}

export interface NodeChildren {
  readonly children: readonly string[];
  readonly stat: Stat;
}

/** A session with ZooKeeper's operations, on paths within its chroot. Source: ZooKeeper.java (3.5.9). */
export class ZooKeeperClient extends ClientSession {
  readonly #aclFor: ZooKeeperClientOptions["aclFor"];

  constructor(host: Host, options: ZooKeeperClientOptions) {
    super(host, options);
    this.#aclFor = options.aclFor;
  }

  create(
    path: string,
    data: Buffer | null,
    options?: { readonly flags?: CreateFlag; readonly acl?: readonly AclEntry[] },
  ): Promise<Outcome<string>> {
    const body = createRequest.encode({
      path: this.#full(path),
      data,
      acl: options?.acl ?? this.#aclFor?.(path) ?? OPEN_ACL,
      flags: options?.flags ?? CreateFlag.persistent,
    });
    return this.request(OpCode.create, body, (reader) => this.#relative(pathRecord.read(reader).path));
  }

  /** `version` -1 means any. */
  delete(path: string, version = -1): Promise<Outcome<void>> {
    return this.request(OpCode.delete, deleteRequest.encode({ path: this.#full(path), version }), () => undefined);
  }

  setData(path: string, data: Buffer | null, version = -1): Promise<Outcome<Stat>> {
    return this.request(
      OpCode.setData,
      setDataRequest.encode({ path: this.#full(path), data, version }),
      (reader) => statResponse.read(reader).stat,
    );
  }

  /** Sets the watch whether or not the znode exists. */
  exists(path: string, watcher?: Watcher): Promise<Outcome<Stat>> {
    return this.#read(OpCode.exists, path, "exist", watcher, (reader) => statResponse.read(reader).stat);
  }

  getData(path: string, watcher?: Watcher): Promise<Outcome<NodeData>> {
    return this.#read(OpCode.getData, path, "data", watcher, (reader) => getDataResponse.read(reader));
  }

  getChildren(path: string, watcher?: Watcher): Promise<Outcome<NodeChildren>> {
    return this.#read(OpCode.getChildren2, path, "child", watcher, (reader) => getChildren2Response.read(reader));
  }

  getACL(path: string): Promise<Outcome<Decoded<typeof getACLResponse>>> {
    return this.request(OpCode.getACL, pathRecord.encode({ path: this.#full(path) }), (reader) =>
      getACLResponse.read(reader),
    );
  }

  setACL(path: string, acl: readonly AclEntry[], version = -1): Promise<Outcome<Stat>> {
    return this.request(
      OpCode.setACL,
      setACLRequest.encode({ path: this.#full(path), acl, version }),
      (reader) => statResponse.read(reader).stat,
    );
  }

  /** Later reads see everything that was committed before it. */
  sync(path: string): Promise<Outcome<string>> {
    return this.request(OpCode.sync, pathRecord.encode({ path: this.#full(path) }), (reader) =>
      this.#relative(pathRecord.read(reader).path),
    );
  }

  /** Atomic. The outcome is ok if the server responded; use `firstFailure` to see whether the operations applied. */
  multi(operations: readonly MultiOp[]): Promise<Outcome<readonly MultiResult[]>> {
    const writer = new Writer();
    writeMulti(
      writer,
      operations.map(({ type, record }) => {
        const acl = "acl" in record ? this.#aclFor?.(record.path) : undefined;
        return { type, record: { ...record, path: this.#full(record.path), ...(acl && { acl }) } } as MultiOp;
      }),
    );
    return this.request(OpCode.multi, writer.finishBuffer(), (reader) => {
      const results = readMultiResults(reader);
      if (results === undefined) reader.fail();
      for (const result of results ?? []) {
        if (result.type === OpCode.create || result.type === OpCode.create2)
          result.record.path = this.#relative(result.record.path);
      }
      return results ?? [];
    });
  }

  /** Sends a request that has no method here. `encode` receives the path with the chroot. */
  send<T>(
    type: OpCode,
    path: string,
    encode: (path: string) => Buffer,
    decode: (reader: Reader) => T,
  ): Promise<Outcome<T>> {
    return this.request(type, encode(this.#full(path)), decode);
  }

  /** Drops the watches that such an event would fire, without telling the server. Returns whether there were any. */
  forgetWatches(type: EventType, path: string): boolean {
    return this.watches.take(type, this.#full(path)).length > 0;
  }

  /** Creates the chroot path and any missing parents. */
  async createChroot(): Promise<Outcome<void>> {
    const names = this.address.chroot.split("/").slice(1);
    for (let depth = 1; depth <= names.length; depth++) {
      const path = `/${names.slice(0, depth).join("/")}`;
      const acl = this.#aclFor?.("/") ?? OPEN_ACL;
      const body = createRequest.encode({ path, data: null, acl, flags: CreateFlag.persistent });
      const created = await this.request(OpCode.create, body, (reader) => pathRecord.read(reader).path);
      if (!created.ok && created.code !== ErrorCode.nodeExists) return created;
    }
    return { ok: true, value: undefined };
  }

  #full(path: string): string {
    return fullPath(this.address, path);
  }

  #relative(path: string): string {
    return relativePath(this.address, path);
  }

  #read<T>(
    type: OpCode,
    path: string,
    kind: WatchKind,
    watcher: Watcher | undefined,
    decode: (reader: Reader) => T,
  ): Promise<Outcome<T>> {
    const full = this.#full(path);
    const body = readRequest.encode({ path: full, watch: watcher !== undefined });
    return this.request(type, body, decode, watcher === undefined ? undefined : { path: full, kind, watcher });
  }
}

/** The index and error code of the operation that failed a multi, or undefined if it succeeded. */
export function firstFailure(
  results: readonly MultiResult[],
): { readonly index: number; readonly code: ErrorCode } | undefined {
  for (const [index, result] of results.entries()) {
    if (result.type === OpCode.error && result.record.err !== ErrorCode.ok)
      return { index, code: result.record.err as ErrorCode };
  }
  return undefined;
}
