import { assert, must } from "../../lib/assert.ts";
import type { DropCause } from "../protocol/dead-letters.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { AcknowledgeType } from "../protocol/messages/share-fetch.ts";
import { withPackedBatches } from "../protocol/packed-share-state.ts";
import { AWAITED_LETTERS, DeliveryState, type ShareProgress, type StateBatch } from "../protocol/share-state.ts";
import type { DeadLetter } from "../records/dead-letter-batch.ts";
import { refused, type Refusal } from "../records/validate.ts";
import { acknowledgementsOf, type AcknowledgementBatch } from "./acknowledgements.ts";
import {
  isLoneLastAttempt,
  selectRecords,
  windowLimit,
  type Demand,
  type LogPiece,
  type WindowRules,
} from "./selection.ts";
import {
  ALL_OFFSETS,
  FINISHED,
  isAvailable,
  sizeOf,
  Spans,
  type Lock,
  type OffsetRange,
  type RecordState,
  type Span,
} from "./spans.ts";

/** Estimated memory: a span in the window and in the write that saves it, and a state with its lock. */
const SPAN_BYTES = 6;
const STATE_BYTES = 140;
/** An acknowledgement cannot be refused, and may make a span of each locked record, here and at the coordinator. */
const LOCKED_RECORD_BYTES = 10;

/** In a window with more states, a renewal is rounded up to a step of the lock's duration, so that renewals share states. */
const EXACT_RENEWAL_STATES_MAX = 32;
const RENEWAL_STEPS = 32;

/** Finds the records in a range that were waiting for their dead letters at one moment. */
type AwaitingLetters = (range: OffsetRange) => OffsetRange[];

export interface AcquiredRecords {
  readonly firstOffset: number;
  lastOffset: number;
  readonly deliveryCount: number;
}

/** What can happen to a record. `abandoned`: it has reached the delivery limit. */
export const RECORD_EVENTS = [
  "delivered",
  "redelivered",
  "accepted",
  "rejected",
  "released",
  "expired",
  "abandoned",
  "dead_lettered",
  "dead_letter_failed",
] as const;
export type RecordEvent = (typeof RECORD_EVENTS)[number];

/**
 * The records of one partition that a share group has begun and not finished, as a pure core.
 * Source: SharePartition.java at 4.4.0. Unlike there, a change is never undone, so no record is ever in transition.
 */
export class ShareWindow {
  /** What has happened since the driver last emptied the list. */
  readonly events: { readonly event: RecordEvent; readonly offsets: OffsetRange }[] = [];
  /** Whether anything worth saving has happened since `snapshot`. */
  hasChanged = false;
  #spans: Spans;
  #redeliveries: number;
  #dropped: number;
  #deadLetters: number;
  #awaitedLetters: number;
  #logStartOffset = 0;

  /** What `stored` says of `validEndOffset` and later offsets is dropped, because other records will take them. */
  constructor(stored: ShareProgress, validEndOffset: number) {
    this.#spans = Spans.undeliveredFrom(Math.min(stored.startOffset, validEndOffset));
    this.#redeliveries = stored.redeliveries;
    this.#dropped = stored.dropped;
    this.#deadLetters = stored.deadLetters;
    const spans = Array.from(stored.stateBatches, (batch) => ({
      from: batch.firstOffset,
      to: Math.min(batch.lastOffset + 1, validEndOffset),
      state: loadedState(batch),
    }));
    this.#apply(spans.filter((span) => sizeOf(span) > 0));
    this.#awaitedLetters = totalSize(this.awaitingLetters()(ALL_OFFSETS));
  }

  get startOffset(): number {
    return this.#spans.startOffset;
  }

  /** Estimated memory, with room for the acknowledgements that are still to come. */
  get bytes(): number {
    const { count, states, lockedRecords } = this.#spans;
    return count * SPAN_BYTES + states.length * STATE_BYTES + lockedRecords * LOCKED_RECORD_BYTES;
  }

  get awaitsLetters(): boolean {
    return this.#awaitedLetters > 0;
  }

  /** Infinity if no record is locked. */
  get nextExpiryMs(): number {
    return this.#spans.states.reduce((first, state) => Math.min(first, state.lock?.expiresMs ?? Infinity), Infinity);
  }

