import { expect, test, vi } from "vitest";
import { AclCluster, ANONYMOUS_USER } from "../../../../test/support/clusters/acl-cluster.ts";
import { aclOf, metadataOf, outcomeOf } from "../../../../test/support/requests/authorization-table.ts";
import { ZooKeeperClient } from "../../../zookeeper/client/client.ts";
import { aclToFields, filterToFields } from "../../protocol/acl-fields.ts";
import { apis } from "../../protocol/apis.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { addAcls } from "../../znodes/acl-operations.ts";
import { encodeAcls } from "../../znodes/acl.ts";
import { createWithParents } from "../../znodes/operations.ts";
import { create, getData, listChildren, remove, sendOne, setData, type ZkRequest } from "../../znodes/requests.ts";
import { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";

async function setUp(count = 1, settings: readonly string[] = []) {
  const cluster = await AclCluster.secured(count, settings);
  const { world } = cluster;
  const client = new ZooKeeperClient(cluster.adminNode.host, { connect: "zookeeper:2181", sessionTimeoutMs: 10_000 });
  client.start();
  const zookeeper = new ZooKeeperSession(client);
  const send = (request: ZkRequest) => world.settle(zookeeper.run(sendOne(request)));
  const mayDescribe = async (name: string, id = 1) => {
    await world.run({ forMs: 100 });
    return !outcomeOf(await cluster.send(id, apis.metadata, 9, metadataOf([{ name }]))).includes("AUTHORIZATION");
  };
  const notify = (text: string) =>
    send(create("/kafka-acl-changes/acl_changes_", Buffer.from(text), "persistentSequential"));
  return { cluster, world, zookeeper, send, mayDescribe, notify };
}

const readOf = (topic: string, principal = ANONYMOUS_USER) => aclOf(`Read Topic:${topic}`, principal, "*");

test("writes the znodes and notifications of Kafka 2.7.1, which reach other brokers and later expire", async () => {
  const { cluster, world, zookeeper, send, mayDescribe } = await setUp(2);
  const text = async (path: string) => (await send(getData(path))).data?.toString();
  const children = (path: string) => world.settle(zookeeper.run(listChildren(path)));
  const last = async (path: string) => text(`${path}/${(await children(path)).at(-1)}`);
  const literal = { ...readOf("a"), resourceType: "TransactionalId", name: "x:1" } as const;
  await world.settle(cluster.admin.add([literal, literal, { ...readOf("p"), patternType: "Prefixed" }]));
  const json =
    '{"version":1,"acls":[{"principal":"User:ANONYMOUS","permissionType":"Allow","operation":"Read","host":"*"}]}';
  expect(await text("/kafka-acl/TransactionalId/x:1")).toBe(json);
  expect(await text("/kafka-acl-extended/prefixed/Topic/p")).toBe(json);
  expect(await last("/kafka-acl-changes")).toBe("TRANSACTIONAL_ID:x:1");
  expect(await last("/kafka-acl-extended-changes")).toBe(
    '{"version":1,"resourceType":"TOPIC","name":"p","patternType":"PREFIXED"}',
  );
  expect(await mayDescribe("p1", 2)).toBe(true);

  await cluster.stop(2);
  await cluster.start(2);
  expect(await mayDescribe("p1", 2)).toBe(true);
  await world.run({ forMs: 15 * 60_000 });
  expect(await world.settle(cluster.admin.remove([{ name: "p" }, { patternType: "Prefixed" }]))).toMatchObject([
    { name: "p" },
  ]);
  expect(await mayDescribe("p1", 2)).toBe(false);
  expect(await children("/kafka-acl-extended/prefixed/Topic")).toEqual([]);
  expect(await children("/kafka-acl-changes")).toEqual([]);
});

test("loads all ACLs again after its session has expired, whether or not a notification is left", async () => {
  const { cluster, world, send, mayDescribe } = await setUp();
  await world.settle(cluster.admin.add([readOf("old")]));
  cluster.node(1).pause();
  await world.run({ forMs: 10_000 });
  await send(remove("/kafka-acl/Topic/old"));
  await send(create("/kafka-acl/Topic/new", encodeAcls([readOf("new")])));
  cluster.node(1).resume();
  await world.run({ forMs: 5000 });
  expect([await mayDescribe("old"), await mayDescribe("new")]).toEqual([false, true]);
  await world.settle(cluster.admin.remove([{ name: "new" }]));
  expect(await mayDescribe("new")).toBe(false);
});

test("malformed ACLs deny everything they cover, and a malformed notification loses no change", async () => {
  const { cluster, world, send, mayDescribe, notify } = await setUp(1, ["allow.everyone.if.no.acl.found=true"]);
  await world.settle(cluster.admin.add([readOf("*")]));
  await send(create("/kafka-acl/Topic/t", Buffer.from("{")));
  await notify("nonsense");
  expect([await mayDescribe("t"), await mayDescribe("u")]).toEqual([false, true]);
  expect(cluster.node(1).log.lines().join("\n")).toMatch(/Malformed ACLs.*\/kafka-acl\/Topic\/t/s);
  await expect(world.settle(cluster.admin.add([readOf("t")]))).rejects.toThrow(/correct the znode/);
  await expect(world.settle(cluster.admin.remove([{ principal: "User:nobody" }]))).rejects.toThrow(/correct the znode/);
  await send(setData("/kafka-acl/Topic/t", null));
  await notify("Topic:t");
  expect(await mayDescribe("t")).toBe(true);
});

test("follows and removes an ACL that Apache stored under a name with a slash", async () => {
  const { cluster, world, zookeeper, mayDescribe, notify } = await setUp();
  await world.settle(zookeeper.run(createWithParents("/kafka-acl/Topic/a/b", encodeAcls([readOf("a/b")]))));
  await notify("TOPIC:a/b");
  expect(await mayDescribe("a/b")).toBe(true);
  expect(await world.settle(cluster.admin.remove([{ name: "a/b" }]))).toHaveLength(1);
  expect(await mayDescribe("a/b")).toBe(false);
});

test("a deletion by principal finds an ACL that was just added elsewhere, and reads no other", async () => {
  const { cluster, world, zookeeper } = await setUp(1);
  await world.settle(cluster.admin.add(Array.from({ length: 500 }, (_, index) => readOf(`t${index}`))));
  await world.run({ forMs: 2000 });
  const reads = vi.spyOn(ZooKeeperClient.prototype, "getData");
  // After the first change, the broker rests before it lists so many notifications again.
  const added = ["a", "b"].map((name) => ({ ...readOf(name), principal: "User:leaver" }));
  for (const acl of added) await world.settle(zookeeper.run(addAcls([acl])));
  expect(await world.settle(cluster.admin.remove([{ principal: "User:leaver" }]))).toEqual(added);
  const read = reads.mock.calls.map(([path]) => path).filter((path) => path.startsWith("/kafka-acl/"));
  expect(new Set(read)).toEqual(new Set(["/kafka-acl/Topic/a", "/kafka-acl/Topic/b"]));
});

test("keeps every ACL of concurrent writers, and refuses invalid ones singly", async () => {
  const { cluster, world, zookeeper } = await setUp();
  const acls = Array.from({ length: 12 }, (_, index) => readOf("t", `User:${index}`));
  await world.settle(Promise.all(acls.map((acl) => zookeeper.run(addAcls([acl])))));
  await world.run({ forMs: 100 });
  expect(await world.settle(cluster.admin.find({ name: "t" }))).toHaveLength(12);

  const connection = await cluster.connectAsAdmin();
  const changes = [
    {},
    ...["", "a/b", "..", "a\0", "x".repeat(5000)].map((resourceName) => ({ resourceName })),
    { principal: "alice" },
    { operation: 1 },
    { resourceType: 99 },
    { resourcePatternType: 2 },
  ];
  const creations = changes.map((change) => ({ ...aclToFields(readOf("u")), ...change }));
  const { results } = await world.settle(connection.send(apis.createAcls, 3, { creations }));
  expect(results.map(({ errorCode }) => errorCode)).toEqual(
    changes.map((_, at) => (at === 0 ? 0 : ErrorCode.INVALID_REQUEST)),
  );
  const filters = [{ ...filterToFields({}), operation: 0 }, filterToFields({ name: "u" })];
  expect((await world.settle(connection.send(apis.deleteAcls, 3, { filters }))).filterResults).toMatchObject([
    { errorCode: ErrorCode.INVALID_REQUEST, matchingAcls: [] },
    { errorCode: ErrorCode.NONE, matchingAcls: [{ resourceName: "u" }] },
  ]);
  const large = Array.from({ length: 40 }, (_, index) => readOf("large", `User:${index}${"x".repeat(30_000)}`));
  await expect(world.settle(cluster.admin.add(large))).rejects.toThrow(/at most 1000000 bytes/);
});

test("super.users counts only in the file", async () => {
  expect(await (await setUp(1, [`super.users=User:a; ${ANONYMOUS_USER}`])).mayDescribe("t")).toBe(true);
  const { cluster, world, zookeeper, mayDescribe } = await setUp();
  const config = JSON.stringify({ version: 1, config: { "super.users": ANONYMOUS_USER } });
  await world.settle(zookeeper.run(createWithParents("/config/brokers/1", Buffer.from(config))));
  await cluster.stop(1);
  await cluster.start(1);
  expect(await mayDescribe("t")).toBe(false);
});
