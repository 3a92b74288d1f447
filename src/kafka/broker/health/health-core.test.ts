import { expect, test } from "vitest";
import { healthReports } from "../../../../test/support/simulated/health-reports.ts";
import { NO_PARTITIONS } from "../../znodes/partition-set.ts";
import { HealthCore, type HealthInput } from "./health-core.ts";

const reports = (disks: string): HealthInput => ({ kind: "reports", reports: healthReports(disks, "") });

test("a broker reports its stalled disk, is demoted once the report has lasted, and returns at once", () => {
  const core = new HealthCore({ brokerId: 1, settleMs: 1000 });
  const noTimer = { kind: "setTimer", atMs: undefined };
  expect(core.step(reports("ok ok ok"), 0)).toEqual([noTimer]);
  expect(
    core.step({ kind: "observed", observed: { disk: "stalled", full: NO_PARTITIONS, unreachable: [] } }, 100),
  ).toMatchObject([{ kind: "report", own: { disk: "stalled", isDemoted: false }, expected: { stalled: [1] } }]);
  expect(core.step(reports("stalled ok ok"), 200)).toMatchObject([
    { kind: "setTimer", atMs: 1200 },
    { kind: "report" },
    { kind: "announce", lasting: { demoted: [] }, reported: { demoted: [1] } },
  ]);
  expect(core.step({ kind: "timer" }, 1200)).toMatchObject([noTimer, { kind: "announce", lasting: { demoted: [1] } }]);
  expect(core.step(reports("ok ok ok"), 1300)).toMatchObject([noTimer, { kind: "announce", lasting: { demoted: [] } }]);
  expect(core.step(reports("ok ok ok"), 1400)).toEqual([noTimer]);
});
