import type { StateLimit } from "../../../host/state-limits.ts";
import type { RequestContext } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { nextShareSessionEpoch, ShareSessionEpoch } from "../../protocol/messages/share-fetch.ts";
import { refused, type Refusal } from "../../records/validate.ts";
import { SHARE_PARTITION_BYTES } from "../../share/share-partitions.ts";
import { SESSION_PARTITION_BYTES, sessionBytes, ShareSession } from "./share-session.ts";

const SESSION_PARTITIONS_MAX = 50_000;

const NOT_FOUND = refused(ErrorCode.SHARE_SESSION_NOT_FOUND, "The member has no share session on this broker.");

export interface ShareMember {
  readonly groupId: string;
  readonly memberId: string;
}

/** A broker's share sessions. Each ends with the connection that opened it. Source: ShareSessionCache at 4.4.0. */
export class ShareSessions {
  bytes = 0;
  readonly #sizeMax: number;
  readonly #limit: StateLimit;
  readonly #sessions = new Map<
    string,
    { readonly session: ShareSession; readonly unwatch: (() => void) | undefined }
  >();
  #isClosed = false;

  constructor(sizeMax: number, limit: StateLimit) {
    this.#sizeMax = sizeMax;
    this.#limit = limit;
  }

  get size(): number {
    return this.#sessions.size;
  }

  /** Replaces the member's session, if it has one. The member keeps its locks. */
  open(member: ShareMember, context: RequestContext): ShareSession | Refusal {
    if (this.#isClosed || context.connection?.isClosed === true) return NOT_FOUND;
    const key = keyOf(member);
    const demand = this.#sessions.has(key) ? "ongoing" : "new";
    this.#remove(key);
    if (this.size >= this.#sizeMax) {
      const message = `The broker has ${this.size} share sessions. Close unused consumers, or raise group.share.max.share.sessions.`;
      return refused(ErrorCode.SHARE_SESSION_LIMIT_REACHED, message);
    }
    if (!this.#limit.admits(context, demand, { key, bytes: sessionBytes(member.groupId), exists: this.#exists(key) }))
      return refused(ErrorCode.SHARE_SESSION_LIMIT_REACHED, this.#limit.refusal);
    const session = new ShareSession(member.groupId, member.memberId, (addedBytes) => (this.bytes += addedBytes));
    this.#sessions.set(key, { session, unwatch: context.connection?.watchClose(() => this.end(session)) });
    return session;
  }

  /** Checks a request's epoch, and advances the session's. */
  resume(member: ShareMember, epoch: number): ShareSession | Refusal {
    if (epoch === ShareSessionEpoch.open)
      return refused(ErrorCode.INVALID_SHARE_SESSION_EPOCH, "Only ShareFetch can open a share session.");
    const session = this.#sessions.get(keyOf(member))?.session;
    if (session === undefined) return NOT_FOUND;
    if (epoch !== session.epoch && epoch !== ShareSessionEpoch.close)
      return refused(
        ErrorCode.INVALID_SHARE_SESSION_EPOCH,
        `The share session expects epoch ${session.epoch}, not ${epoch}.`,
      );
    session.epoch = nextShareSessionEpoch(session.epoch);
    session.wake?.();
    return session;
  }

  /** Ends the session if it may not have so many more partitions. The client then tries again with a new one. */
  makeRoom(session: ShareSession, addedCount: number, context: RequestContext): Refusal | undefined {
    const problem = addedCount === 0 ? undefined : this.#roomProblem(session, addedCount, context);
    if (problem === undefined) return undefined;
    this.end(session);
    return refused(ErrorCode.SHARE_SESSION_LIMIT_REACHED, problem);
  }

  /** Releases the member's records too. A session that has been replaced no longer speaks for the member. */
  end(session: ShareSession): void {
    if (!session.isOpen) return;
    session.releaseRecords();
    this.#remove(keyOf(session));
  }

  close(): void {
    this.#isClosed = true;
    for (const key of this.#sessions.keys()) this.#remove(key);
  }

  #roomProblem(session: ShareSession, addedCount: number, context: RequestContext): string | undefined {
    const count = session.partitions.size + addedCount;
    if (count > SESSION_PARTITIONS_MAX)
      return `A share session can have ${SESSION_PARTITIONS_MAX} partitions, not ${count}. Add consumers.`;
    const key = keyOf(session);
    const bytes = addedCount * (SESSION_PARTITION_BYTES + SHARE_PARTITION_BYTES);
    const entry = { key: `${count} ${key}`, bytes, exists: this.#exists(key) };
    return this.#limit.admits(context, "more", entry) ? undefined : this.#limit.refusal;
  }

  #exists(key: string): () => boolean {
    return () => this.#sessions.has(key);
  }

  #remove(key: string): void {
    const known = this.#sessions.get(key);
    this.#sessions.delete(key);
    known?.unwatch?.();
    known?.session.close();
  }
}

function keyOf({ groupId, memberId }: ShareMember): string {
  return `${memberId.length} ${memberId}${groupId}`;
}
