import { juteRecord, ustring } from "../../codec/jute.ts";
import type { Writer } from "../../codec/writer.ts";
import type { Clock } from "../../host/clock.ts";
import { assertNever, must } from "../../lib/assert.ts";
import { ErrorCode } from "../protocol/errors.ts";
import type { SessionId } from "../protocol/ids.ts";
import { OpCode } from "../protocol/op-codes.ts";
import type { Id } from "../protocol/records.ts";
import type { Transaction } from "../protocol/transactions.ts";
import type { AclPolicy } from "../tree/acl.ts";
import type { Applied } from "../tree/apply.ts";
import { writeReply, type Operation, type WriteRequest } from "../tree/operations.ts";
import { restoreAllWatches, type ReadContext } from "../tree/read.ts";
import { Hold, type ClientConnection } from "./connection.ts";
import type { WatchLists } from "./large-set-watches.ts";
import { beginReply, finishReply } from "./replies.ts";
import { responseCost, TURN_COST } from "./request-cost.ts";
import { THIS_MEMBER, type CommitListener, type Role } from "./role.ts";
import type { ServerStats } from "./stats.ts";

/** SyncRequest and SyncResponse. The path is echoed without validation. */
const syncRecord = juteRecord("Sync", { path: ustring({ nullable: true }) });

/** A client's request on its way through the pipeline. */
export class ClientRequest implements WriteRequest {
  readonly connection: ClientConnection;
  readonly operation: Operation;
  readonly type: number;
  readonly sessionId: SessionId;
  readonly cxid: number;
  readonly body: Buffer;
  readonly ids: readonly Id[];
  readonly owner = THIS_MEMBER;
  /** Monotonic clock time in ms. */
  readonly receivedAt: number;
  /** False while a write waits for its commit, or a sync waits for earlier proposals to commit. */
  ready: boolean;
  applied: Applied | undefined = undefined;
  next: ClientRequest | undefined = undefined;
  /** What it adds to its connection's `outstandingCost`. */
  cost = 0;

  constructor(
    connection: ClientConnection,
    operation: Operation,
    type: number,
    cxid: number,
    body: Buffer,
    receivedAt: number,
  ) {
    this.connection = connection;
    this.operation = operation;
    this.type = type;
    this.sessionId = connection.session;
    this.cxid = cxid;
    this.body = body;
    this.ids = connection.ids;
    this.receivedAt = receivedAt;
    this.ready = operation.kind === "read" || operation.kind === "ping";
  }
}

/** One session's pending requests, in order. Exists only while the session has a request waiting. */
interface SessionQueue {
  head: ClientRequest | undefined;
  tail: ClientRequest | undefined;
  /** The queued write with the longest body, which later reads may return. */
  largestWrite: ClientRequest | undefined;
}

export interface PipelineOptions {
  readonly clock: Clock;
  readonly policy: AclPolicy;
  readonly watchLimit: NonNullable<ReadContext["watchLimit"]>;
  readonly stats: ServerStats;
  readonly role: Role;
  /** A createSession has committed, so the connect response can be sent. */
  sessionOpened(connection: ClientConnection): void;
  /** A closeSession has committed, whether the client requested it or the session expired. */
  sessionClosed(session: SessionId): void;
}

/**
 * Processes all requests for the lifetime of one role. Writes go to the role and return as commits. A committed
 * transaction is applied and fires its watches before the response is sent. Responses keep each session's request
 * order: a read waits for earlier writes of its own session, but not for those of other sessions.
 * Sources: FinalRequestProcessor, CommitProcessor (the ordering of 3.6, where sessions don't block each other).
 */
export class RequestPipeline implements CommitListener {
  readonly #options: PipelineOptions;
  readonly #role: Role;
  readonly #queues = new Map<SessionId, SessionQueue>();
  readonly #syncs: ClientRequest[] = [];
  readonly #throttled = new Set<ClientConnection>();
  #outstanding = 0;

  constructor(options: PipelineOptions) {
    this.#options = options;
    this.#role = options.role;
  }

  /** The number of accepted requests that are waiting for a response. */
  get outstanding(): number {
    return this.#outstanding;
  }

