import { expect, test } from "vitest";
import { adminOf } from "../src/admin/admin.ts";
import { decideTransaction, describeUndecided } from "../src/admin/undecided.ts";
import { must } from "../src/lib/assert.ts";
import { fetchOffsets } from "../src/kafka/client/group-offsets.ts";
import type { TransactionalProducer } from "../src/kafka/client/producer/transactional-producer.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from "../src/kafka/protocol/internal-topics.ts";
import { produce } from "../src/kafka/protocol/messages/produce.ts";
import { batchIsControl, batchRecordCount } from "../src/kafka/records/batch.ts";
import { buildBatch } from "../src/kafka/records/build.ts";
import { replicasOf } from "./kafka/check-transaction-logs.ts";
import { LOG_DIRECTORY } from "./kafka/cluster-world.ts";
import { Scenario } from "./kafka/scenario.ts";
import { COMPACTED_TOPIC, swapInProgress, storedLogs } from "./kafka/stored-logs.ts";
import {
  committedConsumer,
  idempotentProducer,
  kafkaClient,
  transactionalProducer,
} from "./kafka/transaction-clients.ts";
import { filesOfNode } from "./stored-files.ts";

const SETTINGS = [
  "transaction.state.log.num.partitions=1",
  "transaction.state.log.replication.factor=2",
  "transaction.state.log.min.isr=1",
  "transaction.abort.timed.out.transaction.cleanup.interval.ms=500",
  "offsets.topic.num.partitions=1",
  "log.cleaner.backoff.ms=100",
  "log.cleaner.dedupe.buffer.size=2097152",
];
const SEGMENT_BYTES = 400;

/** Clients for a scenario. Records are written as `key=value`, and a tombstone as `key=`. */
class Clients {
  readonly #scenario: Scenario;
  #count = 0;

  constructor(scenario: Scenario) {
    this.#scenario = scenario;
  }

  newClient() {
    const { cluster } = this.#scenario;
    return kafkaClient(cluster, must(cluster.clients[0], "client"), `client-${this.#count++}`);
  }

  run<T>(promise: Promise<T>): Promise<T> {
    return this.#scenario.world.settle(promise, 60_000);
  }

  async producer(id: string, timeoutMs = 600_000): Promise<TransactionalProducer> {
    const producer = transactionalProducer(this.newClient(), id, timeoutMs);
    await this.run(producer.init());
    return producer;
  }

  /** Begins a transaction, writes the records to each topic, and leaves it open. */
  async open(producer: TransactionalProducer, topics: readonly string[], ...records: string[]): Promise<void> {
    await this.run(producer.begin());
    for (const topic of topics) for (const text of records) await this.run(producer.send(recordOf(topic, text)));
  }

  async commit(producer: TransactionalProducer, topics: readonly string[], ...records: string[]): Promise<void> {
    await this.open(producer, topics, ...records);
    await this.run(producer.commit());
  }

  /** What a new read_committed consumer gets, without the filler. */
  async read(topic: string): Promise<string[]> {
    const client = this.newClient();
    const consumer = committedConsumer(client, { kind: "topics", topics: [topic] });
    const texts: string[] = [];
    for (let more = true; more;) {
      const records = await this.run(consumer.poll(1500));
      texts.push(...textsOf(records));
      more = records.length > 0;
    }
    await this.run(consumer.close());
    await this.run(client.close());
    return texts;
  }

  /** Rolls the compacted topic's segment several times, and gives the cleaner time for a pass after each. */
  async fill(): Promise<void> {
    const producer = idempotentProducer(this.newClient());
    for (let count = 0; count < 5; count++) {
      await this.run(producer.send(recordOf(COMPACTED_TOPIC, `filler=${"x".repeat(SEGMENT_BYTES / 2)}`)));
      await this.#scenario.run(500);
    }
    const { brokers } = this.#scenario.cluster;
    await this.#scenario.until("cleaning ends", () => brokers.every((node) => !swapInProgress(filesOfNode(node))));
  }

