import { ErrorCode } from "../protocol/errors.ts";
import type { SessionId, Zxid } from "../protocol/ids.ts";
import { PATH_CHARS_MAX, SUBTREE_DEPTH_MAX } from "../protocol/limits.ts";
import { CreateFlag, OpCode, Perms } from "../protocol/op-codes.ts";
import type {
  AclEntry,
  CheckVersionRequest,
  CreateRequest,
  DeleteRequest,
  Id,
  ReconfigRequest,
  SetACLRequest,
  SetDataRequest,
} from "../protocol/records.ts";
import type { TxnBody } from "../protocol/transactions.ts";
import { fixAcl, permits, type AclExpansion, type AclPolicy } from "./acl.ts";
import { CONTAINER_OWNER, NO_OWNER, ownershipOf, TTL_MS_MAX, ttlOwner, type OwnerOptions } from "./owner.ts";
import { CONFIG_PATH, depthOf, isReservedPath, isValidPath, nameOf, parentPath, sequenceSuffix } from "./paths.ts";
import type { PreparedNode, PreparedState } from "./prepared.ts";
import { LIMITS_NAME, quotaTarget, STATS_NAME } from "./quota.ts";

/**
 * Validates writes, in the same order of checks as Apache ZooKeeper, and builds their transactions. Source:
 * PrepRequestProcessor.
 */

/** Decides who may act for a session. Implemented by the session tracker of a leader or standalone member. */
export interface SessionAuthority {
  /** Returns ok, sessionExpired or sessionMoved. `owner` is an opaque token for where the request came from. */
  check(session: SessionId, owner: unknown): ErrorCode;
  /** Like `check`, but returns ephemeralOnLocalSession for a local session, which may not own ephemerals. */
  checkGlobal(session: SessionId, owner: unknown): ErrorCode;
  /** Called when a createSession is prepared. */
  opening(session: SessionId, timeoutMs: number, owner: unknown): void;
  /** Called when a closeSession is prepared. The session's requests are rejected from then on. */
  closing(session: SessionId): void;
}

/** A write that may make the tree larger. */
export interface Growth {
  readonly kind: "znode" | "ephemeral" | "data" | "acl";
  readonly path: string;
  readonly data: Buffer | null;
  readonly acl: readonly AclEntry[] | null;
}

/** The state for preparing writes during one leadership term, or on a standalone member. */
export interface PrepareEnvironment {
  readonly state: PreparedState;
  readonly policy: AclPolicy;
  readonly sessions: SessionAuthority;
  readonly owners: OwnerOptions;
  /** A longer request could become a transaction too large for members to read back. */
  readonly requestBytesMax: number;
  /** Whether there is memory for a write. Without it, there always is. */
  readonly memory?: { admits(growth: Growth, origin: Origin): boolean };
  /** Returns the text of the requested configuration, whose version will be `zxid`, or an error code. */
  reconfigure(request: ReconfigRequest, origin: Origin, zxid: Zxid): Buffer | ErrorCode;
}

/** The sender of a request. */
export interface Origin {
  readonly sessionId: SessionId;
  /** For `SessionAuthority.check`. */
  readonly owner: unknown;
  /** The ids that the connection holds. */
  readonly ids: readonly Id[];
}

export interface PrepareContext {
  readonly environment: PrepareEnvironment;
  readonly origin: Origin;
  readonly zxid: Zxid;
  readonly expansion: AclExpansion;
  /** Set once the request creates a quota's stats znode. */
  countsSubtree?: boolean;
}

type Prepared<T extends TxnBody["type"]> = TxnBody<T> | ErrorCode;

interface CreateMode {
  readonly ephemeral: boolean;
  readonly sequential: boolean;
  readonly ttl: boolean;
}

