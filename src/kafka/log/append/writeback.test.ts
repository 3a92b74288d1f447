import { expect, test } from "vitest";
import { TransactionCluster } from "../../../../test/support/simulated/transaction-cluster.ts";
import { apis } from "../../protocol/apis.ts";
import { LogFixture, testBatch } from "../testing.ts";
import { WRITEBACK_PAUSE_MS, WRITEBACK_PENDING_MAX } from "./writeback.ts";

const CHUNK = 4096;

function setUp(bytesPerSecondMax = Infinity) {
  const fixture = new LogFixture({}, { writeback: { chunkBytes: CHUNK, bytesPerSecondMax } });
  const segment = fixture.log.segments[0];
  const { file } = segment;
  const ranges = [];
  const start = file.startWriteback.bind(file);
  file.startWriteback = (position, length) => {
    ranges.push({ position, length, writtenBytes: segment.writtenBytes });
    return start(position, length);
  };
  /** Appends a chunk's worth of bytes so many times a second. Returns the number of calls meanwhile. */
  const appendFor = async (seconds, perSecond) => {
    const before = ranges.length;
    for (let count = 0; count < seconds * perSecond; count++) {
      fixture.append({ bytes: CHUNK });
      await fixture.run(1000 / perSecond);
    }
    return ranges.length - before;
  };
  return { fixture, segment, ranges, appendFor };
}

test("each full chunk is written back once, after its write, and the chunk that takes appends never", async () => {
  const { fixture, segment, ranges } = setUp();
  for (const bytes of [10, 3000, 10, 3000, 100_000, 500, 9000, 10]) {
    fixture.append({ bytes });
    await fixture.run(100);
  }
  let end = 0;
  for (const { position, length, writtenBytes } of ranges) {
    expect(position).toBe(end);
    end += length;
    expect(end).toBe(writtenBytes - (writtenBytes % CHUNK));
  }
  expect(segment.sizeBytes - end).toBeLessThan(CHUNK);
  expect(fixture.log.recoveryPoint).toBe(0);
});

test("appends do not wait for a writeback that hangs, and only so many calls pile up", async () => {
  const { fixture, ranges, appendFor } = setUp();
  await appendFor(1, 1);
  ranges.length = 0;
  fixture.node.disk.hang({ of: ["sync"] });
  for (let count = 0; count < WRITEBACK_PENDING_MAX + 10; count++) fixture.append({ bytes: CHUNK });
  expect(fixture.log.writtenOffset).toBe(fixture.log.endOffset);
  await appendFor(1, 1);
  expect(ranges).toHaveLength(WRITEBACK_PENDING_MAX);
  fixture.node.disk.thaw();
  await fixture.run(10_000);
  expect(await appendFor(1, 1)).toBe(1);
});

test("a call that fails, or comes after the log is closed, does not fail the log", async () => {
  const { fixture, appendFor } = setUp();
  fixture.node.disk.inject = ({ operation }) => (operation === "writeback" ? "EIO" : undefined);
  expect(await appendFor(1, 2)).toBe(2);
  fixture.append({ bytes: CHUNK });
  await fixture.settle(fixture.log.close());
  await fixture.settle(fixture.context.tasks.settled());
  expect(fixture.context.ioErrors).toEqual([]);
});

test("above the rate, writeback is left to the kernel until the load has been lower for a while", async () => {
  const { appendFor } = setUp(10 * CHUNK);
  expect(await appendFor(3, 5)).toBe(15);
  expect(await appendFor(1, 50)).toBeLessThanOrEqual(10);
  expect(await appendFor(3, 50)).toBe(0);
  expect(await appendFor(WRITEBACK_PAUSE_MS / 1000 - 1, 5)).toBe(0);
  await appendFor(3, 5);
  expect(await appendFor(1, 5)).toBe(5);
});

test.each([
  ["by default", [], 2],
  ["unless the rate is 0", ["odradek.writeback.max.bytes.per.second=0"], 0],
])("a broker starts the writeback of each MiB %s", async (_, settings, calls) => {
  const cluster = await TransactionCluster.start(1, settings);
  await cluster.createTopic("t", [1]);
  const paths = [];
  cluster.brokers.node(1).disk.inject = ({ operation, path }) => void (operation === "writeback" && paths.push(path));
  for (let count = 0; count < 5; count++) {
    const topicData = [{ name: "t", partitionData: [{ index: 0, records: [testBatch({ bytes: 500_000 })] }] }];
    await cluster.send("t", apis.produce, 8, { transactionalId: null, acks: 1, timeoutMs: 1000, topicData });
  }
  await cluster.brokers.world.run({ forMs: 1000 });
  expect(paths).toEqual(Array.from({ length: calls }, () => expect.stringMatching(/\/t-0\/0+\.log$/)));
});
