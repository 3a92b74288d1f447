import { int, juteRecord } from "../../codec/jute.ts";
import type { Fields } from "../../codec/model.ts";
import { Reader } from "../../codec/reader.ts";
import type { Decoded, Input, Schema } from "../../codec/schema.ts";
import type { Writer } from "../../codec/writer.ts";
import { assert, must } from "../../lib/assert.ts";
import { ErrorCode } from "../protocol/errors.ts";
import type { Zxid } from "../protocol/ids.ts";
import { MULTI_OPERATIONS_MAX, MULTI_READ_BYTES_MAX } from "../protocol/limits.ts";
import {
  decodeMulti,
  decodeMultiRead,
  writeMultiResults,
  type MultiOp,
  type MultiReadOp,
  type MultiResult,
} from "../protocol/multi.ts";
import { OpCode } from "../protocol/op-codes.ts";
import * as records from "../protocol/records.ts";
import { encodeTransaction, type SubTxnType, type Transaction, type TxnBody } from "../protocol/transactions.ts";
import { AclExpansion } from "./acl.ts";
import type { Applied } from "./apply.ts";
import * as prepare from "./prepare.ts";
import type { Origin, PrepareContext, PrepareEnvironment } from "./prepare.ts";
import * as read from "./read.ts";
import type { ReadResult, ReadContext } from "./read.ts";
import type { DataTree } from "./tree.ts";

/**
 * The table of all operations. A write is prepared into a transaction, proposed and logged elsewhere, applied, and then
 * replied to. Applying lives in `apply.ts` because learners and replay have transactions but no requests. A read is
 * served directly from the tree. Sources: ZooDefs.OpCode, Request.isValid, PrepRequestProcessor, FinalRequestProcessor.
 *
 * A check outside a multi is not supported: Apache ZooKeeper logs it in a form that cannot be read back.
 */
export type Operation = WriteOperation | ReadOperation | OtherOperation;

interface Common {
  /** The name shown by the four-letter word `cons`. */
  readonly label: string;
  /** Who may issue it. `client`: any client; `multi`: only inside a multi; `server`: only members themselves. */
  readonly from: "client" | "multi" | "server";
}

export interface WriteOperation extends Common {
  readonly kind: "write";
  /** Decodes the request. Sets `reader.bad` if the body is malformed. */
  decode(reader: Reader): unknown;
  prepare(context: PrepareContext, request: unknown): TxnBody | ErrorCode;
  /** Writes the reply body for a successful write, right after it was applied to `tree`. */
  reply(writer: Writer, applied: Applied, tree: DataTree): void;
}

export interface ReadOperation extends Common {
  readonly kind: "read";
  /** Writes the reply body, or returns an error and writes nothing. */
  serve(context: ReadContext, body: Buffer, writer: Writer): ErrorCode;
}

/** Handled by the connection or the pipeline. The reply to a sync is its path. */
export interface OtherOperation extends Common {
  readonly kind: "sync" | "ping" | "connection";
}

function write<F extends Fields>(
  label: string,
  request: Schema<F>,
  prepareOne: (context: PrepareContext, request: Decoded<Schema<F>>) => TxnBody | ErrorCode,
  reply: WriteOperation["reply"],
  from: Common["from"] = "client",
): WriteOperation {
  return {
    kind: "write",
    label,
    from,
    decode: (reader) => request.read(reader),
    prepare: prepareOne,
    reply,
  };
}

function serving<F extends Fields>(
  label: string,
  request: Schema<F>,
  handle: (context: ReadContext, request: Decoded<Schema<F>>, writer: Writer) => ErrorCode,
): ReadOperation {
  return {
    kind: "read",
    label,
    from: "client",
    serve: (context, body, writer) => {
      const decoded = request.decode(body);
      return decoded === undefined ? ErrorCode.marshallingError : handle(context, decoded, writer);
    },
  };
}

function reading<F extends Fields, R extends Fields>(
  label: string,
  request: Schema<F>,
  response: Schema<R>,
  handle: (context: ReadContext, request: Decoded<Schema<F>>) => ReadResult<Input<Schema<R>>>,
): ReadOperation {
  return serving(label, request, (context, decoded, writer) => {
    const body = handle(context, decoded);
    if (typeof body === "number") return body;
    response.write(writer, body);
    return ErrorCode.ok;
  });
}

