import { expect, test } from "vitest";
import { problem, warning } from "../finding.ts";
import { reportLines } from "./report.ts";

test("a check with a problem is shown as one, also if a warning comes first", () => {
  const findings = [warning("a", "Accepted.", ""), problem("b", "Refused.", "")];
  const lines = reportLines({ nodes: [], cluster: undefined }, [{ name: "c", title: "Check", findings }]);
  expect(lines.filter(Boolean).map((line) => line.trim())).toEqual([
    "PROBLEM  Check",
    "- Warning: Accepted.",
    "- Refused.",
    "1 problem, 1 warning.",
  ]);
});
