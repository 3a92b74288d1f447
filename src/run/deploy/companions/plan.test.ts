import { expect, test } from "vitest";
import { specOf, surveyOf, UNITS } from "../../../../test/support/deploy/surveys.ts";
import { planJson, planLines } from "../plan/describe.ts";
import { bash } from "../remote/script.ts";
import { Executor } from "../roll/execute.ts";
import type { CompanionDeclaration } from "./declaration.ts";
import { fileUpdate } from "./files.ts";
import { withCompanion } from "./plan.ts";

const spec = specOf("1=a 2=b 3=c");
const survey = surveyOf(spec, { running: spec });

/** It is on the first host, and is to move to the second. */
const EXPORTER: CompanionDeclaration = {
  name: "exporter",
  unit: "odradek-exporter",
  hostsIn: ({ nodes }) => [nodes[1]!],
  isOn: ({ bootId }) => bootId === "a",
  inspect: () => {
    const { place, facts } = survey.servers[1]!;
    const files = [fileUpdate("unit", "/exporter.service", "[Unit]", undefined)];
    return Promise.resolve({ instances: () => [{ place, facts: facts!, files, isCurrent: false, starts: true }] });
  },
  install: { title: (where) => `Add to ${where}`, activity: "adding", showsFiles: true, script: () => bash`add` },
  remove: { removed: "the exporter", kept: "its files", activity: "dropping", script: () => bash`drop` },
};

async function plan(companion: CompanionDeclaration) {
  const inspection = await companion.inspect(undefined as never);
  return withCompanion(
    [{ kind: "protect" }],
    companion,
    inspection!,
    { spec, units: UNITS, fingerprint: undefined },
    survey,
  );
}

async function carryOut(companion: CompanionDeclaration, done: string[] = []): Promise<string[]> {
  const login = ({ address }) => Promise.resolve({ run: (script) => done.push(`${address} ${script}`) });
  const site = { spec, fleet: { login, checkLocks: () => undefined } };
  const steps = (await plan(companion)).filter(({ kind }) => kind === "companion");
  await new Executor(site as never, { timeoutMs: 1000, say: () => undefined } as never).run(steps);
  return done;
}

test("a declaration is enough to plan, describe and carry out a move", async () => {
  const steps = await plan(EXPORTER);
  expect(planLines(steps)).toEqual([
    "1. Remove the exporter from node 1 (a), and keep its files",
    "2. Set the ACLs of the existing znodes",
    "3. Add to node 2 (b)",
    "     create /exporter.service",
  ]);
  expect(planJson(steps).map(({ kind }) => kind)).toEqual(["remove-exporter", "protect", "exporter"]);
  expect(await carryOut(EXPORTER)).toEqual(["a drop", "b add"]);
});

test("monitoring waits for the cluster, begins before the units change, and ends only with the last instance", async () => {
  const done: string[] = [];
  const note = (text: string) => () => Promise.resolve(void done.push(text));
  const stop = { activity: "stopping", script: () => bash`stop` };
  const moved = { ...EXPORTER, monitoring: { begin: note("begin"), end: note("end"), stop } };
  expect(planJson(await plan(moved)).map(({ kind }) => kind)).toEqual(["protect", "remove-exporter", "exporter"]);
  await carryOut(moved, done);
  expect(done.splice(0)).toEqual(["a drop", "begin", "b add"]);
  await carryOut({ ...moved, hostsIn: () => [], inspect: () => Promise.resolve({ instances: () => [] }) }, done);
  expect(done).toEqual(["a stop", "end", "a drop"]);
});
