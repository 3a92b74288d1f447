import { expect, test } from "vitest";
import { specOf, surveyOf } from "../../../../test/support/deploy/surveys.ts";
import { planDestroy } from "./destroy.ts";

test("destroy's advice for a dead server lets it go on", () => {
  const [running, smaller] = [specOf("1=a 2=b 3=c"), specOf("1=a 2=b")];
  const [finding] = planDestroy(running, surveyOf(running, { running, dead: ["c"] })).findings;
  expect(finding?.fix).toContain("remove it from hosts");
  expect(finding?.fix).not.toContain("--skip");
  expect(planDestroy(smaller, surveyOf(smaller, { running, dead: ["c"] }))).toMatchObject({
    findings: [],
    removals: [{ place: { id: 1 } }, { place: { id: 2 } }],
  });
});
