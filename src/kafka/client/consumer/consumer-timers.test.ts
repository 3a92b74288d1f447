import { expect, test, vi } from "vitest";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { ClusterAdmin } from "../admin/cluster-admin.ts";
import { Consumer } from "./consumer.ts";

/** Unlike any other delay, so that the heartbeat timers can be counted. */
const HEARTBEAT_MS = 503;

test("a consumer keeps one heartbeat timer, however often it rejoins", async () => {
  const brokers = await SimulatedBrokers.start(1);
  const { world } = brokers;
  const client = brokers.client();
  const consumer = new Consumer(client, {
    source: {
      kind: "group",
      groupId: "g",
      topics: /t\d/,
      sessionTimeoutMs: 6000,
      heartbeatMs: HEARTBEAT_MS,
      pollIntervalMsMax: 60_000,
    },
    reset: "earliest",
    readCommitted: false,
    fetchBytesMin: 1,
    fetchBytesMax: 1_000_000,
    fetchWaitMs: 200,
    partitionBytesMax: 100_000,
    metadataMaxAgeMs: 200,
  });
  // Each new topic changes the subscription, which causes a join.
  for (let count = 1; count <= 4; count++) {
    await world.settle(
      new ClusterAdmin(client).createTopic({ name: `t${count}`, partitions: 1, replicationFactor: 1 }),
    );
    while (consumer.assignment.length < count) await world.settle(consumer.poll(200));
  }
  const after = vi.spyOn(client.host.timers, "after");
  await world.run({ forMs: 20 * HEARTBEAT_MS });
  const timers = after.mock.calls.filter(([ms]) => ms === HEARTBEAT_MS).length;
  expect(timers).toBeGreaterThanOrEqual(19);
  expect(timers).toBeLessThanOrEqual(21);
  await world.settle(consumer.close());
});
