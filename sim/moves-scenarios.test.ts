// @tier release
import { describe, expect, test } from "vitest";
import type { Input } from "../src/codec/schema.ts";
import { BrokerConnection } from "../src/kafka/client/connection/broker-connection.ts";
import { segmentFileName } from "../src/kafka/log/files/names.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { alterReplicaLogDirs } from "../src/kafka/protocol/messages/alter-replica-log-dirs.ts";
import { createTopics } from "../src/kafka/protocol/messages/create-topics.ts";
import { deleteRecords } from "../src/kafka/protocol/messages/delete-records.ts";
import { deleteTopics } from "../src/kafka/protocol/messages/delete-topics.ts";
import { describeLogDirs } from "../src/kafka/protocol/messages/describe-log-dirs.ts";
import { fetch } from "../src/kafka/protocol/messages/fetch.ts";
import { incrementalAlterConfigs } from "../src/kafka/protocol/messages/incremental-alter-configs.ts";
import { produce } from "../src/kafka/protocol/messages/produce.ts";
import { buildBatch, type BatchOptions } from "../src/kafka/records/build.ts";
import type { Partition } from "../src/kafka/replication/partition.ts";
import { must } from "../src/lib/assert.ts";
import { SimulatedBrokers } from "../test/support/simulated/simulated-brokers.ts";

const { NONE } = ErrorCode;
const [TOPIC, BROKER] = [2, 4];
const KB = 1000;
const MOVE_RATE = "replica.alter.log.dirs.io.max.bytes.per.second";
const SELECTOR = "replica.selector.class=org.apache.kafka.common.replica.";

/** Brokers with the log directories /a and /b, each in its own rack. Broker 1 is the controller. */
class Cluster extends SimulatedBrokers {
  static async of(count: number, settings: readonly string[] = [], seed = 1): Promise<Cluster> {
    const baseline = ["log.dirs=/a,/b", "log.segment.delete.delay.ms=100", "log.index.size.max.bytes=4096"];
    const cluster = new Cluster(count, { seed, settings: [...baseline, ...settings] });
    for (const id of cluster.ids) await cluster.start(id);
    await cluster.run(500);
    return cluster;
  }

  override launch(id: number): void {
    super.launch(id, [`broker.rack=r${id}`]);
  }

  get nowMs(): number {
    return this.clientNode.host.clock.monotonicMs();
  }

  run(forMs: number): Promise<void> {
    return this.world.run({ forMs });
  }

  until(until: () => boolean, withinMs = 60_000): Promise<void> {
    return this.world.run({ until, withinMs });
  }

  find(id: number, topic = "t"): Partition | undefined {
    return this.broker(id).partitions.find((one) => one.topic === topic);
  }

  replica(id: number, topic = "t"): Partition {
    return must(this.find(id, topic), `${topic} on broker ${id}`);
  }

