import { expect, test } from "vitest";
import { must } from "../src/lib/assert.ts";
import { DAMAGE_REPORTS } from "./kafka/log-coverage.ts";
import { Scenario } from "./kafka/scenario.ts";

test("a segment that is rolled during the scrubber's last read is not reported as damaged", async () => {
  const settings = ["odradek.scrubber.period.ms=4000", "log.segment.bytes=1000"];
  await Scenario.play({ brokers: 1, topics: ["t"], settings }, async (s) => {
    await s.topic("t");
    await s.write(1, "t", ["first"]);
    await s.world.settle(must(s.replica(1, "t"), "the replica").log.flush());
    const { disk } = s.cluster.node(1).host;
    const readUncached = disk.readUncached.bind(disk);
    let reads = 0;
    disk.readUncached = async (...read) => {
      // The roll adds an entry to the time index, although the segment does not grow.
      if (reads++ === 0) await s.writing(1, "t", ["x".repeat(900)]);
      return readUncached(...read);
    };
    await s.until("the scrubber has read on", () => reads > 3);
    expect(s.replica(1, "t")?.log.segments).toHaveLength(2);
    expect(DAMAGE_REPORTS.flatMap((message) => s.logLines(message))).toEqual([]);
    await s.finish();
  });
});
