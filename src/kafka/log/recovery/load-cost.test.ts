// @tier release
import { expect, test } from "vitest";
import { segmentFileName } from "../files/names.ts";
import { LogFixture } from "../testing.ts";

/** The disk operations of a load, and the bytes of batches that it scans. Each segment has 10 batches. */
async function costOf(segments: number, after: string) {
  const fixture = new LogFixture({ segmentBytes: 11_000 });
  for (let baseSequence = 0; baseSequence < 10 * segments; baseSequence++)
    fixture.append({ bytes: 1000, producerId: 1, producerEpoch: 0, baseSequence });
  const { log, node } = fixture;
  const clean = after !== "a crash";
  await fixture.run(1000);
  await fixture.settle(log.pruneSnapshots());
  await fixture.settle(clean ? log.close() : log.abandon());
  if (after === "the loss of an index")
    node.host.disk.removeSync(`${log.directory}/${segmentFileName(5 * segments, "index")}`);
  const cost = { stats: 0, others: 0, bytes: 0 };
  node.disk.inject = ({ operation }) => void cost[operation === "stat" ? "stats" : "others"]++;
  await fixture.reopen({ clean, recoveryPoint: log.recoveryPoint, pace: async (bytes) => void (cost.bytes += bytes) });
  expect([fixture.log.segments.length, fixture.log.damage]).toEqual([segments, undefined]);
  return cost;
}

test.each(["a clean stop", "a crash", "the loss of an index"])(
  "after %s, an old segment costs a load one stat",
  async (after) => {
    const [small, large] = [await costOf(10, after), await costOf(100, after)];
    expect(large).toEqual({ ...small, stats: small.stats + 90 });
  },
);
