import { expect, test } from "vitest";
import { Scenario } from "./kafka/scenario.ts";

test("a follower catches up although each response takes longer than request.timeout.ms", () =>
  Scenario.play({ brokers: 2, controller: 1, topics: ["t"] }, async (s) => {
    await s.topic("t");
    await s.stop(2);
    expect(await s.write(1, "t", ["x".repeat(500_000)])).toBe(0);
    const { options } = s.world.net;
    const fast = { ...options };
    Object.assign(options, { latencyMs: [50, 50], windowBytes: 8192 });
    s.start(2);
    await s.until("it has the record", () => s.replica(2, "t")?.log.endOffset === 1);
    Object.assign(options, fast);
    await s.finish();
  }));
