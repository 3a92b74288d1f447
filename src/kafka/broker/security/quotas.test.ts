// @tier release
import { describe, expect, test } from "vitest";
import { transactionalProducer } from "../../../../sim/kafka/transaction-clients.ts";
import { readLetters } from "../../../../sim/queues/letters.ts";
import { AclCluster } from "../../../../test/support/clusters/acl-cluster.ts";
import { queueCommands } from "../../../../test/support/commands/queue-commands.ts";
import { QuotaCluster } from "../../../../test/support/simulated/quota-cluster.ts";
import type { Input } from "../../../codec/schema.ts";
import { prepareMetrics } from "../../../lib/metrics.ts";
import { BrokerConnection } from "../../client/connection/broker-connection.ts";
import { ClusterAdmin } from "../../client/admin/cluster-admin.ts";
import { Consumer } from "../../client/consumer/consumer.ts";
import { clientSecurityOf } from "../../client/connection/security-properties.ts";
import type { Api } from "../../protocol/api.ts";
import { apis } from "../../protocol/apis.ts";
import { DeadLetterConfig } from "../../protocol/dead-letters.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { buildBatch } from "../../records/build.ts";
import { SOCKET_MS } from "../../security/quotas/client-quotas.ts";
import { MODULE_CLASSES } from "../../security/sasl/login-modules.ts";

/** A request of about 10,000 bytes. */
function produceOf(acks = -1): Input<typeof apis.produce.request> {
  const records = [buildBatch([{ key: null, value: Buffer.alloc(9880), timestamp: 1 }], {})];
  const topicData = [{ name: "t", partitionData: [{ index: 0, records }] }];
  return { transactionalId: null, acks, timeoutMs: 20_000, topicData };
}

function fetchOf(fetchOffset: number, session = {}): Input<typeof apis.fetch.request> {
  const topics = [{ topic: "t", partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1e6 }] }];
  return { maxWaitMs: 0, minBytes: 0, topics, forgottenTopicsData: [], ...session };
}

async function withTopic(count = 1, settings: readonly string[] = []): Promise<QuotaCluster> {
  const cluster = await QuotaCluster.started(count, settings);
  const admin = new ClusterAdmin(cluster.admin, { timeoutMs: 5000 });
  await cluster.world.settle(admin.createTopic({ name: "t", assignment: [cluster.ids] }));
  return cluster;
}

async function repeat<T>(count: number, work: (index: number) => Promise<T>): Promise<T[]> {
  const results = [];
  for (let index = 0; index < count; index++) results.push(await work(index));
  return results;
}

function together<T>(count: number, work: (index: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, index) => work(index)));
}

function metric(cluster: QuotaCluster, prefix: string): number {
  const lines = cluster.broker(1).families.flatMap((family) => [...family.lines()]);
  return Number(lines.find((line) => line.startsWith(prefix))?.split(" ")[1]);
}

function expectAbout(value: number, expected: number): void {
  expect(value).toBeGreaterThan(expected * 0.9);
  expect(value).toBeLessThan(expected * 1.1);
}

const ping = (connection: BrokerConnection) => connection.send(apis.listGroups, 2, { statesFilter: [] });

