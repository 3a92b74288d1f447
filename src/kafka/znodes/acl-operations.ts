import { must } from "../../lib/assert.ts";
import { batchesOf, pushAll } from "../../lib/collections/lists.ts";
import { errorCode, ignoreOperational, OperationalError, toError } from "../../lib/error.ts";
import {
  aclOf,
  byPattern,
  CLUSTER_NAME,
  entryKey,
  matchesEntry,
  matchesPattern,
  namesOf,
  PATTERN_TYPE_CODES,
  patternKey,
  RESOURCE_TYPE_CODES,
  type Acl,
  type AclEntry,
  type AclFilter,
  type AclPattern,
} from "../protocol/acls.ts";
import {
  ACL_CHANGE_PREFIX,
  ACL_CHANGE_ROOTS,
  aclPath,
  aclTypePath,
  decodeAcls,
  encodeAclChange,
  encodeAcls,
} from "./acl.ts";
import { checkPath } from "./names.ts";
import { createWithParents } from "./operations.ts";
import { ZNODES_AT_ONCE } from "./batches.ts";
import {
  create,
  exists,
  expectCode,
  getChildren,
  getData,
  remove,
  sendAfterSync,
  sendAll,
  setData,
  unexpected,
  ZkCode,
  type Step,
  type ZkReply,
  type ZkRequest,
} from "./requests.ts";

/** Reads and changes ACLs in ZooKeeper, for brokers and tools alike. Source: AclAuthorizer.scala. */

const NAME_LENGTH_MAX = 4096;
/** With its path and its notification, a znode of this size still fits ZooKeeper's default jute.maxbuffer. */
const ZNODE_BYTES_MAX = 1_000_000;
/** An attempt fails only because another writer's has succeeded. */
const ATTEMPTS_MAX = 1000;

const KINDS = namesOf(PATTERN_TYPE_CODES).flatMap((patternType) =>
  namesOf(RESOURCE_TYPE_CODES).map((resourceType) => ({ resourceType, patternType })),
);

export interface StoredAcls {
  readonly pattern: AclPattern;
  readonly entries: readonly AclEntry[];
  /** Undefined if the znode does not exist. */
  readonly version: number | undefined;
  /** Set if the znode's data is malformed. */
  readonly error?: Error;
}

export interface DeletedAcls {
  readonly deleted: Acl[];
  /** Why further ACLs that the filter may match were not deleted. */
  error?: Error;
}

export function* createAclPaths(): Step<void> {
  const wanted = [...KINDS.map(aclTypePath), ...Object.values(ACL_CHANGE_ROOTS)];
  const replies = yield wanted.map((path) => exists(path));
  for (const [index, path] of wanted.entries())
    if (replies[index]?.code !== ZkCode.OK) yield* createWithParents(path, null);
}

export function* listAclPatterns(): Step<AclPattern[]> {
  const reads = KINDS.map((kind) => getChildren(aclTypePath(kind)));
  const replies = yield* sendAfterSync(reads);
  return KINDS.flatMap(({ resourceType, patternType }, index) =>
    expectCode(must(reads[index], "request"), must(replies[index], "reply"), ZkCode.NO_NODE)
      .children.toSorted()
      .map((name) => ({ resourceType, name, patternType })),
  );
}

/** The entries of a pattern that are in memory already. */
export type KnownAcls = (pattern: AclPattern) => readonly AclEntry[] | undefined;

/** Returns the known entries where they have not changed, because a second copy of all ACLs may not fit in memory. */
export function* readAcls(patterns: readonly AclPattern[], known?: KnownAcls): Step<StoredAcls[]> {
  const all: StoredAcls[] = [];
  yield* visitAcls(patterns, (stored) => {
    const entries = known?.(stored.pattern);
    all.push(entries !== undefined && areSame(entries, stored.entries) ? { ...stored, entries } : stored);
  });
  return all;
}

function areSame(a: readonly AclEntry[], b: readonly AclEntry[]): boolean {
  return a.map(entryKey).join() === b.map(entryKey).join();
}

function* visitAcls(patterns: readonly AclPattern[], visit: (stored: StoredAcls) => void): Step<void> {
  for (const batch of batchesOf(patterns, ZNODES_AT_ONCE)) for (const stored of yield* readBatch(batch)) visit(stored);
}