const PLAIN: CreateMode = { ephemeral: false, sequential: false, ttl: false };
const MODES: Readonly<Record<CreateFlag, CreateMode>> = {
  [CreateFlag.persistent]: PLAIN,
  [CreateFlag.ephemeral]: { ...PLAIN, ephemeral: true },
  [CreateFlag.persistentSequential]: { ...PLAIN, sequential: true },
  [CreateFlag.ephemeralSequential]: { ...PLAIN, ephemeral: true, sequential: true },
  [CreateFlag.container]: PLAIN,
  [CreateFlag.persistentWithTtl]: { ...PLAIN, ttl: true },
  [CreateFlag.persistentSequentialWithTtl]: { ...PLAIN, sequential: true, ttl: true },
};

export type CreateOp =
  | typeof OpCode.create
  | typeof OpCode.create2
  | typeof OpCode.createContainer
  | typeof OpCode.createTTL;

/** The op code selects the transaction type, and the flags select the checks. */
export function prepareCreate(
  context: PrepareContext,
  type: CreateOp,
  request: CreateRequest,
  ttl: number,
): Prepared<CreateOp> {
  const { environment, origin, zxid } = context;
  const { state, policy, owners, sessions } = environment;
  const mode = isCreateFlag(request.flags) ? MODES[request.flags] : undefined;
  if (mode === undefined) return ErrorCode.badArguments;
  if (mode.ttl && !owners.extendedTypes) return ErrorCode.unimplemented;
  if (mode.ttl ? ttl <= 0 || ttl > TTL_MS_MAX : ttl >= 0) return ErrorCode.badArguments;
  // A createTTL with a non-TTL mode would be logged with a TTL of -1, which no member can apply.
  if (type === OpCode.createTTL && !mode.ttl) return ErrorCode.badArguments;
  const session = mode.ephemeral
    ? sessions.checkGlobal(origin.sessionId, origin.owner)
    : sessions.check(origin.sessionId, origin.owner);
  if (session !== ErrorCode.ok) return session;
  if (!hasSlashAndNoNul(request.path)) return ErrorCode.badArguments;
  const acl = fixAcl(policy, origin.ids, request.acl, context.expansion);
  if (typeof acl === "number") return acl;
  const parent = state.find(parentPath(request.path));
  if (parent === undefined) return ErrorCode.noNode;
  if (!permits(policy, parent.acl, Perms.create, origin.ids)) return ErrorCode.noAuth;
  const path = mode.sequential ? request.path + sequenceSuffix(parent.cversion) : request.path;
  if (!isValidPath(path)) return ErrorCode.badArguments;
  if (state.find(path) !== undefined) return ErrorCode.nodeExists;
  if (path.length > PATH_CHARS_MAX || !admitsQuota(context, path)) return ErrorCode.badArguments;
  if (ownershipOf(parent.owner, owners) === "session") return ErrorCode.noChildrenForEphemerals;
  const { data } = request;
  if (!hasRoom(context, { kind: mode.ephemeral ? "ephemeral" : "znode", path, data, acl }))
    return ErrorCode.badArguments;

  const parentCVersion = (parent.cversion + 1) | 0;
  state.change(parent, zxid, { childCount: parent.childCount + 1, cversion: parentCVersion });
  const owner = ownerOf(type, mode, origin.sessionId, ttl);
  state.put({ path, zxid, deleted: false, version: 0, cversion: 0, aversion: 0, owner, childCount: 0, acl });
  if (type === OpCode.createContainer) return { type, record: { path, data, acl, parentCVersion } };
  if (type === OpCode.createTTL) return { type, record: { path, data, acl, parentCVersion, ttl } };
  return { type, record: { path, data, acl, ephemeral: mode.ephemeral, parentCVersion } };
}

function hasRoom({ environment, origin }: PrepareContext, growth: Growth): boolean {
  return environment.memory?.admits(growth, origin) ?? true;
}

