import { AcknowledgeType } from "../../protocol/messages/share-fetch.ts";
import { readFetched, type ConsumedRecord, type FetchedBytes } from "../fetch/fetched-batches.ts";

export interface ShareRecord extends ConsumedRecord {
  /** 1 for the first delivery. */
  readonly deliveryCount: number;
}

export interface OffsetSpan {
  readonly firstOffset: number;
  readonly lastOffset: number;
}

export interface Acknowledgement {
  readonly offset: number;
  readonly type: Exclude<keyof typeof AcknowledgeType, "gap">;
}

/** One partition of a ShareFetch response. The batches are whole, so they may also have other members' records. */
export interface AcquiredBytes extends FetchedBytes {
  /** They ascend without overlap. */
  readonly acquired: readonly (OffsetSpan & { readonly deliveryCount: number })[];
}

export interface AcquiredPart {
  readonly records: readonly ShareRecord[];
  /** The acquired offsets that have no record: transaction markers, and what compaction has removed. */
  readonly gaps: readonly OffsetSpan[];
  readonly decompressedBytes: number;
  readonly rest: AcquiredBytes | undefined;
  readonly problem: string | undefined;
}

/** Like `readFetched`, for the acquired records. An offset that was not decoded is never taken for a gap. */
export function readAcquired(fetched: AcquiredBytes, budgetBytes: number): AcquiredPart {
  const { acquired, from } = fetched;
  const { records: decoded, next, rest, problem, decompressedBytes } = readFetched(fetched, budgetBytes);
  const isWhole = rest === undefined && problem === undefined;
  const records: ShareRecord[] = [];
  const gaps: OffsetSpan[] = [];
  let index = 0;
  for (const { firstOffset, lastOffset, deliveryCount } of acquired) {
    const last = isWhole ? lastOffset : Math.min(lastOffset, next - 1);
    let expected = Math.max(firstOffset, from);
    for (let record = decoded[index]; record !== undefined && record.offset <= last; record = decoded[++index]) {
      if (record.offset < expected) continue;
      if (record.offset > expected) gaps.push({ firstOffset: expected, lastOffset: record.offset - 1 });
      records.push({ ...record, deliveryCount });
      expected = record.offset + 1;
    }
    if (expected <= last) gaps.push({ firstOffset: expected, lastOffset: last });
  }
  return { records, gaps, decompressedBytes, rest: rest && { ...rest, acquired }, problem };
}

export interface AcknowledgementBatch {
  readonly firstOffset: number;
  lastOffset: number;
  readonly acknowledgeTypes: readonly [number];
}

/** Sorts by offset, and joins neighbours of the same type. */
export function acknowledgementBatches(
  acknowledgements: readonly Acknowledgement[],
  gaps: readonly OffsetSpan[],
): AcknowledgementBatch[] {
  const spans = [
    ...acknowledgements.map(({ offset, type }) => ({
      firstOffset: offset,
      lastOffset: offset,
      type: AcknowledgeType[type],
    })),
    ...gaps.map((gap) => ({ ...gap, type: AcknowledgeType.gap })),
  ];
  const batches: AcknowledgementBatch[] = [];
  for (const { firstOffset, lastOffset, type } of spans.toSorted((a, b) => a.firstOffset - b.firstOffset)) {
    const last = batches.at(-1);
    const continuesLast = last?.lastOffset === firstOffset - 1 && last.acknowledgeTypes[0] === type;
    if (continuesLast) last.lastOffset = lastOffset;
    else batches.push({ firstOffset, lastOffset, acknowledgeTypes: [type] });
  }
  return batches;
}
