import { apis } from "../../src/kafka/protocol/apis.ts";
import { DeadLetterConfig } from "../../src/kafka/protocol/dead-letters.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { buildBatch } from "../../src/kafka/records/build.ts";
import { TaskGroup } from "../../src/lib/async/task-group.ts";
import { orUndefined, type ClusterClient } from "../kafka/client.ts";
import type { Harness } from "../kafka/harness.ts";
import { identityOf, valueOf } from "../kafka/producers.ts";
import { COMPACTED_TOPIC } from "../kafka/stored-logs.ts";
import { ensureTopic, growTopic, removeTopic, type TopicSpec } from "../kafka/topic-churn.ts";
import { kafkaClient, transactionalProducer } from "../kafka/transaction-clients.ts";

const SAFE = { partitions: 1, replicas: 3, settings: { "min.insync.replicas": "2" } };
const SMALL_SEGMENTS = { ...SAFE.settings, "segment.bytes": "3000", "segment.ms": "700" };

/** It keeps every record, has transactions, and gains a partition. */
export const JOBS: TopicSpec = { ...SAFE, name: "jobs" };
/** It has transactions too. */
const COMPACTED: TopicSpec = {
  ...SAFE,
  name: COMPACTED_TOPIC,
  settings: { ...SMALL_SEGMENTS, "cleanup.policy": "compact" },
};
/** Retention and DeleteRecords remove its records. */
export const TRIMMED: TopicSpec = {
  ...SAFE,
  name: "trimmed",
  settings: { ...SMALL_SEGMENTS, "retention.bytes": "3000" },
};
export const LOOSE: TopicSpec = {
  ...SAFE,
  name: "loose",
  replicas: 2,
  settings: { "min.insync.replicas": "1", "unclean.leader.election.enable": "true" },
};
export const RECREATED: TopicSpec = { ...SAFE, name: "recreated" };
export const LETTERS: TopicSpec = {
  ...SAFE,
  name: "dlq.all",
  settings: { ...SAFE.settings, [DeadLetterConfig.groupEnable]: "true" },
};
const TOPICS = [JOBS, COMPACTED, TRIMMED, LOOSE, RECREATED];
export const QUEUE_TOPICS: readonly string[] = TOPICS.map(({ name }) => name);

const TIMEOUT_MS = 2000;
const BATCH_RECORDS = [1, 1, 1, 2, 3, 5, 12, 60];

export function topicOf(value: string): string {
  return value.slice(0, value.indexOf(":"));
}

/** Writes the queues' records, and changes their topics meanwhile. */
export class QueueProducers {
  /** The values of `JOBS` that a broker has acknowledged, or whose transaction it has committed. */
  readonly acknowledged: string[] = [];
  /** The values in transactions that nobody has tried to commit. */
  readonly uncommitted = new Set<string>();
  readonly #harness: Harness;
  readonly #count: (what: string) => void;
  readonly #tasks: TaskGroup;
  #serial = 0;
  #changesTopics = true;
  #isStopped = false;

  constructor(harness: Harness, count: (what: string) => void) {
    this.#harness = harness;
    this.#count = count;
    this.#tasks = new TaskGroup((error) => harness.fail(error));
  }

