import { AcknowledgeType } from "../protocol/messages/share-fetch.ts";
import type { OffsetRange } from "./spans.ts";

export interface AcknowledgementBatch {
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly acknowledgeTypes: readonly number[];
}

/** Consecutive offsets with the same `AcknowledgeType`. */
export interface Acknowledgement extends OffsetRange {
  readonly type: number;
}

/** Why a partition's acknowledgements are malformed. Source: KafkaApis.validateAcknowledgementBatches at 4.4.0. */
export function acknowledgementProblem(
  batches: readonly AcknowledgementBatch[],
  isRenewAck: boolean,
): string | undefined {
  let previousOffset = -1;
  for (const batch of batches) {
    const problem = batchProblem(batch, previousOffset, isRenewAck);
    if (problem !== undefined)
      return `The acknowledgement of offsets ${batch.firstOffset} to ${batch.lastOffset} ${problem}.`;
    previousOffset = batch.lastOffset;
  }
  return undefined;
}

function batchProblem(batch: AcknowledgementBatch, previousOffset: number, isRenewAck: boolean): string | undefined {
  const { firstOffset, lastOffset, acknowledgeTypes: types } = batch;
  if (firstOffset > lastOffset) return "ends before it begins";
  if (firstOffset <= previousOffset) return `must begin after offset ${previousOffset}`;
  if (types.length !== 1 && types.length !== lastOffset - firstOffset + 1)
    return `has ${types.length} types, but needs one for all offsets or one for each`;
  const unknown = types.find((type) => type < AcknowledgeType.gap || type > AcknowledgeType.renew);
  if (unknown !== undefined) return `has the unknown type ${unknown}`;
  if (!isRenewAck && types.includes(AcknowledgeType.renew))
    return "renews a lock, which needs version 2 and IsRenewAck";
  return undefined;
}

/** Splits a well-formed batch where its type changes, and leaves out the offsets below `startOffset`. */
export function* acknowledgementsOf(batch: AcknowledgementBatch, startOffset: number): Generator<Acknowledgement> {
  const { firstOffset, lastOffset, acknowledgeTypes: types } = batch;
  let from = Math.max(firstOffset, startOffset);
  for (const [index, type] of types.entries()) {
    if (type === types[index + 1]) continue;
    const to = index === types.length - 1 ? lastOffset + 1 : firstOffset + index + 1;
    if (to <= from) continue;
    yield { from, to, type };
    from = to;
  }
}
