// @tier gate
import { expect, test } from "vitest";
import { everyNth } from "../../../../test/support/harness/iterations.ts";
import { diskUse } from "../../../../test/support/simulated/disk-use.ts";
import { buildEndTxnMarker } from "../../records/control.ts";
import { SNAPSHOT_INTERVAL_BYTES } from "../producers/snapshot-files.ts";
import { LogFixture } from "../testing.ts";

const MB = 1e6;
/** The first window of a large batch is read twice. */
const READ_BYTES_MAX = 1.5 * SNAPSHOT_INTERVAL_BYTES;

/** Three idempotent producers take turns. */
async function write(fixture, batches, bytes, timestampAt = (offset) => 1000 + offset) {
  for (let count = 0; count < batches; count++) {
    const { endOffset, producers } = fixture.log;
    const producerId = endOffset % 3;
    const baseSequence = (producers.get(producerId)?.lastSequence ?? -1) + 1;
    fixture.append({ producerId, producerEpoch: 0, baseSequence, bytes, timestamp: timestampAt(endOffset) });
  }
  await fixture.settle(fixture.log.flush());
}

const stateOf = ({ log }) => ({
  endOffset: log.endOffset,
  maxTimestamp: log.segments.at(-1).maxTimestamp,
  producers: [...log.producers.values()].map((one) => [
    one.producerId,
    one.currentTxnFirstOffset,
    one.batches.map(({ lastSequence, lastOffset }) => [lastSequence, lastOffset]),
  ]),
});

/** Commits the log, and truncates what `diverge` then appends. Returns the bytes that the truncation has read. */
async function undo(fixture, diverge) {
  const before = stateOf(fixture);
  await diverge();
  fixture.log.setHighWatermark(before.endOffset);
  await fixture.settle(fixture.log.pruneSnapshots());
  const truncate = () => fixture.settle(fixture.log.truncateTo(before.endOffset));
  const { readBytes } = await diskUse([fixture.node], /t-0/, truncate);
  expect(stateOf(fixture)).toEqual(before);
  return readBytes;
}

const snapshotsOf = (fixture) => [...fixture.files().keys()].filter((name) => name.endsWith(".snapshot"));

test.each(
  everyNth(2, [
    [14, 900_000],
    [140, 900_000],
    [14, 4000],
    [140, 4000],
  ]),
)("a truncation reads little of a segment of %i MB in batches of %i bytes", async (megabytes, bytes) => {
  const fixture = new LogFixture();
  await write(fixture, (megabytes * MB) / bytes, bytes);
  expect(await undo(fixture, () => write(fixture, 2, 10))).toBeLessThan(READ_BYTES_MAX);
  expect(snapshotsOf(fixture).length).toBeLessThanOrEqual(3);
});

test.each([
  ["are all equal", () => 1000],
  ["are missing", () => -1],
  ["peak early", (offset) => (offset === 5 ? 900_000 : 1000 + offset)],
])("a truncation reads little if the timestamps %s", async (_, timestampAt) => {
  const fixture = new LogFixture();
  await write(fixture, 5000, 4000, timestampAt);
  expect(await undo(fixture, () => write(fixture, 2, 10, timestampAt))).toBeLessThan(READ_BYTES_MAX);
});

test.each(["a long uncommitted end", "a roll", "a restart", "a crash"])(
  "a truncation reads little after %s, and reopens a transaction",
  async (event) => {
    const fixture = new LogFixture({ segmentBytes: event === "a roll" ? 21 * MB : 100 * MB });
    fixture.append({ transactional: true, producerId: 7, producerEpoch: 0, baseSequence: 0 });
    await write(fixture, 200, 100_000);
    const readBytes = await undo(fixture, async () => {
      const marker = { committed: false, coordinatorEpoch: 0, timestamp: 1000 };
      fixture.appendBytes(buildEndTxnMarker(7, 0, marker), 0, "coordinator");
      await write(fixture, event === "a long uncommitted end" ? 300 : 20, 100_000);
      if (event !== "a restart" && event !== "a crash") return;
      const clean = event === "a restart";
      await fixture.settle(clean ? fixture.log.close() : fixture.log.abandon());
      await fixture.reopen({ clean, recoveryPoint: clean ? fixture.log.endOffset : 0 });
    });
    expect(readBytes).toBeLessThan(READ_BYTES_MAX);
  },
);

test("a truncation falls back to an earlier snapshot if the newest ones are zeroed or gone", async () => {
  const fixture = new LogFixture();
  await write(fixture, 200, 100_000);
  const [older, newer] = snapshotsOf(fixture);
  fixture.write(newer, Buffer.alloc(fixture.content(newer).length));
  fixture.context.disk.removeSync(`${fixture.directory}/${older}`);
  await undo(fixture, () => write(fixture, 2, 10));
  expect(fixture.context.ioErrors).toEqual([]);
});

test("a snapshot of batches that a crash has taken is not used for those that replace them", async () => {
  const fixture = new LogFixture();
  await write(fixture, 90, 100_000);
  expect(snapshotsOf(fixture)).toHaveLength(1);
  await fixture.settle(fixture.log.abandon());
  fixture.node.disk.files.file(`${fixture.directory}/00000000000000000000.log`).content.resize(5 * MB);
  await fixture.reopen({ clean: false });
  for (let count = 0; count < 50; count++) fixture.append();
  await undo(fixture, () => write(fixture, 2, 10));
});

test("a segment that came without snapshots is replayed only once", async () => {
  const fixture = new LogFixture();
  await write(fixture, 200, 100_000);
  for (const name of snapshotsOf(fixture)) fixture.context.disk.removeSync(`${fixture.directory}/${name}`);
  expect(await undo(fixture, () => write(fixture, 2, 10))).toBeGreaterThan(20 * MB);
  expect(await undo(fixture, () => write(fixture, 2, 10))).toBeLessThan(MB);
});

test.each(["EMFILE", "ENOSPC"])("appends go on if a snapshot inside a segment fails with %s", async (code) => {
  const fixture = new LogFixture();
  fixture.node.disk.inject = ({ path }) => (path.endsWith(".snapshot") ? code : undefined);
  await write(fixture, 12, 900_000);
  fixture.node.disk.inject = undefined;
  await undo(fixture, () => write(fixture, 2, 10));
  expect([fixture.log.endOffset, fixture.context.ioErrors]).toEqual([12, []]);
});