/** A quota costs work on every write, and its stats znode a count of the subtree, which one request may cause once. */
function admitsQuota(context: PrepareContext, path: string): boolean {
  const target = quotaTarget(parentPath(path));
  if (target === undefined) return true;
  if (nameOf(path) === LIMITS_NAME) return depthOf(target) <= SUBTREE_DEPTH_MAX;
  if (nameOf(path) !== STATS_NAME) return true;
  if (context.countsSubtree === true) return false;
  context.countsSubtree = true;
  return true;
}

function ownerOf(type: CreateOp, mode: CreateMode, session: SessionId, ttl: number): bigint {
  if (type === OpCode.createContainer) return CONTAINER_OWNER;
  if (type === OpCode.createTTL) return ttlOwner(ttl);
  return mode.ephemeral ? session : NO_OWNER;
}

function isCreateFlag(flags: number): flags is CreateFlag {
  return Object.hasOwn(MODES, flags);
}

/**
 * In a multi the flags determine the op code, regardless of the client's header. Only a createTTL carries a TTL.
 * Source: Op.Create.
 */
export function createOpOfFlags(flags: number): CreateOp {
  if (flags === CreateFlag.container) return OpCode.createContainer;
  return isCreateFlag(flags) && MODES[flags].ttl ? OpCode.createTTL : OpCode.create;
}

export function prepareDelete(context: PrepareContext, request: DeleteRequest): Prepared<typeof OpCode.delete> {
  const { environment, origin, zxid } = context;
  const { state, policy, sessions } = environment;
  const session = sessions.check(origin.sessionId, origin.owner);
  if (session !== ErrorCode.ok) return session;
  const { path } = request;
  if (!hasSlashAndNoNul(path) || isReservedPath(path)) return ErrorCode.badArguments;
  const parent = state.find(parentPath(path));
  if (parent === undefined) return ErrorCode.noNode;
  const node = state.find(path);
  if (node === undefined) return ErrorCode.noNode;
  if (!permits(policy, parent.acl, Perms.delete, origin.ids)) return ErrorCode.noAuth;
  if (!isExpected(request.version, node.version)) return ErrorCode.badVersion;
  if (node.childCount > 0) return ErrorCode.notEmpty;
  removeFrom(state, parent, path, zxid);
  return { type: OpCode.delete, record: { path } };
}

/** Issued by the container reaper. Deletes a container or TTL node if it is still empty. */
export function prepareDeleteContainer(context: PrepareContext, path: string): Prepared<typeof OpCode.deleteContainer> {
  const { environment, zxid } = context;
  const { state } = environment;
  if (!hasSlashAndNoNul(path) || isReservedPath(path)) return ErrorCode.badArguments;
  const parent = state.find(parentPath(path));
  const node = state.find(path);
  if (parent === undefined || node === undefined) return ErrorCode.noNode;
  if (node.childCount > 0) return ErrorCode.notEmpty;
  if (!["container", "ttl"].includes(ownershipOf(node.owner, environment.owners))) return ErrorCode.badVersion;
  removeFrom(state, parent, path, zxid);
  return { type: OpCode.deleteContainer, record: { path } };
}

export function prepareSetData(context: PrepareContext, request: SetDataRequest): Prepared<typeof OpCode.setData> {
  const { environment, zxid } = context;
  const node = checkNode(context, request.path);
  if (typeof node === "number") return node;
  if (!permits(environment.policy, node.acl, Perms.write, context.origin.ids)) return ErrorCode.noAuth;
  if (!isExpected(request.version, node.version)) return ErrorCode.badVersion;
  if (!hasRoom(context, { kind: "data", path: request.path, data: request.data, acl: null }))
    return ErrorCode.badArguments;
  const version = (node.version + 1) | 0;
  environment.state.change(node, zxid, { version });
  return { type: OpCode.setData, record: { path: request.path, data: request.data, version } };
}

