import type { Clock } from "../../host/clock.ts";
import { zxid, type Zxid } from "../protocol/ids.ts";
import { OpCode } from "../protocol/op-codes.ts";
import type { ReconfigRequest } from "../protocol/records.ts";
import type { Transaction } from "../protocol/transactions.ts";
import { ErrorCode } from "../protocol/errors.ts";
import type { AclPolicy } from "../tree/acl.ts";
import { prepareRequest, type WriteRequest } from "../tree/operations.ts";
import type { PrepareEnvironment, SessionAuthority } from "../tree/prepare.ts";
import { PreparedState } from "../tree/prepared.ts";
import type { DataTree } from "../tree/tree.ts";
import type { SessionTracker } from "./session-tracker.ts";
import type { ZnodeLimit } from "./tree-limits.ts";

/** Returns the text of the requested config, whose version will be `zxid`. Undefined if reconfig is disabled. */
export type Reconfigure = (request: ReconfigRequest, zxid: Zxid) => Buffer | ErrorCode;

export interface ProposerOptions {
  readonly clock: Clock;
  readonly tree: DataTree;
  /** The first new transaction gets `lastZxid` + 1. */
  readonly lastZxid: Zxid;
  readonly policy: AclPolicy;
  readonly tracker: SessionTracker;
  readonly memory: ZnodeLimit;
  readonly requestBytesMax: number;
  readonly reconfigure: Reconfigure | undefined;
}

/**
 * Turns each write into a transaction with the next zxid, validated against all earlier proposals, and keeps the
 * session tracker in step with session transactions. Used by leaders and standalone members.
 * Sources: PrepRequestProcessor, ZooKeeperServer.processTxn.
 */
export class Proposer {
  readonly #clock: Clock;
  readonly #tracker: SessionTracker;
  readonly #environment: PrepareEnvironment;
  #lastZxid: Zxid;

  constructor(options: ProposerOptions) {
    const { clock, tree, tracker } = options;
    this.#clock = clock;
    this.#tracker = tracker;
    this.#lastZxid = options.lastZxid;
    const check: SessionAuthority["check"] = (session, owner) => tracker.check(session, owner);
    this.#environment = {
      state: new PreparedState(tree),
      policy: options.policy,
      owners: tree.options,
      memory: options.memory,
      requestBytesMax: options.requestBytesMax,
      reconfigure: (request, { sessionId, owner }, id) => {
        if (options.reconfigure === undefined) return ErrorCode.reconfigDisabled;
        const session = check(sessionId, owner);
        return session === ErrorCode.ok ? options.reconfigure(request, id) : session;
      },
      sessions: {
        check,
        checkGlobal: check,
        opening: (session, timeoutMs, owner) => {
          tracker.add(session, timeoutMs, clock.monotonicMs());
          tracker.setOwner(session, owner);
        },
        closing: (session) => tracker.close(session),
      },
    };
  }

  /** The zxid of the last proposed transaction. */
  get lastZxid(): Zxid {
    return this.#lastZxid;
  }

  propose(request: WriteRequest): Transaction {
    this.#lastZxid = zxid(this.#lastZxid + 1);
    return prepareRequest(this.#environment, request, this.#lastZxid, this.#clock.wallMs());
  }

  /** Called after the transaction has been applied to the tree. */
  applied({ header, body }: Transaction): void {
    this.#environment.state.applied(header.zxid);
    if (body.type === OpCode.createSession)
      this.#tracker.add(header.clientId, body.record.timeOut, this.#clock.monotonicMs());
    else if (body.type === OpCode.closeSession) this.#tracker.remove(header.clientId);
  }
}
