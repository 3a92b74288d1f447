import * as fc from "fast-check";
import { expect, test } from "vitest";
import { must } from "../../../../lib/assert.ts";
import { isValidProgress } from "../../../protocol/packed-share-state.ts";
import { STATE_BATCHES_MAX } from "../../../protocol/share-state.ts";
import { decodeRecord, encodeRecord } from "../group-records.ts";
import { shareStateOf, stateValue } from "./records.ts";

const batch = (firstOffset: number, lastOffset = firstOffset, deliveryState = 2, deliveryCount = 1) => ({
  firstOffset,
  lastOffset,
  deliveryState,
  deliveryCount,
});
const STATE = {
  startOffset: 5,
  stateBatches: [batch(6, 206)],
  redeliveries: 4,
  dropped: 0,
  deadLetters: 0,
  stateEpoch: 7,
  leaderEpoch: 3,
  epochStarts: [{ epoch: 3, startOffset: 2 }],
};

function encoded(state: typeof STATE) {
  const value = stateValue(state, { cluster: "1@2", topic: "3@4" }, 9);
  return must(encodeRecord({ kind: "offset", groupId: "g", topic: "t", partition: 0, value }), "record");
}

test("a state is an offset commit of version 1, followed by its suffix", () => {
  const commit = "0001 0000000000000005 0000 0000000000000009 0000e6707a6eb000";
  const suffix =
    "0001 01 04314032 04334034 00 00000007 00000003 0000000000000004 00000000000000c9 05 01c8010a 03 03 02 00";
  expect(encoded(STATE).value?.toString("hex")).toBe((commit + suffix).replaceAll(" ", ""));
});

test("what dead letters add is in tagged fields, after the bytes of a record without them", () => {
  const plain = { ...STATE, stateBatches: [batch(5, 5, 0, 1), batch(6, 6, 0, 5)] };
  const stateBatches = [batch(5, 5, 0, 1), { ...batch(6, 6, 0, 5), awaitedLetter: 2 }];
  const state = { ...plain, stateBatches, dropped: 3, deadLetters: 2 };
  const { key, value } = encoded(state);
  const tags = "03 0008 0000000000000003 0108 0000000000000002 0203 030002".replaceAll(" ", "");
  expect(value.toString("hex")).toBe(encoded(plain).value.toString("hex").slice(0, -2) + tags);
  expect(shareStateOf(decodeRecord(key, value).value)).toEqual(state);
});

test("any valid state is read as it was written", async () => {
  const distance = fc.oneof(fc.nat(200), fc.integer({ min: 0, max: 2 ** 45 }));
  const shapes = fc.array(fc.tuple(distance, distance, fc.constantFrom(0, 2), fc.nat(0x7fff)));
  await fc.assert(
    fc.property(distance, shapes, (startOffset, batches) => {
      let next = startOffset;
      const stateBatches = batches.map(([gap, length, deliveryState, count]) => {
        const first = next + gap;
        next = first + length + 1;
        return batch(first, first + length, deliveryState, count);
      });
      const state = { ...STATE, startOffset, stateBatches };
      expect(isValidProgress(state)).toBe(true);
      const { key, value } = encoded(state);
      expect(shareStateOf(decodeRecord(key, value).value)).toEqual(state);
    }),
  );
});

test("a suffix that is cut short leaves the start offset", () => {
  const { key, value } = encoded(STATE);
  expect(shareStateOf(decodeRecord(key, value.subarray(0, -3)).value)).toMatchObject({
    startOffset: 5,
    stateBatches: [],
  });
});

test.for(
  Object.entries({
    "a batch below the start": { stateBatches: [batch(4, 6)] },
    "overlapping batches": { stateBatches: [batch(5, 6), batch(6)] },
    "a reversed batch": { stateBatches: [batch(7, 6)] },
    "an acquired record": { stateBatches: [batch(5, 5, 1)] },
    "a negative count": { stateBatches: [batch(5, 5, 0, -1)] },
    "too many batches": { stateBatches: Array.from({ length: STATE_BATCHES_MAX + 1 }, (_, at) => batch(5 + at)) },
    "batches but no start offset": { startOffset: -1 },
    "negative redeliveries": { redeliveries: -1 },
  }),
)("a state with %s is invalid", ([, fields]) => {
  expect(isValidProgress({ ...STATE, ...fields })).toBe(false);
});