  async topic(name: string, brokerIds: number[], settings: Record<string, string> = {}): Promise<void> {
    const configs = Object.entries(settings).map(([key, value]) => ({ name: key, value }));
    const assignments = [{ partitionIndex: 0, brokerIds }];
    const { topics } = await this.send(1, createTopics, 5, {
      topics: [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }],
      timeoutMs: 5000,
      validateOnly: false,
    });
    expect(topics).toMatchObject([{ errorCode: NONE }]);
    await this.run(200);
  }

  async set(resourceType: number, resourceName: string, name: string, value: string | null): Promise<void> {
    const configs = [{ name, value, configOperation: value === null ? 1 : 0 }];
    const to = resourceType === BROKER && resourceName !== "" ? Number(resourceName) : 1;
    const { responses } = await this.send(to, incrementalAlterConfigs, 1, {
      resources: [{ resourceType, resourceName, configs }],
      validateOnly: false,
    });
    expect(responses).toMatchObject([{ errorCode: NONE }]);
    await this.run(100);
  }

  /** Writes batches of about 1 kB to broker 1, and returns the last base offset. */
  async write(topic: string, count: number, options: BatchOptions = {}): Promise<number | undefined> {
    let offset: number | undefined;
    for (let index = 0; index < count; index++) {
      const { responses } = await this.send(1, produce, 8, this.produceRequest(topic, options));
      expect(responses[0]?.partitionResponses).toMatchObject([{ errorCode: NONE }]);
      offset = Number(responses[0]?.partitionResponses[0]?.baseOffset);
    }
    return offset;
  }

  produceRequest(name: string, options: BatchOptions = {}, valueBytes = 930): Input<typeof produce.request> {
    const timestamp = this.clientNode.host.clock.wallMs();
    const batch = buildBatch(
      [{ key: Buffer.from("k"), value: Buffer.alloc(valueBytes, `${timestamp}`), timestamp }],
      options,
    );
    const topicData = [{ name, partitionData: [{ index: 0, records: [batch] }] }];
    return { transactionalId: null, acks: -1, timeoutMs: 5000, topicData };
  }

  /** Writes to broker 1 without a pause. `acknowledged` is the offset after the last acknowledged record. */
  keepWriting({ acks = -1, valueBytes = 930 } = {}): {
    acknowledged: number;
    errors: number[];
    stopped: boolean;
  } {
    const state = { acknowledged: 0, errors: [] as number[], stopped: false };
    const write = async (): Promise<void> => {
      const connection = await this.connect(1);
      while (!state.stopped) {
        const { responses } = await connection.send(produce, 8, { ...this.produceRequest("t", {}, valueBytes), acks });
        const { errorCode, baseOffset } = must(responses[0]?.partitionResponses[0], "result");
        if (errorCode === NONE) state.acknowledged = Number(baseOffset) + 1;
        else state.errors.push(errorCode);
        await new Promise<void>((resolve) => this.clientNode.host.timers.after(2, resolve));
      }
    };
    write().catch(() => (state.stopped = true));
    return state;
  }

  async move(id: number, path: string, name = "t", version = 1): Promise<number | undefined> {
    const dirs = [{ path, topics: [{ name, partitions: [0] }] }];
    return (await this.send(id, alterReplicaLogDirs, version, { dirs })).results[0]?.partitions[0]?.errorCode;
  }

  moved(id: number, path = "/b", withinMs = 20_000): Promise<void> {
    return this.until(() => this.find(id)?.log.logDirectory === path && this.directories(id).length === 1, withinMs);
  }

  /** The partition directories of topic t, without their unique IDs. */
  directories(id: number): string[] {
    return ["/a", "/b"].flatMap((path) =>
      [...this.node(id).disk.files.directory(path).entries.keys()]
        .filter((name) => name.startsWith("t-0"))
        .map((name) => `${path}/${name.replace(/\.[0-9a-f]{32}-/, ".ID-")}`),
    );
  }

  async content(id: number): Promise<string> {
    const { log } = this.replica(id);
    const chunks: Buffer[] = [];
    for (let offset = log.startOffset; offset < log.endOffset;) {
      const read = await this.world.settle(
        log.read({ offset, maxBytes: 1e6, maxOffset: log.endOffset, minOneMessage: true }),
      );
      if (read.kind === "refused") throw new Error(read.message);
      chunks.push(Buffer.concat(read.chunks));
      offset = read.nextOffset;
    }
    return Buffer.concat(chunks).toString("latin1");
  }

  metric(id: number, prefix: string): number {
    const lines = this.broker(id).families.flatMap((family) => [...family.lines()]);
    return Number(lines.find((line) => line.startsWith(prefix))?.split(" ")[1]);
  }
}

