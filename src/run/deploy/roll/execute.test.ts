// @tier gate
import { expect, test } from "vitest";
import { KraftWorld } from "../../../../test/support/deploy/kraft-world.ts";
import { RELEASE, specOf, UNITS } from "../../../../test/support/deploy/surveys.ts";
import { movingCluster } from "../../../../test/support/simulated/moving-cluster.ts";
import { brokersOf } from "../cluster-file/brokers.ts";
import { planDeploy } from "../plan/plan.ts";
import type { Site } from "../survey/survey.ts";
import { Executor } from "./execute.ts";

test("a gate outlasts its time limit only while a replica catches up, and only if the user set none", async () => {
  const { brokers, world, operator, create, script } = await movingCluster(2, ["replica.fetch.max.bytes=2000"]);
  await create("t", "1", 120);
  const partitions = [{ topic: "t", partition: 0, replicas: [1, 2] }];
  await script("--execute --reassignment-json-file /file.json --throttle 2000", { version: 1, partitions });
  await world.run({ forMs: 1000 });
  const spec = specOf("1=kafka1 2=kafka2");
  const site = { spec, host: operator.host, fleet: { checkLocks: () => undefined } } as unknown as Site;
  const lines: string[] = [];
  const pass = (waitsForCopies: boolean) => {
    const options = { source: undefined, moveReplicas: () => Promise.resolve(), say: (line) => void lines.push(line) };
    const executor = new Executor(site, { ...options, timeoutMs: 12_000, waitsForCopies });
    return world.settle(
      executor.run([{ kind: "check", gate: { members: [], brokers: brokersOf(spec), excused: [] } }]),
      300_000,
    );
  };
  await expect(pass(false)).rejects.toThrow("after 12 s, 1 partition");
  const throttle = (rate: number) =>
    script(`--execute --additional --reassignment-json-file /file.json --throttle ${rate}`, { version: 1, partitions });
  await throttle(1);
  await expect(pass(true)).rejects.toThrow("1 partition");
  await throttle(2000);
  lines.length = 0;
  await pass(true);
  expect(lines.filter((line) => line.includes("left to copy")).length).toBeGreaterThan(3);
  expect(brokers.broker(1).partitions[0].inSyncCount).toBe(2);
});

test.each([
  ["0.11.0", "It was not rolled back"],
  ["0.12.0", "It was rolled back"],
])("after an interrupted upgrade from %s fails again: %s", async (version, outcome) => {
  const spec = specOf("1=a");
  const servers = new KraftWorld();
  const target = { spec, units: UNITS, release: RELEASE };
  servers.run(spec, planDeploy(target, servers.survey(spec)));
  const survey = servers.survey(spec);
  const unfinished = { toRestart: ["kafka"], savedRelease: { engine: "odradek", version } };
  Object.assign(survey.servers[0].facts, { unfinished });
  const steps = planDeploy(target, survey).flatMap((step) =>
    "updates" in step ? [{ kind: "start", updates: step.updates }] : [],
  );
  // No unit is reported as started, so the update fails.
  const run = () => Promise.resolve("");
  const { world, operator } = await movingCluster(1);
  const fleet = { checkLocks: () => undefined, login: () => Promise.resolve({ run }) };
  const site = { spec, host: operator.host, fleet } as unknown as Site;
  const executor = new Executor(site, { source: undefined, timeoutMs: 1000, say: () => undefined });
  await expect(world.settle(executor.run(steps), 300_000)).rejects.toThrow(outcome);
});