describe("producer_byte_rate", () => {
  test("holds a client to its rate, spares others, and ends when it is removed", async () => {
    const cluster = await withTopic();
    await cluster.setQuota({ clientId: "slow" }, { producer_byte_rate: 20_000 });
    const produce = async (clientId: string) => {
      const connection = await cluster.open(clientId);
      return (await repeat(23, () => connection.send(apis.produce, 8, produceOf()))).map((one) => one.throttleTimeMs);
    };
    let times: number[] = [];
    expectAbout(await cluster.seconds(async () => (times = await produce("slow"))), 10);
    expect(times[0]).toBe(0);
    expectAbout(times[20] ?? 0, 500);
    const labels = '{quota="producer_byte_rate",user="",client_id="slow"}';
    expect(metric(cluster, `odradek_quota_throttled_requests_total${labels}`)).toBe(times.filter(Boolean).length);
    expectAbout(metric(cluster, `odradek_quota_throttle_seconds_total${labels}`), 10.5);
    expect(await cluster.seconds(() => produce("other"))).toBeLessThan(1);
    await cluster.setQuota({ clientId: "slow" }, { producer_byte_rate: null });
    expect(await cluster.seconds(() => produce("slow"))).toBeLessThan(1);
  });

  test("mutes a client that pipelines, whose requests outlast their timeout", async () => {
    const cluster = await withTopic(2);
    await cluster.setQuota({ user: null }, { producer_byte_rate: 5000 });
    const connection = await cluster.world.settle(cluster.open("a", { requestTimeoutMs: 1000 }));
    const sent = together(6, () => connection.send(apis.produce, 8, produceOf()));
    expectAbout(await cluster.seconds(() => sent), 9);
    expect((await sent).map(({ responses }) => responses[0]?.partitionResponses[0]?.baseOffset)).toEqual([
      0, 1, 2, 3, 4, 5,
    ]);
  });

  test("holds for acks=0, from the static default, and is shared by a client's connections", async () => {
    const cluster = await withTopic(1, ["quota.producer.default=20000"]);
    const flood = async () => {
      const connection = await cluster.open("");
      for (let count = 0; count < 11; count++) connection.post(apis.produce, 8, produceOf(0));
      await ping(connection);
    };
    expectAbout(await cluster.seconds(() => together(2, flood)), 10);
  });

  test("mutes a client that ignores the throttle time", async () => {
    const cluster = await withTopic();
    await cluster.setQuota({ clientId: null }, { producer_byte_rate: 1000, request_percentage: 100 });
    const connection = await cluster.world.settle(cluster.open("a"));
    const seconds = await cluster.seconds(() =>
      Promise.all([connection.send(apis.produce, 0, { ...produceOf(), acks: 1 }), ping(connection)]),
    );
    expectAbout(seconds, 9);
  });

  test("a user's quota covers all its client ids, and no other user", async () => {
    const cluster = await withTopic(1, [
      "listeners=PLAINTEXT://kafka1:9092,SASL_PLAINTEXT://kafka1:9093",
      "sasl.enabled.mechanisms=PLAIN",
      `listener.name.sasl_plaintext.plain.sasl.jaas.config=${MODULE_CLASSES.PLAIN} required user_al=p user_bo=p;`,
    ]);
    await cluster.setQuota({ user: "al" }, { producer_byte_rate: 15_000 });
    const { host } = cluster.clientNode;
    const isThrottled = async (user: string, clientId: string) => {
      const login = { "sasl.mechanism": "PLAIN", "sasl.username": user, "sasl.password": "p" };
      const properties = new Map(Object.entries({ "security.protocol": "SASL_PLAINTEXT", ...login }));
      const security = await clientSecurityOf(host, properties);
      const options = { host: "kafka1", port: 9093, connectTimeoutMs: 1000, requestTimeoutMs: 5000 };
      const connection = await BrokerConnection.connect(host, { ...options, clientId, security });
      return (await connection.send(apis.produce, 8, produceOf())).throttleTimeMs > 0;
    };
    expect(await cluster.world.settle(isThrottled("al", "a"))).toBe(false);
    expect(await cluster.world.settle(isThrottled("bo", "a"))).toBe(false);
    expect(await cluster.world.settle(isThrottled("al", "b"))).toBe(true);
  });

  test("is in force after a restart", async () => {
    const cluster = await withTopic();
    await cluster.setQuota({ user: "ANONYMOUS", clientId: "a b/c" }, { producer_byte_rate: 1000 });
    await cluster.stop(1);
    await cluster.start(1);
    const connection = await cluster.world.settle(cluster.open("a b/c"));
    expectAbout((await cluster.world.settle(connection.send(apis.produce, 8, produceOf()))).throttleTimeMs, 9000);
  });
});

