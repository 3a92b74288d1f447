import type { Host } from "../../host/host.ts";
import type { MemberConfig } from "../config/member-config.ts";
import { juteLimits } from "../jute/limits.ts";
import { ErrorCode } from "../protocol/errors.ts";
import { NO_SESSION, toHex, zxid, type SessionId, type Zxid } from "../protocol/ids.ts";
import { OpCode } from "../protocol/op-codes.ts";
import type { Transaction } from "../protocol/transactions.ts";
import type { Database } from "../store/database.ts";
import type { AclPolicy } from "../tree/acl.ts";
import type { Applied } from "../tree/apply.ts";
import type { WriteRequest } from "../tree/operations.ts";
import type { DataTree } from "../tree/tree.ts";
import { describeBuckets } from "./expiry-queue.ts";
import { Proposer, type Reconfigure } from "./proposer.ts";
import { Reaper } from "./reaper.ts";
import { THIS_MEMBER, type CommitListener, type Committer, type Role } from "./role.ts";
import type { SessionIds } from "./session-ids.ts";
import { SessionTracker } from "./session-tracker.ts";
import { Ticker } from "./ticker.ts";
import type { ZnodeLimit } from "./tree-limits.ts";

const NO_BODY = Buffer.alloc(0);
/** How often sessions are checked. Apache ZooKeeper checks once a tick, which would add up to 2 s to a failover. */
const EXPIRY_CHECK_MS_MAX = 200;

export type PrimaryConfig = Pick<
  MemberConfig,
  | "globalOutstandingLimit"
  | "juteMaxbuffer"
  | "reconfigEnabled"
  | "tickTime"
  | "znodeContainerCheckIntervalMs"
  | "znodeContainerMaxPerMinute"
>;

export interface PrimaryOptions {
  readonly mode: "standalone" | "leader";
  readonly config: PrimaryConfig;
  /** How many members share globalOutstandingLimit. */
  readonly shares: number;
  readonly database: Pick<Database, "tree" | "apply">;
  readonly policy: AclPolicy;
  readonly znodeLimit: ZnodeLimit;
  readonly sessionIds: SessionIds;
  /** The first new transaction gets `lastZxid` + 1. */
  readonly lastZxid: Zxid;
  readonly committer: Committer;
  /** Undefined for a standalone member. */
  readonly reconfigure?: Reconfigure;
  /** Undefined for a standalone member. */
  readonly hearsQuorum?: () => boolean;
  mntrValues(): Readonly<Record<string, number>>;
}

/**
 * The role of a leader or standalone member. It turns requests from its own clients and its learners into transactions,
 * tracks sessions and expires them. Sources: ZooKeeperServer, LeaderZooKeeperServer.
 */
export class Primary implements Role {
  readonly mode: "standalone" | "leader";
  readonly outstandingMax: number;
  readonly #host: Host;
  readonly #options: PrimaryOptions;
  readonly #tracker: SessionTracker;
  readonly #proposer: Proposer;
  readonly #sessionTicker: Ticker;
  readonly #reaper: Reaper;

  constructor(host: Host, options: PrimaryOptions) {
    const { config, database, policy } = options;
    const { tree } = database;
    this.#host = host;
    this.#options = options;
    this.mode = options.mode;
    this.outstandingMax = Math.floor(config.globalOutstandingLimit / options.shares);
    const checkMs = Math.min(config.tickTime, EXPIRY_CHECK_MS_MAX);
    this.#tracker = new SessionTracker(checkMs, tree.sessions, host.clock.monotonicMs());
    this.#proposer = new Proposer({
      memory: options.znodeLimit,
      clock: host.clock,
      tree,
      lastZxid: options.lastZxid,
      policy,
      tracker: this.#tracker,
      requestBytesMax: juteLimits(config.juteMaxbuffer).frameBytesMax,
      reconfigure: config.reconfigEnabled ? (options.reconfigure ?? (() => ErrorCode.unimplemented)) : undefined,
    });
    this.#sessionTicker = new Ticker(host, checkMs, (now) => {
      for (const session of this.#tracker.expire(now, options.hearsQuorum?.())) this.#expire(session);
    });
    this.#reaper = new Reaper(host, {
      checkIntervalMs: config.znodeContainerCheckIntervalMs,
      maxPerMinute: config.znodeContainerMaxPerMinute,
      tree,
      remove: (path) => this.#submitInternal(OpCode.deleteContainer, NO_SESSION, Buffer.from(path)),
    });
  }

  get tree(): DataTree {
    return this.#options.database.tree;
  }

  get latestZxid(): Zxid {
    return zxid(Math.max(this.tree.lastZxid, this.#options.lastZxid));
  }

  get lastProposed(): Zxid {
    return this.#proposer.lastZxid;
  }

  start(commits: CommitListener): void {
    this.#options.committer.begin(commits);
    this.#sessionTicker.start();
    this.#reaper.start();
  }

  stop(): void {
    this.#options.committer.end();
    this.#sessionTicker.stop();
    this.#reaper.stop();
  }

  newSession(timeoutMs: number): SessionId {
    const id = this.#options.sessionIds.next(this.#tracker);
    this.#tracker.add(id, timeoutMs, this.#host.clock.monotonicMs());
    return id;
  }

  touch(session: SessionId, timeoutMs: number): boolean {
    return this.#tracker.touch(session, timeoutMs, this.#host.clock.monotonicMs());
  }

  revalidate(session: SessionId, timeoutMs: number, settle: (alive: boolean) => void): void {
    settle(this.moveSession(session, timeoutMs, THIS_MEMBER));
  }

  /** Moves the session to `owner`. Returns false if the session is unknown or closing. */
  moveSession(session: SessionId, timeoutMs: number, owner: unknown): boolean {
    const alive = this.touch(session, timeoutMs);
    if (alive) this.#tracker.setOwner(session, owner);
    return alive;
  }

  submit(request: WriteRequest): void {
    this.#options.committer.propose(this.#proposer.propose(request));
  }

  sync(): void {
    this.#options.committer.sync();
  }

  apply(transaction: Transaction): Applied {
    const applied = this.#options.database.apply(transaction);
    this.#proposer.applied(transaction);
    return applied;
  }

  sessionExpiries(): ReturnType<SessionTracker["expiries"]> {
    return this.#tracker.expiries(this.#host.clock.monotonicMs());
  }

  describeSessions(): string[] {
    return describeBuckets("Session", this.#host.clock, this.sessionExpiries(), (id) => `0x${toHex(id)}`);
  }

  mntrValues(): Readonly<Record<string, number>> {
    return this.#options.mntrValues();
  }

  #expire(session: SessionId): void {
    this.#host.log.info("Expiring client session", { session: `0x${toHex(session)}` });
    this.#submitInternal(OpCode.closeSession, session, NO_BODY);
  }

  #submitInternal(type: OpCode, sessionId: SessionId, body: Buffer): void {
    this.submit({ type, sessionId, cxid: 0, body, ids: [], owner: THIS_MEMBER });
  }
}