export function prepareSetAcl(context: PrepareContext, request: SetACLRequest): Prepared<typeof OpCode.setACL> {
  const { environment, origin, zxid } = context;
  const { state, policy, sessions } = environment;
  const session = sessions.check(origin.sessionId, origin.owner);
  if (session !== ErrorCode.ok) return session;
  if (!isValidPath(request.path)) return ErrorCode.badArguments;
  const acl = fixAcl(policy, origin.ids, request.acl, context.expansion);
  if (typeof acl === "number") return acl;
  const node = state.find(request.path);
  if (node === undefined) return ErrorCode.noNode;
  if (!permits(policy, node.acl, Perms.admin, origin.ids)) return ErrorCode.noAuth;
  if (!isExpected(request.version, node.aversion)) return ErrorCode.badVersion;
  if (!hasRoom(context, { kind: "acl", path: request.path, data: null, acl })) return ErrorCode.badArguments;
  const aversion = (node.aversion + 1) | 0;
  state.change(node, zxid, { aversion, acl });
  return { type: OpCode.setACL, record: { path: request.path, acl, version: aversion } };
}

export function prepareCheck(context: PrepareContext, request: CheckVersionRequest): Prepared<typeof OpCode.check> {
  const node = checkNode(context, request.path);
  if (typeof node === "number") return node;
  if (!permits(context.environment.policy, node.acl, Perms.read, context.origin.ids)) return ErrorCode.noAuth;
  if (!isExpected(request.version, node.version)) return ErrorCode.badVersion;
  return { type: OpCode.check, record: { path: request.path, version: (node.version + 1) | 0 } };
}

export function prepareReconfig(context: PrepareContext, request: ReconfigRequest): Prepared<typeof OpCode.reconfig> {
  const { environment, origin, zxid } = context;
  const { state, policy } = environment;
  const config = environment.reconfigure(request, origin, zxid);
  if (typeof config === "number") return config;
  const node = state.find(CONFIG_PATH);
  if (node === undefined) return ErrorCode.noNode;
  if (!permits(policy, node.acl, Perms.write, origin.ids)) return ErrorCode.noAuth;
  state.change(node, zxid, { version: -1 });
  return { type: OpCode.reconfig, record: { path: CONFIG_PATH, data: config, version: -1 } };
}

export function prepareCreateSession(context: PrepareContext, timeOut: number): TxnBody<typeof OpCode.createSession> {
  const { sessionId, owner } = context.origin;
  context.environment.sessions.opening(sessionId, timeOut, owner);
  return { type: OpCode.createSession, record: { timeOut } };
}

/**
 * Skips the session check, because session expiry issues this without owning the session. The ephemerals are removed
 * only from the prepared state; applying the transaction looks them up again.
 */
export function prepareCloseSession(context: PrepareContext): TxnBody<typeof OpCode.closeSession> {
  const { environment, origin, zxid } = context;
  const { state, sessions } = environment;
  for (const path of state.ephemeralsOf(origin.sessionId)) {
    const parent = state.find(parentPath(path));
    if (parent !== undefined) removeFrom(state, parent, path, zxid);
  }
  sessions.closing(origin.sessionId);
  return { type: OpCode.closeSession, record: {} };
}

/** The checks shared by setData and check. */
function checkNode(context: PrepareContext, path: string): PreparedNode | ErrorCode {
  const { environment, origin } = context;
  const session = environment.sessions.check(origin.sessionId, origin.owner);
  if (session !== ErrorCode.ok) return session;
  if (!isValidPath(path)) return ErrorCode.badArguments;
  return environment.state.find(path) ?? ErrorCode.noNode;
}

function removeFrom(state: PreparedState, parent: PreparedNode, path: string, zxid: Zxid): void {
  state.change(parent, zxid, { childCount: parent.childCount - 1 });
  state.delete(path, zxid);
}

function hasSlashAndNoNul(path: string): boolean {
  return path.includes("/") && !path.includes("\0");
}

/** -1 matches any version. */
function isExpected(expected: number, actual: number): boolean {
  return expected === -1 || expected === actual;
}