  submit(request: ClientRequest, cost = 0): void {
    const { connection, sessionId } = request;
    this.#outstanding += 1;
    connection.outstanding += 1;
    const queue = this.#queues.get(sessionId);
    if (request.ready && queue === undefined) {
      this.#respond(request);
      return;
    }
    const isWrite = request.operation.kind === "write";
    const writeBytes = queue?.largestWrite?.body.length ?? 0;
    if (queue === undefined)
      this.#queues.set(sessionId, { head: request, tail: request, largestWrite: isWrite ? request : undefined });
    else {
      if (queue.tail !== undefined) queue.tail.next = request;
      queue.tail = request;
      if (isWrite && request.body.length >= writeBytes) queue.largestWrite = request;
    }
    // All that waits behind a write is served in the turn of its commit, whether or not the client reads.
    request.cost = isWrite
      ? cost
      : cost + Math.max(writeBytes, responseCost(request.type, request.body, this.#role.tree));
    connection.outstandingCost += request.cost;
    if (this.#outstanding > this.#role.outstandingMax || connection.outstandingCost >= TURN_COST) {
      this.#throttled.add(connection);
      connection.hold(Hold.throttled);
    }
    if (isWrite) this.#role.submit(request);
    else if (request.operation.kind === "sync") {
      this.#syncs.push(request);
      this.#role.sync(request);
    }
  }

  /** Restores a part of the watches of a large request, before that is submitted. */
  restoreWatches(request: ClientRequest, part: WatchLists): void {
    this.#afterRestoring(request.connection, restoreAllWatches(this.#contextOf(request), part));
  }

  commit(transaction: Transaction): void {
    const { header } = transaction;
    const applied = this.#role.apply(transaction);
    this.#options.stats.commits += 1;
    const head = this.#queues.get(header.clientId)?.head;
    // Any other transaction came from another connection or from a server (session expiry, container deletion).
    if (
      head !== undefined &&
      !head.ready &&
      head.cxid === header.cxid &&
      header.zxid > head.connection.attachedAtZxid &&
      (header.type === head.type || header.type === OpCode.error)
    ) {
      head.applied = applied;
      head.ready = true;
      this.#drain(header.clientId);
    }
    if (header.type === OpCode.closeSession) this.#options.sessionClosed(header.clientId);
    this.#unthrottle();
  }

  synced(): void {
    const request = must(this.#syncs.shift(), "pending sync request");
    request.ready = true;
    this.#drain(request.sessionId);
    this.#unthrottle();
  }

  #drain(session: SessionId): void {
    const queue = this.#queues.get(session);
    if (queue === undefined) return;
    for (let head = queue.head; head?.ready === true; head = queue.head) {
      queue.head = head.next;
      if (queue.largestWrite === head) queue.largestWrite = undefined;
      // Delete the queue first, because responding may admit further requests from this session.
      if (queue.head === undefined) this.#queues.delete(session);
      this.#respond(head);
    }
  }

  /** Resumes throttled connections once the pipeline is below its limit or they have no outstanding requests. */
  #unthrottle(): void {
    for (const connection of this.#throttled) {
      if (this.#outstanding >= this.#role.outstandingMax && connection.outstanding > 0) continue;
      if (connection.outstandingCost >= TURN_COST) continue;
      this.#throttled.delete(connection);
      connection.release(Hold.throttled);
    }
  }

  #respond(request: ClientRequest): void {
    const { connection, operation, type, cxid } = request;
    const { clock, stats } = this.#options;
    this.#outstanding -= 1;
    connection.outstanding -= 1;
    connection.outstandingCost -= request.cost;
    if (!connection.open) return;
    const { tree } = this.#role;
    const zxid = tree.lastZxid;
    const writer = beginReply(cxid, zxid);
    const err = this.#writeBody(request, writer);
    if (type === OpCode.setWatches || type === OpCode.setWatches2) this.#afterRestoring(connection, err);
    if (err === ErrorCode.sessionMoved) {
      // The client has moved to another member, so a response would give it stale information.
      connection.end();
      return;
    }
    const now = clock.monotonicMs();
    const elapsed = Math.floor(now - request.receivedAt);
    if (operation.kind === "write") stats.updateLatency.observe(now - request.receivedAt);
    else if (operation.kind === "read") stats.readLatency.observe(now - request.receivedAt);
    stats.latency.add(elapsed);
    connection.stats.recordResponse(operation.label, cxid, zxid, now, elapsed);
    if (type === OpCode.createSession) {
      this.#options.sessionOpened(connection);
      return;
    }
    connection.send(finishReply(writer, err));
    if (type === OpCode.closeSession) connection.end();
  }

  #afterRestoring(connection: ClientConnection, err: ErrorCode): void {
    // Clients ignore an error in this response, and would wait for their watches forever.
    if (err === ErrorCode.badArguments)
      connection.refuse("its watches exceed a limit of their number, length or depth");
    // Its missed events may have closed the connection before the last watches were set.
    if (!connection.open) this.#role.tree.watches.removeWatcher(connection.id);
  }

  #contextOf({ sessionId, ids, connection }: ClientRequest): ReadContext {
    const { policy, watchLimit } = this.#options;
    return { tree: this.#role.tree, policy, session: sessionId, ids, watcher: connection.id, watchLimit };
  }

  #writeBody(request: ClientRequest, writer: Writer): ErrorCode {
    const { operation, body } = request;
    const { tree } = this.#role;
    switch (operation.kind) {
      case "read":
        return operation.serve(this.#contextOf(request), body, writer);
      case "write": {
        const applied = must(request.applied, "result of a committed write");
        // A failed multi reports errors in its body, except SessionMoved, which gets no response (ZOOKEEPER-2886).
        const err =
          applied.type === OpCode.multi && applied.err !== ErrorCode.sessionMoved ? ErrorCode.ok : applied.err;
        if (err === ErrorCode.ok) writeReply(request.type, applied, tree, writer);
        return err;
      }
      case "sync": {
        const sync = syncRecord.decode(body);
        if (sync === undefined) return ErrorCode.marshallingError;
        syncRecord.write(writer, sync);
        return ErrorCode.ok;
      }
      case "ping":
      case "connection":
        return ErrorCode.ok;
      default:
        return assertNever(operation);
    }
  }
}
