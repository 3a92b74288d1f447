import type { Admin } from "../../src/admin/admin.ts";
import { deletePartitionRecords } from "../../src/admin/partitions.ts";
import { ShareConsumer } from "../../src/kafka/client/share/share-consumer.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { produce } from "../../src/kafka/protocol/messages/produce.ts";
import type { TopicPartition } from "../../src/kafka/protocol/topic-partition.ts";
import { buildBatch, type RecordToWrite } from "../../src/kafka/records/build.ts";
import { TaskGroup } from "../../src/lib/async/task-group.ts";
import type { Prng } from "../../src/lib/prng.ts";
import { orUndefined } from "../kafka/client.ts";
import { transactionalProducer } from "../kafka/transaction-clients.ts";
import { TransactionHistory, type Transaction, type Write, type Written } from "../kafka/transaction-history.ts";
import {
  Copier,
  COPIES,
  LEDGER,
  record as send,
  row,
  TABLE,
  Writer,
  type WorkerOptions,
} from "../kafka/transaction-workload.ts";
import { TIMEOUT_MS, type Site } from "./sites.ts";

/** A share group, whose jobs are the ledger's records. */
export const QUEUE = "workers";
/** Loses records to retention and DeleteRecords. */
export const EVENTS: TopicPartition = { topic: "events", partition: 0 };
/** Is created, grown and deleted, again and again. */
export const CHURN = "churn";

/** Is created after the source's disks were copied. */
export const LATE: TopicPartition = { topic: "late", partition: 0 };

/** One topic of the name CHURN. Its deletion took effect between the two times. */
export interface Incarnation {
  deletingMs: number;
  deletedMs: number;
}

const RETRY_MS = 200;
/** Half of it is longer than a run waits for a transaction. */
export const LONG_TRANSACTION_MS = 2 * TIMEOUT_MS + 1000;
type Policy = Partial<typeof USUAL_POLICY>;
const USUAL_POLICY = { "cleanup.policy": "delete", "retention.bytes": "1000" };
export const COMPACTION = { "cleanup.policy": "compact" };
/** No key of EVENTS is used twice, so compaction removes nothing. */
export const OTHER_POLICIES = [
  COMPACTION,
  { "cleanup.policy": "compact,delete" },
  { "retention.bytes": "-1" },
  { "retention.bytes": "1" },
];

/** The source's clients, and what they know of its history. All times are the wall clock's. */
export class Applications {
  readonly history = new TransactionHistory();
  /** A time by which each transaction was committed. */
  readonly committedMs = new Map<Transaction, number>();
  /** When a worker first finished each job. */
  readonly finishedMs = new Map<Written, number>();
  /** For the acknowledged records of CHURN. */
  readonly incarnations = new Map<Written, Incarnation>();
  /** The highest start that EVENTS has had. */
  eventsStart = 0;
  readonly #site: Site;
  readonly #admin: Admin;
  readonly #draws: Prng;
  readonly #tasks: TaskGroup;
  readonly #workers: readonly (Writer | Copier)[];
  #isStopped = false;
  #sinks = 0;
  #policyChanges: Promise<void> = Promise.resolve();

  constructor(site: Site) {
    this.#site = site;
    this.#admin = site.newAdmin();
    this.#draws = site.world.prng("applications");
    const { host } = this.#admin.client;
    this.#tasks = new TaskGroup((error) => host.fail(error));
    const options = (transactionalId: string): WorkerOptions => ({
      host,
      transactionalId,
      draws: site.world.prng(transactionalId),
      history: this.history,
      newClient: () => site.newAdmin().client,
      transactionTimeoutMs: 1200,
      pauseMsMax: 600,
      nextFaultInMs: () => Infinity,
      incidentOneIn: 7,
      count: () => undefined,
    });
    this.#workers = [new Writer(options("writer1")), new Writer(options("writer2")), new Copier(options("copier"))];
  }

  get nowMs(): number {
    return this.#admin.client.host.clock.wallMs();
  }

