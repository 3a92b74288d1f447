import { expect, test } from "vitest";
import { LogCopy } from "./log-copy.ts";
import { createLog } from "./create-log.ts";
import { LogFixture, offsetsIn, testBatch } from "./testing.ts";

function setUp() {
  const source = new LogFixture();
  const { context, log } = source;
  const future = createLog(context, { topic: "t", partition: 0, logDirectory: "/b", name: "t-0", config: log.config });
  const copy = new LogCopy(log, future, context.buffers);
  /** Copies batch by batch until the logs are level. Returns the bytes copied and the batches of the copy. */
  const level = async () => {
    let bytes = 0;
    for (let step = 0; step < 20 && !copy.isLevel; step++) bytes += (await source.settle(copy.advance(1))) ?? 0;
    expect(copy.isLevel).toBe(true);
    const limits = { offset: future.startOffset, maxBytes: 1e6, maxOffset: future.endOffset, minOneMessage: true };
    const read = await source.settle(future.read(limits));
    return { bytes, batches: read.kind === "read" ? offsetsIn(Buffer.concat(read.chunks)) : [] };
  };
  return { source, future, level };
}

test("after the source truncates and grows again, only what is above the high watermark is copied again", async () => {
  const { source, future, level } = setUp();
  for (let batch = 0; batch < 4; batch++) source.append();
  source.log.setHighWatermark(2);
  await level();
  await source.settle(source.log.truncateTo(2));
  source.append({ count: 2, leaderEpoch: 1 });
  expect(await level()).toEqual({ bytes: testBatch({ count: 2 }).length, batches: await source.readAll() });
  expect(future.latestEpoch).toBe(1);
});

test("a future log with other records at the same offsets and epochs is copied from the start", async () => {
  const { source, future, level } = setUp();
  future.appendAsFollower(testBatch({ leaderEpoch: 0, bytes: 99 }), () => undefined);
  for (let batch = 0; batch < 2; batch++) source.append();
  expect((await level()).bytes).toBe(source.log.sizeBytes);
  expect(future.sizeBytes).toBe(source.log.sizeBytes);
});

test("copies a log that starts inside a batch and ends in a gap", async () => {
  const { source, future, level } = setUp();
  source.append({ count: 5 });
  source.log.setHighWatermark(5);
  source.log.advanceStartOffset(3);
  source.log.skipTo(9);
  expect((await level()).batches).toEqual([[0, 4]]);
  expect([future.startOffset, future.endOffset]).toEqual([3, 9]);
});
