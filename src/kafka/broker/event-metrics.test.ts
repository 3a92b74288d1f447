// @tier release
import { expect, test } from "vitest";
import { parseExposition, sampleOf } from "../../../test/support/monitoring/exposition.ts";
import { appendRecords, commitOffsets } from "../../../test/support/simulated/group-lag.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { TransactionCluster } from "../../../test/support/simulated/transaction-cluster.ts";
import { prepareMetrics, renderMetrics } from "../../lib/metrics.ts";
import { apis } from "../protocol/apis.ts";
import { buildBatch } from "../records/build.ts";
import { legacyMessage } from "../records/legacy.ts";

/** Brokers with the topic t, which broker 1 leads. */
async function scene(count, settings = [], configs = {}) {
  const brokers = await SimulatedBrokers.start(count, settings);
  const { world } = brokers;
  await world.run({ forMs: 200 });
  await new TransactionCluster(brokers).createTopic("t", brokers.ids, configs);
  await world.run({ forMs: 200 });
  const read = (sample, id = 1) => {
    const families = brokers.broker(id).families.filter(({ name }) => sample.startsWith(name));
    const text = [...renderMetrics(families)].join("");
    return text === "" ? undefined : sampleOf(parseExposition(text), sample);
  };
  const until = (holds) => world.run({ until: holds, withinMs: 60_000 });
  return { brokers, world, read, until };
}

const batch = (bytes = 1) => buildBatch([{ key: null, value: Buffer.alloc(bytes), timestamp: -1 }]);
const writing = (acks, records = batch(), indexes = [0]) => ({
  acks,
  timeoutMs: 5000,
  topicData: [{ name: "t", partitionData: indexes.map((index) => ({ index, records: [records] })) }],
});
const reading = (more = {}, fetchOffset = 0) => ({
  maxWaitMs: 0,
  minBytes: 1,
  topics: [{ topic: "t", partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 100_000 }] }],
  forgottenTopicsData: [],
  ...more,
});
const errors = (request, error) => `kafka_network_requestmetrics_errors_total{error="${error}",request="${request}"}`;

test("counts errors, conversions, connections and committed offsets", async () => {
  const { brokers, world, read } = await scene(1, ["log.message.format.version=0.10.2", "message.max.bytes=1000"]);
  const accepted =
    'kafka_server_socket_server_metrics_connection_creation_total{listener="PLAINTEXT",networkProcessor="0"}';
  const acceptedBefore = read(accepted);
  await brokers.send(1, apis.produce, 8, writing(1, batch(), [0, 1, 2]));
  await brokers.send(1, apis.fetch, 11, reading({}, 99));
  expect(read(accepted)).toBe(acceptedBefore + 2);
  expect(read(errors("Produce", "NONE"))).toBe(1);
  expect(read(errors("Produce", "UNKNOWN_TOPIC_OR_PARTITION"))).toBe(2);
  expect(read(errors("Fetch", "OFFSET_OUT_OF_RANGE"))).toBe(1);
  expect(read(errors("FetchConsumer", "OFFSET_OUT_OF_RANGE"))).toBeUndefined();

  const old = legacyMessage({ magic: 0, offset: 0, codec: 0, timestamp: -1, key: null, value: Buffer.alloc(600) });
  await brokers.send(1, apis.produce, 0, writing(1, Buffer.concat([old, old])));
  for (const version of [0, 11]) await brokers.send(1, apis.fetch, version, reading());
  expect(read('kafka_server_brokertopicmetrics_producemessageconversions_total{topic="t"}')).toBe(2);
  expect(read("kafka_server_brokertopicmetrics_fetchmessageconversions_total")).toBe(3);

  await world.settle(commitOffsets(brokers.client(), "g", "t", [1]));
  await world.settle(prepareMetrics(brokers.broker(1).families));
  expect(read("kafka_coordinator_group_groupmetadatamanager_numoffsets")).toBe(1);
});

test("counts every refused write with acks=0, and logs a few", async () => {
  const { brokers, world, read } = await scene(1, ["message.max.bytes=1000"]);
  for (const bytes of [1, ...Array(20).fill(2000)]) {
    const connection = await world.settle(brokers.connect(1));
    connection.send(apis.produce, 8, writing(0, batch(bytes))).catch(() => undefined);
    await world.run({ forMs: 100 });
  }
  await brokers.send(1, apis.produce, 8, writing(1, batch(2000)));
  await world.run({ forMs: 20_000 });
  expect(read("odradek_refused_acks0_requests_total")).toBe(20);
  expect(read(errors("Produce", "MESSAGE_TOO_LARGE"))).toBe(21);
  const logged = brokers
    .node(1)
    .log.lines()
    .filter((line) => line.includes("Refused a write with acks=0"));
  expect(logged).toEqual(Array(2).fill(expect.stringMatching(/t-0.*MESSAGE_TOO_LARGE: .*max.message.bytes/)));
});