/** getChildren2 has the body of getChildren, then the stat. */
function listing(also: { readonly stat: boolean }): ReadOperation {
  return serving("GETC", records.readRequest, (context, request, writer) => {
    const { tree } = context;
    const node = read.getChildren(context, request);
    if (typeof node === "number") return node;
    tree.listings.write(writer, node.children);
    if (also.stat) records.statResponse.write(writer, { stat: tree.statOf(node) });
    return ErrorCode.ok;
  });
}

function other(kind: OtherOperation["kind"], label: string): OtherOperation {
  return { kind, label, from: "client" };
}

const createSessionRequest = juteRecord("CreateSessionRequest", { timeOut: int() });

const stat = (applied: Applied) => must(applied.stat, "stat of a successful write");
const nothing = () => undefined;
const replyPath = (writer: Writer, applied: Applied) => records.pathRecord.write(writer, { path: applied.path });
const replyPathAndStat = (writer: Writer, applied: Applied) =>
  records.create2Response.write(writer, { path: applied.path, stat: stat(applied) });
const replyStat = (writer: Writer, applied: Applied) => records.statResponse.write(writer, { stat: stat(applied) });

const replyConfig = (writer: Writer, applied: Applied, tree: DataTree) =>
  records.getDataResponse.write(writer, {
    data: tree.dataOf(must(tree.find(applied.path), "config znode")),
    stat: stat(applied),
  });

function creating(type: prepare.CreateOp) {
  return (context: PrepareContext, request: records.CreateRequest & { readonly ttl?: number }) =>
    prepare.prepareCreate(context, type, request, request.ttl ?? -1);
}

const TABLE: Readonly<Partial<Record<OpCode, Operation>>> = {
  [OpCode.create]: write("CREA", records.createRequest, creating(OpCode.create), replyPath),
  [OpCode.create2]: write("CREA", records.createRequest, creating(OpCode.create2), replyPathAndStat),
  [OpCode.createContainer]: write("CREA", records.createRequest, creating(OpCode.createContainer), replyPathAndStat),
  [OpCode.createTTL]: write("CREA", records.createTTLRequest, creating(OpCode.createTTL), replyPathAndStat),
  [OpCode.delete]: write("DELE", records.deleteRequest, prepare.prepareDelete, nothing),
  [OpCode.setData]: write("SETD", records.setDataRequest, prepare.prepareSetData, replyStat),
  [OpCode.setACL]: write("SETA", records.setACLRequest, prepare.prepareSetAcl, replyStat),
  [OpCode.check]: write("CHEC", records.checkVersionRequest, prepare.prepareCheck, nothing, "multi"),
  [OpCode.reconfig]: write("RECO", records.reconfigRequest, prepare.prepareReconfig, replyConfig),
  [OpCode.createSession]: write(
    "SESS",
    createSessionRequest,
    (context, request) => prepare.prepareCreateSession(context, request.timeOut),
    nothing,
    "server",
  ),
  [OpCode.closeSession]: write("CLOS", records.noFields, prepare.prepareCloseSession, nothing),
  [OpCode.multi]: {
    kind: "write",
    label: "MULT",
    from: "client",
    decode: (reader) => decodeWhole(reader, decodeMulti),
    prepare: (context, request) => prepareMulti(context, request as readonly MultiOp[]),
    reply: (writer, applied) => writeMultiResults(writer, must(applied.results, "results of a multi").map(multiResult)),
  },
  [OpCode.deleteContainer]: {
    kind: "write",
    label: "DELE",
    from: "server",
    decode: (reader) => reader.string(reader.remaining),
    prepare: (context, request) => prepare.prepareDeleteContainer(context, request as string),
    reply: nothing,
  },

  [OpCode.exists]: reading("EXIS", records.readRequest, records.statResponse, read.exists),
  [OpCode.getData]: reading("GETD", records.readRequest, records.getDataResponse, read.getData),
  [OpCode.getChildren]: listing({ stat: false }),
  [OpCode.getChildren2]: listing({ stat: true }),
  [OpCode.getACL]: reading("GETA", records.pathRecord, records.getACLResponse, (context, { path }) =>
    read.getAcl(context, path),
  ),
  [OpCode.getAllChildrenNumber]: reading(
    "GETACN",
    records.pathRecord,
    records.getAllChildrenNumberResponse,
    (context, { path }) => read.getAllChildrenNumber(context, path),
  ),
  [OpCode.getEphemerals]: reading(
    "GETE",
    records.getEphemeralsRequest,
    records.getEphemeralsResponse,
    (context, { prefixPath }) => read.getEphemerals(context, prefixPath),
  ),
  [OpCode.whoAmI]: reading("HOMI", records.noFields, records.whoAmIResponse, read.whoAmI),
  [OpCode.setWatches]: serving("SETW", records.setWatches, read.restoreWatches),
  [OpCode.setWatches2]: serving("STW2", records.setWatches2, read.restoreAllWatches),
  [OpCode.addWatch]: reading("ADDW", records.addWatchRequest, records.errorResponse, (context, { path, mode }) => {
    const err = read.addWatch(context, path, mode);
    return err === ErrorCode.ok ? { err } : err;
  }),
  [OpCode.checkWatches]: serving("CHKW", records.checkWatchesRequest, (context, { path, type }) =>
    read.checkWatches(context, path, type),
  ),
  [OpCode.removeWatches]: serving("REMW", records.removeWatchesRequest, (context, { path, type }) =>
    read.removeWatches(context, path, type),
  ),
  [OpCode.multiRead]: { kind: "read", label: "MLTR", from: "client", serve: serveMultiRead },

  [OpCode.sync]: other("sync", "SYNC"),
  [OpCode.ping]: other("ping", "PING"),
  [OpCode.auth]: other("connection", "NA"),
  [OpCode.sasl]: other("connection", "NA"),
};

