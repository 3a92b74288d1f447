// @tier gate
import { expect, test, vi } from "vitest";
import { PrintedIo } from "../../../../test/support/commands/admin-io.ts";
import { appendRecords } from "../../../../test/support/simulated/group-lag.ts";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { withToolSession } from "../../../admin/zookeeper/tool-session.ts";
import { deleteTopics } from "../../../cli/odradek/data/topics.ts";
import { doctor } from "../../../cli/odradek/health/doctor.ts";
import { ClusterAdmin } from "../../client/admin/cluster-admin.ts";
import { apis } from "../../protocol/apis.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { ReplicaManager } from "../../replication/replica-manager.ts";
import { DELETION_ORDERS_MAX } from "../../znodes/deletion-orders.ts";
import { paths } from "../../znodes/paths.ts";
import { Advertiser } from "./advertiser.ts";

/** Three brokers, of which 1 is the controller. Topic t has five records on each. */
async function setUp() {
  const brokers = new SimulatedBrokers(3);
  const { world, clientNode } = brokers;
  for (const id of [1, 2, 3]) await brokers.start(id);
  const client = brokers.client();
  const admin = new ClusterAdmin(client);
  const zk = (work) => world.settle(withToolSession(clientNode.host, { connect: "zookeeper:2181" }, work));
  const command = async (run) => {
    const io = new PrintedIo(clientNode.host);
    return { code: await world.settle(run(io)), stdout: io.stdout, stderr: io.stderr };
  };
  const c = {
    brokers,
    world,
    admin,
    zk,
    create: async (name, replicas, records = 0) => {
      expect(await world.settle(admin.createTopic({ name, assignment: [replicas] }))).toMatchObject({ code: 0 });
      if (records > 0) await world.settle(appendRecords(brokers.client(), name, [records]));
    },
    remove: (name) =>
      command((io) => deleteTopics([name], { bootstrap: "kafka1:9092,kafka2:9092", timeout: 10_000, yes: true }, io)),
    findings: async () => {
      const { stdout } = await command((io) =>
        doctor({ dir: "/nowhere", timeout: 2000, zookeeper: "zookeeper", json: true }, io),
      );
      return JSON.parse(stdout).findings.filter(({ code }) => code.startsWith("deletion-"));
    },
    orders: async (id) => (await zk((session) => session.getChildren(paths.deletionsOf(id)))).value?.children ?? [],
    files: async (id) =>
      (await world.settle(brokers.node(id).host.disk.readDirectory("/kafka"))).map(({ name }) => name),
    hasSetAside: (id) =>
      brokers
        .node(id)
        .log.lines()
        .some((line) => /set aside/i.test(line)),
    end: (id, topic) => brokers.broker(id).partitions.find((one) => one.topic === topic)?.log.endOffset,
    down: async (id) => {
      await brokers.stop(id);
      brokers.kill(id);
      await world.run({ forMs: 500 });
    },
    up: async (id) => {
      await brokers.start(id);
      await world.run({ forMs: 15_000 });
    },
    /** Its registration is that of Apache Kafka, and it reads no order. */
    upAsAnother: async (id) => {
      const original = Object.getOwnPropertyDescriptor(Advertiser.prototype, "registration");
      const spy = vi.spyOn(Advertiser.prototype, "registration", "get").mockImplementation(function () {
        return { ...original.get.call(this), takesDeletionOrders: undefined };
      });
      const reads = vi.spyOn(ReplicaManager.prototype, "betweenRequests").mockResolvedValue();
      await c.up(id);
      for (const one of [spy, reads]) one.mockRestore();
    },
  };
  await c.create("t", [1, 2, 3], 5);
  return c;
}

test("a topic is deleted and created again while a broker is down, which then deletes its log", async () => {
  const c = await setUp();
  await c.create("alone", [3], 2);
  await c.down(3);
  for (const name of ["t", "alone"])
    expect(await c.remove(name)).toMatchObject({ code: 0, stdout: `deleted topic ${name}\n` });
  await c.create("t", [1, 2, 3], 7);
  expect(await c.findings()).toMatchObject([{ code: "deletion-missed", message: expect.stringContaining("alone, t") }]);
  await c.up(3);
  expect(c.brokers.broker(1).metadata.partition("t", 0).isr).toHaveLength(3);
  expect([c.end(3, "t"), c.hasSetAside(3), await c.orders(3), await c.findings()]).toEqual([7, false, [], []]);
  expect(await c.files(3)).not.toContain("alone-0");
});

