import { expect, test } from "vitest";
import {
  hasLostConfigs,
  isRetentionSuspended,
  LOST_CONFIGS,
  resumeRetention,
  suspendRetention,
} from "./suspended-retention.ts";

const LONG_MAX = "9223372036854775807";
const [MIN_LAG, MAX_LAG] = ["min.compaction.lag.ms", "max.compaction.lag.ms"];

test("the stored values stay the same", () => {
  expect(suspendRetention({ "retention.ms": "1000", "cleanup.policy": "compact" })).toEqual({
    "cleanup.policy": "compact",
    "retention.ms": "8300000000001000",
    "retention.bytes": "8299999999999999",
    [MIN_LAG]: "8299999999999999",
    [MAX_LAG]: "8400000000000000",
  });
  expect(LOST_CONFIGS["retention.bytes"]).toBe("8299999999999998");
});

test.each<Record<string, string>>([
  {},
  { "retention.ms": "0", "retention.bytes": "99999999999999", "segment.ms": "9" },
  { "retention.ms": "-1", "retention.bytes": "-2" },
  { "retention.ms": LONG_MAX, [MAX_LAG]: LONG_MAX },
  { [MIN_LAG]: "99999999999999" },
  { [MIN_LAG]: LONG_MAX },
  { [MAX_LAG]: "1" },
  { [MIN_LAG]: "5", [MAX_LAG]: "5" },
])("%j is suspended to valid values, and comes back", (configs) => {
  const suspended = suspendRetention(configs);
  expect([configs, suspended].map(isRetentionSuspended)).toEqual([false, true]);
  expect(Number(suspended[MIN_LAG])).toBeLessThanOrEqual(Number(suspended[MAX_LAG] ?? LONG_MAX));
  expect(suspendRetention(suspended)).toEqual(suspended);
  expect(resumeRetention(suspended)).toEqual(configs);
});

test("a maximum lag of millennia stays above the suspended minimum", () => {
  expect(suspendRetention({ [MAX_LAG]: "999999999999999" })[MAX_LAG]).toBe("8399999999999999");
});

test("a key that was set during the suspension keeps its value", () => {
  const changed = { ...suspendRetention({ "retention.ms": "1" }), "retention.ms": "2" };
  expect(resumeRetention(changed)).toEqual({ "retention.ms": "2" });
});

test.each([LOST_CONFIGS, suspendRetention(LOST_CONFIGS)])("lost configs never resume to a default", (configs) => {
  expect([hasLostConfigs(configs), isRetentionSuspended(configs)]).toEqual([true, true]);
  expect(resumeRetention(configs)).toEqual({
    "cleanup.policy": "delete",
    "retention.ms": "-1",
    "retention.bytes": "-1",
  });
});