  async start(): Promise<void> {
    await this.#create("ledger", LEDGER.length, { "segment.bytes": "2000", "odradek.protected": "true" });
    await this.#create(COPIES.topic, 1, {});
    await this.#create(EVENTS.topic, 1, { "segment.bytes": "400", ...USUAL_POLICY });
    const compacted = { "cleanup.policy": "compact", "segment.bytes": "1000", "min.cleanable.dirty.ratio": "0.01" };
    await this.#create(TABLE.topic, 1, compacted);
    const starts = LEDGER.map((at) => ({ ...at, startOffset: 0 }));
    await this.#insist(async () => (await this.#admin.shareGroups.alterOffsets(QUEUE, starts))[0]);
    await Promise.all(this.#workers.map((worker) => worker.start()));
    this.#repeat(100, async () => this.observe());
    this.#repeat(600, () => this.#writeEvent());
    this.#repeat(2000, () => this.#write(row(this.#draws, { mayDelete: true })));
    this.#repeat(2000, () => this.#churn());
    this.#tasks.run(() => this.work(this.#site.newAdmin(), () => this.#isStopped));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const worker of this.#workers) worker.endIncidents();
    await Promise.all([this.#tasks.settled(), ...this.#workers.map((worker) => worker.stop())]);
    this.observe();
  }

  /** The topic gets a record. */
  async createLate(): Promise<void> {
    await this.#create(LATE.topic, 1, {});
    while ((await this.#write({ ...LATE, valueBytes: 5 })).offset < 0) await this.#admin.client.pause(RETRY_MS);
  }

  /** Also call this before a broker of the source is killed. */
  observe(): void {
    for (const transaction of this.history.transactions)
      if (transaction.outcome === "committed" && !this.committedMs.has(transaction))
        this.committedMs.set(transaction, this.nowMs);
    for (const { topic, log } of this.#site.replicas)
      if (topic === EVENTS.topic) this.eventsStart = Math.max(this.eventsStart, log.startOffset);
  }

  /** Keeps a long transaction open in the copiers' output at all times. Returns what ends that. */
  stagger(): () => void {
    const fault = { hasEnded: false };
    this.#tasks.run(async () => {
      while (!fault.hasEnded && !this.#isStopped) {
        this.#tasks.run(() => this.#longTransaction());
        await this.#admin.client.pause(LONG_TRANSACTION_MS / 2 - RETRY_MS);
      }
    });
    return () => void (fault.hasEnded = true);
  }

  async #longTransaction(): Promise<void> {
    const { client } = this.#site.newAdmin();
    const id = `sink${++this.#sinks}`;
    const producer = transactionalProducer(client, id, 2 * LONG_TRANSACTION_MS);
    const transact = async (): Promise<void> => {
      await producer.init();
      await producer.begin();
      const transaction = this.history.begin(id);
      await send(this.history, producer, transaction, { ...COPIES, valueBytes: 1 });
      await client.pause(LONG_TRANSACTION_MS);
      // This one lies behind the next transaction, which is still open.
      await send(this.history, producer, transaction, { ...COPIES, valueBytes: 1 });
      transaction.outcome = "unknown";
      await producer.commit();
      transaction.outcome = "committed";
    };
    await orUndefined(transact());
    await client.close();
  }

  /** Gives EVENTS another policy. Returns what brings back the usual one. */
  changePolicy(other: Policy): () => void {
    const change = (policy: Policy): void => {
      const changes = Object.entries({ ...USUAL_POLICY, ...policy }).map(
        ([name, value]) => ({ kind: "set", name, value }) as const,
      );
      const alter = () => this.#admin.cluster.alterConfigs({ type: "topic", name: EVENTS.topic }, changes);
      const done = (this.#policyChanges = this.#policyChanges.then(() => this.#insist(alter)));
      this.#tasks.run(() => done);
    };
    change(other);
    return () => change(USUAL_POLICY);
  }

  /** Works on the queue of either cluster. Some jobs fail once, so later ones overtake them. */
  async work({ client }: Admin, isDone: () => boolean): Promise<void> {
    const worker = new ShareConsumer(client, { groupId: QUEUE, topics: ["ledger"], fetchesInTurn: true });
    while (!isDone()) {
      for (const record of (await orUndefined(worker.poll(1000))) ?? []) {
        const job = this.history.find("a worker", record);
        const fails = record.deliveryCount === 1 && this.#draws.chance(1, 3);
        if (!fails && !this.finishedMs.has(job)) this.finishedMs.set(job, this.nowMs);
        worker.acknowledge(record, fails ? "release" : "accept");
      }
      await client.pause(this.#draws.below(1000));
    }
    await orUndefined(worker.close());
  }

  #repeat(pauseMsMax: number, step: () => Promise<unknown>): void {
    this.#tasks.run(async () => {
      while (!this.#isStopped) {
        await step();
        await this.#admin.client.pause(this.#draws.below(pauseMsMax));
      }
    });
  }

  async #writeEvent(): Promise<void> {
    const written = await this.#write({ ...EVENTS, key: String(this.#draws.next()), valueBytes: 40 });
    if (written.offset < 0 || !this.#draws.chance(1, 15)) return;
    const offset = Math.max(0, written.offset + 1 - this.#draws.below(5));
    await orUndefined(deletePartitionRecords(this.#admin.client, [{ ...EVENTS, offset }], TIMEOUT_MS));
  }

  async #churn(): Promise<void> {
    const { cluster, client } = this.#admin;
    const incarnation: Incarnation = { deletingMs: Infinity, deletedMs: Infinity };
    const fill = async (partitions: number): Promise<void> => {
      for (let left = this.#draws.below(8); left > 0 && !this.#isStopped; left--) {
        const written = await this.#write({ topic: CHURN, partition: this.#draws.below(partitions), valueBytes: 5 });
        if (written.offset >= 0) this.incarnations.set(written, incarnation);
        await client.pause(this.#draws.below(1200));
      }
    };
    await this.#create(CHURN, 1, {});
    await fill(1);
    await this.#insist(() => cluster.createPartitions({ topic: CHURN, count: 2 }), ErrorCode.INVALID_PARTITIONS);
    await fill(2);
    if (this.#isStopped) return;
    incarnation.deletingMs = this.nowMs;
    await this.#insist(
      async () => (await cluster.deleteTopics([CHURN])).get(CHURN),
      ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    );
    const site = this.#site;
    while (!site.brokerIds.every((id) => site.running(id)) || site.replicas.some(({ topic }) => topic === CHURN))
      await client.pause(RETRY_MS);
    incarnation.deletedMs = this.nowMs;
  }

  async #create(name: string, partitions: number, settings: Record<string, string>): Promise<void> {
    const { cluster } = this.#admin;
    const configs = new Map(Object.entries({ "min.insync.replicas": "2", ...settings }));
    // TOPIC_ALREADY_EXISTS could also mean that a deletion has not finished.
    await this.#insist(async () => {
      const outcome = await cluster.createTopic({ name, partitions, replicationFactor: 3, configs });
      const isLed = this.#site.replicas.some(({ topic, isLeader }) => topic === name && isLeader);
      return isLed ? { code: ErrorCode.NONE } : outcome;
    });
  }

  /** `doneBefore` is the error if an earlier attempt has succeeded. */
  async #insist(
    request: () => Promise<{ code: number } | undefined>,
    doneBefore: number = ErrorCode.NONE,
  ): Promise<void> {
    for (;;) {
      const code = (await orUndefined(request()))?.code;
      if (code === ErrorCode.NONE || code === doneBefore) return;
      await this.#admin.client.pause(RETRY_MS);
    }
  }

  async #write(write: Write): Promise<Written> {
    const transaction = this.history.begin("plain");
    const [written, { key, value, headers = [] }] = this.history.write(transaction, write);
    const record = { key, value, headers, timestamp: this.nowMs };
    transaction.outcome = "unknown";
    written.offset = (await orUndefined(appendOnce(this.#admin, write, record))) ?? -1;
    if (written.offset >= 0) transaction.outcome = "committed";
    return written;
  }
}

/** Returns the record's offset, or undefined after an error code. Without retries, no record is written twice. */
export async function appendOnce(
  { client }: Admin,
  at: TopicPartition,
  record: RecordToWrite,
): Promise<number | undefined> {
  await client.metadata([at.topic]);
  const topicData = [{ name: at.topic, partitionData: [{ index: at.partition, records: [buildBatch([record])] }] }];
  const request = { transactionalId: null, acks: -1, timeoutMs: TIMEOUT_MS, topicData };
  const { response } = await client.send(client.partition(at)?.leader ?? -1, produce, () => request);
  const result = response.responses[0]?.partitionResponses[0];
  return result?.errorCode === ErrorCode.NONE ? result.baseOffset : undefined;
}
