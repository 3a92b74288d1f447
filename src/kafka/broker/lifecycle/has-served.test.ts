import { expect, test } from "vitest";
import { testBatch } from "../../log/testing.ts";
import { PartitionBench } from "../../replication/testing/partition-bench.ts";
import { testOfService } from "./has-served.ts";

test("a follower has served once it takes a record in the ISR, and not by catching up", () => {
  const replica = new PartitionBench().create();
  const state = { isr: [2] };
  const hasServed = testOfService(1, { partition: () => state }, () => [replica]);
  const copy = () => {
    const records = testBatch({ baseOffset: replica.log.endOffset, leaderEpoch: 0 });
    replica.appendAsFollower(0, { records, highWatermark: 0, logStartOffset: 0 }, () => undefined);
    return hasServed();
  };
  replica.become({ leader: 2, leaderEpoch: 0, isr: [2], replicas: [1, 2], zkVersion: 0 });
  expect([copy(), copy(), replica.log.endOffset]).toEqual([false, false, 2]);
  state.isr = [2, 1];
  expect([hasServed(), hasServed(), copy()]).toEqual([false, false, true]);
});

test("a leader has served, even without records", () => {
  const leader = new PartitionBench().led();
  expect(testOfService(1, { partition: () => undefined }, () => [leader])()).toBe(true);
});