describe("consumer_byte_rate", () => {
  async function filled(count: number, settings: readonly string[] = []): Promise<QuotaCluster> {
    const cluster = await withTopic(count, settings);
    const connection = await cluster.world.settle(cluster.open("producer"));
    const seconds = await cluster.seconds(() => together(24, () => connection.send(apis.produce, 8, produceOf())));
    expect(seconds).toBeLessThan(1);
    return cluster;
  }

  test("holds our consumer to its rate, and not the followers", async () => {
    const cluster = await filled(2, ["quota.consumer.default=20000"]);
    const consumer = new Consumer(cluster.client(), {
      source: { kind: "topics", topics: ["t"] },
      reset: "earliest",
      readCommitted: false,
      fetchBytesMin: 1,
      fetchBytesMax: 1e7,
      fetchWaitMs: 500,
      partitionBytesMax: 1e6,
      metadataMaxAgeMs: 300_000,
    });
    const seconds = await cluster.seconds(async () => {
      for (let count = 0; count < 24;) count += (await consumer.poll(100)).length;
    });
    expectAbout(seconds, 10);
  });

  test("a replica id exempts only a client that has ClusterAction", async () => {
    const cluster = await AclCluster.secured(1, ["quota.consumer.default=1"]);
    const connection = await cluster.world.settle(cluster.connect(1));
    const throttleMs = async () =>
      (await cluster.world.settle(connection.send(apis.fetch, 11, fetchOf(0, { replicaId: -2 })))).throttleTimeMs;
    await cluster.grantOnly("ClusterAction Cluster");
    expect([await throttleMs(), await throttleMs()]).toEqual([0, 0]);
    await cluster.grantOnly("Read Topic:t");
    expect(await throttleMs()).toBe(0);
    expect(await throttleMs()).toBeGreaterThan(0);
  });

  test("a throttled response is empty and keeps the session, and a batch above the quota still arrives", async () => {
    const cluster = await filled(1);
    await cluster.setQuota({ clientId: null }, { consumer_byte_rate: 1000 });
    const [connection, other] = await cluster.world.settle(together(2, () => cluster.open("a")));
    const fetch = (offset: number, session: object, on = connection) =>
      cluster.world.settle(on!.send(apis.fetch, 11, fetchOf(offset, session)));
    const { sessionId, ...first } = await fetch(0, { sessionEpoch: 0 });
    expect([first.throttleTimeMs, first.responses.length]).toEqual([0, 1]);
    const second = await fetch(1, { sessionId, sessionEpoch: 1 });
    expect(second).toMatchObject({ errorCode: 0, sessionId, responses: [] });
    expectAbout(second.throttleTimeMs, 9000);
    expect(await fetch(0, { sessionEpoch: 0 }, other)).toMatchObject({ sessionId: 0, responses: [] });
    const third = await fetch(1, { sessionId, sessionEpoch: 2 });
    expect([third.errorCode, third.throttleTimeMs, third.responses.length]).toEqual([0, 0, 1]);
  });
});

describe("request_percentage", () => {
  /** No time passes in a simulated handler, so each request costs only its socket time. */
  const percentFor = (requestsPerSecond: number) => (requestsPerSecond * SOCKET_MS) / 10;

  test("holds a client to its share", async () => {
    const cluster = await QuotaCluster.started();
    await cluster.setQuota({ clientId: "a" }, { request_percentage: percentFor(10) });
    const connection = await cluster.world.settle(cluster.open("a"));
    const responses = together(60, () => ping(connection));
    expectAbout(await cluster.seconds(() => responses), 5);
    expectAbout((await responses)[50]?.throttleTimeMs ?? 0, 100);
  });

  test("throttles for at most one window, and neither brokers nor acks=0", async () => {
    const cluster = await withTopic(2);
    await cluster.setQuota({ user: null }, { request_percentage: percentFor(0.01) });
    const connection = await cluster.world.settle(cluster.open("a"));
    const seconds = await cluster.seconds(async () => {
      for (let count = 0; count < 5; count++) connection.post(apis.produce, 8, produceOf(0));
      const { throttleTimeMs, responses } = await connection.send(apis.produce, 8, produceOf());
      expect([responses[0]?.partitionResponses[0]?.baseOffset, throttleTimeMs > 900]).toEqual([5, true]);
      expect(throttleTimeMs).toBeLessThanOrEqual(1000);
    });
    expect(seconds).toBeLessThan(0.5);
  });
});