describe.each([
  ["leader", 1],
  ["follower", 2],
])("the %s throttle", (side, broker) => {
  const RATE = `${side}.replication.throttled.rate`;
  const REPLICAS = `${side}.replication.throttled.replicas`;
  const BYTES = `odradek_replication_throttled_bytes_total{throttle="${side}"}`;

  /** Broker 2 returns 200 kB behind in t, which is throttled, and in u, which is throttled only on other brokers. */
  async function behind(rate: number): Promise<Cluster> {
    const c = await Cluster.of(2, ["replica.fetch.max.bytes=10000", "auto.leader.rebalance.enable=false"]);
    await c.topic("t", [1, 2], { [REPLICAS]: `0:${broker}` });
    await c.topic("u", [1, 2], { [REPLICAS]: `0:${3 - broker},1:${broker}` });
    await c.set(BROKER, `${broker}`, RATE, `${rate}`);
    await c.stop(2);
    for (const topic of ["t", "u"]) await c.write(topic, 200);
    await c.start(2);
    return c;
  }

  test("paces a replica that catches up, and delays no other partition", async () => {
    const c = await behind(20 * KB);
    const startMs = c.nowMs;
    await c.until(() => c.replica(1, "u").inSyncCount === 2, 1500);
    const beforeMs = c.nowMs;
    await c.write("u", 20);
    expect(c.nowMs - beforeMs).toBeLessThan(400);
    await c.until(() => c.replica(1).inSyncCount === 2);
    expect(c.nowMs - startMs).toBeGreaterThan(8000);
    expect(c.nowMs - startMs).toBeLessThan(11_500);
    expect(c.metric(broker, BYTES)).toBe(c.replica(1).log.sizeBytes);
    expect(await c.content(2)).toBe(await c.content(1));
  });

  test.each(["rate", "list"])("ends when its %s is removed", async (what) => {
    const c = await behind(0);
    await c.run(5000);
    expect(c.replica(2).log.endOffset).toBe(0);
    await (what === "rate" ? c.set(BROKER, `${broker}`, RATE, null) : c.set(TOPIC, "t", REPLICAS, null));
    await c.until(() => c.replica(1).inSyncCount === 2, 2000);
  });

  test("never holds back an in-sync replica, but counts its bytes", async () => {
    const c = await behind(0);
    await c.set(BROKER, "", RATE, `${2 * KB}`);
    await c.set(BROKER, `${broker}`, RATE, null);
    await c.until(() => c.replica(1, "u").inSyncCount === 2);
    await c.set(TOPIC, "u", REPLICAS, "*");
    const [startMs, bytes] = [c.nowMs, c.metric(broker, BYTES)];
    await c.write("u", 50);
    expect(c.nowMs - startMs).toBeLessThan(1000);
    expect(c.metric(broker, BYTES) - bytes).toBeGreaterThanOrEqual(50 * KB);
    const { endOffset } = c.replica(2).log;
    await c.run(9000);
    expect(c.replica(2).log.endOffset).toBe(endOffset);
    await c.until(() => c.replica(2).log.endOffset > endOffset, 4000);
  });
});

describe("fetching from the closest replica", () => {
  const request = (rackId: string, fetchOffset = 0, session = { sessionId: 0, sessionEpoch: -1 }) => ({
    replicaId: -1,
    maxWaitMs: 5000,
    minBytes: 1,
    rackId,
    ...session,
    topics: [{ topic: "t", partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1e6 }] }],
    forgottenTopicsData: [],
  });
  const ask = async (c: Cluster, id: number, ...args: Parameters<typeof request>) => {
    const result = (await c.send(id, fetch, 11, request(...args))).responses[0]?.partitions[0];
    return [result?.preferredReadReplica, Buffer.concat(result?.records ?? []).length > 0];
  };

  test("a consumer is sent to the in-sync follower in its rack, which learns of commits promptly", async () => {
    const c = await Cluster.of(3, [`${SELECTOR}RackAwareReplicaSelector`, "replica.lag.time.max.ms=2000"]);
    await c.topic("t", [1, 2, 3]);
    await c.write("t", 1);
    const startMs = c.nowMs;
    expect(await ask(c, 1, "r2")).toEqual([2, false]);
    for (const rack of ["", "r1", "elsewhere"]) expect(await ask(c, 1, rack)).toEqual([-1, true]);
    expect(await ask(c, 2, "r3")).toEqual([-1, true]);
    await c.write("t", 1);
    expect(await ask(c, 2, "r2", 1)).toEqual([-1, true]);
    expect(c.nowMs - startMs).toBeLessThan(200);

    const { sessionId } = await c.send(1, fetch, 11, request("r2", 2, { sessionId: 0, sessionEpoch: 0 }));
    expect(await ask(c, 1, "r2", 2, { sessionId, sessionEpoch: 1 })).toEqual([2, false]);

    c.world.net.partition([c.node(1)], [c.node(2)]);
    await c.write("t", 1);
    expect(await ask(c, 1, "r2")).toEqual([-1, true]);
  });

  test.each([2, 60])("%i ms apart, replication takes one round trip, and the last record is pushed", async (tripMs) => {
    const c = await Cluster.of(3, [`${SELECTOR}RackAwareReplicaSelector`, "replica.fetch.wait.max.ms=2000"]);
    await c.topic("t", [1, 2, 3]);
    const connect = (id: number) =>
      c.world.settle(
        BrokerConnection.connect(c.node(id).host, {
          host: `kafka${id}`,
          port: 9092,
          clientId: "nearby",
          connectTimeoutMs: 1000,
          requestTimeoutMs: 10_000,
        }),
      );
    const [producer, consumer] = [await connect(1), await connect(2)];
    Object.assign(c.world.net.options, { latencyMs: [tripMs / 2, tripMs / 2], spikesPerMille: 0 });
    const tripsOf = async (response: Promise<unknown>) => {
      const startMs = c.nowMs;
      await c.world.settle(response);
      return (c.nowMs - startMs) / tripMs;
    };
    const write = () => {
      const records = [buildBatch([{ key: null, value: Buffer.from("x"), timestamp: 0 }])];
      const topicData = [{ name: "t", partitionData: [{ index: 0, records }] }];
      return tripsOf(producer.send(produce, 8, { transactionalId: null, acks: -1, timeoutMs: 5000, topicData }));
    };
    await write();
    for (const idleTrips of [0, 0, 0.5, 1, 2, 10, 0]) {
      await c.run(idleTrips * tripMs);
      expect(await write()).toBeCloseTo(1, 0);
    }

    const last = consumer.send(fetch, 11, request("r2", 7));
    expect(await tripsOf(last)).toBeLessThan(5);
    expect((await last).responses[0]?.partitions[0]?.highWatermark).toBe(8);
  });

  test.each([[[]], [[`${SELECTOR}LeaderSelector`]], [["replica.selector.class=com.example.Mine"]]])(
    "with %j the leader serves every rack",
    async (settings) => {
      const c = await Cluster.of(2, settings);
      await c.topic("t", [1, 2]);
      await c.write("t", 1);
      expect(await ask(c, 1, "r2")).toEqual([-1, true]);
    },
  );
});

