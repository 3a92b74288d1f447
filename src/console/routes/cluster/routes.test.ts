import { expect, test } from "vitest";
import { movingCluster } from "../../../../test/support/simulated/moving-cluster.ts";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { createApp } from "../../server/app.ts";
import { openContext } from "../../server/context.ts";
import { overviewOf, logDirectoriesOf } from "./views.ts";
import { clusterRoutes } from "./index.ts";

test("works without a ZooKeeper address or local nodes, and says what is missing", async () => {
  const { brokers, world, create } = await movingCluster(2);
  await create("orders", "1:2,2:1");
  const context = openContext(brokers.clientNode.host, { bootstrap: [{ host: "kafka2", port: 9092 }] });
  const app = createApp(context, { routes: clusterRoutes });
  const call = async (path, method = "GET") => {
    const response = await world.settle(
      Promise.resolve(app.request(`/api${path}`, { method, headers: { host: "localhost" } })),
    );
    return { status: response.status, body: await response.json() };
  };
  const node = { broker: { state: "up", leaders: 1, replicas: 2 }, member: null, local: null };
  expect((await call("/overview")).body).toMatchObject({ health: "healthy", nodes: [node, node] });
  expect((await call("/zookeeper")).body).toEqual({ members: [] });
  expect(await call("/zookeeper/znode?path=/")).toMatchObject({
    status: 404,
    body: { error: { message: expect.stringContaining("--zookeeper") } },
  });
  const { settings } = (await call("/brokers/1/settings")).body;
  expect(settings).toContainEqual(expect.objectContaining({ name: "ssl.key.password", value: null, sensitive: true }));
  expect((await call("/rebalance/plan?drain=1")).body.error.code).toBe("ERR_PLAN");
  await world.settle(context.close());
});

test("responses stay small with 5,000 partitions", () => {
  const partitions = Array.from({ length: 5000 }, (_, partition) => ({
    topic: "t",
    partition,
    leader: 1,
    replicas: [1],
    isr: [1],
    adding: [],
  }));
  const replicas = partitions.map(({ topic, partition }) => ({ topic, partition, bytes: partition, isFuture: false }));
  const observed = {
    sample: { controller: 1, brokers: [{ id: 1, address: null, rack: null, state: "up" }], members: [], partitions },
    storage: new Map([[1, { directories: [{ path: "/kafka", error: null, replicas }] }]]),
    history: [],
    timeline: [],
  };
  const overview = overviewOf(observed, []);
  expect(overview.nodes[0].broker.leaders).toBe(5000);
  expect(JSON.stringify(overview).length).toBeLessThan(20_000);
  expect(logDirectoriesOf(observed, 1, "")).toMatchObject({
    total: 5000,
    replicas: { length: 200, 0: { partition: 4999 } },
  });
  expect(logDirectoriesOf(observed, 1, "T-1234").replicas).toMatchObject([{ partition: 1234, role: "leader" }]);
});

test("the findings list each rack's brokers", async () => {
  const brokers = new SimulatedBrokers(3);
  for (const id of brokers.ids) brokers.launch(id, [`broker.rack=${id === 2 ? "west" : "east"}`]);
  await brokers.whenAllRunning();
  await brokers.world.run({ forMs: 1000 });
  const context = openContext(brokers.clientNode.host, { bootstrap: [{ host: "kafka1", port: 9092 }] });
  const request = createApp(context, { routes: clusterRoutes }).request("/api/findings", {
    headers: { host: "localhost" },
  });
  const response = await brokers.world.settle(Promise.resolve(request));
  expect((await response.json()).racks).toMatchObject([
    { rack: "east", brokers: [1, 3] },
    { rack: "west", brokers: [2] },
  ]);
  await brokers.world.settle(context.close());
});
