import { Writer } from "../../../src/codec/writer.ts";
import {
  RECONFIG_CHARS_MAX,
  RECONFIG_MEMBERS_MAX,
  type MembershipChange,
} from "../../../src/zookeeper/config/reconfig-request.ts";
import { ErrorCode } from "../../../src/zookeeper/protocol/errors.ts";
import { ZXID_ZERO } from "../../../src/zookeeper/protocol/ids.ts";
import * as limits from "../../../src/zookeeper/protocol/limits.ts";
import { writeMulti, writeMultiRead, type MultiOp, type MultiReadOp } from "../../../src/zookeeper/protocol/multi.ts";
import { AddWatchMode, CreateFlag, OpCode, Perms, WatcherType } from "../../../src/zookeeper/protocol/op-codes.ts";
import * as records from "../../../src/zookeeper/protocol/records.ts";

/** The most expensive requests of each ZooKeeper operation, and the tree that they are aimed at. */

const { ok, noAuth, noNode, badArguments, invalidACL, noWatcher, unimplemented } = ErrorCode;

export function times<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

/** Leaves room for a request's other fields under jute.maxbuffer. */
const FILL_BYTES = 1_000_000;
const CHILDREN = 5000;
const LEVELS = 500;
const BIG_DATA = Buffer.alloc(FILL_BYTES, 1);
const DEEP = "/level-of-a-path".repeat(LEVELS);
const HUGE_PATH = `/p/${"x".repeat(FILL_BYTES)}`;
const HUGE_DEEP_PATH = "/p".repeat(FILL_BYTES / 2);
const LONGEST_PATH = "/p/".padEnd(limits.PATH_CHARS_MAX - 10, "x");

const entry = (scheme: string, id: string): records.AclEntry => ({ perms: Perms.all, id: { scheme, id } });
const OPEN = [entry("world", "anyone")];
/** Only its last entry matches the user `owner`, and none any other. */
const LONGEST_ACL = [...times(limits.ACL_ENTRIES_MAX - 1, (n) => entry("digest", `u${n}:x`)), entry("sasl", "owner")];

function createOp(path: string, acl = OPEN, data: Buffer | null = null, flags: number = CreateFlag.persistent) {
  return { type: OpCode.create, record: { path, data, acl, flags } } as const;
}

export function multi(operations: readonly MultiOp[]): Buffer {
  const writer = new Writer();
  writeMulti(writer, operations);
  return writer.finishBuffer();
}

/** The bodies of the multis that build the tree. It has a quota, so that every write looks for one. */
export const WORST_TREE: readonly Buffer[] = [
  multi([createOp("/p", LONGEST_ACL), createOp("/p/wide", LONGEST_ACL), createOp("/p/set", LONGEST_ACL)]),
  multi([createOp("/p/big", LONGEST_ACL, BIG_DATA)]),
  multi(times(CHILDREN, (n) => createOp(`/p/wide/${n}`))),
  ...times(LEVELS, (n) => multi([createOp(DEEP.slice(0, (n + 1) * (DEEP.length / LEVELS)))])),
  multi(["p", "other", "other/zookeeper_limits"].map((name) => createOp(`/zookeeper/quota/${name}`))),
];

const NO_CHANGE: MembershipChange = { joiningServers: null, leavingServers: null, newMembers: null };
const servers = (count: number): string => times(count, (n) => `server.${n + 1}=h${n}:1:2;h${n}:3`).join();
const repeated = (head: string, item: string): string => head.padEnd(RECONFIG_CHARS_MAX, item);

/** Only an ensemble's leader parses these. `reason` is part of the reason for refusing one. */
export const WORST_RECONFIGS: Readonly<
  Record<string, { readonly change: MembershipChange; readonly reason?: string }>
> = {
  "the most joining members": { change: { ...NO_CHANGE, joiningServers: servers(RECONFIG_MEMBERS_MAX) } },
  "the most new members": { change: { ...NO_CHANGE, newMembers: servers(RECONFIG_MEMBERS_MAX) } },
  "too many members": { change: { ...NO_CHANGE, newMembers: servers(1000) }, reason: "more than 255 members" },
  "the most leaving members": { change: { ...NO_CHANGE, leavingServers: repeated("", "9,") } },
  "one member joining again and again": {
    change: {
      ...NO_CHANGE,
      joiningServers: repeated(`${servers(RECONFIG_MEMBERS_MAX)},`, "1=h:1:2;3,").replace(/[^,]*$/, ""),
    },
  },
  "the largest group": {
    change: { ...NO_CHANGE, newMembers: repeated(`${servers(1)},group.1=`, "1:") },
    reason: "in more than one group",
  },
  "too long a config": { change: { ...NO_CHANGE, newMembers: HUGE_PATH }, reason: "longer than 32768" },
};

/** `closed`: the member closes the connection without a response. */
export type Result = ErrorCode | "closed";

export interface WorstCase {
  readonly body: Buffer;
  readonly allowed: Result;
  /** For a user without any permission under /p. */
  readonly denied: Result;
  /** What the response may hold of the tree, besides what grows with the request. */
  readonly existingBytes?: number;
}

