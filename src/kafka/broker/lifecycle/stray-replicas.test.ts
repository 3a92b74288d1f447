import { expect, test, vi } from "vitest";
import { appendRecords } from "../../../../test/support/simulated/group-lag.ts";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { ClusterAdmin } from "../../client/admin/cluster-admin.ts";
import { apis } from "../../protocol/apis.ts";

const MOVED = 120;

test("replicas that were moved away meanwhile share the rewrites of the checkpoints", async () => {
  const cluster = new SimulatedBrokers(2);
  const { world } = cluster;
  for (const id of [1, 2]) await cluster.start(id);
  const assignment = Array.from({ length: MOVED }, () => [1, 2]);
  await world.settle(new ClusterAdmin(cluster.client()).createTopic({ name: "t", assignment }));
  await world.settle(appendRecords(cluster.client(), "t", Array(MOVED / 2).fill(1)));
  await world.run({ forMs: 1000 });
  await cluster.stop(2);
  const partitions = assignment.map((_, partitionIndex) => ({ partitionIndex, replicas: [1] }));
  await cluster.send(1, apis.alterPartitionReassignments, 0, {
    timeoutMs: 10_000,
    topics: [{ name: "t", partitions }],
  });
  await world.run({ forMs: 2000 });

  await cluster.start(2);
  const { disk } = cluster.node(2).host;
  const logs = async () =>
    (await world.settle(disk.readDirectory("/kafka"))).filter(({ name }) => /^t-\d+$/.test(name));
  expect(await logs()).toHaveLength(MOVED);
  const rename = vi.spyOn(disk, "rename");
  await world.run({ forMs: 10_000 });
  expect(await logs()).toEqual([]);
  const rewrites = rename.mock.calls.filter(([, to]) => to.endsWith("/recovery-point-offset-checkpoint")).length;
  expect(rewrites).toBeGreaterThan(0);
  expect(rewrites).toBeLessThan(MOVED / 10);
});
