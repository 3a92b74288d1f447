import { expect, test } from "vitest";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { describeLogDirs } from "../../protocol/messages/describe-log-dirs.ts";
import { append, PartitionBench } from "../../replication/testing/partition-bench.ts";
import { Served } from "../testing/served.ts";
import { describeLogDirsRoute } from "./describe-log-dirs.ts";

/** /data holds t-0 and t-1 with two records each, and u-0, a log without a replica. A second directory has failed. */
async function setUp() {
  const bench = new PartitionBench();
  const partitions = [bench.led({}, "t", 0), bench.led({}, "t", 1)];
  for (const partition of partitions) for (let record = 0; record < 2; record++) append(partition);
  const stray = bench.create("u", 0);
  const logs = {
    directories: [
      { path: "/data", failure: undefined, reserve: { isFull: false } },
      { path: "/empty", failure: undefined, reserve: { isFull: false } },
      { path: "/broken", failure: new Error("EIO") },
    ],
    logs: [...partitions, stray].map(({ log }) => log),
    futureLogs: [bench.create("t", 0).log],
    get: (topic: string, index: number) => logs.logs.find((log) => log.name === `${topic}-${index}`),
    futures: { get: (topic: string, index: number) => logs.futureLogs.find((log) => log.name === `${topic}-${index}`) },
  };
  const replicas = {
    find: (topic: string, index: number) =>
      topic === "t"
        ? (partitions[index] ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  };
  const space = {
    of: (path: string) => Promise.resolve(path === "/data" ? { totalBytes: 9, usableBytes: 4 } : undefined),
  };
  return {
    served: await Served.start([describeLogDirsRoute({ logs, replicas, space })]),
    size: partitions[0]?.log.sizeBytes,
  };
}

for (let version = 0; version <= 5; version++) {
  test(`DescribeLogDirs ${version}: returns each log's size and lag by directory, and an error for a failed one`, async () => {
    const { served, size } = await setUp();
    expect(size).toBeGreaterThan(0);
    const response = await served.send(describeLogDirs, version, { topics: null });
    expect(response.results).toMatchObject([
      {
        errorCode: 0,
        logDir: "/data",
        topics: [
          {
            name: "t",
            partitions: [
              { partitionIndex: 0, partitionSize: size, offsetLag: 0, isFutureKey: false },
              { partitionIndex: 1, partitionSize: size, offsetLag: 0, isFutureKey: false },
              { partitionIndex: 0, partitionSize: 0, offsetLag: 2, isFutureKey: true },
            ],
          },
          { name: "u", partitions: [{ partitionIndex: 0, partitionSize: 0, offsetLag: -1, isFutureKey: false }] },
        ],
      },
      { errorCode: 0, logDir: "/empty", topics: [] },
      { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, logDir: "/broken", topics: [] },
    ]);
    if (version >= 4)
      expect(response.results.map(({ totalBytes, usableBytes }) => `${usableBytes}/${totalBytes}`)).toEqual([
        "4/9",
        "-1/-1",
        "-1/-1",
      ]);
  });
}

test("DescribeLogDirs returns only the requested partitions", async () => {
  const { served } = await setUp();
  const { results } = await served.send(describeLogDirs, 4, { topics: [{ topic: "t", partitions: [1, 7] }] });
  expect(results[0]?.topics).toMatchObject([{ name: "t", partitions: [{ partitionIndex: 1 }] }]);
});
