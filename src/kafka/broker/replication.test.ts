// @tier gate
import { expect, test } from "vitest";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import type { Host } from "../../host/host.ts";
import { withTripwires } from "../../host/sim/tripwires.ts";
import type { World } from "../../host/sim/world.ts";
import { must } from "../../lib/assert.ts";
import { errorCode } from "../../lib/error.ts";
import type { BrokerConnection } from "../client/connection/broker-connection.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { toBrokerId } from "../protocol/ids.ts";
import { createTopics } from "../protocol/messages/create-topics.ts";
import { fetch } from "../protocol/messages/fetch.ts";
import { metadata } from "../protocol/messages/metadata.ts";
import { produce } from "../protocol/messages/produce.ts";
import { batchBaseOffset, batchLastOffset, wholeBatchSize } from "../records/batch.ts";
import { buildBatch } from "../records/build.ts";
import { RecordCursor } from "../records/record-cursor.ts";

/** Tests replication with three complete brokers and one ZooKeeper server on simulated machines. */

const TOPIC = "t";
const BROKERS = [1, 2, 3] as const;
/** A follower learns the high watermark one fetch later. */
const FOLLOWERS_LAG_MS = 2000;
const LINGER_MS = 2500;
const REQUEST_TIMEOUT_MS = 5000;
const SETTINGS = [
  "log.dirs=/kafka/a,/kafka/b",
  "zookeeper.connect=zookeeper:2181/kafka",
  "replica.lag.time.max.ms=3000",
  "replica.fetch.backoff.ms=200",
  "controlled.shutdown.retry.backoff.ms=500",
  "controller.socket.timeout.ms=3000",
  "leader.imbalance.check.interval.seconds=5",
  "log.segment.bytes=4096",
];

interface Layout {
  readonly leader: number;
  readonly epoch: number;
  readonly isr: readonly number[];
  readonly offline: readonly number[];
}

/** The replicas of each partition. */
type Assignment = readonly (readonly number[])[];

async function layoutOf(cluster: SimulatedBrokers, id: number, topic = TOPIC): Promise<Layout[]> {
  const connection = await cluster.connect(id, REQUEST_TIMEOUT_MS);
  const known = await connection.send(metadata, 9, {
    topics: [{ name: topic }],
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  });
  connection.close();
  const partitions = known.topics[0]?.partitions ?? [];
  return partitions
    .toSorted((a, b) => a.partitionIndex - b.partitionIndex)
    .map(({ leaderId, leaderEpoch, isrNodes, offlineReplicas }) => ({
      leader: leaderId,
      epoch: leaderEpoch,
      isr: isrNodes.toSorted((a, b) => a - b),
      offline: offlineReplicas,
    }));
}

async function controllerOf(cluster: SimulatedBrokers, id: number): Promise<number> {
  const connection = await cluster.connect(id, REQUEST_TIMEOUT_MS);
  const { controllerId } = await connection.send(metadata, 9, {
    topics: [],
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  });
  connection.close();
  return controllerId;
}

/** Runs the world until `holds` is true of the metadata on all of these brokers. */
async function untilLayout(
  cluster: SimulatedBrokers,
  holds: (layout: readonly Layout[]) => boolean,
  requested: readonly number[],
  topic = TOPIC,
  withinMs = 60_000,
): Promise<void> {
  const deadline = cluster.world.nowMs + withinMs;
  let last = "";
  while (cluster.world.nowMs < deadline) {
    const layouts = await cluster.world.settle(
      Promise.all(requested.map((id) => layoutOf(cluster, id, topic).catch((error: unknown) => String(error)))),
    );
    if (layouts.every((layout) => typeof layout !== "string" && layout.length > 0 && holds(layout))) return;
    last = JSON.stringify(layouts);
    await cluster.world.run({ forMs: 100 });
  }
  throw new Error(`not within ${withinMs} ms: ${last}`);
}