test("without its order, the broker sets the log aside", async () => {
  const c = await setUp();
  await c.down(3);
  await c.remove("t");
  await c.create("t", [1, 2, 3], 7);
  const [order] = await c.orders(3);
  await c.zk((session) => session.delete(`${paths.deletionsOf(3)}/${order}`));
  await c.up(3);
  expect([c.end(3, "t"), c.hasSetAside(3)]).toEqual([7, true]);
});

test("a deletion that has begun goes on when a broker dies, and a broker that was only paused carries it out", async () => {
  const c = await setUp();
  c.brokers.node(3).pause();
  expect(await c.world.settle(c.admin.deleteTopics(["t"]))).toEqual(
    new Map([["t", expect.objectContaining({ code: 0 })]]),
  );
  await c.create("t", [1, 2, 3], 7);
  c.brokers.node(3).resume();
  await c.world.run({ forMs: 20_000 });
  expect([c.end(3, "t"), c.hasSetAside(3), await c.orders(3)]).toEqual([7, false, []]);
});

test("the next controllers know that the absent broker takes orders", async () => {
  const c = await setUp();
  for (const id of [3, 2, 1]) await c.down(id);
  for (const id of [1, 2]) await c.up(id);
  expect(await c.remove("t")).toMatchObject({ code: 0 });
  await c.down(1);
  await c.up(3);
  expect([c.hasSetAside(3), await c.orders(3), (await c.files(3)).includes("t-0")]).toEqual([false, [], false]);
});

test.for(["was another program", "may have been swapped under another controller"])(
  "the deletion waits for a broker that %s, and the command and doctor say so",
  async (how) => {
    const c = await setUp();
    await c.down(3);
    if (how === "was another program") {
      await c.upAsAnother(3);
      await c.down(3);
    } else {
      await c.zk((session) => session.setData(paths.controllerEpoch, Buffer.from("2")));
      await c.zk((session) => session.delete(paths.controller));
      await c.world.run({ forMs: 2000 });
    }
    expect(await c.remove("t")).toMatchObject({
      code: 1,
      stdout: "",
      stderr: expect.stringContaining("waits for broker 3"),
    });
    expect(await c.findings()).toMatchObject([
      { code: "deletion-waiting", fix: expect.stringContaining("Start broker 3") },
    ]);
    await c.up(3);
    expect(await c.findings()).toEqual([]);
    await c.create("t", [1, 2, 3]);
  },
);

test("a broker that returns as another program gets its orders as StopReplica", async () => {
  const c = await setUp();
  await c.down(3);
  await c.remove("t");
  await c.upAsAnother(3);
  expect([c.hasSetAside(3), await c.orders(3), (await c.files(3)).includes("t-0")]).toEqual([false, [], false]);
});

test("an order deletes nothing of a topic that still exists", async () => {
  const c = await setUp();
  await c.create("alone", [3], 2);
  await c.down(3);
  await c.remove("t");
  await c.zk(async (session) => {
    const [name] = (await session.getChildren(paths.deletionsOf(3))).value.children;
    const path = `${paths.deletionsOf(3)}/${name}`;
    const order = JSON.parse((await session.getData(path)).value.data);
    const { stat } = (await session.getData(paths.topic("alone"))).value;
    await session.setData(
      path,
      Buffer.from(JSON.stringify({ ...order, topic: "alone", topic_created: `${stat.czxid}@${stat.ctime}` })),
    );
    await session.create(`${path}-malformed`, Buffer.from("{"));
  });
  await c.up(3);
  expect([c.end(3, "alone"), await c.orders(3)]).toEqual([2, []]);
});