describe("moves between log directories", () => {
  const SEGMENTS = { "segment.bytes": "8000" };

  /** A move of 60 kB on broker `id` that is about a third done. */
  async function begun(id = 1, settings: Record<string, string> = {}, brokerSettings: string[] = []): Promise<Cluster> {
    const c = await Cluster.of(id, brokerSettings);
    await c.topic("t", [...c.ids], { ...SEGMENTS, ...settings });
    await c.write("t", 60);
    await c.set(BROKER, `${id}`, MOVE_RATE, `${10 * KB}`);
    expect(await c.move(id, "/b")).toBe(NONE);
    await c.run(1500);
    expect(c.directories(id)).toEqual(["/a/t-0", "/b/t-0.ID-future"]);
    return c;
  }

  test.each([[{}], [{ "flush.messages": "1" }]])("leader and follower move under load unnoticed: %j", async (more) => {
    const c = await Cluster.of(2);
    await c.topic("t", [1, 2], { ...SEGMENTS, ...more });
    const writer = c.keepWriting();
    for (const path of ["/b", "/a", "/b"]) {
      await c.run(20);
      for (const id of c.ids) expect(await c.move(id, path, "t", id)).toBe(NONE);
      for (const id of c.ids) await c.moved(id, path, 1000);
    }
    writer.stopped = true;
    await c.run(1000);
    expect([writer.errors, c.replica(1).leaderEpoch, c.replica(1).inSyncCount]).toEqual([[], 0, 2]);
    expect(writer.acknowledged).toBeGreaterThan(20);
    expect(c.replica(1).log.endOffset).toBe(writer.acknowledged);
    expect((await c.content(2)) === (await c.content(1))).toBe(true);
  });

  test.each([1, 2, 3])("followers may fetch during the last write of the leader's copy: seed %i", async (seed) => {
    const c = await Cluster.of(3, [], seed);
    await c.topic("t", [1, 2, 3]);
    const writer = c.keepWriting({ acks: 1, valueBytes: 30 * KB });
    for (const path of ["/b", "/a"]) {
      c.node(1).disk.hang({ under: path, ms: 10, blocks: false });
      expect(await c.move(1, path)).toBe(NONE);
      await c.moved(1, path, 5000);
    }
    writer.stopped = true;
    await c.run(1000);
    expect([writer.errors, c.replica(1).leaderEpoch, c.replica(1).inSyncCount]).toEqual([[], 0, 3]);
    for (const id of c.ids) expect(c.replica(id).log.endOffset).toBe(writer.acknowledged);
  });

  test("a move keeps to its rate, shows its lag, and resumes after a stop and a kill", async () => {
    const c = await begun();
    const before = await c.content(1);
    const future = async () =>
      must((await c.send(1, describeLogDirs, 1, { topics: null })).results[1]?.topics[0]?.partitions[0], "future");
    expect(await future()).toMatchObject({ isFutureKey: true, offsetLag: expect.closeTo(40, -1.4) });
    expect(c.metric(1, "odradek_log_directory_moves")).toBe(1);
    await c.stop(1);
    await c.start(1);
    await c.run(500);
    c.kill(1);
    await c.start(1);
    await c.moved(1);
    expect(c.metric(1, 'odradek_replication_throttled_bytes_total{throttle="log_dirs"}')).toBeLessThan(40 * KB);
    expect(await future()).toMatchObject({ isFutureKey: false, offsetLag: 0 });
    expect(await c.content(1)).toBe(before);
  });

  test("naming the current directory cancels a move, and deleting the topic ends one", async () => {
    const c = await begun();
    expect(await c.move(1, "/a/")).toBe(NONE);
    await c.moved(1, "/a");
    expect(await c.move(1, "/b")).toBe(NONE);
    await c.send(1, deleteTopics, 4, { topicNames: ["t"], timeoutMs: 5000 });
    await c.until(() => c.directories(1).length === 0);
    await c.stop(1);
  });

  test("a directory is remembered for a replica that does not exist yet, and bad requests are refused", async () => {
    const c = await Cluster.of(2);
    await c.topic("other", [1]);
    expect(await c.move(2, "/b", "other")).toBe(ErrorCode.REPLICA_NOT_AVAILABLE);
    expect(await c.move(2, "/b")).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    await c.topic("t", [2]);
    expect(c.directories(2)).toEqual(["/b/t-0"]);
    for (const path of ["/c", "b", ""]) expect(await c.move(2, path)).toBe(ErrorCode.LOG_DIR_NOT_FOUND);
    expect(await c.move(2, "/a", "x".repeat(220))).toBe(ErrorCode.INVALID_TOPIC_EXCEPTION);
    expect(await c.move(2, "/a")).toBe(NONE);
    await c.moved(2, "/a");
  });

  test("the copy follows the log start, and keeps a producer whose records are gone, even through a kill", async () => {
    const c = await begun();
    const producer = { producerId: 7, producerEpoch: 0, baseSequence: 0 };
    const offset = await c.write("t", 1, producer);
    await c.write("t", 20);
    const partitions = [{ partitionIndex: 0, offset: 75 }];
    await c.send(1, deleteRecords, 1, { topics: [{ name: "t", partitions }], timeoutMs: 1000 });
    const before = await c.content(1);
    await c.moved(1);
    expect(await c.write("t", 1, producer)).toBe(offset);
    c.kill(1);
    await c.start(1);
    await c.until(() => c.find(1)?.isLeader === true);
    expect(await c.write("t", 1, producer)).toBe(offset);
    expect([c.replica(1).log.startOffset, await c.content(1)]).toEqual([75, before]);
  });

  test("compaction waits for the move, and a compacted log moves with its gaps", async () => {
    const c = await begun(1, {}, ["log.cleaner.backoff.ms=100"]);
    await c.set(TOPIC, "t", "cleanup.policy", "compact");
    await c.run(1000);
    expect(c.replica(1).log.sizeBytes).toBeGreaterThan(59 * KB);
    await c.moved(1);
    await c.until(() => c.replica(1).log.sizeBytes < 2 * KB);
    const before = await c.content(1);
    expect(await c.move(1, "/a")).toBe(NONE);
    await c.moved(1, "/a");
    expect(await c.content(1)).toBe(before);
  });

  test("records that the source truncates do not survive in the copy", async () => {
    const c = await begun(2);
    await c.until(() => c.metric(2, 'odradek_replication_throttled_bytes_total{throttle="log_dirs"}') > 30 * KB);
    await c.set(BROKER, "2", MOVE_RATE, "0");
    // The leader loses its tail, as after an unclean election, and continues with other records.
    await c.stop(2);
    await c.world.settle(c.replica(1).log.truncateTo(10));
    await c.stop(1);
    await c.start(1);
    await c.until(() => c.find(1)?.isLeader === true);
    await c.write("t", 50);
    await c.start(2);
    await c.until(() => c.replica(1).inSyncCount === 2);
    await c.set(BROKER, "2", MOVE_RATE, null);
    await c.moved(2);
    expect(await c.content(2)).toBe(await c.content(1));
  });

  test("a source that turns out to be damaged is repaired, and then moved", async () => {
    const c = await begun(2);
    await c.stop(2);
    const { baseOffset } = must(c.replica(1).log.segments[5], "segment");
    c.node(2).disk.corrupt(`/a/t-0/${segmentFileName(baseOffset, "log")}`, 200);
    await c.start(2);
    await c.moved(2);
    await c.until(() => c.replica(1).inSyncCount === 2);
    expect(c.node(2).log.lines().join("\n")).toContain("Repaired a damaged replica");
    expect(await c.content(2)).toBe(await c.content(1));
  });

  test("if the destination fails, the replica stays in service", async () => {
    const c = await begun();
    c.node(1).disk.inject = ({ path }) => (path.startsWith("/b") ? "EIO" : undefined);
    await c.until(() => c.metric(1, "odradek_log_directory_moves") === 0);
    expect(await c.write("t", 1)).toBe(60);
    expect(await c.move(1, "/b")).toBe(ErrorCode.KAFKA_STORAGE_ERROR);
  });

  test.each([
    ["kill", false],
    ["kill", true],
    ["powerLoss", false],
    ["powerLoss", true],
    ["EIO", true],
  ] as const)("no record is lost by %s at any disk operation of a move (under load: %s)", async (fault, loaded) => {
    let resolved = 0;
    for (let step = 1, isOver = false; !isOver; step++) {
      const c = await Cluster.of(1, ["zookeeper.session.timeout.ms=1000"], step);
      await c.topic("t", [1], { "segment.bytes": "30000", "flush.messages": "1" });
      await c.write("t", 5);
      const before = await c.content(1);
      const writer = loaded ? c.keepWriting() : { acknowledged: 5, stopped: true };
      const node = c.node(1);
      let calls = 0;
      node.disk.inject = ({ path }) => {
        // The writer's own operations on the source are not steps of the move.
        if ((loaded && path.startsWith("/a/t-0/")) || ++calls !== step) return undefined;
        if (fault === "EIO") return "EIO";
        node[fault]();
        return "ESHUTDOWN";
      };
      const dirs = [{ path: "/b", topics: [{ name: "t", partitions: [0] }] }];
      let accepted = false;
      c.connect(1)
        .then((connection) => connection.send(alterReplicaLogDirs, 1, { dirs }))
        .then(({ results }) => (accepted = results[0]?.partitions[0]?.errorCode === NONE))
        .catch(() => undefined);
      const isDone = (): boolean =>
        c.directories(1).join() === "/a/t-0.ID-delete,/b/t-0" &&
        !node.disk.peek("/b/t-0/odradek-state")?.includes("movedFrom");
      await c.until(() => calls >= step || isDone());
      isOver = calls < step;
      await c.run(20);
      node.disk.inject = undefined;
      writer.stopped = true;
      c.kill(1);
      await c.start(1);
      await c.until(() => c.find(1)?.isLeader === true);
      await c.run(400);
      const { log, losses } = c.replica(1);
      // A power cut leaves the end of a log in doubt that was being written, so a gap's markers follow its records.
      const gap = fault === "powerLoss" && loaded ? losses.last : undefined;
      const recordsEnd = gap?.from ?? log.endOffset;
      expect([step, ...c.directories(1)]).toEqual([step, accepted ? "/b/t-0" : log.directory]);
      expect([step, recordsEnd >= writer.acknowledged]).toEqual([step, true]);
      const after = await c.content(1);
      const records = after.length / (before.length / 5);
      const wholeRecords = gap === undefined ? records : Math.floor(records);
      expect([step, after.startsWith(before), wholeRecords]).toEqual([step, true, recordsEnd]);
      if (node.log.lines().some((line) => line.includes("Resolving an interrupted move"))) resolved++;
    }
    expect(resolved).toBeGreaterThan(0);
  });
});
