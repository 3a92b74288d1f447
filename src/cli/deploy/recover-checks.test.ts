import { expect, test } from "vitest";
import { RELEASE, specOf, surveyOf } from "../../../test/support/deploy/surveys.ts";
import { FLOOR } from "../../run/deploy/engine/floor.ts";
import { reportingServers } from "./recover-checks.ts";

test("a server below the floor is named with its release, before any server is asked for a report", () => {
  const spec = specOf("a b c");
  const withVersion = (version: string) => {
    const survey = surveyOf(spec, { running: spec, facts: { b: { release: { ...RELEASE, version } } } });
    return reportingServers(spec, survey, []);
  };
  expect(withVersion(FLOOR)).toHaveLength(3);
  expect(() => withVersion("0.10.0")).toThrow(`has Odradek 0.10.0, and this command needs ${FLOOR} or later`);
});