  async createTopics(): Promise<void> {
    for (const topic of [...TOPICS, LETTERS]) await ensureTopic(this.#harness.checkerClient, topic);
  }

  start(): void {
    for (const topic of TOPICS) this.#repeat(topic === JOBS ? 200 : 500, (client) => this.#write(client, topic));
    for (const id of ["first", "second"]) this.#repeat(500, (client) => this.#transact(client, id));
    this.#repeat(8000, (client) => this.#changeTopics(client));
  }

  endTopicChanges(): void {
    this.#changesTopics = false;
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#tasks.settled();
  }

  #repeat(pauseMsMax: number, step: (client: ClusterClient) => Promise<void>): void {
    const client = this.#harness.client(this.#harness.clientNode(2));
    this.#tasks.run(async () => {
      while (!this.#isStopped) {
        await client.pause(client.draws.below(pauseMsMax));
        await step(client);
      }
      await client.close();
    });
  }

  /** Compaction removes most records, and often whole batches. */
  #record({ draws, host }: ClusterClient, topic: string): { key: Buffer; value: Buffer; timestamp: number } {
    const serial = ++this.#serial;
    const key = Buffer.from(draws.chance(1, 5) ? String(serial) : "same");
    return { key, value: valueOf(topic, serial), timestamp: host.clock.wallMs() };
  }

  /** It never repeats a batch, so no value is written twice. */
  async #write(client: ClusterClient, topic: TopicSpec): Promise<void> {
    const { draws } = client;
    const { name } = topic;
    const index = topic === JOBS ? draws.below(2) : 0;
    const leader = client.partition(name, index)?.leader ?? -1;
    const records = Array.from({ length: draws.pick(BATCH_RECORDS) }, () => this.#record(client, name));
    const topicData = [{ name, partitionData: [{ index, records: [buildBatch(records)] }] }];
    const request = { transactionalId: null, acks: -1, timeoutMs: TIMEOUT_MS, topicData };
    const response = await orUndefined(client.send(leader, apis.produce, 8, request));
    const result = response?.responses[0]?.partitionResponses[0];
    if (result?.errorCode !== ErrorCode.NONE) {
      client.forget(name);
      return client.refresh(name);
    }
    if (topic === JOBS) for (const { value } of records) this.acknowledged.push(identityOf(value));
    if (topic === TRIMMED && draws.chance(1, 8))
      await this.#deleteRecords(client, leader, result.baseOffset + draws.below(records.length + 1));
  }

  async #deleteRecords(client: ClusterClient, leader: number, offset: number): Promise<void> {
    const topics = [{ name: TRIMMED.name, partitions: [{ partitionIndex: 0, offset }] }];
    const response = await orUndefined(client.send(leader, apis.deleteRecords, 2, { topics, timeoutMs: TIMEOUT_MS }));
    if (response?.topics[0]?.partitions[0]?.errorCode === ErrorCode.NONE) this.#count("deleted records");
  }

  /** Runs one producer until it fails. Its successor or the timeout ends what it leaves open. */
  async #transact(own: ClusterClient, id: string): Promise<void> {
    const { draws } = own;
    const client = kafkaClient(this.#harness.cluster, this.#harness.clientNode(2), `${id}-${++this.#serial}`);
    const producer = transactionalProducer(client, id, TIMEOUT_MS);
    const transaction = async (): Promise<void> => {
      await producer.begin();
      const values: string[] = [];
      for (let left = draws.between(1, 4); left > 0; left--) {
        const topic = draws.pick([JOBS, JOBS, COMPACTED]).name;
        const record = this.#record(own, topic);
        values.push(identityOf(record.value));
        this.uncommitted.add(identityOf(record.value));
        await producer.send({ topic, partition: 0, ...record });
        await client.pause(draws.below(300));
      }
      if (draws.chance(1, 3)) return producer.abort().then(() => this.#count("aborted"));
      for (const value of values) this.uncommitted.delete(value);
      await producer.commit();
      for (const value of values) if (topicOf(value) === JOBS.name) this.acknowledged.push(value);
    };
    const live = async (): Promise<void> => {
      await producer.init();
      while (!this.#isStopped) await transaction().then(() => client.pause(draws.below(800)));
    };
    await orUndefined(live());
    await client.close();
  }

  async #changeTopics(client: ClusterClient): Promise<void> {
    if (!this.#changesTopics) return;
    if (client.draws.chance(1, 2)) await growTopic(client, JOBS.name, 2, () => false);
    await removeTopic(client, RECREATED.name);
    await ensureTopic(client, RECREATED);
    this.#count("recreated");
  }
}