  /** What the files of each replica of the compacted topic hold, aborted records included. */
  stored(): string[][] {
    return replicasOf(this.#scenario.cluster, { topic: COMPACTED_TOPIC, partition: 0 }).map(({ all }) => textsOf(all));
  }
}

function recordOf(topic: string, text: string) {
  const [key = "", value = ""] = text.split("=");
  return { topic, partition: 0, key: Buffer.from(key), value: value === "" ? null : Buffer.from(value) };
}

function textsOf(records: readonly { key: Buffer | null; value: Buffer | null }[]): string[] {
  return records
    .map(({ key, value }) => `${String(key)}=${String(value ?? "")}`)
    .filter((one) => !one.startsWith("filler"));
}

function play(topics: readonly string[], script: (s: Scenario, clients: Clients) => Promise<void>): Promise<void> {
  return Scenario.play({ topics: [...topics, TRANSACTION_STATE_TOPIC], settings: SETTINGS }, async (s) => {
    await script(s, new Clients(s));
    await s.finish();
  });
}

function compactedTopic(s: Scenario, deleteRetentionMs: number): Promise<void> {
  return s.topic(COMPACTED_TOPIC, {
    settings: {
      "cleanup.policy": "compact",
      "segment.bytes": String(SEGMENT_BYTES),
      "min.cleanable.dirty.ratio": "0.01",
      "delete.retention.ms": String(deleteRetentionMs),
    },
  });
}

async function crashAll(s: Scenario): Promise<void> {
  for (const id of s.cluster.brokerIds) s.kill(id);
  for (const id of s.cluster.brokerIds) s.start(id);
  await s.convergence.agreed({ preferred: false });
}

test("read_committed skips aborted records and stops at an open transaction, also after all brokers crash", () =>
  play(["a"], async (s, c) => {
    await s.topic("a");
    const [one, two] = [await c.producer("one"), await c.producer("two")];
    await c.open(one, ["a"], "aborted=1");
    await c.commit(two, ["a"], "first=1");
    await c.run(one.abort());
    await c.open(one, ["a"], "open=1");
    await c.commit(two, ["a"], "second=1");
    expect(await c.read("a")).toEqual(["first=1"]);
    await crashAll(s);
    expect(await c.read("a")).toEqual(["first=1"]);
    await c.run(one.commit());
    expect(await c.read("a")).toEqual(["first=1", "open=1", "second=1"]);
  }));

test("a lost marker stops read_committed until an operator decides", () =>
  play(["a"], async (s, c) => {
    await s.topic("a", { assignments: [[1]] });
    const producer = await c.producer("one");
    await c.open(producer, ["a"], "lost=1");
    const { disk } = s.cluster.node(1);
    const segment = `${LOG_DIRECTORY}/a-0/00000000000000000000.log`;
    const marker = must(disk.peek(segment), segment).length;
    await c.run(producer.commit());
    await c.commit(producer, ["a"], "later=1");
    expect(await c.read("a")).toEqual(["lost=1", "later=1"]);
    s.kill(1);
    disk.corrupt(segment, marker + 70);
    s.start(1);
    await s.until("it leads", () => s.leader("a") === 1);
    expect(await c.read("a")).toEqual([]);
    const admin = adminOf(c.newClient(), 30_000);
    const [undecided] = await c.run(describeUndecided(admin, { topic: "a", partition: 0 }));
    await c.run(decideTransaction(admin, undecided, "committed", { dryRun: true }));
    await c.run(decideTransaction(admin, undecided, "aborted"));
    expect(await c.read("a")).toEqual(["later=1"]);
  }));

test("a successor aborts its predecessor's transaction, and the zombie cannot end the next one", () =>
  play(["a"], async (s, c) => {
    await s.topic("a");
    const zombie = await c.producer("id");
    await c.open(zombie, ["a"], "zombie=1");
    const successor = await c.producer("id");
    await c.open(successor, ["a"], "successor=1");
    await expect(c.run(zombie.commit())).rejects.toMatchObject({ code: "PRODUCER_FENCED" });
    expect(await c.read("a")).toEqual([]);
    await c.run(successor.commit());
    expect(await c.read("a")).toEqual(["successor=1"]);
  }));

test("a new coordinator finishes a commit whose markers reached only some partitions", () =>
  play(["a", "b"], async (s, c) => {
    const producer = await c.producer("id");
    const coordinator = must(s.leader(TRANSACTION_STATE_TOPIC), "coordinator");
    const near = must(
      s.isr(TRANSACTION_STATE_TOPIC).find((id) => id !== coordinator),
      "next coordinator",
    );
    const far = must(
      s.others(coordinator).find((id) => id !== near),
      "third broker",
    );
    await s.topic("a", { assignments: [[near, coordinator]] });
    await s.topic("b", { assignments: [[far, near]] });
    await c.open(producer, ["a", "b"], "k=1");
    s.world.net.partition([s.cluster.node(coordinator)], [s.cluster.node(far)]);
    await c.run(producer.commit());
    expect([await c.read("a"), await c.read("b")]).toEqual([["k=1"], []]);
    s.kill(coordinator);
    await s.until("the marker arrives", () => s.replica(far, "b")?.log.lastStableOffset !== 0);
    expect(await c.read("b")).toEqual(["k=1"]);
  }));

test("a transaction that times out is aborted, and its producer is fenced", () =>
  play(["a"], async (s, c) => {
    await s.topic("a");
    const [slow, other] = [await c.producer("slow", 3000), await c.producer("other")];
    await c.open(slow, ["a"], "slow=1");
    await c.commit(other, ["a"], "other=1");
    await s.until("the transaction times out", () => s.replica(1, "a")?.log.lastStableOffset !== 0, 5000);
    await expect(c.run(slow.commit())).rejects.toMatchObject({ code: "PRODUCER_FENCED" });
    expect(await c.read("a")).toEqual(["other=1"]);
  }));

test("a batch that arrives after its transaction was aborted is refused, and nothing hangs", () =>
  play(["a"], async (s, c) => {
    await s.topic("a");
    const producer = await c.producer("id");
    await c.open(producer, ["a"], "aborted=1");
    await c.run(producer.abort());
    await s.until("the marker arrives", () => s.replica(1, "a")?.log.lastStableOffset === 2);
    const late = buildBatch([{ ...recordOf("a", "late=1"), timestamp: s.client.host.clock.wallMs() }], {
      ...producer.identity,
      baseSequence: 1,
      transactional: true,
    });
    const { responses } = await c.run(
      s.client.send(1, produce, 8, {
        transactionalId: "id",
        acks: -1,
        timeoutMs: 1000,
        topicData: [{ name: "a", partitionData: [{ index: 0, records: [late] }] }],
      }),
    );
    expect(responses[0]?.partitionResponses[0]?.errorCode).toBe(ErrorCode.INVALID_TXN_STATE);
    await c.commit(await c.producer("other"), ["a"], "other=1");
    expect(await c.read("a")).toEqual(["other=1"]);
  }));

test("offsets are unstable while their transaction is open, and count only if it commits", () =>
  play(["a", GROUP_METADATA_TOPIC], async (s, c) => {
    await s.topic("a");
    const at = { topic: "a", partition: 0 };
    const producer = await c.producer("id");
    const send = async (offset: number): Promise<void> => {
      await c.open(producer, []);
      await c.run(producer.sendOffsets([{ ...at, offset }], { groupId: "g", memberId: "", generation: -1 }));
    };
    const stable = async () => {
      await s.run(500);
      return (await c.run(fetchOffsets(c.newClient(), "g", [at], { requireStable: true })))[0]?.offset;
    };
    await send(1);
    await expect(stable()).rejects.toMatchObject({ code: "UNSTABLE_OFFSET_COMMIT" });
    await c.run(producer.commit());
    expect(await stable()).toBe(1);
    await send(2);
    await c.run(producer.abort());
    expect(await stable()).toBe(1);
    await send(3);
    await crashAll(s);
    await expect(stable()).rejects.toMatchObject({ code: "UNSTABLE_OFFSET_COMMIT" });
    await c.run(producer.commit());
    expect(await stable()).toBe(3);
  }));

test("a group member reads again what it processed in an aborted transaction", () =>
  play(["a", GROUP_METADATA_TOPIC], async (s, c) => {
    await s.topic("a");
    const producer = await c.producer("id");
    await c.commit(producer, ["a"], "k=1", "k=2");
    const consumer = committedConsumer(c.newClient(), {
      kind: "group",
      groupId: "g",
      topics: ["a"],
      sessionTimeoutMs: 10_000,
      heartbeatMs: 1000,
      pollIntervalMsMax: 10_000,
    });
    const process = async (offset: number): Promise<string[]> => {
      const records = await c.run(consumer.poll(20_000));
      await c.open(producer, []);
      await c.run(producer.sendOffsets([{ topic: "a", partition: 0, offset }], must(consumer.groupMetadata, "member")));
      return textsOf(records);
    };
    expect(await process(2)).toEqual(["k=1", "k=2"]);
    await c.run(producer.abort());
    consumer.rewind();
    expect(await process(1)).toEqual(["k=1", "k=2"]);
    // The consumer must wait for the open transaction's offset.
    consumer.rewind();
    expect(await c.run(consumer.poll(1000))).toEqual([]);
    await c.run(producer.commit());
    expect(textsOf(await c.run(consumer.poll(5000)))).toEqual(["k=2"]);
    await c.run(consumer.close());
  }));

test("neither an open nor an aborted transaction replaces a key's last committed value", () =>
  play([COMPACTED_TOPIC], async (s, c) => {
    await compactedTopic(s, 0);
    const producer = await c.producer("id");
    await c.commit(producer, [COMPACTED_TOPIC], "k=old", "k=last");
    await c.open(producer, [COMPACTED_TOPIC], "k=aborted");
    await c.fill();
    await c.run(producer.abort());
    await c.fill();
    expect(c.stored()).toEqual([["k=last"], ["k=last"], ["k=last"]]);
    expect(await c.read(COMPACTED_TOPIC)).toEqual(["k=last"]);
  }));

test("compaction removes tombstones and spent markers, and keeps the marker of a live record", () =>
  play([COMPACTED_TOPIC], async (s, c) => {
    await compactedTopic(s, 0);
    const producer = await c.producer("id");
    await c.commit(producer, [COMPACTED_TOPIC], "gone=1");
    await c.commit(producer, [COMPACTED_TOPIC], "kept=1");
    await c.open(producer, [COMPACTED_TOPIC], "aborted=1");
    await c.run(producer.abort());
    await c.commit(producer, [COMPACTED_TOPIC], "gone=");
    await c.fill();
    await c.fill();
    expect(c.stored()).toEqual([["kept=1"], ["kept=1"], ["kept=1"]]);
    expect(await c.read(COMPACTED_TOPIC)).toEqual(["kept=1"]);
    const { bytes, batches } = must(storedLogs(filesOfNode(s.cluster.node(1))).get(`${COMPACTED_TOPIC}-0`), "log");
    const markers = batches.filter(({ at }) => batchIsControl(bytes, at) && batchRecordCount(bytes, at) > 0);
    // The last marker ends the empty batch that holds the producer's sequence number.
    expect(markers.map(({ firstOffset }) => firstOffset)).toEqual([3, 7]);
    await crashAll(s);
    await c.commit(producer, [COMPACTED_TOPIC], "new=1");
    expect(await c.read(COMPACTED_TOPIC)).toEqual(["kept=1", "new=1"]);
  }));
