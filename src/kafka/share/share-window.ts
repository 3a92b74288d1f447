import { assert } from "../../lib/assert.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { AcknowledgeType } from "../protocol/messages/share-fetch.ts";
import { DeliveryState, type ShareProgress, type StateBatch } from "../protocol/share-state.ts";
import { refused, type Refusal } from "../records/validate.ts";
import { acknowledgementsOf, type AcknowledgementBatch } from "./acknowledgements.ts";
import { selectRecords, windowLimit, type Demand, type LogPiece, type WindowRules } from "./selection.ts";
import {
  FINISHED,
  isAvailable,
  sizeOf,
  Spans,
  type Lock,
  type OffsetRange,
  type RecordState,
  type Span,
} from "./spans.ts";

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
  readonly #spans: Spans;
  #redeliveries: number;

  /** What `stored` says of `validEndOffset` and later offsets is dropped, because other records will take them. */
  constructor(stored: ShareProgress, validEndOffset: number) {
    this.#spans = new Spans(Math.min(stored.startOffset, validEndOffset));
    this.#redeliveries = stored.redeliveries;
    const spans = stored.stateBatches.map((batch) => ({
      from: batch.firstOffset,
      to: Math.min(batch.lastOffset + 1, validEndOffset),
      state: loadedState(batch),
    }));
    this.#apply(spans.filter((span) => sizeOf(span) > 0));
  }

  get startOffset(): number {
    return this.#spans.startOffset;
  }

  get spanCount(): number {
    return this.#spans.all.length;
  }

  /** Infinity if no record is locked. */
  get nextExpiryMs(): number {
    return this.#spans.all.reduce((first, { state }) => Math.min(first, state.lock?.expiresMs ?? Infinity), Infinity);
  }

  /** The first offset from `offset` on that may be delivered. Infinity if the window is full. */
  nextAvailable(offset: number, rules: WindowRules): number {
    const next = this.#spans.nextAvailable(offset);
    return next < windowLimit(this.#spans, rules) ? next : Infinity;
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
        state: { isFinished: false, lock, deliveries, lotSize: isFirst ? newLotSize : state.lotSize },
      };
    });
    this.#apply(changes);
    return acquired;
  }

  /** Applies all of the well-formed batches, or none. Offsets below the start offset are ignored. */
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
    const renewed = { memberId, expiresMs: nowMs + rules.lockDurationMs };
    const changes: Span[] = [];
    for (const batch of batches) {
      for (const acknowledgement of acknowledgementsOf(batch, this.startOffset)) {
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

  /** Forgets the records that the log has deleted, including locked ones. */
  dropBelow(logStartOffset: number): void {
    if (logStartOffset > this.startOffset)
      this.#change([{ from: this.startOffset, to: logStartOffset, state: FINISHED }]);
  }

  /** A delivery in progress is left out, so that a broker's failure does not count against the record's limit. */
  snapshot(): ShareProgress {
    const stateBatches: StateBatch[] = [];
    for (const { from, to, state } of this.#spans.all) {
      const deliveryCount = state.lock === undefined ? state.deliveries : state.deliveries - 1;
      if (!state.isFinished && deliveryCount === 0) continue;
      const deliveryState = state.isFinished ? DeliveryState.finished : DeliveryState.available;
      stateBatches.push({ firstOffset: from, lastOffset: to - 1, deliveryState, deliveryCount });
    }
    this.hasChanged = false;
    return { startOffset: this.startOffset, stateBatches, redeliveries: this.#redeliveries };
  }

  #refusalOf(memberId: string, batch: AcknowledgementBatch, rules: WindowRules): Refusal | undefined {
    const { startOffset, endOffset } = this.#spans;
    if (batch.lastOffset < startOffset) return undefined;
    if (batch.lastOffset >= endOffset) {
      const error = startOffset === endOffset ? ErrorCode.INVALID_RECORD_STATE : ErrorCode.INVALID_REQUEST;
      return refused(error, `Offset ${batch.lastOffset} has not been delivered by this leader.`);
    }
    const spans = this.#spans.within({ from: batch.firstOffset, to: batch.lastOffset + 1 });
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

  #acknowledged(span: Span, type: number, renewed: Lock, rules: WindowRules): RecordState {
    if (type === AcknowledgeType.renew) return { ...span.state, lock: renewed };
    if (type === AcknowledgeType.release) return this.#unlocked(span, "released", rules);
    if (type === AcknowledgeType.accept) this.events.push({ event: "accepted", offsets: span });
    if (type === AcknowledgeType.reject) this.events.push({ event: "rejected", offsets: span });
    return FINISHED;
  }

  #endLocks(ends: (lock: Lock) => boolean, event: RecordEvent, rules: WindowRules): void {
    const ended = this.#spans.all.filter(({ state }) => state.lock !== undefined && ends(state.lock));
    this.#change(ended.map((span) => ({ ...span, state: this.#unlocked(span, event, rules) })));
  }

  #unlocked(span: Span, event: RecordEvent, { deliveryLimit }: WindowRules): RecordState {
    assert(span.state.lock !== undefined && span.state.deliveries > 0, "only a delivered record can be unlocked");
    this.events.push({ event, offsets: span });
    if (span.state.deliveries < deliveryLimit) return { ...span.state, lock: undefined };
    this.events.push({ event: "abandoned", offsets: span });
    return FINISHED;
  }

  #change(changes: readonly Span[]): void {
    if (changes.length > 0) this.hasChanged = true;
    this.#apply(changes);
  }

  #apply(changes: readonly Span[]): void {
    if (changes.length > 0) this.#spans.replace(changes);
  }
}

function loadedState({ firstOffset, lastOffset, deliveryState, deliveryCount }: StateBatch): RecordState {
  if (deliveryState !== DeliveryState.available) return FINISHED;
  return { isFinished: false, lock: undefined, deliveries: deliveryCount, lotSize: lastOffset - firstOffset + 1 };
}

function totalSize(ranges: readonly OffsetRange[]): number {
  return ranges.reduce((sum, range) => sum + sizeOf(range), 0);
}