function* readBatch(patterns: readonly AclPattern[]): Step<StoredAcls[]> {
  const replies = yield* sendAfterSync(patterns.map((pattern) => getData(aclPath(pattern))));
  return patterns.map((pattern, index) => {
    const path = aclPath(pattern);
    const { data, stat } = expectCode(getData(path), must(replies[index], "reply"), ZkCode.NO_NODE);
    try {
      return { pattern, entries: decodeAcls(path, data), version: stat?.version };
    } catch (error) {
      if (errorCode(error) !== "ERR_ZNODE") throw error;
      return { pattern, entries: [], version: stat?.version, error: toError(error) };
    }
  });
}

/** Throws ERR_ZNODE if a znode that the filter selects is malformed. */
export function* findAcls(filter: AclFilter): Step<Acl[]> {
  const stored = yield* readAcls((yield* listAclPatterns()).filter((pattern) => matchesPattern(filter, pattern)));
  return stored.flatMap(({ pattern, entries, error }) => {
    if (error !== undefined) throw error;
    return entries.filter((entry) => matchesEntry(filter, entry)).map((entry) => aclOf(pattern, entry));
  });
}

/** Returns for each ACL why it was not added, if so. The code of an invalid one's error is ERR_ACL. */
export function* addAcls(acls: readonly Acl[]): Step<(Error | undefined)[]> {
  const problems = acls.map(problemOf);
  const groups = byPattern(acls.filter((_, index) => problems[index] === undefined));
  const added = new Map(groups.map(({ pattern, entries }) => [patternKey(pattern), entries]));
  const failures = yield* changeAcls(
    groups.map(({ pattern }) => pattern),
    ({ pattern, entries }) => {
      const all = [...entries, ...(added.get(patternKey(pattern)) ?? [])];
      const distinct = [...new Map(all.map((entry) => [entryKey(entry), entry])).values()];
      return distinct.length === new Set(entries.map(entryKey)).size ? undefined : distinct;
    },
  );
  return acls.map((acl, index) => {
    const problem = problems[index];
    return problem === undefined ? failures.get(patternKey(acl)) : new OperationalError("ERR_ACL", problem);
  });
}

/** Returns a result for each filter. An ACL counts for the first filter that matches it. */
export function* removeAcls(filters: readonly AclFilter[]): Step<DeletedAcls[]> {
  const candidates = filters.every(namesResource) ? filters.flatMap(patternsNamedBy) : yield* listAclPatterns();
  return yield* removeAclsIn(candidates, filters);
}

/** Like `removeAcls`, but it reads only these patterns. */
export function* removeAclsIn(candidates: readonly AclPattern[], filters: readonly AclFilter[]): Step<DeletedAcls[]> {
  const known = new Map(candidates.map((pattern) => [patternKey(pattern), pattern]));
  const patterns = [...known.values()].filter((pattern) => filters.some((filter) => matchesPattern(filter, pattern)));
  // Kept across attempts: a write whose reply was lost is sent again and fails, and the next attempt finds nothing.
  const matched = new Map<string, { readonly acl: Acl; readonly by: number }>();
  const failures = yield* changeAcls(patterns, ({ pattern, entries }) => {
    const covers = filters.map((filter) => matchesPattern(filter, pattern));
    const kept = entries.filter((entry) => {
      const by = filters.findIndex((filter, index) => covers[index] === true && matchesEntry(filter, entry));
      if (by >= 0) matched.set(entryKey(entry) + patternKey(pattern), { acl: aclOf(pattern, entry), by });
      return by < 0;
    });
    return kept.length === entries.length ? undefined : kept;
  });
  const results = filters.map((): DeletedAcls => ({ deleted: [] }));
  for (const { acl, by } of matched.values()) if (!failures.has(patternKey(acl))) results[by]?.deleted.push(acl);
  for (const [key, error] of failures) {
    for (const [index, filter] of filters.entries())
      if (matchesPattern(filter, must(known.get(key), "pattern"))) must(results[index], "result").error ??= error;
  }
  return results;
}

/** Whether the filter's patterns follow from its name, so that it costs the same however many others there are. */
export function namesResource({ name, patternType }: AclFilter): boolean {
  return name !== undefined && patternType !== "Match" && name.length <= NAME_LENGTH_MAX && !name.includes("/");
}

