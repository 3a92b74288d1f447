import { beforeAll, expect, test } from "vitest";
import { movingCluster } from "../../../test/support/simulated/moving-cluster.ts";
import { ZooKeeperClient } from "../../zookeeper/client/client.ts";
import { ZnodeBrowser } from "./browser.ts";
import { meaningOf } from "./meaning.ts";
import { withoutSecrets } from "./secrets.ts";

let cluster, browser, client;
const read = (path) => cluster.world.settle(browser.read(path));
const list = (path, page = {}) =>
  cluster.world.settle(browser.children(path, { filter: "", offset: 0, limit: 100, ...page }));
const create = (path, data, options) => cluster.world.settle(client.create(path, Buffer.from(data), options));

beforeAll(async () => {
  cluster = await movingCluster(1);
  await cluster.create("orders", "1,1");
  const { host } = cluster.brokers.clientNode;
  browser = new ZnodeBrowser(host, "zookeeper:2181");
  client = new ZooKeeperClient(host, { connect: "zookeeper:2181", sessionTimeoutMs: 10_000 });
  client.start();
});

test("every znode of a cluster has a meaning, and data that can be read", async () => {
  const paths = ["/"];
  for (const path of paths) {
    const { meaning, facts } = await read(path);
    expect([path, meaning === null, facts === null]).toEqual([path, false, false]);
    for (const { name } of (await list(path)).children) paths.push(`${path === "/" ? "" : path}/${name}`);
  }
  expect(paths.length).toBeGreaterThan(25);
  expect(await read("/brokers/topics/orders/partitions/1/state")).toMatchObject({
    meaning: { kind: "partition-state", topic: "orders", partition: 1 },
    facts: { 0: { name: "leader", value: [1] }, 1: { name: "isr", value: [1] } },
  });
  expect(meaningOf("/app/brokers/ids/1")).toBeNull();
});

test("pages and filters children, numbers by value, and notices a new one", async () => {
  await create("/many", "");
  await cluster.world.settle(Promise.all(Array.from({ length: 1000 }, (_, n) => client.create(`/many/${n}`, null))));
  const names = async (page) => (await list("/many", page)).children.map(({ name }) => name);
  expect(await names({ offset: 9, limit: 2 })).toEqual(["9", "10"]);
  await create("/many/X999", "");
  expect(await names({ filter: "999" })).toEqual(["999", "X999"]);
  expect(await names({ filter: "x" })).toEqual(["X999"]);
});

test.each([
  ["/config/brokers/1", "listener.name.inner.max.connections"],
  ["/config/brokers/<default>", "leader.replication.throttled.rate"],
  ["/config/brokers/2", "log.retention.ms"],
  ["/config/topics/plugged", "retention.ms"],
])("hides in %s what DescribeConfigs hides, and shows %s", async (path, known) => {
  const config = { "reporter.api.key": "Spool", "listener.name.inner.plugin": "Spool", [known]: "5" };
  await create(path, JSON.stringify({ version: 1, config }));
  const { content, facts, hasHiddenSecrets } = await read(path);
  expect(JSON.stringify([content, facts])).not.toContain("Spool");
  expect([hasHiddenSecrets, JSON.parse(content).config[known]]).toEqual([true, "5"]);
});

test("hides secrets, and shows binary data in hex", async () => {
  const config = {
    "SCRAM-SHA-256": "salt=c2FsdA,stored_key=a2V5",
    "ssl.key.password": "hunter2",
    producer_byte_rate: "5",
  };
  await create("/config/users/ann", JSON.stringify({ version: 1, config }));
  const ann = await read("/config/users/ann");
  expect(JSON.stringify([ann.content, ann.facts])).not.toMatch(/c2FsdA|a2V5|hunter2/);
  expect(ann).toMatchObject({ hasHiddenSecrets: true, content: expect.stringContaining('"producer_byte_rate":"5"') });
  for (const data of ["{broken hunter2", '{"password":"hunter2"}', '{"config":{"a":"encryptedPassword:hunter2"}}'])
    expect(withoutSecrets("/other/config/brokers/1", Buffer.from(data)).toString()).not.toContain("hunter2");
  await create("/binary", [0, 255, 1]);
  expect(await read("/binary")).toMatchObject({ format: "binary", content: "00ff01", meaning: null });
});

test("says why a znode cannot be read", async () => {
  await create("/private", "x", { acl: [{ perms: 31, id: { scheme: "digest", id: "ann:aGFzaA==" } }] });
  const denied = await read("/private");
  expect(denied.format).toBe("denied");
  expect(JSON.stringify(denied.acl)).not.toContain("aGFzaA");
  await expect(list("/private")).rejects.toMatchObject({ code: "ERR_ZNODE_AUTHORIZATION_FAILED" });
  await expect(read("/missing")).rejects.toMatchObject({ code: "ERR_ZNODE_NOT_FOUND" });
  for (const path of ["", "a", "/a/", "/a/../b"]) await expect(read(path)).rejects.toMatchObject({ code: "EINVAL" });
  cluster.brokers.zookeeperNode.kill();
  await expect(read("/")).rejects.toMatchObject({ code: "ERR_UNREACHABLE" });
});
