import { expect, test } from "vitest";
import { buildEndTxnMarker } from "../../records/control.ts";
import { segmentFileName } from "../files/names.ts";
import { LogFixture, testBatch } from "../testing.ts";
import { OPEN_END } from "./damage-file.ts";
import { MARKER_BYTES } from "./lost-markers.ts";
import { repairLog } from "./repair-log.ts";

const FILE = segmentFileName(0, "log");
const DATA_BYTES = testBatch({ count: 2 }).length;
const UNKNOWN = "Aborted a transaction whose outcome was lost";

/**
 * Producer 1 writes offsets 0-1 and ends at 4, producer 2 writes 2-3 and 5-6 and commits at 7, and producer 1 writes 8-9
 * and ends the other way at 10. `damage` changes the file, and the repair then finds no other replica.
 */
async function repaired(committed, damage, { cleanupPolicy = ["delete"], shared = [] } = {}) {
  const fixture = new LogFixture({ cleanupPolicy });
  const write = (producerId, baseSequence) =>
    fixture.append({ count: 2, producerId, producerEpoch: 0, baseSequence, transactional: true });
  const end = (producerId, commit) =>
    fixture.appendBytes(
      buildEndTxnMarker(producerId, 0, { committed: commit, coordinatorEpoch: 0, timestamp: 1 }),
      0,
      "coordinator",
    );
  write(1, 0);
  write(2, 0);
  end(1, committed);
  write(2, 2);
  end(2, true);
  write(1, 2);
  end(1, !committed);
  await fixture.settle(fixture.log.close());
  const bytes = Buffer.from(fixture.content(FILE));
  damage(bytes);
  fixture.write(FILE, bytes);
  fixture.node.kill();
  fixture.node.start();
  await fixture.reopen({ highWatermark: 11 });
  await fixture.settle(fixture.log.close());
  await fixture.settle(
    repairLog(fixture.context, fixture.log, {
      kind: "end",
      cutAt: OPEN_END,
      lastInSync: { leaderEpoch: 1, isEndLost: true },
      shared,
    }),
  );
  await fixture.reopen({ clean: true, onDamage: () => expect.unreachable("the repair has ended") });
  const { log } = fixture;
  log.setHighWatermark(log.endOffset);
  expect(log.lastStableOffset).toBe(11);
  return {
    aborted: log.abortedTransactions(0, 11).map((txn) => [txn.producerId, txn.firstOffset, txn.lastOffset]),
    unknown: fixture.node.log.lines().filter((line) => line.includes(UNKNOWN)).length,
  };
}

const flip = (at, mask) => (bytes) => void (bytes[at < 0 ? bytes.length + at : at] ^= mask);
const outcomes = (committed) => ({ aborted: [committed ? [1, 8, 10] : [1, 0, 4]], unknown: 0 });

test.each([true, false])(
  "a flipped bit anywhere in a marker keeps every outcome (committed: %s)",
  async (committed) => {
    for (let byte = 0; byte < MARKER_BYTES; byte++)
      expect([byte, await repaired(committed, flip(2 * DATA_BYTES + byte, 1))]).toEqual([byte, outcomes(committed)]);
  },
);

test.each([true, false])(
  "so does a damaged last marker, or several damaged bits (committed: %s)",
  async (committed) => {
    expect(await repaired(committed, flip(34 - MARKER_BYTES, 1))).toEqual(outcomes(committed));
    expect(await repaired(committed, flip(2 * DATA_BYTES + 34, 0xff))).toEqual(outcomes(committed));
  },
);

test("an abort marker whose damage looks like a commit stays an abort", async () => {
  const damage = (bytes) => [69, 34].forEach((byte) => flip(2 * DATA_BYTES + byte, 1)(bytes));
  expect(await repaired(false, damage)).toEqual(outcomes(false));
});

test("a damaged data batch ends no transaction", async () => {
  for (const byte of [9, 22, 26, 50, 60, 70])
    expect([byte, await repaired(false, flip(2 * DATA_BYTES + MARKER_BYTES + byte, 0x20))]).toEqual([
      byte,
      outcomes(false),
    ]);
});

test("a gap aborts nothing", async () => {
  const start = 2 * DATA_BYTES + MARKER_BYTES;
  expect(await repaired(true, (file) => file.fill(0, start, start + DATA_BYTES))).toEqual(outcomes(true));
});