async function createTopic(
  cluster: SimulatedBrokers,
  name: string,
  assignment: Assignment,
  inSyncMin = 1,
): Promise<void> {
  const assignments = assignment.map((replicas, partitionIndex) => ({
    partitionIndex,
    brokerIds: replicas.map(toBrokerId),
  }));
  const topics = [
    {
      name,
      numPartitions: -1,
      replicationFactor: -1,
      assignments,
      configs: [{ name: "min.insync.replicas", value: String(inSyncMin) }],
    },
  ];
  const attempt = async (): Promise<boolean> => {
    for (const id of cluster.runningIds) {
      const connection = await cluster.connect(id, REQUEST_TIMEOUT_MS);
      const response = await connection.send(createTopics, 5, { topics, timeoutMs: 10_000, validateOnly: false });
      connection.close();
      if (
        response.topics[0]?.errorCode === ErrorCode.NONE ||
        response.topics[0]?.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS
      )
        return true;
    }
    return false;
  };
  while (!(await cluster.world.settle(attempt()))) await cluster.world.run({ forMs: 200 });
}

/** Produces 0, 1, 2, … to one partition with acks=all. Retries each until acknowledged, so duplicates can occur. */
class Producer {
  acknowledged = 0;
  /** The longest time without an acknowledgement. */
  waitedMsMax = 0;
  /** Error codes other than NOT_LEADER_OR_FOLLOWER, and timeouts. */
  readonly failures: string[] = [];
  readonly #cluster: SimulatedBrokers;
  readonly #partition: number;

  constructor(cluster: SimulatedBrokers, partition: number) {
    this.#cluster = cluster;
    this.#partition = partition;
  }