  /** The first offset from `offset` on that may be delivered. Infinity if the window is full. */
  nextAvailable(offset: number, rules: WindowRules): number {
    const next = this.#spans.nextAvailable(offset);
    return next < windowLimit(this.#spans, rules) ? next : Infinity;
  }

  /** Whether the next delivery would be a record's last attempt. */
  needsOwnResponse(rules: WindowRules): boolean {
    return isLoneLastAttempt(this.#spans.firstAvailableState, rules);
  }

  countAvailable({ from, to }: OffsetRange, rules: WindowRules): number {
    const spans = this.#spans.within({ from, to: Math.min(to, windowLimit(this.#spans, rules)) });
    return totalSize(spans.filter(({ state }) => isAvailable(state)));
  }

  acquire(pieces: readonly LogPiece[], demand: Demand, rules: WindowRules, nowMs: number): AcquiredRecords[] {
    const selected = selectRecords(this.#spans, pieces, demand, rules);
    const lock = { memberId: demand.memberId, expiresMs: nowMs + rules.lockDurationMs };
    const newLotSize = totalSize(selected.filter(({ state }) => isAvailable(state) && state.deliveries === 0));
    const acquired: AcquiredRecords[] = [];
    const changes = selected.map((span): Span => {
      const { from, to, state } = span;
      if (state.isFinished) {
        this.hasChanged = true;
        return span;
      }
      const isFirst = state.deliveries === 0;
      const deliveries = state.deliveries + 1;
      if (!isFirst) this.#redeliveries += sizeOf(span);
      this.events.push({ event: isFirst ? "delivered" : "redelivered", offsets: span });
      const last = acquired.at(-1);
      if (last?.lastOffset === from - 1 && last.deliveryCount === deliveries) last.lastOffset = to - 1;
      else acquired.push({ firstOffset: from, lastOffset: to - 1, deliveryCount: deliveries });
      return {
        from,
        to,
        state: {
          isFinished: false,
          lock,
          deliveries,
          lotSize: isFirst ? newLotSize : state.lotSize,
          dropCause: undefined,
        },
      };
    });
    this.#apply(changes);
    return acquired;
  }

  /** Applies all of the well-formed batches, or none. Deleted offsets, and those below the start offset, are ignored. */
  acknowledge(
    memberId: string,
    batches: readonly AcknowledgementBatch[],
    rules: WindowRules,
    nowMs: number,
  ): Refusal | undefined {
    for (const batch of batches) {
      const refusal = this.#refusalOf(memberId, batch, rules);
      if (refusal !== undefined) return refusal;
    }
    const renewed = { memberId, expiresMs: this.#renewedExpiryMs(nowMs, rules) };
    const changes: Span[] = [];
    for (const batch of batches) {
      for (const acknowledgement of acknowledgementsOf(batch, this.#firstKeptOffset)) {
        for (const span of this.#spans.within(acknowledgement))
          changes.push({
            from: span.from,
            to: span.to,
            state: this.#acknowledged(span, acknowledgement.type, renewed, rules),
          });
      }
    }
    this.#change(changes);
    return undefined;
  }

  releaseAll(memberId: string, rules: WindowRules): void {
    this.#endLocks((lock) => lock.memberId === memberId, "released", rules);
  }

  expireLocks(nowMs: number, rules: WindowRules): void {
    this.#endLocks((lock) => lock.expiresMs <= nowMs, "expired", rules);
  }

  /** Forgets the records that the log has deleted, including locked ones. Dropped ones still get their dead letters. */
  dropBelow(logStartOffset: number): void {
    if (logStartOffset <= this.#firstKeptOffset) return;
    const deleted = this.#spans.within({ from: this.#firstKeptOffset, to: logStartOffset });
    this.#logStartOffset = logStartOffset;
    this.#change(deleted.filter(({ state }) => state.dropCause === undefined).map(finished));
  }

  /** The dropped records that have no dead letter yet. Only `settleLetters` changes them. */
  awaitingLetters(): AwaitingLetters {
    const spans = this.#spans;
    return (range) => spans.within(range).filter(({ state }) => state.dropCause !== undefined);
  }

  lettersOf(awaiting: readonly OffsetRange[], countMax: number): DeadLetter[] {
    const letters: DeadLetter[] = [];
    for (const { from, to, state } of awaiting.flatMap((range) => this.#spans.within(range))) {
      const cause = must(state.dropCause, "the cause of a dead letter");
      for (let offset = from; offset < to && letters.length < countMax; offset++)
        letters.push({ offset, deliveries: state.deliveries, cause });
    }
    return letters;
  }

  settleLetters(awaiting: readonly OffsetRange[], outcome: "written" | "unwanted"): void {
    const count = totalSize(awaiting);
    assert(count <= this.#awaitedLetters, "only an awaited dead letter can be settled");
    this.#awaitedLetters -= count;
    this.#dropped += count;
    if (outcome === "written") {
      this.#deadLetters += count;
      for (const offsets of awaiting) this.events.push({ event: "dead_lettered", offsets });
    }
    this.#change(awaiting.map(finished));
  }

  /** The records go on waiting. */
  countFailedLetters(awaiting: readonly OffsetRange[]): void {
    for (const offsets of awaiting) this.events.push({ event: "dead_letter_failed", offsets });
  }

  /** A delivery in progress is left out, so that a broker's failure does not count against the record's limit. */
  snapshot(): ShareProgress {
    const stateBatches: StateBatch[] = [];
    for (const { from, to, state } of this.#spans.within(ALL_OFFSETS)) {
      const deliveryCount = state.lock === undefined ? state.deliveries : state.deliveries - 1;
      if (!state.isFinished && deliveryCount === 0) continue;
      const deliveryState = state.isFinished ? DeliveryState.finished : DeliveryState.available;
      const batch = { firstOffset: from, lastOffset: to - 1, deliveryState, deliveryCount };
      const { dropCause } = state;
      stateBatches.push(
        dropCause === undefined ? batch : { ...batch, awaitedLetter: AWAITED_LETTERS.indexOf(dropCause) },
      );
    }
    this.hasChanged = false;
    return withPackedBatches({
      startOffset: this.startOffset,
      stateBatches,
      redeliveries: this.#redeliveries,
      dropped: this.#dropped,
      deadLetters: this.#deadLetters,
    });
  }

  get #firstKeptOffset(): number {
    return Math.max(this.startOffset, this.#logStartOffset);
  }

  #refusalOf(memberId: string, batch: AcknowledgementBatch, rules: WindowRules): Refusal | undefined {
    const { startOffset, endOffset } = this.#spans;
    if (batch.lastOffset < this.#firstKeptOffset) return undefined;
    if (batch.lastOffset >= endOffset) {
      const error = startOffset === endOffset ? ErrorCode.INVALID_RECORD_STATE : ErrorCode.INVALID_REQUEST;
      return refused(error, `Offset ${batch.lastOffset} has not been delivered by this leader.`);
    }
    const spans = this.#spans.within({
      from: Math.max(batch.firstOffset, this.#firstKeptOffset),
      to: batch.lastOffset + 1,
    });
    const foreign = spans.find(({ state }) => state.lock?.memberId !== memberId);
    if (foreign !== undefined) {
      return refused(
        ErrorCode.INVALID_RECORD_STATE,
        `The member does not hold offset ${foreign.from}. It was acknowledged before, its leader has changed, ` +
          `or its lock has expired (share.record.lock.duration.ms is ${rules.lockDurationMs}).`,
      );
    }
    if (!rules.mayRenew && batch.acknowledgeTypes.includes(AcknowledgeType.renew))
      return refused(ErrorCode.INVALID_RECORD_STATE, "The group has share.renew.acknowledge.enable=false.");
    return undefined;
  }

  #renewedExpiryMs(nowMs: number, { lockDurationMs }: WindowRules): number {
    const expiryMs = nowMs + lockDurationMs;
    if (this.#spans.states.length <= EXACT_RENEWAL_STATES_MAX) return expiryMs;
    const stepMs = Math.ceil(lockDurationMs / RENEWAL_STEPS);
    return Math.ceil(expiryMs / stepMs) * stepMs;
  }

  #acknowledged(span: Span, type: number, renewed: Lock, rules: WindowRules): RecordState {
    if (type === AcknowledgeType.renew) return { ...span.state, lock: renewed };
    if (type === AcknowledgeType.release) return this.#unlocked(span, "released", rules);
    if (type === AcknowledgeType.accept) this.events.push({ event: "accepted", offsets: span });
    if (type === AcknowledgeType.reject) return this.#drop(span, "rejected", rules);
    return FINISHED;
  }

  #endLocks(ends: (lock: Lock) => boolean, event: RecordEvent, rules: WindowRules): void {
    const ended = this.#spans.within(ALL_OFFSETS).filter(({ state }) => state.lock !== undefined && ends(state.lock));
    this.#change(ended.map((span) => ({ ...span, state: this.#unlocked(span, event, rules) })));
  }

  #unlocked(span: Span, event: RecordEvent, rules: WindowRules): RecordState {
    const { deliveryLimit } = rules;
    assert(span.state.lock !== undefined && span.state.deliveries > 0, "only a delivered record can be unlocked");
    this.events.push({ event, offsets: span });
    if (span.state.deliveries < deliveryLimit) return { ...span.state, lock: undefined };
    return this.#drop(span, "abandoned", rules);
  }

  #drop(span: Span, dropCause: DropCause, { deadLetterTopic }: WindowRules): RecordState {
    this.events.push({ event: dropCause, offsets: span });
    if (deadLetterTopic === undefined) {
      this.#dropped += sizeOf(span);
      return FINISHED;
    }
    this.#awaitedLetters += sizeOf(span);
    return { ...span.state, lock: undefined, dropCause };
  }

  #change(changes: readonly Span[]): void {
    if (changes.length > 0) this.hasChanged = true;
    this.#apply(changes);
  }

  #apply(changes: readonly Span[]): void {
    if (changes.length > 0) this.#spans = this.#spans.with(changes);
  }
}

function loadedState({
  firstOffset,
  lastOffset,
  deliveryState,
  deliveryCount,
  awaitedLetter = 0,
}: StateBatch): RecordState {
  if (deliveryState !== DeliveryState.available) return FINISHED;
  return {
    isFinished: false,
    lock: undefined,
    deliveries: deliveryCount,
    lotSize: lastOffset - firstOffset + 1,
    dropCause: AWAITED_LETTERS[awaitedLetter],
  };
}

function totalSize(ranges: readonly OffsetRange[]): number {
  return ranges.reduce((sum, range) => sum + sizeOf(range), 0);
}

function finished({ from, to }: OffsetRange): Span {
  return { from, to, state: FINISHED };
}
