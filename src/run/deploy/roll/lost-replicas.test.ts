// @tier gate
import { expect, test } from "vitest";
import { append, jobs } from "../../../../test/support/clusters/queue.ts";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { ClusterAdmin } from "../../../kafka/client/admin/cluster-admin.ts";
import { unservedOnlyReplicas } from "./lost-replicas.ts";

test("deploy sees which only replicas an empty broker has yet to start", async () => {
  const brokers = await SimulatedBrokers.start(2);
  const { world } = brokers;
  const client = brokers.client();
  await world.settle(new ClusterAdmin(client).createTopic({ name: "t", assignment: [[1], [2]] }));
  await world.settle(append(client, { topic: "t", partition: 1 }, jobs(1)));
  brokers.replace(2);
  await brokers.start(2);
  await world.run({ forMs: 1000 });
  expect(await world.settle(unservedOnlyReplicas(client, [1]))).toEqual([]);
  expect(await world.settle(unservedOnlyReplicas(client, [2]))).toEqual(["t-1"]);
  brokers.node(2).host.disk.removeSync("/kafka/t-1/records-lost");
  await world.run({ forMs: 6000 });
  expect(await world.settle(unservedOnlyReplicas(client, [2]))).toEqual([]);
});
