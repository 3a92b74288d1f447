import type { ShareGroupSettings } from "../config/share-group-config.ts";
import { STATE_BATCHES_MAX } from "../protocol/share-state.ts";
import {
  append,
  FINISHED,
  isAvailable,
  sizeOf,
  type OffsetRange,
  type RecordState,
  type Span,
  type Spans,
} from "./spans.ts";

/** Not even a batch is finished beyond this width, so that the state can always be stored. */
const WINDOW_WIDTH_MAX = STATE_BATCHES_MAX - 1;
/** Each range of a delivery is an object until the response is sent, so scattered records come back in parts. */
const REDELIVERED_RANGES_MAX = 1000;

export type WindowRules = Pick<
  ShareGroupSettings,
  "deadLetterTopic" | "deliveryLimit" | "lockDurationMs" | "mayRenew" | "recordLocksMax"
>;

/** What a read of the log has shown: one batch, or offsets with nothing to deliver (compacted, aborted or a marker). */
export interface LogPiece extends OffsetRange {
  readonly hasRecords: boolean;
}

export interface Demand {
  readonly memberId: string;
  readonly recordsMax: number;
  /** Whether the limits on records may be exceeded up to the end of a batch. */
  readonly finishesBatch: boolean;
  /** Whether the response may have records of other partitions. */
  readonly sharesResponse: boolean;
}

/** Nothing is delivered from this offset on until the start offset has moved. */
export function windowLimit(spans: Spans, { recordLocksMax }: WindowRules): number {
  return Math.max(spans.endOffset, spans.startOffset + recordLocksMax);
}

/**
 * Chooses the available offsets for one delivery, lowest first, and returns them in their present states. Those on the
 * way that have no record are returned as finished. Source: SharePartition.acquire at 4.4.0.
 */
export function selectRecords(spans: Spans, pieces: readonly LogPiece[], demand: Demand, rules: WindowRules): Span[] {
  const selected: Span[] = [];
  const softLimit = windowLimit(spans, rules);
  const hardLimit = demand.finishesBatch ? Math.max(softLimit, spans.startOffset + WINDOW_WIDTH_MAX) : softLimit;
  let count = 0;
  let firstPortion: number | undefined;
  for (const piece of pieces) {
    if (count >= demand.recordsMax || piece.from >= softLimit) break;
    for (const { from, to, state } of spans.within(piece)) {
      if (!isAvailable(state)) continue;
      if (!piece.hasRecords) {
        append(selected, { from, to, state: FINISHED });
        continue;
      }
      if (state.deliveries > 0 && selected.length >= REDELIVERED_RANGES_MAX) return selected;
      // Records that keep failing do not share a delivery with others, which they could use up too.
      if (demand.sharesResponse && isLoneLastAttempt(state, rules)) return selected;
      const portion = portionOf(state, rules);
      firstPortion ??= portion;
      if (portion !== firstPortion) return selected;
      const countMax = demand.finishesBatch ? portion : Math.min(portion, demand.recordsMax);
      const taken = { from, to: Math.min(to, hardLimit, from + countMax - count), state };
      if (sizeOf(taken) > 0) append(selected, taken);
      if (taken.to < to) return selected;
      count += sizeOf(taken);
    }
  }
  return selected;
}

export function isLoneLastAttempt(state: RecordState, rules: WindowRules): boolean {
  return state.deliveries + 1 >= rules.deliveryLimit && portionOf(state, rules) === 1;
}

/** From half of the delivery limit on, each delivery has half as many records as the one before, and the last has one. */
function portionOf({ deliveries, lotSize }: RecordState, { deliveryLimit }: WindowRules): number {
  const halvings = deliveries - Math.max(2, Math.ceil(deliveryLimit / 2)) + 1;
  if (halvings <= 0) return Infinity;
  const isLastDelivery = deliveries + 1 >= deliveryLimit;
  return isLastDelivery ? 1 : Math.max(1, Math.floor(lotSize / 2 ** halvings));
}
