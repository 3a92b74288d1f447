import { expect, test } from "vitest";
import { requiredOffsets, planReset, warningText, type PartitionOffsets, type ResetScenario } from "./reset-plan.ts";

const facts: PartitionOffsets = { topic: "t", partition: 0, start: 3, end: 7, committed: 5, atTime: 4 };

test("plans every scenario, clamping explicit offsets to the log's range", () => {
  const cases: readonly (readonly [ResetScenario, number | undefined, number | undefined])[] = [
    [{ kind: "to-offset", offset: 6 }, 6, undefined],
    [{ kind: "to-offset", offset: 9 }, 7, 9],
    [{ kind: "to-offset", offset: 1 }, 3, 1],
    [{ kind: "shift-by", by: -1 }, 4, undefined],
    [{ kind: "shift-by", by: -5 }, 3, 0],
    [{ kind: "shift-by", by: 5 }, 7, 10],
    [{ kind: "to-time", time: 99 }, 4, undefined],
    [{ kind: "to-earliest" }, 3, undefined],
    [{ kind: "to-latest" }, 7, undefined],
    [{ kind: "to-current" }, 5, undefined],
    [{ kind: "planned", offsets: new Map([["t-0", 8]]) }, 7, 8],
    [{ kind: "planned", offsets: new Map([["t-1", 8]]) }, undefined, undefined],
  ];
  for (const [scenario, offset, clampedFrom] of cases) {
    const { rows, warnings } = planReset(scenario, [facts]);
    expect([scenario, rows[0]?.offset, warnings[0]?.wanted]).toEqual([scenario, offset, clampedFrom]);
  }
});

test("falls back to the log end without a commit or a record at the time, and can't shift without a commit", () => {
  const fresh: PartitionOffsets = { topic: "t", partition: 1, start: 3, end: 7 };
  expect(planReset({ kind: "to-current" }, [fresh]).rows[0]?.offset).toBe(7);
  expect(planReset({ kind: "to-time", time: 1 }, [fresh]).rows[0]?.offset).toBe(7);
  const shifted = planReset({ kind: "shift-by", by: 1 }, [facts, fresh]);
  expect([shifted.rows, shifted.uncommitted]).toEqual([[{ topic: "t", partition: 0, offset: 6 }], [fresh]]);
});

test("a warning gives the requested and the clamped offset", () => {
  expect(planReset({ kind: "to-offset", offset: 9 }, [facts]).warnings.map(warningText)).toEqual([
    "New offset (9) is higher than latest offset for topic partition t-0. Value will be set to 7",
  ]);
  expect(planReset({ kind: "to-offset", offset: 0 }, [facts]).warnings.map(warningText)).toEqual([
    "New offset (0) is lower than earliest offset for topic partition t-0. Value will be set to 3",
  ]);
});

test("a scenario requests only the offsets it needs", () => {
  expect([
    requiredOffsets({ kind: "to-earliest" }),
    requiredOffsets({ kind: "to-latest" }),
    requiredOffsets({ kind: "to-time", time: 1 }),
    requiredOffsets({ kind: "shift-by", by: 1 }),
  ]).toEqual([
    { start: true, end: false, time: false },
    { start: false, end: true, time: false },
    { start: false, end: true, time: true },
    { start: true, end: true, time: false },
  ]);
});