describe("the brokers' own requests", () => {
  const LOW = {
    producer_byte_rate: 1,
    consumer_byte_rate: 1,
    request_percentage: 1e-6,
    controller_mutation_rate: 0.01,
  };

  test("are never throttled by a default quota", async () => {
    const cluster = await QuotaCluster.started(3, [
      `${DeadLetterConfig.autoCreate}=true`,
      "default.replication.factor=3",
      "num.partitions=1",
    ]);
    const { world } = cluster;
    const high = Object.fromEntries(Object.keys(LOW).map((key) => [key, 1e9]));
    for (const clientId of ["admin", "odradek", "console-share-consumer"]) await cluster.setQuota({ clientId }, high);
    await cluster.setQuota({ clientId: null }, LOW);
    const { output } = queueCommands(cluster);
    await output("topics create jobs -p 3");
    await output("groups reset workers --share --topic jobs --to-earliest --execute");
    await output("groups reset readers --topic jobs --to-earliest --execute");
    await output(`groups config workers --set ${DeadLetterConfig.topicName}=dlq.jobs`);
    const producer = transactionalProducer(cluster.admin, "id", 60_000);
    await world.settle(producer.init());
    await world.settle(producer.begin());
    for (const partition of [0, 1, 2])
      await world.settle(producer.send({ topic: "jobs", partition, key: null, value: null }));
    await world.settle(producer.commit());
    await output("console-share-consumer --topic jobs --group workers --reject --max-messages 3");
    await world.run({ forMs: 5000 });
    expect(await world.settle(readLetters(cluster.admin, "dlq.jobs"))).toHaveLength(3);
    // A scrape makes the coordinators ask the leaders for the groups' lag.
    const families = cluster.ids.flatMap((id) => cluster.broker(id).families);
    await world.settle(prepareMetrics(families));
    const counters = families
      .flatMap((family) => [...family.lines()])
      .filter((line) => /^odradek_quota_throttled_requests_total.*<default>/.test(line));
    expect(counters).toHaveLength(12);
    expect(counters.filter((line) => Number(line.split(" ")[1]) > 0)).toEqual([]);
  });

  test("cannot be imitated with a client id alone", async () => {
    const cluster = await AclCluster.secured(1, ["quota.producer.default=1"]);
    const isThrottled = async (clientId: string) => {
      const connection = await cluster.world.settle(cluster.connect(1, 60_000, { clientId }));
      return (await cluster.world.settle(connection.send(apis.produce, 8, produceOf()))).throttleTimeMs > 0;
    };
    await cluster.grantOnly("Write Topic:t", "ClusterAction Cluster");
    expect(await isThrottled("broker-1-dead-letters")).toBe(false);
    expect([await isThrottled("broker-1-prices"), await isThrottled("1")]).toEqual([true, true]);
    await cluster.grantOnly("Write Topic:t");
    expect(await isThrottled("broker-1-dead-letters")).toBe(true);
  });
});

