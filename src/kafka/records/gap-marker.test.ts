import { expect, test } from "vitest";
import { batchLastOffset, isBatchChecksumValid } from "./batch.ts";
import { buildEndTxnMarker, readEndTxnMarker } from "./control.ts";
import { CLOSING_PRODUCER_ID, gapMarker, gapStartOf } from "./gap-marker.ts";

const COMMIT = { committed: true, coordinatorEpoch: 0, timestamp: 7 };

test.each([0, 2 ** 40])("a gap from %d ends in an ordinary marker that names its start", (from) => {
  const marker = gapMarker(from, from + 1000, 7);
  expect(isBatchChecksumValid(marker, 0, marker.length)).toBe(true);
  expect(batchLastOffset(marker, 0)).toBe(from + 999);
  expect(readEndTxnMarker(marker, 0, marker.length)).toEqual(COMMIT);
  expect(gapStartOf(marker, 0, marker.length)).toBe(from);
});

test.each([5, CLOSING_PRODUCER_ID])("another marker of producer %d gives up nothing", (producerId) => {
  const marker = buildEndTxnMarker(producerId, 0, COMMIT);
  expect(gapStartOf(marker, 0, marker.length)).toBeUndefined();
});
