import { assert } from "../../lib/assert.ts";
import { restoreIdOf } from "../marks/marks.ts";
import { batchBaseOffset, batchIsControl, batchProducerId, batchRecordCount, setBatchOffsetAndEpoch } from "./batch.ts";
import { buildEndTxnMarker } from "./control.ts";
import { RecordCursor } from "./record-cursor.ts";

/**
 * Whatever continues a partition after a loss skips a gap, because applications may remember the offsets of lost records. A
 * transaction marker ends the gap, and says where it began. That tells the loss from compaction, which also leaves gaps.
 */

/** Of the markers that end no transaction. */
export const CLOSING_PRODUCER_ID = restoreIdOf("closing marker");

const FROM_HEADER = "odradek.gap.from";
/** The operator has chosen to leave out the records in the gap, so they are no loss. */
const CHOSEN_HEADER = "odradek.gap.chosen";

/** The batch that gives up the offsets in [from, to). It takes the last of them, so the partition goes on at `to`. */
export function gapMarker(from: number, to: number, timestamp: number, { isChosen = false } = {}): Buffer {
  assert(from < to, "a gap has an offset for its marker");
  const headers = [{ key: FROM_HEADER, value: Buffer.from(String(from)) }];
  if (isChosen) headers.push({ key: CHOSEN_HEADER, value: Buffer.from("true") });
  const marker = buildEndTxnMarker(
    CLOSING_PRODUCER_ID,
    0,
    { committed: true, coordinatorEpoch: 0, timestamp },
    headers,
  );
  setBatchOffsetAndEpoch(marker, 0, to - 1, 0);
  return marker;
}

/** The first offset that was given up. Undefined unless the batch of `size` bytes at `at` is a gap's marker. */
export function gapStartOf(batch: Buffer, at: number, size: number): number | undefined {
  const from = gapHeaderOf(batch, at, size, FROM_HEADER);
  return from === undefined ? undefined : Number(from.toString());
}

/** The first offset that the batch has or, as a gap's marker, has given up. */
export function firstOffsetCoveredBy(batch: Buffer, at: number, size: number): number {
  return gapStartOf(batch, at, size) ?? batchBaseOffset(batch, at);
}

export function isGapMarker(batch: Buffer, at: number, size: number): boolean {
  return gapHeaderOf(batch, at, size, FROM_HEADER) !== undefined;
}

export function isChosenGap(batch: Buffer, at: number, size: number): boolean {
  return gapHeaderOf(batch, at, size, CHOSEN_HEADER) !== undefined;
}

function gapHeaderOf(batch: Buffer, at: number, size: number, name: string): Buffer | undefined {
  if (!batchIsControl(batch, at) || batchProducerId(batch, at) !== CLOSING_PRODUCER_ID) return undefined;
  if (batchRecordCount(batch, at) === 0) return undefined;
  const record = new RecordCursor();
  record.open(batch, at, size);
  return record.next() ? (record.headers().find(({ key }) => key === name)?.value ?? undefined) : undefined;
}
