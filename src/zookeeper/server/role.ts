import type { SessionId, Zxid } from "../protocol/ids.ts";
import type { Transaction } from "../protocol/transactions.ts";
import type { Applied } from "../tree/apply.ts";
import type { WriteRequest } from "../tree/operations.ts";
import type { DataTree } from "../tree/tree.ts";

/** The server mode as reported by srvr and mntr. */
export type ServerMode = "standalone" | "leader" | "follower" | "observer" | "read-only";

/** The `Origin.owner` of sessions that are connected to this member. */
export const THIS_MEMBER: unique symbol = Symbol("this member");

/** Receives a role's committed transactions and completed syncs, in order. */
export interface CommitListener {
  /** Called once per committed transaction, in zxid order. Completes the request waiting for it, if any. */
  commit(transaction: Transaction): void;
  /** Completes the oldest pending sync: everything proposed before it has been committed. */
  synced(): void;
}

/** Makes a primary's transactions durable, locally or on a quorum, and commits them in order. */
export interface Committer {
  /** Starts reporting commits and completed syncs to `commits`. */
  begin(commits: CommitListener): void;
  /** Stops reporting. */
  end(): void;
  propose(transaction: Transaction): void;
  /** Calls `synced` once everything proposed so far is committed. */
  sync(): void;
}

/**
 * How a serving member orders writes and tracks sessions. A standalone member prepares, logs and commits on its own.
 * A leader waits for a quorum between logging and committing. A learner forwards writes to its leader and applies the
 * commits it gets back. A read-only member has no writes.
 */
export interface Role {
  readonly mode: ServerMode;
  readonly tree: DataTree;
  /** The number of outstanding requests above which clients are throttled. */
  readonly outstandingMax: number;
  /** If a client has seen a later zxid, this member lags behind the one the client used before. */
  readonly latestZxid: Zxid;
  /** The zxid of the last transaction this member knows of, committed or not. */
  readonly lastProposed: Zxid;
  start(commits: CommitListener): void;
  /** Stops committing transactions and tracking sessions. */
  stop(): void;

  /** Allocates a session id. The session is open once its createSession is committed. */
  newSession(timeoutMs: number): SessionId;
  /** Returns false if the session is unknown or closing, in which case its request is dropped. */
  touch(session: SessionId, timeoutMs: number): boolean;
  /** Checks a session whose client reconnected with the right password. `settle` may be called now or later. */
  revalidate(session: SessionId, timeoutMs: number, settle: (alive: boolean) => void): void;
  /** Ends a session without a transaction. Only a read-only member does that. */
  forgetSession?(session: SessionId): void;

  /** The result arrives through `commit`, as a transaction with the same session and cxid. */
  submit(request: WriteRequest): void;
  /** Syncs complete through `synced`, in call order. */
  sync(request: WriteRequest): void;
  /** Applies a committed transaction to the tree and to the role's own state. */
  apply(transaction: Transaction): Applied;

  /** Sessions grouped by their expiry time on the monotonic clock. Learners do not track that. */
  sessionExpiries?(): readonly (readonly [expiresAt: number, sessions: readonly SessionId[]])[];
  /** The session lines of the four-letter word dump. */
  describeSessions(): readonly string[];
  /** Role-specific mntr values, keyed without the zk_ prefix. */
  mntrValues(): Readonly<Record<string, number>>;
}
