import { OperationalError } from "../../lib/error.ts";

/**
 * ZooKeeper requests as plain values. A step is an operation of several requests: a generator that yields batches of
 * requests and is resumed with their replies, in the same order. The code that runs the step owns the client.
 */
export type Step<T> = Generator<readonly ZkRequest[], T, readonly ZkReply[]>;

export type CreateMode = "persistent" | "persistentSequential" | "ephemeral";

/** Version -1 matches any. */
export type ZkWrite =
  | { readonly op: "create"; readonly path: string; readonly data: Buffer | null; readonly mode: CreateMode }
  | { readonly op: "setData"; readonly path: string; readonly data: Buffer | null; readonly version: number }
  | { readonly op: "delete"; readonly path: string; readonly version: number };

export type ZkRead = {
  readonly op: "getData" | "exists" | "getChildren";
  readonly path: string;
  readonly watch: boolean;
};

export type ZkCheck = { readonly op: "check"; readonly path: string; readonly version: number };

/** Later reads in the same session see everything that was committed before the sync. */
export type ZkSync = { readonly op: "sync"; readonly path: string };

export type ZkRequest =
  | ZkRead
  | ZkWrite
  | ZkSync
  | { readonly op: "multi"; readonly ops: readonly (ZkWrite | ZkCheck)[] };

export interface ZkStat {
  /** The zxid that created the znode. */
  readonly czxid: number;
  /** The zxid of the last change to its data. */
  readonly mzxid: number;
  /** Creation time in milliseconds since the Unix epoch. */
  readonly ctime: number;
  readonly version: number;
  /** How often its children have changed, and the zxid of the last such change. */
  readonly cversion?: number;
  readonly pzxid?: number;
  readonly numChildren?: number;
  /** The owner's session; 0 for a persistent znode. */
  readonly ephemeralOwner: bigint;
}

/** Fields that do not apply to the request are empty: null data, no stat, no children, an empty path, no results. */
export interface ZkReply {
  /** A `ZkCode`. For a multi, the code of the operation that failed. */
  readonly code: number;
  readonly data: Buffer | null;
  /** Set for getData, exists and setData, including setData in a multi. */
  readonly stat: ZkStat | undefined;
  readonly children: readonly string[];
  /** The path of the created znode. */
  readonly path: string;
  /** One for each operation of a multi. */
  readonly results: readonly ZkReply[];
}

/** Source: ZooKeeper's KeeperException.java. */
export const ZkCode = {
  OK: 0,
  RUNTIME_INCONSISTENCY: -2,
  BAD_ARGUMENTS: -8,
  NO_NODE: -101,
  NO_AUTH: -102,
  BAD_VERSION: -103,
  NODE_EXISTS: -110,
  NOT_EMPTY: -111,
} as const;

export const anyVersion = -1;

export const getData = (path: string, watch = false): ZkRequest => ({ op: "getData", path, watch });
export const exists = (path: string, watch = false): ZkRequest => ({ op: "exists", path, watch });
export const getChildren = (path: string, watch = false): ZkRequest => ({ op: "getChildren", path, watch });
export const create = (path: string, data: Buffer | null, mode: CreateMode = "persistent"): ZkWrite => ({
  op: "create",
  path,
  data,
  mode,
});
export const setData = (path: string, data: Buffer | null, version = anyVersion): ZkWrite => ({
  op: "setData",
  path,
  data,
  version,
});
export const remove = (path: string, version = anyVersion): ZkWrite => ({ op: "delete", path, version });

/** Sends a batch and returns its replies. An empty batch is not sent. */
export function* sendAll(requests: readonly ZkRequest[]): Step<readonly ZkReply[]> {
  return requests.length === 0 ? [] : yield requests;
}

/**
 * Sends reads after a sync, so that they reflect everything this broker may have heard from the controller. The
 * broker's ZooKeeper server may lag behind the controller's.
 */
export function* sendAfterSync(reads: readonly ZkRequest[]): Step<readonly ZkReply[]> {
  return reads.length === 0 ? [] : (yield [{ op: "sync", path: "/" }, ...reads]).slice(1);
}

export function* sendOne(request: ZkRequest): Step<ZkReply> {
  const [reply] = yield [request];
  if (reply === undefined) throw new OperationalError("ERR_ZOOKEEPER", `no reply to ${request.op}`);
  return reply;
}

/** Creates the ERR_ZOOKEEPER error for an unexpected reply code. */
export function unexpected(request: ZkRequest, reply: ZkReply): OperationalError {
  const where =
    request.op === "multi"
      ? request.ops.map((op) => `${op.op} ${op.path}`).join(", ")
      : `${request.op} ${request.path}`;
  const name = Object.entries(ZkCode).find(([, code]) => code === reply.code)?.[0] ?? String(reply.code);
  const suspect = reply.code === ZkCode.BAD_ARGUMENTS ? "whether it is at its memory limit" : "the znode's ACL";
  return new OperationalError("ERR_ZOOKEEPER", `ZooKeeper returned ${name} for ${where}; check its log and ${suspect}`);
}

/** Throws ERR_ZOOKEEPER unless the code is OK or one of `also`. */
export function expectCode(request: ZkRequest, reply: ZkReply, ...also: readonly number[]): ZkReply {
  if (reply.code !== ZkCode.OK && !also.includes(reply.code)) throw unexpected(request, reply);
  return reply;
}

/** Returns the sorted children, or none if the znode does not exist. */
export function* listChildren(path: string, watch = false): Step<string[]> {
  const request = getChildren(path, watch);
  const reply = expectCode(request, yield* sendOne(request), ZkCode.NO_NODE);
  return reply.children.toSorted();
}
