const { startCluster } = require("odradek");
const { placeOrder } = require("./orders.js");

const order = { customer: "ada", item: "spool" };
let cluster;

beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, inProcess: true, topics: [{ name: "orders", partitions: 3 }] });
}, 30_000);
afterEach(() => cluster.reset());
afterAll(() => cluster?.close());

test("publishes the order under its customer", async () => {
  await placeOrder(cluster.brokers, order);
  expect(await cluster.consume("orders")).toMatchObject([{ key: "ada", value: JSON.stringify(order) }]);
});

test("retries while the broker lacks replicas", async () => {
  const fault = await cluster.inject({ api: "Produce", error: "NOT_ENOUGH_REPLICAS", times: 2 });
  await placeOrder(cluster.brokers, order);
  expect(fault.count).toBe(2);
  expect(await cluster.consume("orders")).toHaveLength(1);
});

test("reports an order that it may not write", async () => {
  await cluster.inject({ api: "Produce", topic: "orders", error: "TOPIC_AUTHORIZATION_FAILED" });
  await expect(placeOrder(cluster.brokers, order)).rejects.toThrow("Not authorized");
  expect(await cluster.consume("orders")).toEqual([]);
});
