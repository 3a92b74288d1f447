import { expect, test } from "vitest";
import { progressAfter, type Progress } from "./java.ts";

const after = (...lines: string[]): Progress => lines.reduce(progressAfter, { produced: 0, consumed: 0 });

test("adds up the producer's reports, and takes the consumer's last total", () => {
  expect(
    after(
      "time, threadId, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms",
      "900 records sent, 180.0 records/sec (0.18 MB/sec), 1.0 ms avg latency, 2.0 ms max latency.",
      "2026-11-22 20:00:02:000, 0, 0.4883, 4.8828, 500, 5000.0000, 1606000000000, -1605999998000, 0.0000, 0.0000",
      "100 records sent, 20.0 records/sec (0.02 MB/sec), 1.0 ms avg latency, 2.0 ms max latency.",
      "2026-11-22 20:00:02:100, 0, 0.9570, 4.6875, 980, 4800.0000, 0, 100, 4.6875, 4800.0000",
    ),
  ).toEqual({ produced: 1000, consumed: 980 });
});

test("rejects a record that failed, although the tool goes on", () => {
  expect(() => after("org.apache.kafka.common.errors.TimeoutException: Expiring 15 record(s)")).toThrow("Expiring");
});