/** Without repeats, and without the other fields of an ACL. */
export function distinctPatterns(patterns: readonly AclPattern[]): AclPattern[] {
  const byKey = new Map(patterns.map((pattern) => [patternKey(pattern), pattern]));
  return Array.from(byKey.values(), ({ resourceType, name, patternType }) => ({ resourceType, name, patternType }));
}

/** The patterns that a filter can match, if it `namesResource`. */
export function patternsNamedBy(filter: AclFilter): AclPattern[] {
  const { name = "" } = filter;
  if (name === "") return [];
  return KINDS.map((kind) => ({ ...kind, name })).filter(
    (pattern) => matchesPattern(filter, pattern) && isValidPath(aclPath(pattern)),
  );
}

function problemOf(acl: Acl): string | undefined {
  const { resourceType, name, principal } = acl;
  if (name === "") return `the resource name is empty; use * for every ${resourceType}`;
  if (resourceType === "Cluster" && name !== CLUSTER_NAME) return `the name of the cluster must be ${CLUSTER_NAME}`;
  if (name.length > NAME_LENGTH_MAX) return `the resource name is longer than ${NAME_LENGTH_MAX} characters`;
  if (!principal.includes(":")) return "the principal must have the form TYPE:NAME, such as User:alice";
  // Apache Kafka accepts a slash, but does not find the ACL again when it restarts.
  if (name.includes("/") || !isValidPath(aclPath(acl)))
    return "ZooKeeper can't store this resource name; use a prefixed ACL that ends before the slash or special character";
  return undefined;
}

export function isValidPath(path: string): boolean {
  try {
    checkPath(path);
    return true;
  } catch (error) {
    return ignoreOperational(error) ?? false;
  }
}

/**
 * Replaces each pattern's entries with what `change` returns, unless that is undefined. A change and its notification
 * are one transaction, so that no broker can miss it. Returns the failures by `patternKey`.
 */
function* changeAcls(
  patterns: readonly AclPattern[],
  change: (stored: StoredAcls) => readonly AclEntry[] | undefined,
): Step<Map<string, Error>> {
  const failures = new Map<string, Error>();
  let pending = patterns;
  for (let attempt = 0; attempt < ATTEMPTS_MAX && pending.length > 0; attempt++) {
    const writes: { readonly pattern: AclPattern; readonly request: ZkRequest }[] = [];
    yield* visitAcls(pending, (stored) => {
      const request = stored.error ?? writeOf(stored, change(stored));
      if (request instanceof Error) failures.set(patternKey(stored.pattern), request);
      else if (request !== undefined) writes.push({ pattern: stored.pattern, request });
    });
    const replies: ZkReply[] = [];
    for (const batch of batchesOf(writes, ZNODES_AT_ONCE))
      pushAll(replies, yield* sendAll(batch.map(({ request }) => request)));
    if (replies.some(({ code }) => code === ZkCode.NO_NODE)) yield* createAclPaths();
    pending = writes.flatMap(({ pattern, request }, index) => {
      const reply = must(replies[index], "reply");
      if (CONFLICTS.has(reply.code)) return [pattern];
      if (reply.code !== ZkCode.OK) failures.set(patternKey(pattern), unexpected(request, reply));
      return [];
    });
  }
  for (const pattern of pending)
    failures.set(
      patternKey(pattern),
      new OperationalError("ERR_ZOOKEEPER", `others keep changing ${aclPath(pattern)}; try again`),
    );
  return failures;
}

const CONFLICTS: ReadonlySet<number> = new Set([ZkCode.BAD_VERSION, ZkCode.NODE_EXISTS, ZkCode.NO_NODE]);

function writeOf(
  { pattern, version }: StoredAcls,
  entries: readonly AclEntry[] | undefined,
): ZkRequest | Error | undefined {
  if (entries === undefined) return undefined;
  const path = aclPath(pattern);
  const data = encodeAcls(entries);
  if (data.length > ZNODE_BYTES_MAX)
    return new OperationalError(
      "ERR_ACL",
      `the ACLs of one resource pattern may take at most ${ZNODE_BYTES_MAX} bytes; remove some from ${path}`,
    );
  const change = `${ACL_CHANGE_ROOTS[pattern.patternType]}/${ACL_CHANGE_PREFIX}`;
  const notify = create(change, encodeAclChange(pattern), "persistentSequential");
  if (version === undefined) return { op: "multi", ops: [create(path, data), notify] };
  return { op: "multi", ops: [entries.length === 0 ? remove(path, version) : setData(path, data, version), notify] };
}