export type WorstRow = Readonly<Record<string, WorstCase>>;

function worst(body: Buffer, allowed: Result, denied = allowed, existingBytes = 0): WorstCase {
  return { body, allowed, denied, existingBytes };
}

function missingPaths(encode: (path: string) => Buffer, result: Result): WorstRow {
  return {
    "too long a path": worst(encode(HUGE_PATH), result),
    "too deep a path": worst(encode(HUGE_DEEP_PATH), result),
  };
}

function aclCases(encode: (acl: readonly records.AclEntry[]) => Buffer): WorstRow {
  const longId = (n: number) => entry("digest", `${n}:`.padEnd(limits.ACL_ID_CHARS_MAX, "x"));
  return {
    "the most ACL entries": worst(encode(LONGEST_ACL), ok, noAuth),
    "repeated ACL entries": worst(encode(times(limits.ACL_ENTRIES_MAX, () => entry("sasl", "owner"))), ok, noAuth),
    "the longest ACL ids": worst(encode([...times(240, longId), entry("sasl", "owner")]), ok, noAuth),
    "too many ACL entries": worst(encode(times(35_000, (n) => entry("digest", `${n}:x`))), invalidACL),
    "too long an ACL id": worst(encode([entry("ip", "1.1.1.1".padStart(FILL_BYTES, "0"))]), invalidACL),
    "an ACL that expands too far": worst(
      encode(times(31, (n) => ({ ...entry("auth", ""), perms: n + 1 }))),
      invalidACL,
    ),
  };
}

function creating(flags: CreateFlag, encode = records.createRequest.encode.bind(records.createRequest)): WorstRow {
  const body = (path: string, acl: readonly records.AclEntry[] = OPEN, data: Buffer | null = null): Buffer =>
    encode({ path, data, acl, flags });
  return {
    "the most data": worst(body("/p/n", OPEN, BIG_DATA), ok, noAuth),
    "the longest path": worst(body(LONGEST_PATH), ok, noAuth),
    "the deepest path": worst(body(`${DEEP}/n`), ok),
    "too long a path": worst(body(HUGE_PATH), badArguments, noAuth),
    "too deep a path": worst(body(HUGE_DEEP_PATH), noNode),
    ...aclCases((acl) => body("/p/n", acl)),
  };
}

const read = (path: string): Buffer => records.readRequest.encode({ path, watch: true });
const pathOnly = (path: string): Buffer => records.pathRecord.encode({ path });
const setData = (path: string, data: Buffer | null = null): Buffer =>
  records.setDataRequest.encode({ path, data, version: -1 });
const checkOp = (path: string): MultiOp => ({ type: OpCode.check, record: { path, version: -1 } });
const setOp = (path: string): MultiOp => ({ type: OpCode.setData, record: { path, data: null, version: -1 } });
const deleteOp = (path: string): MultiOp => ({ type: OpCode.delete, record: { path, version: -1 } });
const STATS = "/zookeeper/quota/p/zookeeper_stats";
const OPERATIONS = limits.MULTI_OPERATIONS_MAX;

function multiRead(count: number, type: MultiReadOp["type"], path: string): Buffer {
  const writer = new Writer();
  writeMultiRead(
    writer,
    times(count, () => ({ type, record: { path, watch: false } })),
  );
  return writer.finishBuffer();
}

/** The same cases for each list of paths. */
function restoring(lists: readonly string[]): WorstRow {
  const empty = { dataWatches: [], existWatches: [], childWatches: [] };
  const body = (list: string, paths: readonly string[]): Buffer =>
    records.setWatches2.encode({
      relativeZxid: ZXID_ZERO,
      ...empty,
      persistentWatches: [],
      persistentRecursiveWatches: [],
      [list]: paths,
    });
  const most = times(FILL_BYTES / 9, (n) => `/${n.toString(36).padStart(4, "0")}`);
  const cases = lists.flatMap((list): [string, WorstCase][] => [
    [`the most ${list}`, worst(body(list, most), ok)],
    [`repeated ${list}`, worst(body(list, Array.from<string>({ length: FILL_BYTES / 4 }).fill("")), ok)],
    [
      `the longest ${list}`,
      worst(
        body(
          list,
          times(60, (n) => `${LONGEST_PATH}${n}`),
        ),
        ok,
      ),
    ],
    [`too long ${list}`, worst(body(list, [HUGE_PATH]), /^(data|child)/.test(list) ? ok : "closed")],
  ]);
  return Object.fromEntries(cases);
}

const listing: WorstRow = {
  "the most children": worst(read("/p/wide"), ok, noAuth, 8 * CHILDREN),
  ...missingPaths(read, noNode),
};
const watchLookup = missingPaths(
  (path) => records.checkWatchesRequest.encode({ path, type: WatcherType.any }),
  noWatcher,
);
const addWatch = (path: string): Buffer =>
  records.addWatchRequest.encode({ path, mode: AddWatchMode.persistentRecursive });
const auth = (bytes: number): Buffer =>
  records.authPacket.encode({ type: 0, scheme: "digest", auth: Buffer.alloc(bytes, "u") });
