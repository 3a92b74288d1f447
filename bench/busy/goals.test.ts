import { expect, test } from "vitest";
import { goalsOf, isMet } from "./goals.ts";
import { keyOf } from "./results.ts";

const SCENARIO = { victim: "plain", load: "saturated", burners: 0 } as const;
const COUNTS = { rate: 1, shortShare: 0, shrunk: 0, demoted: 0, expelled: 0, acknowledged: 1, lost: 0 };
const ROUND = { commit: "", machine: "", ...SCENARIO, ...COUNTS, gaps: { steady: 1, kill: 2, rejoin: 4 } };

test.each([
  [30, 60, true],
  [31, 60, false],
  [45, null, true],
  [null, null, false],
  [1, undefined, undefined],
])("whole ISRs after %s s against Apache's %s s meet the goal: %s", (ours, apache, expected) => {
  const rounds = { [keyOf("odradek", SCENARIO)]: { ...ROUND, wholeSeconds: ours } };
  if (apache !== undefined) rounds[keyOf("apache", SCENARIO)] = { ...ROUND, wholeSeconds: apache };
  const goals = goalsOf({ rounds, oneBroker: {} }).filter(({ title }) => title.includes("ISRs"));
  expect(goals.map(isMet)).toEqual([expected]);
});
