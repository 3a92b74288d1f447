// @tier release
import { expect, test } from "vitest";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { movingCluster } from "../../../test/support/simulated/moving-cluster.ts";
import { specOf } from "../../../test/support/deploy/surveys.ts";
import { withAdmin } from "../../cli/connection/admin-session.ts";
import { doctor } from "../../cli/odradek/health/doctor.ts";
import { status } from "../../cli/odradek/health/status.ts";
import { clusterStatus } from "../../run/local-cluster/status.ts";
import { clusterRoutes } from "../../console/routes/cluster/index.ts";
import { services } from "../../console/routes/cluster/services.ts";
import { createApp } from "../../console/server/app.ts";
import { openContext } from "../../console/server/context.ts";
import { topicSummaries, topicView } from "../../console/views/topics.ts";
import { obstacle } from "../../run/deploy/plan/gate.ts";
import { viewCluster } from "../../run/deploy/survey/cluster-view.ts";
import { alterReassignments } from "../../kafka/client/admin/reassignments.ts";
import { describeTopics } from "../topics.ts";
import { isUnderReplicated, partitionsWhere } from "./predicates.ts";
import { withMoves } from "./snapshot.ts";

/** Partition orders-0 is on brokers 1 and 2, and is being moved to 1 and 3 so slowly that 3 stays outside the ISR. */
async function duringMove() {
  // A throttled fetcher still gets its first response, so that must be smaller than the topic.
  const cluster = await movingCluster(3, ["replica.fetch.max.bytes=4000"]);
  await cluster.create("orders", "1:2", 100);
  const plan = { version: 1, partitions: [{ topic: "orders", partition: 0, replicas: [1, 3] }] };
  const execute = "--execute --reassignment-json-file /file.json --throttle 1";
  expect(await cluster.script(execute, plan)).toMatchObject({ code: 0 });
  await cluster.untilMoving();
  return cluster;
}

test("status, doctor, topics describe, the console and the deployer agree during a rebalance", async () => {
  const { brokers, world, operator, admin, odradek, partitions } = await duringMove();
  const { host } = operator;
  const at = (id: number) => ({ host: `kafka${id}`, port: 9092 });
  const context = openContext(host, { bootstrap: [at(1)] });
  const app = createApp(context, { routes: clusterRoutes });
  const sample = async () => (await context.shared(services).monitor.observe()).sample;
  const json = async (command: typeof doctor) => {
    const io = new PrintedIo(host);
    await world.settle(command({ dir: "/nowhere", timeout: 2000, bootstrap: "kafka1", json: true }, io));
    return JSON.parse(io.stdout);
  };
  const opinions = async () => {
    await world.run({ forMs: 2000 });
    const nodes = brokers.ids.map((id) => ({ id, kafka: at(id), zookeeper: { host: "zookeeper", port: 2181 } }));
    const overview = await world.settle(
      Promise.resolve(app.request("/api/overview", { headers: { host: "localhost" } })),
    );
    const spec = specOf("1=kafka1 2=kafka2 3=kafka3");
    const view = await world.settle(viewCluster({ host, spec, access: undefined }, ["kafka1"]));
    return {
      status: await json(status),
      localStatus: await world.settle(clusterStatus(host, nodes, {})),
      doctor: (await json(doctor)).findings.filter(({ check }) => check === "partitions"),
      describe: (await odradek("topics describe --under-replicated")).stdout,
      overview: await overview.json(),
      topics: (await world.settle(topicSummaries(admin, sample))).topics,
      topic: await world.settle(topicView(admin, "orders", sample)),
      gate: obstacle(view, { members: [], brokers: spec.nodes.slice(0, 1), excused: [] }),
    };
  };

  expect(await opinions()).toMatchObject({
    status: { healthy: true, underReplicated: [] },
    localStatus: { healthy: true, underReplicated: [] },
    doctor: [],
    describe: "",
    overview: { health: "healthy", underReplicated: 0 },
    topics: [{ replicationFactor: 2, underReplicated: 0 }],
    topic: { replicationFactor: 2, underReplicated: 0 },
    gate: "1 partition being moved: orders-0",
  });
  expect(await partitions()).toMatchObject([{ replicas: [1, 3, 2], isr: [1, 2] }]);

  await brokers.stop(2);
  expect(await opinions()).toMatchObject({
    status: { healthy: false, underReplicated: ["orders-0"] },
    localStatus: { healthy: false, underReplicated: ["orders-0"] },
    doctor: [{ code: "under-replicated", fix: expect.stringMatching(/^Start broker 2\./) }],
    describe: expect.stringContaining("Topic: orders\tPartition: 0\t"),
    overview: { health: "degraded", underReplicated: 1 },
    topics: [{ replicationFactor: 2, underReplicated: 1 }],
    topic: { replicationFactor: 2, underReplicated: 1 },
    gate: "1 partition under-replicated or without a leader: orders-0",
  });
  await world.settle(context.close());
});

test("a move that ends between the metadata and the list of moves is not taken for under-replication", async () => {
  const { world, admin, untilMoving } = await duringMove();
  const during = await world.settle(admin.client.metadata(null));
  expect(during.topics).toMatchObject([{ partitions: [{ replicaNodes: [1, 3, 2], isrNodes: [1, 2] }] }]);
  await world.settle(alterReassignments(admin.client, [{ topic: "orders", partition: 0, replicas: null }], 5000));
  await untilMoving(false);
  await world.run({ forMs: 100 });
  const { topics } = await world.settle(withMoves(admin.client, during));
  expect(partitionsWhere(topics, isUnderReplicated)).toEqual([]);
});

test("a controller that hangs delays topics describe by seconds, and the local status shows it as down", async () => {
  const { brokers, world, operator, admin, create } = await movingCluster(3);
  const { host } = operator;
  await create("orders", "1:2:3");
  const { controllerId } = await world.settle(admin.client.metadata([]));
  const nodes = brokers.ids.map((id) => {
    return { id, kafka: { host: `kafka${id}`, port: 9092 }, zookeeper: { host: "zookeeper", port: 2181 } };
  });
  const healthy = nodes.filter(({ id }) => id !== controllerId);
  brokers.node(controllerId).pause();

  const startMs = host.clock.monotonicMs();
  const session = { bootstrap: [healthy[0].kafka], clientId: "test", requestTimeoutMs: 30_000, totalTimeoutMs: 30_000 };
  const described = withAdmin(new PrintedIo(host), session, async ({ cluster }) => {
    const topics = await cluster.topics({ internal: false });
    return Promise.all(Array.from({ length: 10 }, () => describeTopics(cluster, topics)));
  });
  expect((await world.settle(described)).flat()).toHaveLength(10);
  expect(host.clock.monotonicMs() - startMs).toBeLessThan(4000);

  const local = await world.settle(clusterStatus(host, nodes, {}, 300));
  expect(local.nodes.filter(({ broker }) => broker).map(({ id }) => id)).toEqual(healthy.map(({ id }) => id));
});
