// @tier gate
import { expect, test } from "vitest";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { movingCluster } from "../../../test/support/simulated/moving-cluster.ts";
import { specOf } from "../../../test/support/deploy/surveys.ts";
import type { ReplicaStep } from "../../run/deploy/plan/steps.ts";
import { topicMinIsr, viewCluster } from "../../run/deploy/survey/cluster-view.ts";
import { moveReplicas } from "./move-replicas.ts";

async function clusterFor(hosts: readonly number[]) {
  const cluster = await movingCluster(3);
  const { world, operator, partitions } = cluster;
  const spec = specOf(hosts.map((id) => `${id}=kafka${id}`).join(" "));
  const site = () => ({ spec, host: operator.host, access: undefined });
  return {
    ...cluster,
    carryOut: (step: ReplicaStep) =>
      world.settle(moveReplicas(site(), step, { timeout: 60_000 }, new PrintedIo(operator.host))),
    layout: async () =>
      (await partitions()).map(({ topic, leader, replicas }) => `${topic} ${leader} ${replicas.join("")}`).toSorted(),
    minimums: async () => world.settle(topicMinIsr(site(), await world.settle(viewCluster(site(), ["kafka1"])))),
  };
}

const first = (topic: string) => ({ topic, partition: 0 });

test("a topic gets more replicas and a minimum, and a drain drops those that have no place", async () => {
  const { create, carryOut, layout, minimums } = await clusterFor([1]);
  await create("t", "2", 10);
  await carryOut({ kind: "replicate", topics: [{ topic: "t", factor: 3, minIsr: 2 }] });
  expect(await layout()).toEqual([expect.stringMatching(/^t 2 2(13|31)$/)]);
  await carryOut({ kind: "drain", brokers: [2, 3] });
  expect(await layout()).toEqual(["t 1 1"]);
  expect(await minimums()).toEqual(new Map([["t", 2]]));
});

test.each([
  ["removed", [1, 2], /^single [12] [12]$/, [first("single"), first("behind")]],
  ["replaced", [1, 2, 3], /^single 3 3$/, [first("single"), first("behind")]],
  ["replaced without a list of them", [1, 2, 3], /^single 3 3$/, undefined],
])("the partitions of a dead broker that is %s go on from what is left", async (_, hosts, single, partitions) => {
  const { brokers, world, create, carryOut, layout, odradek } = await clusterFor(hosts);
  await create("single", "3", 10);
  await create("behind", "3:2", 10);
  await brokers.stop(2);
  brokers.replace(3);
  await brokers.start(2);
  await carryOut({ kind: "abandon", brokers: [3], partitions });
  if (hosts.includes(3)) await brokers.start(3);
  else await carryOut({ kind: "drain", brokers: [3] });
  await world.run({ forMs: 5000 });
  expect(await layout()).toEqual([expect.stringMatching(/^behind [12] /), expect.stringMatching(single)]);
  expect(await odradek("topics describe --under-replicated")).toMatchObject({ code: 0, stdout: "" });
});

test("a drain that was planned without the topics lowers their minimums itself", async () => {
  const { brokers, create, carryOut, layout, minimums } = await clusterFor([1, 2]);
  await create("t", "1:2:3", 10);
  await carryOut({ kind: "replicate", topics: [{ topic: "t", minIsr: 3 }] });
  await brokers.stop(3);
  await carryOut({ kind: "drain", brokers: [3], areTopicsUnknown: true });
  expect([await layout(), await minimums()]).toEqual([["t 1 12"], new Map([["t", 1]])]);
});