test("a new topic does not inherit the offsets that an absent coordinator kept, and keeps its own", async () => {
  const c = await setUp();
  await c.create("__consumer_offsets", [3]);
  for (const name of ["elsewhere", "kept"]) await c.create(name, [1], 5);
  const commit = async (name, committedOffset) => {
    const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: "" }] }];
    const response = await c.brokers.send(3, apis.offsetCommit, 5, {
      groupId: "g",
      generationIdOrMemberEpoch: -1,
      memberId: "",
      topics,
    });
    expect(response.topics[0].partitions[0].errorCode).toBe(ErrorCode.NONE);
  };
  const committed = async () => {
    const { topics } = await c.brokers.send(3, apis.offsetFetch, 5, { groupId: "g", topics: null });
    return Object.fromEntries(topics.map(({ name, partitions }) => [name, partitions[0].committedOffset]));
  };
  await c.world.run({ forMs: 1000 });
  for (const name of ["t", "elsewhere", "kept"]) await commit(name, 4);
  await c.down(3);
  for (const name of ["t", "elsewhere"]) await c.remove(name);
  await c.create("t", [1, 2], 1);
  const [name] = (await c.orders(3)).filter((one) => one.startsWith("t@"));
  const path = `${paths.deletionsOf(3)}/${name}`;
  const { data } = (await c.zk((session) => session.getData(path))).value;
  await c.up(3);
  expect(await committed()).toEqual({ kept: 4 });

  // As if the order's removal had failed.
  await commit("t", 1);
  await c.down(3);
  await c.zk((session) => session.create(path, data));
  await c.up(3);
  expect(await committed()).toEqual({ kept: 4, t: 1 });
});

test("a broker's orders are bounded, and an empty server with its id removes them", async () => {
  const c = await setUp();
  await c.create("u", [1, 3]);
  await c.down(3);
  await c.remove("u");
  const fill = (session, index) => session.create(`${paths.deletionsOf(3)}/filler@${index}`, Buffer.alloc(0));
  await c.zk((session) =>
    Promise.all(Array.from({ length: DELETION_ORDERS_MAX - 1 }, (_, index) => fill(session, index))),
  );
  expect(await c.remove("t")).toMatchObject({ code: 0 });
  expect(await c.orders(3)).toHaveLength(DELETION_ORDERS_MAX);
  await c.brokers.startEmpty(3);
  await c.world.run({ forMs: 5000 });
  expect(await c.orders(3)).toEqual([]);
});

test("a topic gets more partitions while a broker is down, with a replica for that broker", async () => {
  const c = await setUp();
  await c.down(3);
  expect(await c.world.settle(c.admin.createPartitions({ topic: "t", count: 3 }))).toMatchObject({ code: 0 });
  await c.up(3);
  const partitions = c.brokers.broker(1).metadata.partitions("t");
  expect(partitions.map(({ isr }) => isr.toSorted((a, b) => a - b))).toEqual(
    Array.from({ length: 3 }, () => [1, 2, 3]),
  );
});

test("an order that has outlasted its first run does not hide the loss of a later topic's log", async () => {
  const c = await setUp();
  await c.down(3);
  await c.remove("t");
  const [name] = await c.orders(3);
  const path = `${paths.deletionsOf(3)}/${name}`;
  const { data } = (await c.zk((session) => session.getData(path))).value;
  await c.up(3);
  await c.create("t", [3], 7);
  await c.world.run({ forMs: 6000 });
  await c.down(3);
  // As if the order's removal had failed.
  await c.zk((session) => session.create(path, data));
  await c.world.settle(c.brokers.node(3).start().disk.removeDirectory("/kafka/t-0"));
  await c.up(3);
  expect(c.brokers.node(3).log.lines().join("\n")).toContain("Records are lost");
  expect(c.brokers.broker(3).partitions.find(({ topic }) => topic === "t")?.isLeader).not.toBe(true);
});

test("the lost log of a deleted topic does not keep a later topic of that name waiting", async () => {
  const c = await setUp();
  await c.world.run({ forMs: 6000 });
  await c.down(3);
  await c.remove("t");
  await c.world.settle(c.brokers.node(3).start().disk.removeDirectory("/kafka/t-0"));
  await c.up(3);
  await c.create("t", [3], 7);
  expect(c.brokers.node(3).log.lines().join("\n")).not.toContain("Records are lost");
  expect(c.brokers.broker(3).partitions.find(({ topic }) => topic === "t")?.isLeader).toBe(true);
});
