import { expect, test } from "vitest";
import { buildBatch } from "../../records/build.ts";
import { buildEndTxnMarker } from "../../records/control.ts";
import { isProvenCommit } from "./commit-proof.ts";

/** One character for each offset: a record, a marker of producer 7 or 8, or a missing batch. Epoch 5 begins at offset 2. */
function logOf(text: string, startOffset = 0) {
  const batches = text.split("").map((kind, offset) => {
    if (kind === "-") return undefined;
    const batch =
      kind === "r"
        ? buildBatch([{ key: null, value: null, timestamp: 0 }])
        : buildEndTxnMarker(Number(kind), 0, { committed: true, coordinatorEpoch: 0, timestamp: 0 });
    batch.writeBigInt64BE(BigInt(offset));
    return batch;
  });
  const epochs = [
    { epoch: 4, startOffset: 0 },
    { epoch: 5, startOffset: 2 },
  ];
  const read = async ({ offset, maxOffset }) => ({
    chunks: batches.slice(offset, maxOffset).filter(Boolean).slice(0, 2),
  });
  return { startOffset, epochs, read };
}

const OPEN = { producerId: 7, firstOffset: 7, followsHole: false };

test.each([
  ["other producers' batches lie between", logOf("r7rr8rr"), 5, 2, true],
  ["nothing lies between", logOf("rrrrrr7"), 5, 7, true],
  ["its producer's marker lies between", logOf("rrrrrr7"), 5, 2, false],
  ["a batch is missing between", logOf("rrrr-rr"), 5, 2, false],
  ["the batch before it is missing", logOf("rrrrrr-"), 5, 2, false],
  ["the begin has been deleted", logOf("rrrrrrr", 3), 5, 2, false],
  ["the begin is of an earlier leader epoch", logOf("rrrrrrr"), 4, 2, false],
  ["the begin lies behind it", logOf("rrrrrrr"), 5, 8, false],
])("if %s, the open transaction's commit is proven: $4", async (_, log, leaderEpoch, offset, expected) => {
  expect(await isProvenCommit(log, OPEN, { kind: "committedAt", begin: { leaderEpoch, offset } })).toBe(expected);
});

test("an earlier transaction is committed too, but not a later one at an offset that is used again", async () => {
  const upTo = (leaderEpoch, open = OPEN) =>
    isProvenCommit(logOf("rrrrrrr"), open, { kind: "committedUpTo", begin: { leaderEpoch, offset: 20 } });
  expect([await upTo(6), await upTo(5), await upTo(4)]).toEqual([true, true, false]);
  expect(await upTo(5, { ...OPEN, followsHole: true })).toBe(false);
});