test("a refused write with acks=0 does not take those that arrived with it", async () => {
  const { brokers, world, read } = await scene(1, ["message.max.bytes=100"]);
  const connection = await world.settle(brokers.connect(1));
  for (const bytes of [200, 1, 1]) connection.send(apis.produce, 8, writing(0, batch(bytes))).catch(() => undefined);
  await world.run({ forMs: 100 });
  expect(read("odradek_refused_acks0_requests_total")).toBe(1);
  expect(read('kafka_server_brokertopicmetrics_messagesin_total{topic="t"}')).toBe(2);
});

test("shows the requests that wait, and those behind them", async () => {
  const { brokers, world, read } = await scene(2);
  const waiting = (api) => read(`kafka_server_delayedoperationpurgatory_purgatorysize{delayedOperation="${api}"}`);
  const state = () => [waiting("Produce"), waiting("Fetch"), read("kafka_network_requestchannel_requestqueuesize")];
  expect(state()).toEqual([0, 1, 0]);
  brokers.node(2).pause();
  const connection = await world.settle(brokers.connect(1));
  const sent = [connection.send(apis.produce, 8, writing(-1)), connection.send(apis.fetch, 11, reading())];
  await world.run({ forMs: 200 });
  expect(state()).toEqual([1, 0, 1]);
  brokers.node(2).resume();
  await world.settle(Promise.all(sent));
  expect(state()).toEqual([0, 1, 0]);
});

test("counts fetch sessions and their evictions", async () => {
  const { brokers, world, read } = await scene(1, ["max.incremental.fetch.session.cache.slots=1"]);
  const names = ["numincrementalfetchsessions", "incrementalfetchsessionevictions_total"];
  const state = () => names.map((name) => read(`kafka_server_fetchsessioncache_${name}`));
  const open = () => brokers.send(1, apis.fetch, 11, reading({ sessionEpoch: 0 }));
  expect(state()).toEqual([0, 0]);
  await open();
  expect(state()).toEqual([1, 0]);
  await world.run({ forMs: 121_000 });
  await open();
  expect(state()).toEqual([1, 1]);
});

test.each([false, true])("shows a returning follower's lag until it has caught up; compact: %s", async (isCompact) => {
  const { brokers, world, read, until } = await scene(2, [
    "replica.fetch.max.bytes=1",
    `odradek.metrics.compact=${isCompact}`,
  ]);
  const highest = () => read('kafka_server_replicafetchermanager_maxlag{clientId="Replica"}', 2);
  const own = 'kafka_server_fetcherlagmetrics_consumerlag{clientId="ReplicaFetcherThread-0-1",partition="0",topic="t"}';
  await brokers.stop(2);
  const client = brokers.client();
  for (let count = 0; count < 3; count++) await world.settle(appendRecords(client, "t", [10]));
  await brokers.start(2);
  await until(() => highest() > 0);
  expect([highest(), read(own, 2)]).toEqual([20, 20]);
  await until(() => highest() === 0);
  expect(read(own, 2)).toBe(isCompact ? undefined : 0);
});

test("shows a slow ZooKeeper, an expired session, and the controller's work", async () => {
  const { brokers, world, read, until } = await scene(2);
  const session = () =>
    ["syncconnects", "disconnects", "expires"].map((name) =>
      read(`kafka_server_sessionexpirelistener_zookeeper${name}_total`, 2),
    );
  const slowest = () => read('kafka_server_zookeeperclientmetrics_zookeeperrequestlatencyms{quantile="0.999"}');
  const elections = () => read("kafka_controller_controllerstats_leaderelectionrateandtimems_count");
  const queued = () => read("kafka_controller_controllereventmanager_eventqueuesize");
  expect(session()).toEqual([1, 0, 0]);
  expect(slowest()).toBeLessThan(500);
  const electionsBefore = elections();

  brokers.zookeeperNode.pause();
  const stopping = { brokerId: 2, brokerEpoch: -1 };
  const sent = [1, 2].map(async () => (await brokers.connect(1)).send(apis.controlledShutdown, 3, stopping));
  await world.run({ forMs: 800 });
  expect(queued()).toBeGreaterThan(0);
  brokers.zookeeperNode.resume();
  await world.settle(Promise.all(sent));
  await until(() => queued() === 0);
  expect(slowest()).toBeGreaterThan(500);

  world.net.partition([brokers.node(2)], [brokers.zookeeperNode]);
  await world.run({ forMs: 8000 });
  expect([session(), elections()]).toEqual([[1, 1, 0], electionsBefore + 1]);
  world.net.heal();
  await until(() => brokers.broker(2).unready === undefined);
  expect(session()).toEqual([2, 1, 1]);
});