/** Returns undefined for a type that clients may not send. They get `unimplemented` and are disconnected. */
export function clientOperation(type: number): Operation | undefined {
  const operation = TABLE[type as OpCode];
  return operation?.from === "client" ? operation : undefined;
}

/** Issued by a server on behalf of a connecting client. */
export const createSessionOperation: Operation = must(TABLE[OpCode.createSession], "createSession");

export interface WriteRequest extends Origin {
  readonly type: number;
  readonly cxid: number;
  readonly body: Buffer;
}

/**
 * Turns a write into the transaction for `zxid`, or into an error transaction if it fails validation. `wallMs` is the
 * leader's clock, used for the znode's ctime and mtime.
 */
export function prepareRequest(
  environment: PrepareEnvironment,
  request: WriteRequest,
  zxid: Zxid,
  wallMs: number,
): Transaction {
  const prepared = prepareBody(environment, request, zxid);
  const body: TxnBody = typeof prepared === "number" ? { type: OpCode.error, record: { err: prepared } } : prepared;
  return encodeTransaction({ clientId: request.sessionId, cxid: request.cxid, zxid, time: wallMs }, body);
}

/** Another member may have forwarded the request without validating it, so its type and body can be anything. */
function prepareBody(environment: PrepareEnvironment, request: WriteRequest, zxid: Zxid): TxnBody | ErrorCode {
  const operation = TABLE[request.type as OpCode];
  if (operation?.kind !== "write" || operation.from === "multi") return ErrorCode.unimplemented;
  if (request.body.length > environment.requestBytesMax) return ErrorCode.marshallingError;
  const reader = new Reader(request.body);
  const decoded = operation.decode(reader);
  return reader.bad
    ? ErrorCode.marshallingError
    : operation.prepare({ environment, origin: request, zxid, expansion: new AclExpansion() }, decoded);
}

/** Writes the reply body for an applied write that succeeded. A multi has a body even if it failed. */
export function writeReply(type: number, applied: Applied, tree: DataTree, writer: Writer): void {
  writeOperation(type).reply(writer, applied, tree);
}

function writeOperation(type: number): WriteOperation {
  const operation = TABLE[type as OpCode];
  assert(operation?.kind === "write", `operation ${type} is not a write`);
  return operation;
}