  async run(isOver: () => boolean): Promise<void> {
    let connection: { readonly broker: number; readonly link: BrokerConnection } | undefined;
    const { host } = this.#cluster.clientNode;
    let lastMs = host.clock.monotonicMs();
    while (!isOver()) {
      try {
        const broker = connection?.broker ?? (await this.#leader());
        if (broker < 0) {
          await pause(host, 50);
          continue;
        }
        connection ??= { broker, link: await this.#cluster.connect(broker, REQUEST_TIMEOUT_MS) };
        const value = Buffer.from(String(this.acknowledged).padEnd(20 + (this.acknowledged % 100)));
        const batch = buildBatch([{ key: null, value, timestamp: host.clock.wallMs() }]);
        const topicData = [{ name: TOPIC, partitionData: [{ index: this.#partition, records: [batch] }] }];
        const response = await connection.link.send(produce, 8, {
          transactionalId: null,
          acks: -1,
          timeoutMs: 3000,
          topicData,
        });
        const error = response.responses[0]?.partitionResponses[0]?.errorCode;
        if (error === ErrorCode.NONE) {
          this.acknowledged += 1;
          this.waitedMsMax = Math.max(this.waitedMsMax, host.clock.monotonicMs() - lastMs);
          lastMs = host.clock.monotonicMs();
          await pause(host, 20);
          continue;
        }
        if (error !== ErrorCode.NOT_LEADER_OR_FOLLOWER) this.failures.push(String(error));
      } catch (thrown) {
        if (errorCode(thrown) === undefined) throw thrown;
        // Connection errors are expected from a stopped broker.
        if (errorCode(thrown) !== "ECONNRESET" && errorCode(thrown) !== "ECONNREFUSED")
          this.failures.push(String(errorCode(thrown)));
      }
      connection?.link.close();
      connection = undefined;
      await pause(host, 50);
    }
    connection?.link.close();
  }

  async #leader(): Promise<number> {
    for (const id of this.#cluster.runningIds) {
      try {
        return (await layoutOf(this.#cluster, id))[this.#partition]?.leader ?? -1;
      } catch (thrown) {
        if (errorCode(thrown) === undefined) throw thrown;
      }
    }
    return -1;
  }
}

function pause(host: Host, ms: number): Promise<void> {
  return new Promise((resolve) => {
    host.timers.after(ms, resolve);
  });
}

async function readAll(cluster: SimulatedBrokers, broker: number, partition: number): Promise<number[]> {
  const connection = await cluster.connect(broker, REQUEST_TIMEOUT_MS);
  const values: number[] = [];
  const cursor = new RecordCursor();
  for (let offset = 0; ;) {
    const response = await connection.send(fetch, 11, {
      maxWaitMs: 0,
      minBytes: 0,
      topics: [{ topic: TOPIC, partitions: [{ partition, fetchOffset: offset, partitionMaxBytes: 100_000 }] }],
      forgottenTopicsData: [],
    });
    const result = response.responses[0]?.partitions[0];
    if (result === undefined || result.errorCode !== ErrorCode.NONE)
      throw new Error(`fetch at ${offset} returned error ${result?.errorCode ?? response.errorCode}`);
    const records = result.records?.[0] ?? Buffer.alloc(0);
    const from = offset;
    for (
      let at = 0, size = wholeBatchSize(records, at, records.length);
      size > 0;
      at += size, size = wholeBatchSize(records, at, records.length)
    ) {
      if (batchBaseOffset(records, at) < from) continue;
      cursor.open(records, at, size);
      while (cursor.next())
        values.push(Number(cursor.buffer.toString("latin1", cursor.valueAt, cursor.valueAt + cursor.valueLength)));
      offset = batchLastOffset(records, at) + 1;
    }
    if (offset === from) {
      connection.close();
      return values;
    }
  }
}

/** Expects every acknowledged value, in order. A lost response may have caused duplicates. */
function expectAll(values: readonly number[], acknowledged: number): void {
  const firsts = values.filter((value, index) => values.indexOf(value) === index);
  expect(firsts.slice(0, acknowledged)).toEqual(Array.from({ length: acknowledged }, (_, index) => index));
  expect(firsts.length - acknowledged).toBeLessThanOrEqual(1);
}

async function started(
  seed: number,
  partitions: number,
  more: string[] = [],
): Promise<{ cluster: SimulatedBrokers; world: World }> {
  const cluster = new SimulatedBrokers(BROKERS.length, { seed, settings: [...SETTINGS, ...more], logLinesMax: 5000 });
  for (const id of BROKERS) cluster.launch(id);
  await cluster.whenAllRunning();
  await createTopic(
    cluster,
    TOPIC,
    Array.from({ length: partitions }, (_, index) =>
      BROKERS.map((_id, at) => must(BROKERS[(index + at) % BROKERS.length], "broker")),
    ),
    2,
  );
  await untilLayout(
    cluster,
    (layout) => layout.length === partitions && layout.every(({ isr }) => isr.length === 3),
    BROKERS,
  );
  return { cluster, world: cluster.world };
}

test("a leader failure loses no acknowledged record, and the old leader rejoins the ISR", () =>
  withTripwires(async () => {
    const { cluster, world } = await started(21, 1);
    const producer = new Producer(cluster, 0);
    let over = false;
    const produced = producer.run(() => over);
    await world.run({ until: () => producer.acknowledged >= 30, withinMs: 20_000 });

    const before = must((await world.settle(layoutOf(cluster, 1)))[0], "partition 0");
    cluster.kill(before.leader);
    const others = BROKERS.filter((id) => id !== before.leader);
    await untilLayout(
      cluster,
      ([now]) =>
        now !== undefined && now.leader >= 0 && now.leader !== before.leader && now.isr.join() === others.join(),
      others,
    );
    const then = producer.acknowledged;
    await world.run({ until: () => producer.acknowledged >= then + 30, withinMs: 20_000 });

    cluster.launch(before.leader);
    await cluster.whenAllRunning();
    await untilLayout(cluster, ([now]) => now?.isr.length === 3, BROKERS);
    // Leadership returns to the preferred replica automatically.
    await untilLayout(cluster, ([now]) => now?.leader === before.leader, BROKERS);
    const later = producer.acknowledged;
    await world.run({ until: () => producer.acknowledged >= later + 30, withinMs: 20_000 });
    over = true;
    await world.settle(produced);
    await world.run({ forMs: FOLLOWERS_LAG_MS });
    for (const id of BROKERS) expectAll(await world.settle(readAll(cluster, id, 0)), producer.acknowledged);
  }));

test("a replacement with an empty disk waits for the old session, and leads only after catching up", () =>
  withTripwires(async () => {
    const { cluster, world } = await started(26, 3);
    const producer = new Producer(cluster, 0);
    let over = false;
    const produced = producer.run(() => over);
    await world.run({ until: () => producer.acknowledged >= 30, withinMs: 20_000 });

    const { leader } = must((await world.settle(layoutOf(cluster, 1)))[0], "partition 0");
    cluster.replace(leader);
    cluster.launch(leader);
    await cluster.whenAllRunning();
    await untilLayout(cluster, (layout) => layout.every(({ isr }) => isr.length === 3), BROKERS);
    await untilLayout(cluster, ([now]) => now?.leader === leader, BROKERS);
    const then = producer.acknowledged;
    await world.run({ until: () => producer.acknowledged >= then + 30, withinMs: 20_000 });
    over = true;
    await world.settle(produced);
    await world.run({ forMs: FOLLOWERS_LAG_MS });
    for (const id of BROKERS) expectAll(await world.settle(readAll(cluster, id, 0)), producer.acknowledged);
  }));

test("the controller logs a broker that lacks the inter-broker listener, and keeps working", () =>
  withTripwires(async () => {
    const { cluster, world } = await started(28, 1);
    cluster.kill(3);
    cluster.launch(3, [
      "listeners=CLIENTS://kafka3:9092",
      "listener.security.protocol.map=CLIENTS:PLAINTEXT",
      "inter.broker.listener.name=CLIENTS",
    ]);
    await cluster.whenAllRunning();
    const isLogged = (): boolean =>
      [1, 2].some((id) =>
        cluster
          .node(id)
          .log.lines()
          .some((line) => line.includes("broker 3 has no listener PLAINTEXT")),
      );
    await world.run({ until: isLogged, withinMs: 20_000 });
    const producer = new Producer(cluster, 0);
    let over = false;
    const produced = producer.run(() => over);
    await world.run({ until: () => producer.acknowledged >= 10, withinMs: 20_000 });
    over = true;
    await world.settle(produced);
  }));

test("a second broker with the same id fails once the first has outlived a session timeout", () =>
  withTripwires(async () => {
    const { cluster, world } = await started(27, 1);
    const second = cluster.startOn(cluster.clientNode.host, 2, ["listeners=PLAINTEXT://client:9092"]).then(
      () => undefined,
      (error: unknown) => ({ code: errorCode(error), atMs: world.nowMs }),
    );
    const beganMs = world.nowMs;
    const refused = await world.settle(second);
    expect(refused?.code).toBe("ERR_BROKER_ID_IN_USE");
    expect((refused?.atMs ?? 0) - beganMs).toBeGreaterThan(6000);
    expect(await world.settle(layoutOf(cluster, 2))).toHaveLength(1);
  }));

test("controlled shutdown moves leaderships first: producers see no delay or error, and nothing stays open", () =>
  withTripwires(async () => {
    const { cluster, world } = await started(22, 3);
    const producers = [0, 1, 2].map((partition) => new Producer(cluster, partition));
    let over = false;
    const produced = Promise.all(producers.map((producer) => producer.run(() => over)));
    await world.run({ until: () => producers.every(({ acknowledged }) => acknowledged >= 20), withinMs: 20_000 });
    for (const id of BROKERS) {
      await cluster.stop(id);
      const node = cluster.node(id);
      expect(node.log.lines().join("\n")).toContain("Controlled shutdown succeeded");
      // Closed connections linger for a while.
      await world.run({ forMs: LINGER_MS });
      expect(node.resources).toEqual({ files: [], connections: 0, listeners: 0 });
      node.kill();
      const others = BROKERS.filter((other) => other !== id);
      for (const other of others) {
        const now = await world.settle(layoutOf(cluster, other));
        expect(now.map(({ leader, isr }) => [leader === id || leader < 0, isr.includes(id)])).toEqual([
          [false, false],
          [false, false],
          [false, false],
        ]);
      }
      const then = producers.map(({ acknowledged }) => acknowledged);
      await world.run({
        until: () => producers.every(({ acknowledged }, index) => acknowledged >= (then[index] ?? 0) + 10),
        withinMs: 20_000,
      });
      cluster.launch(id);
      await cluster.whenAllRunning();
      await untilLayout(cluster, (layout) => layout.every(({ isr }) => isr.length === 3), BROKERS);
    }
    over = true;
    await world.settle(produced);
    expect(producers.flatMap(({ failures }) => failures)).toEqual([]);
    expect(Math.max(...producers.map(({ waitedMsMax }) => waitedMsMax))).toBeLessThan(1000);
    await world.run({ forMs: FOLLOWERS_LAG_MS });
    for (const [partition, { acknowledged }] of producers.entries()) {
      for (const id of BROKERS) expectAll(await world.settle(readAll(cluster, id, partition)), acknowledged);
    }
  }));

test("controlled shutdown logs the partitions it cannot move, and the broker does not rejoin the ISR of the others", () =>
  withTripwires(async () => {
    const { cluster, world } = await started(23, 1);
    await createTopic(cluster, "solo", [[1, 2]]);
    await untilLayout(cluster, ([solo]) => solo?.isr.length === 2, BROKERS, "solo");
    cluster.kill(2);
    await untilLayout(cluster, ([solo]) => solo?.isr.join() === "1", [1, 3], "solo");
    await untilLayout(cluster, ([now]) => now?.isr.join() === "1,3", [1, 3]);
    await cluster.stop(1);
    const logged = cluster
      .node(1)
      .log.lines()
      .filter((line) => line.includes("Controlled shutdown"));
    expect(logged.join()).toMatch(/Controlled shutdown failed.*remaining: \[ 'solo-0' \]/);
    expect(
      cluster
        .node(3)
        .log.lines()
        .filter((line) => /Expanding ISR.*to: \[ 3, 1 \]/.test(line)),
    ).toEqual([]);
    cluster.node(1).kill();
    await untilLayout(cluster, ([now]) => now?.leader === 3 && now.isr.join() === "3", [3]);
    await untilLayout(cluster, ([solo]) => solo?.leader === -1, [3], "solo");
    cluster.launch(1);
    await untilLayout(cluster, ([solo]) => solo?.leader === 1, [3], "solo");
    await untilLayout(cluster, ([now]) => now?.isr.join() === "1,3", [3]);
    await world.run({ forMs: FOLLOWERS_LAG_MS });
  }));

test("a failed log directory moves the leadership of its partitions only", () =>
  withTripwires(async () => {
    const { cluster, world } = await started(24, 6);
    const disk = cluster.node(1).disk;
    disk.inject = ({ operation, path }) => (path.startsWith("/kafka/a/") && operation !== "read" ? "EIO" : undefined);
    const producers = [0, 1, 2, 3, 4, 5].map((partition) => new Producer(cluster, partition));
    let over = false;
    const produced = Promise.all(producers.map((producer) => producer.run(() => over)));
    await untilLayout(
      cluster,
      (layout) =>
        layout.some(({ offline }) => offline.includes(1)) &&
        layout.every(({ offline, isr }) => offline.includes(1) !== isr.includes(1)),
      BROKERS,
    );
    await untilLayout(
      cluster,
      (layout) => layout.every(({ leader, offline }) => leader > 0 && !offline.includes(leader)),
      BROKERS,
    );
    const layout = await world.settle(layoutOf(cluster, 1));
    expect(layout.some(({ offline }) => offline.length === 0)).toBe(true);
    expect(layout.some(({ leader }) => leader === 1)).toBe(true);
    const then = producers.map(({ acknowledged }) => acknowledged);
    await world.run({
      until: () => producers.every(({ acknowledged }, index) => acknowledged >= (then[index] ?? 0) + 10),
      withinMs: 20_000,
    });
    over = true;
    await world.settle(produced);
    cluster.kill(1);
    disk.inject = undefined;
    cluster.launch(1);
    await cluster.whenAllRunning();
    await untilLayout(
      cluster,
      (now) => now.every(({ isr, offline }) => isr.length === 3 && offline.length === 0),
      BROKERS,
    );
    await world.run({ forMs: FOLLOWERS_LAG_MS });
    for (const [partition, { acknowledged }] of producers.entries()) {
      for (const id of BROKERS) expectAll(await world.settle(readAll(cluster, id, partition)), acknowledged);
    }
  }));

test("without demotion, a follower that is cut off leaves and rejoins the ISR; produces fail below the minimum ISR", () =>
  withTripwires(async () => {
    const { cluster, world } = await started(25, 3, ["odradek.fast.failover.enable=false"]);
    // Use the leader that is also the controller, so that its ISR changes do not cross the network partition.
    const controller = await world.settle(controllerOf(cluster, 1));
    const layout = await world.settle(layoutOf(cluster, controller));
    const partition = layout.findIndex(({ leader }) => leader === controller);
    const [first, second] = BROKERS.filter((id) => id !== controller);
    const producer = new Producer(cluster, partition);
    let over = false;
    const produced = producer.run(() => over);

    world.net.partition([cluster.node(controller)], [cluster.node(must(first, "a follower"))]);
    await untilLayout(
      cluster,
      (now) => now[partition]?.isr.length === 2 && !now[partition].isr.includes(must(first, "a follower")),
      [controller],
    );
    const then = producer.acknowledged;
    await world.run({ until: () => producer.acknowledged >= then + 10, withinMs: 20_000 });
    expect(producer.failures.filter((failure) => failure !== String(ErrorCode.REQUEST_TIMED_OUT))).toEqual([]);

    world.net.partition([cluster.node(controller)], [cluster.node(must(second, "a follower"))]);
    await untilLayout(cluster, (now) => now[partition]?.isr.join() === String(controller), [controller]);
    await world.run({ forMs: 1000 });
    const refused = producer.acknowledged;
    expect(producer.failures.at(-1)).toBe(String(ErrorCode.NOT_ENOUGH_REPLICAS));

    world.net.heal();
    await untilLayout(cluster, (now) => now.every(({ isr }) => isr.length === 3), BROKERS);
    await world.run({ until: () => producer.acknowledged >= refused + 10, withinMs: 20_000 });
    over = true;
    await world.settle(produced);
    await world.run({ forMs: FOLLOWERS_LAG_MS });
    for (const id of BROKERS) expectAll(await world.settle(readAll(cluster, id, partition)), producer.acknowledged);
  }));

test("shutdown takes bounded time without ZooKeeper or a controller, with an ISR change pending", () =>
  withTripwires(async () => {
    const { cluster, world } = await started(26, 3);
    const controller = await world.settle(controllerOf(cluster, 1));
    for (const survivor of BROKERS.filter((id) => id !== controller).slice(0, 1)) {
      cluster.zookeeperNode.kill();
      for (const id of BROKERS) if (id !== survivor) cluster.kill(id);
      await world.run({ forMs: 5000 });
      const before = world.nowMs;
      await cluster.stop(survivor);
      expect(world.nowMs - before).toBeLessThan(15_000);
      expect(cluster.node(survivor).log.lines().join("\n")).toContain("Controlled shutdown failed");
      await world.run({ forMs: LINGER_MS });
      expect(cluster.node(survivor).resources).toEqual({ files: [], connections: 0, listeners: 0 });
    }
  }));