const ignoredBody: WorstRow = { "the longest body": worst(BIG_DATA, ok) };
const notFromClients: WorstRow = { "the longest body": worst(BIG_DATA, unimplemented) };

export const WORST_ZOOKEEPER_ROWS: Readonly<Record<keyof typeof OpCode, WorstRow>> = {
  create: creating(CreateFlag.ephemeralSequential),
  create2: creating(CreateFlag.ephemeralSequential),
  createContainer: creating(CreateFlag.persistentSequential),
  createTTL: creating(CreateFlag.persistentSequentialWithTtl, (request) =>
    records.createTTLRequest.encode({ ...request, ttl: 1000 }),
  ),
  delete: missingPaths((path) => records.deleteRequest.encode({ path, version: -1 }), noNode),
  setData: {
    "the most data": worst(setData("/p/set", BIG_DATA), ok, noAuth),
    "the deepest path": worst(setData(DEEP), ok),
    ...missingPaths(setData, noNode),
  },
  setACL: {
    ...aclCases((acl) => records.setACLRequest.encode({ path: "/p/set", acl, version: -1 })),
    ...missingPaths((path) => records.setACLRequest.encode({ path, acl: OPEN, version: -1 }), noNode),
  },
  // A multi reports the errors of its operations in its body.
  multi: {
    "the most checks of the longest ACL": worst(multi(times(OPERATIONS, () => checkOp("/p"))), ok),
    "the most creations": worst(
      multi(times(OPERATIONS, () => createOp("/p/m", OPEN, null, CreateFlag.ephemeralSequential))),
      ok,
    ),
    "the most writes to the deepest path": worst(multi(times(120, () => setOp(DEEP))), ok),
    "repeated counts of a quota": worst(multi(times(OPERATIONS, (n) => (n % 2 ? deleteOp : createOp)(STATS))), ok),
    "too many operations": worst(multi(times(FILL_BYTES / 18, () => checkOp("/"))), badArguments),
  },
  multiRead: {
    "the most reads": worst(multiRead(OPERATIONS, OpCode.getData, "/p"), ok),
    "the most data": worst(multiRead(5, OpCode.getData, "/p/big"), ok, ok, 5 * FILL_BYTES),
    "repeated data": worst(multiRead(OPERATIONS, OpCode.getData, "/p/big"), badArguments, ok),
    "repeated listings": worst(multiRead(OPERATIONS, OpCode.getChildren, "/p/wide"), badArguments, ok),
    "too many reads": worst(multiRead(FILL_BYTES / 15, OpCode.getData, "/"), badArguments),
  },
  exists: { "the longest path": worst(read(LONGEST_PATH), noNode), ...missingPaths(read, badArguments) },
  getData: { "the most data": worst(read("/p/big"), ok, noAuth, FILL_BYTES), ...missingPaths(read, noNode) },
  getACL: {
    "the most ACL entries": worst(pathOnly("/p"), ok, noAuth, 30 * limits.ACL_ENTRIES_MAX),
    ...missingPaths(pathOnly, noNode),
  },
  getChildren: listing,
  getChildren2: listing,
  getAllChildrenNumber: { "the largest subtree": worst(pathOnly("/p"), ok, noAuth), ...missingPaths(pathOnly, noNode) },
  getEphemerals: missingPaths(pathOnly, ok),
  sync: missingPaths(pathOnly, ok),
  whoAmI: { "the most ids": worst(Buffer.alloc(0), ok, ok, 30 * limits.IDS_MAX) },
  setWatches: restoring(["dataWatches", "existWatches", "childWatches"]),
  setWatches2: restoring(["persistentWatches", "persistentRecursiveWatches"]),
  addWatch: {
    "the longest path": worst(addWatch(LONGEST_PATH), ok),
    "too many levels": worst(addWatch(DEEP), badArguments),
    ...missingPaths(addWatch, badArguments),
  },
  checkWatches: watchLookup,
  removeWatches: watchLookup,
  reconfig: {
    "the longest list": worst(
      records.reconfigRequest.encode({
        joiningServers: HUGE_PATH,
        leavingServers: null,
        newMembers: null,
        curConfigId: -1,
      }),
      ErrorCode.reconfigDisabled,
    ),
    ...Object.fromEntries(
      Object.entries(WORST_RECONFIGS).map(([name, { change }]) => [
        name,
        worst(records.reconfigRequest.encode({ ...change, curConfigId: -1 }), ErrorCode.reconfigDisabled),
      ]),
    ),
  },
  // The senders hold the most ids already.
  auth: { "too many ids": worst(auth(8000), ErrorCode.authFailed), "too long": worst(auth(FILL_BYTES), "closed") },
  sasl: {
    "the longest token": worst(
      records.saslToken.encode({ token: Buffer.alloc(4096) }),
      ErrorCode.sessionClosedRequireSaslAuth,
    ),
    "too long": worst(records.saslToken.encode({ token: BIG_DATA }), "closed"),
  },
  ping: ignoredBody,
  closeSession: ignoredBody,
  check: notFromClients,
  createSession: notFromClients,
  deleteContainer: notFromClients,
  notification: notFromClients,
  error: notFromClients,
};
