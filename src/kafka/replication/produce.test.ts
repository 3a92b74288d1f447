import { expect, test } from "vitest";
import { testBatch } from "../log/testing.ts";
import { ErrorCode, errorName } from "../protocol/error-codes.ts";
import { failedProduce, Produces } from "./produce.ts";
import { FollowerClock, Outcome, PartitionBench, SLOW_BYTES } from "./testing/partition-bench.ts";

const errorsOf = (results) => results.map(({ error }) => errorName(error));

function setUp(acks, count) {
  const bench = new PartitionBench();
  const partitions = Array.from({ length: count }, (_, index) => bench.led({ isr: [1, 2] }, "t", index));
  const produces = new Produces({ acks, timeoutMs: 1000, origin: "client" }, () => 1, bench.node.host.timers);
  return { bench, partitions, produces };
}

test("appends that need not wait have their results at once", () => {
  const { partitions, produces } = setUp(1, 2);
  produces.add(partitions[0], testBatch());
  produces.addResult(failedProduce(ErrorCode.INVALID_RECORD));
  produces.add(partitions[1], testBatch());
  expect(errorsOf(produces.finish())).toEqual(["NONE", "INVALID_RECORD", "NONE"]);
});

test("the timeout fails only the appends that still wait, and ends their waits", async () => {
  const { bench, partitions, produces } = setUp(-1, 4);
  const [late, replicated, lost, slowlyWritten] = partitions;
  for (const partition of partitions)
    produces.add(partition, testBatch({ bytes: partition === slowlyWritten ? SLOW_BYTES : 10 }));
  const outcome = Outcome.of(produces.finish());
  new FollowerClock(bench, 2).fetch(replicated, 1);
  lost.stop(ErrorCode.NOT_LEADER_OR_FOLLOWER);
  await bench.run(990);
  expect([outcome.value, late.hasWaitingProducers]).toEqual(["waiting", true]);
  await bench.run(100);
  expect(errorsOf(outcome.value)).toEqual(["REQUEST_TIMED_OUT", "NONE", "NOT_LEADER_OR_FOLLOWER", "REQUEST_TIMED_OUT"]);
  expect(partitions.some(({ hasWaitingProducers }) => hasWaitingProducers)).toBe(false);
});