function decodeWhole<T>(reader: Reader, decode: (body: Buffer) => T | undefined): T | undefined {
  const value = decode(reader.bytes(reader.remaining));
  if (value === undefined) reader.fail();
  return value;
}

/** All operations share one zxid, and each sees the effects of the earlier ones. A failure skips the rest. */
function prepareMulti(context: PrepareContext, operations: readonly MultiOp[]): TxnBody | ErrorCode {
  if (operations.length > MULTI_OPERATIONS_MAX) return ErrorCode.badArguments;
  const { state } = context.environment;
  const txns: TxnBody<SubTxnType>[] = [];
  let failed = false;
  state.begin();
  for (const operation of operations) {
    const prepared = failed ? ErrorCode.runtimeInconsistency : prepareSub(context, operation);
    if (typeof prepared !== "number") {
      txns.push(prepared);
      continue;
    }
    failed = true;
    txns.push({ type: OpCode.error, record: { err: prepared } });
  }
  if (failed) state.rollback();
  else state.commit();
  return { type: OpCode.multi, record: { txns } };
}

function prepareSub(context: PrepareContext, operation: MultiOp): TxnBody<SubTxnType> | ErrorCode {
  switch (operation.type) {
    case OpCode.create:
    case OpCode.create2:
    case OpCode.createContainer:
      return prepare.prepareCreate(context, prepare.createOpOfFlags(operation.record.flags), operation.record, -1);
    case OpCode.createTTL: {
      const type = prepare.createOpOfFlags(operation.record.flags);
      return prepare.prepareCreate(
        context,
        type,
        operation.record,
        type === OpCode.createTTL ? operation.record.ttl : -1,
      );
    }
    case OpCode.delete:
      return prepare.prepareDelete(context, operation.record);
    case OpCode.setData:
      return prepare.prepareSetData(context, operation.record);
    case OpCode.check:
      return prepare.prepareCheck(context, operation.record);
  }
}

function multiResult(applied: Applied): MultiResult {
  switch (applied.type) {
    case OpCode.create:
      return { type: OpCode.create, record: { path: applied.path } };
    case OpCode.create2:
    case OpCode.createTTL:
    case OpCode.createContainer:
      return { type: OpCode.create2, record: { path: applied.path, stat: stat(applied) } };
    case OpCode.setData:
      return { type: OpCode.setData, record: { stat: stat(applied) } };
    case OpCode.delete:
    case OpCode.deleteContainer:
      return { type: OpCode.delete, record: {} };
    case OpCode.check:
      return { type: OpCode.check, record: {} };
    default:
      return { type: OpCode.error, record: { err: applied.err } };
  }
}

/** Each read succeeds or fails independently. No watches are set. */
function serveMultiRead(context: ReadContext, body: Buffer, writer: Writer): ErrorCode {
  const operations = decodeMultiRead(body);
  if (operations === undefined) return ErrorCode.marshallingError;
  if (operations.length > MULTI_OPERATIONS_MAX) return ErrorCode.badArguments;
  const results: MultiResult[] = [];
  let bytes = 0;
  for (const operation of operations) {
    if (bytes > MULTI_READ_BYTES_MAX) return ErrorCode.badArguments;
    const result = readOne(context, operation);
    results.push(result);
    if (result.type === OpCode.getData) bytes += result.record.data?.length ?? 0;
    else if (result.type === OpCode.getChildren)
      for (const name of result.record.children) bytes += name.length + NAME_BYTES;
  }
  writeMultiResults(writer, results);
  return ErrorCode.ok;
}

/** What a child's name counts besides its characters: its length, and the work of listing it. */
const NAME_BYTES = 16;

function readOne(context: ReadContext, { type, record }: MultiReadOp): MultiResult {
  const request = { path: record.path, watch: false };
  if (type === OpCode.getData) {
    const result = read.getData(context, request);
    return typeof result === "number"
      ? { type: OpCode.error, record: { err: result } }
      : { type, record: { data: result.data, stat: result.stat } };
  }
  const result = read.getChildren(context, request);
  return typeof result === "number"
    ? { type: OpCode.error, record: { err: result } }
    : { type, record: { children: context.tree.childrenOf(result) } };
}
