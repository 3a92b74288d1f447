import { expect, test } from "vitest";
import { RELEASE, serverFacts, specOf, surveyOf, UNITS } from "../../../../test/support/deploy/surveys.ts";
import { planDeploy } from "../plan/plan.ts";
import { planRestart } from "../plan/restart.ts";
import { checkAvailability } from "./availability.ts";
import { checkRestart } from "./restart.ts";

const RUNNING = specOf("1=a 2=b 3=c");
const CHANGED = specOf("1=a 2=b 3=c", "settings: { log.retention.hours: 1 }");
const REFUSED = { kind: "unreachable", code: "ECONNREFUSED" } as const;

test.each([
  ["nothing responds on the open ports", [2181, 9092], REFUSED, {}, ["problem health-unknown"]],
  ["the members hang", [2181, 9092], { kind: "silent" }, {}, ["problem health-unknown"]],
  ["the members say that they have no quorum", [2181, 9092], { kind: "waiting" }, {}, ["warning outage"]],
  ["no member listens", [9092], REFUSED, {}, ["warning outage"]],
  ["the certificates have expired", [2181, 9092], REFUSED, { hasExpiredCertificate: true }, ["warning outage"]],
  ["nothing listens", [], REFUSED, {}, []],
])("when no broker responds and %s, restart and deploy agree", (_, listeningPorts, state, more, expected) => {
  const facts = { a: { listeningPorts }, b: { listeningPorts }, c: { listeningPorts } };
  const cluster = { members: new Map(["a", "b", "c"].map((at) => [at, state])), brokers: new Map(), ...more };
  const survey = { ...surveyOf(RUNNING, { running: RUNNING, facts }), cluster };
  const plans = [
    planRestart(RUNNING, survey, [1, 2, 3]),
    planDeploy({ spec: CHANGED, units: UNITS, release: RELEASE }, survey),
  ];
  for (const steps of plans)
    expect(checkAvailability(RUNNING, survey, steps).map(({ severity, code }) => `${severity} ${code}`)).toEqual(
      expected,
    );
});

test.each([
  [false, "emptied-server"],
  [true, "directory-unreadable"],
])("a log directory without entries (unreadable: %s) is reported as %s", (isUnreadable, code) => {
  const directories = serverFacts(RUNNING, "c", RUNNING.nodes[2]).directories.map((directory) =>
    directory.owner === undefined ? directory : { ...directory, entries: [], owner: undefined, isUnreadable },
  );
  const survey = surveyOf(RUNNING, { running: RUNNING, facts: { c: { directories } } });
  expect(checkRestart(RUNNING, survey, [1, 2, 3]).map((finding) => finding.code)).toEqual([code]);
});
