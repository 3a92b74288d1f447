import { LazyMap } from "../../../../lib/collections/lazy-map.ts";
import type { ErrorCode } from "../../../protocol/error-codes.ts";
import type { GroupEffect } from "../types.ts";
import type { MemberRecord } from "./types.ts";

/** A record whose latest value is not yet replicated. The group's own record has no member id. */
export interface Change {
  readonly kind: MemberRecord["kind"] | "group";
  readonly memberId: string;
  readonly number: number;
}

/** A response that may only be sent once every earlier change is replicated. */
export interface HeldResponse {
  readonly memberId: string;
  readonly effect: GroupEffect;
  failure(error: ErrorCode): GroupEffect;
}

/**
 * The changes of a consumer group that are in memory only, in order, and the responses that wait for them. A failed
 * append undoes nothing: its changes go back to the front of the queue.
 */
export class Unsaved {
  /** The changes of the append in flight. A group has one at a time. */
  appending: readonly Change[] | undefined;
  /** Set after a batch was too large, until the queue is empty. */
  isOneByOne = false;
  #queue = new LazyMap<string, Change>();
  #held: { readonly after: number; readonly response: HeldResponse }[] = [];
  #lastNumber = 0;

  get isEmpty(): boolean {
    return this.#queue.size === 0 && this.appending === undefined;
  }

  /** The members that have changes. */
  get memberIds(): string[] {
    const changes = [...(this.appending ?? []), ...this.#queue.values()];
    return changes.filter(({ kind }) => kind !== "group").map(({ memberId }) => memberId);
  }

  add(kind: Change["kind"], memberId = ""): void {
    const key = kind + memberId;
    if (!this.#queue.has(key)) this.#queue.set(key, { kind, memberId, number: ++this.#lastNumber });
  }

  /** Takes changes from the front of the queue for as long as `fits` accepts them. */
  beginAppend(fits: (change: Change) => boolean): void {
    const taken: Change[] = [];
    for (const [key, change] of this.#queue) {
      if (!fits(change)) break;
      taken.push(change);
      this.#queue.delete(key);
    }
    this.appending = taken;
  }

  /** Returns the responses that can now be sent. */
  appendSucceeded(): HeldResponse[] {
    this.appending = undefined;
    const [oldest] = this.#queue.values();
    if (oldest === undefined) this.isOneByOne = false;
    return this.#take(({ after }) => after < (oldest?.number ?? Infinity));
  }

  appendFailed(): void {
    const queue = new LazyMap<string, Change>();
    for (const change of this.appending ?? []) queue.set(change.kind + change.memberId, change);
    for (const [key, change] of this.#queue) if (!queue.has(key)) queue.set(key, change);
    this.#queue = queue;
    this.appending = undefined;
  }

  hold(response: HeldResponse): void {
    this.#held.push({ after: this.#lastNumber, response });
  }

  /** Gives up the held responses of one member, or of all, and returns the errors to send instead. */
  fail(error: ErrorCode, memberId?: string): GroupEffect[] {
    const failed = this.#take(({ response }) => memberId === undefined || response.memberId === memberId);
    return failed.map((response) => response.failure(error));
  }

  #take(isTaken: (held: { readonly after: number; readonly response: HeldResponse }) => boolean): HeldResponse[] {
    const taken = this.#held.filter(isTaken);
    if (taken.length > 0) this.#held = this.#held.filter((held) => !isTaken(held));
    return taken.map(({ response }) => response);
  }
}
