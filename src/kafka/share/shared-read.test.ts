import { expect, test, vi } from "vitest";
import { offsetsIn, testBatch } from "../log/testing.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { append, PartitionBench } from "../replication/testing/partition-bench.ts";
import { SharedRead, type LogDemand } from "./shared-read.ts";

const BATCH_BYTES = testBatch({}).length;

/** Ten batches of one record, which are only in the file. */
function backlog(deliveries: number) {
  const bench = new PartitionBench({ tailBytesMax: 0 });
  const partition = bench.led({ replicas: [1] });
  for (let count = 0; count < 10; count++) append(partition);
  const { buffers } = bench.context;
  const shared = new SharedRead(partition, buffers);
  for (let count = 0; count < deliveries; count++) shared.addDelivery();
  const fileReads = vi.spyOn(partition.log, "read");
  const deliver = async (offset: number, changes: Partial<LogDemand> = {}) => {
    const demand: LogDemand = {
      offset,
      bound: "highWatermark",
      maxBytes: BATCH_BYTES,
      minOneMessage: true,
      ...changes,
    };
    const { error, chunks } = await bench.settle(shared.read(demand));
    shared.removeDelivery();
    const offsets = offsetsIn(Buffer.concat(chunks)).map(([first]) => first);
    for (const chunk of chunks) buffers.release(chunk);
    return error === ErrorCode.NONE ? offsets : error;
  };
  return { partition, buffers, shared, fileReads, deliver };
}

test("deliveries that wait share one read, keep their own limits, and return its buffer", async () => {
  const { buffers, fileReads, deliver } = backlog(4);
  const [retain, release] = [vi.spyOn(buffers, "retain"), vi.spyOn(buffers, "release")];
  expect(await deliver(0)).toEqual([0]);
  expect(await deliver(1, { maxBytes: 2 * BATCH_BYTES })).toEqual([1, 2]);
  expect(await deliver(3, { maxBytes: 1 })).toEqual([3]);
  expect(await deliver(1)).toEqual([1]);
  expect(fileReads).toHaveBeenCalledTimes(1);
  expect(release).toHaveBeenCalledTimes(retain.mock.calls.length + 1);
});

test.each([
  ["an earlier offset", 1, {}, [1]],
  ["a later offset", 4, {}, [4]],
  ["another isolation level", 3, { bound: "lastStableOffset" }, [3]],
  ["too little room for a batch", 3, { maxBytes: BATCH_BYTES - 1, minOneMessage: false }, []],
] as const)("a delivery with %s reads for itself", async (_, offset, changes, expected) => {
  const { fileReads, deliver } = backlog(2);
  await deliver(2);
  expect(await deliver(offset, changes)).toEqual(expected);
  expect(fileReads).toHaveBeenCalledTimes(2);
});

test("no delivery gets past the log's check of an open gap", async () => {
  const { partition, fileReads, deliver } = backlog(2);
  await deliver(0);
  vi.spyOn(partition.log, "hasOpenGaps", "get").mockReturnValue(true);
  await deliver(1);
  expect(fileReads).toHaveBeenCalledTimes(2);
});

test("nothing is kept once no delivery waits", async () => {
  const { shared, fileReads, deliver } = backlog(2);
  await deliver(0);
  shared.removeDelivery();
  shared.addDelivery();
  expect(await deliver(1)).toEqual([1]);
  expect(fileReads).toHaveBeenCalledTimes(2);
});
