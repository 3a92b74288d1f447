// @tier release
import { expect, onTestFinished, test } from "vitest";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { ClusterAdmin } from "../../kafka/client/admin/cluster-admin.ts";
import { createApp } from "../server/app.ts";
import { openContext } from "../server/context.ts";
import { routes } from "./index.ts";

async function setUp(count: number, bootstrap = [{ host: "kafka1", port: 9092 }]) {
  const brokers = await SimulatedBrokers.start(count);
  const { world } = brokers;
  const context = openContext(brokers.clientNode.host, { bootstrap });
  onTestFinished(() => world.settle(context.close()));
  const app = createApp(context, { routes });
  const get = async (path: string) =>
    (await world.settle(Promise.resolve(app.request(`/api/${path}`, { headers: { host: "localhost" } })))).json();
  return { brokers, world, context, app, get, cluster: new ClusterAdmin(brokers.client()) };
}

test("the overview counts a partition that has never had a state, until its broker starts", async () => {
  const { brokers, world, get, cluster } = await setUp(2);
  await brokers.stop(2);
  await world.settle(cluster.createTopic({ name: "orders", assignment: [[1], [2]] }), 120_000);
  expect(JSON.stringify((await get("findings")).findings)).toContain("orders-1");
  await world.run({ forMs: 2000 });
  expect(await get("overview")).toMatchObject({ offline: 1 });
  await brokers.start(2);
  await world.run({ forMs: 20_000 });
  expect(await get("overview")).toMatchObject({ health: "healthy", offline: 0 });
});

test("a topic's page responds within seconds while two of three brokers hang", async () => {
  const { brokers, world, get, cluster } = await setUp(3);
  await world.settle(cluster.createTopic({ name: "orders", partitions: 3, replicationFactor: 3 }));
  await world.run({ forMs: 1000 });
  expect(await get("topics/orders")).not.toHaveProperty("unavailable");
  const startMs = world.nowMs;
  for (const id of [2, 3]) brokers.node(id).pause();
  expect(await get("topics/orders")).toMatchObject({ unavailable: 2 });
  expect(await get("topics")).toMatchObject({ topics: [{ unavailable: 2 }] });
  expect(world.nowMs - startMs).toBeLessThan(8000);
});

test("a broker that hangs delays a download by a second at most", async () => {
  const bootstrap = [1, 2].map((id) => ({ host: `kafka${id}`, port: 9092 }));
  const { brokers, world, app, cluster } = await setUp(2, bootstrap);
  await world.settle(cluster.createTopic({ name: "orders", assignment: [[1]] }));
  brokers.node(2).pause();
  await world.run({ forMs: 40_000 });
  const waits: number[] = [];
  for (let run = 0; run < 12; run++) {
    const startMs = world.nowMs;
    const request = app.request("/api/topics/orders/records/download", { headers: { host: "localhost" } });
    const response = await world.settle(Promise.resolve(request));
    expect([response.status, await world.settle(response.text())]).toEqual([200, ""]);
    waits.push(Math.round((world.nowMs - startMs) / 1000));
  }
  expect(Math.max(...waits)).toBe(1);
});

test("a tail does not go on in a new topic of the same name", async () => {
  const { world, context, cluster } = await setUp(1);
  const topic = { name: "orders", partitions: 1, replicationFactor: 1 };
  await world.settle(cluster.createTopic(topic));
  const { input, handle } = routes["GET /topics/:topic/records/tail"];
  const tail = handle(input.parse({ topic: "orders" }), context, new AbortController().signal);
  await world.settle(tail.next());
  await world.settle(cluster.deleteTopics(["orders"]));
  await world.run({ forMs: 2000 });
  await world.settle(cluster.createTopic(topic));
  await expect(world.settle(tail.next())).rejects.toMatchObject({ code: "ERR_TOPIC_RECREATED" });
});