describe("controller_mutation_rate", () => {
  const topicOf = (name: string) => ({ name, numPartitions: 6, replicationFactor: 1, assignments: [], configs: [] });
  const OVER = ErrorCode.THROTTLING_QUOTA_EXCEEDED;

  test.each([
    ["refuses", 0, OVER, 2000],
    ["only throttles", 1, ErrorCode.NONE, 5000],
  ])("%s in the versions that do so", async (_, older, code, throttleMs) => {
    const cluster = await QuotaCluster.started();
    await cluster.setQuota({ clientId: null }, { controller_mutation_rate: 2 });
    const send = async (clientId: string, api: Api, version: number, request: object) => {
      const connection = await cluster.world.settle(cluster.open(clientId));
      const sent = connection.send(api, version - older, { timeoutMs: 5000, validateOnly: false, ...request });
      const { throttleTimeMs, topics, results, responses } = await cluster.world.settle(sent);
      expect(throttleTimeMs).toBeGreaterThan(throttleMs - 500);
      expect(throttleTimeMs).toBeLessThanOrEqual(throttleMs);
      return ((topics ?? results ?? responses) as { errorCode: number }[]).map(({ errorCode }) => errorCode);
    };
    const setUp = ["a", "b", "c", "d"].map(topicOf);
    await cluster.send(1, apis.createTopics, 5, { topics: setUp, timeoutMs: 5000, validateOnly: false });
    const grown = ["a", "b"].map((name) => ({ name, count: 12, assignments: null }));
    expect(await send("1", apis.createTopics, 6, { topics: ["e", "f"].map(topicOf) })).toEqual([0, code]);
    expect(await send("2", apis.createPartitions, 3, { topics: grown })).toEqual([0, code]);
    expect(await send("3", apis.deleteTopics, 5, { topics: [], topicNames: ["c", "d"] })).toEqual([0, code]);
  });

  test("holds our admin client to its rate without an error, and does not count validation", async () => {
    const cluster = await QuotaCluster.started();
    await cluster.setQuota({ clientId: "test" }, { controller_mutation_rate: 2 });
    const admin = new ClusterAdmin(cluster.client(), { timeoutMs: 5000 });
    const names = ["a", "b", "c", "d", "e", "f", "g"];
    const create = (validateOnly: boolean) =>
      repeat(names.length, async (index) => {
        const outcome = await admin.createTopic({ name: names[index] ?? "", partitions: 2 }, { validateOnly });
        expect(outcome.code).toBe(ErrorCode.NONE);
      });
    expect(await cluster.seconds(() => create(true))).toBeLessThan(1);
    expectAbout(await cluster.seconds(() => create(false)), 5);
    const deleted = admin.deleteTopics(names);
    expectAbout(await cluster.seconds(() => deleted), 7);
    expect([...(await deleted)].map(([name, { code }]) => [name, code])).toEqual(names.map((name) => [name, 0]));
  });
});

describe("connection rates", () => {
  const connect = (cluster: QuotaCluster, port = 9092) =>
    cluster
      .open("a", { port })
      .then(ping)
      .then(
        () => true,
        () => false,
      );

  test("the broker's rate delays connections, except on the inter-broker listener, which has its own", async () => {
    const cluster = await QuotaCluster.started(1, [
      "listeners=PLAINTEXT://kafka1:9092,OUTER://kafka1:9093",
      "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OUTER:PLAINTEXT",
      "max.connection.creation.rate=5",
    ]);
    const seconds = (port: number) =>
      cluster.seconds(async () => expect(await together(30, () => connect(cluster, port))).not.toContain(false));
    expectAbout(await seconds(9093), 5);
    expect(metric(cluster, 'odradek_throttled_connections_total{outcome="delayed"}')).toBe(25);
    expect(await seconds(9092)).toBeLessThan(0.5);
    const configs = [{ name: "listener.name.plaintext.max.connection.creation.rate", value: "10" }];
    const resources = [{ resourceType: 4, resourceName: "1", configs }];
    const { responses } = await cluster.send(1, apis.alterConfigs, 1, { resources, validateOnly: false });
    expect(responses[0]?.errorCode).toBe(ErrorCode.NONE);
    await cluster.world.run({ forMs: 100 });
    expectAbout(await seconds(9092), 2);
  });

  test("a connection that would wait too long is closed, and waiting ones do not delay a shutdown", async () => {
    const cluster = await QuotaCluster.started(1, ["max.connection.creation.rate=1"]);
    await cluster.world.run({ forMs: 5000 });
    const served = together(40, () => connect(cluster));
    await cluster.world.run({ forMs: 500 });
    expect(metric(cluster, 'odradek_throttled_connections_total{outcome="closed"}')).toBe(9);
    await cluster.stop(1);
    expect((await cluster.world.settle(served)).filter(Boolean).length).toBeLessThan(10);
  });

  test("an address's rate closes connections, and its own quota overrides the default", async () => {
    const cluster = await QuotaCluster.started();
    await cluster.setQuota({ ip: null }, { connection_creation_rate: 0 });
    expect(await cluster.world.settle(connect(cluster))).toBe(false);
    await cluster.setQuota({ ip: cluster.clientNode.address }, { connection_creation_rate: 4 });
    let served = 0;
    const seconds = await cluster.seconds(async () => {
      while (served < 24) if (await connect(cluster)) served++;
    });
    expectAbout(seconds, 5);
    expect(metric(cluster, 'odradek_throttled_connections_total{outcome="closed"}')).toBeGreaterThan(10);
  });
});
