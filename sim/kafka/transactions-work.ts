import type { TopicPartition } from "../../src/kafka/protocol/topic-partition.ts";
import { must } from "../../src/lib/assert.ts";
import { TaskGroup } from "../../src/lib/async/task-group.ts";
import type { SimNode } from "../../src/host/sim/node.ts";
import type { ConsumedRecord, Consumer } from "../../src/kafka/client/consumer/consumer.ts";
import { fetchOffsets } from "../../src/kafka/client/group-offsets.ts";
import type { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import type { Producer } from "../../src/kafka/client/producer/producer.ts";
import { partitionName } from "../../src/kafka/log/files/names.ts";
import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from "../../src/kafka/protocol/internal-topics.ts";
import { incrementalAlterConfigs } from "../../src/kafka/protocol/messages/incremental-alter-configs.ts";
import { Violation } from "../zookeeper/violation.ts";
import { checkCoordinatorLogs, garbageIn, replicasOf } from "./check-transaction-logs.ts";
import { orUndefined } from "./client.ts";
import type { Harness } from "./harness.ts";
import { ensureTopic } from "./topic-churn.ts";
import { committedConsumer, idempotentProducer, kafkaClient, transactionalProducer } from "./transaction-clients.ts";
import type { TransactionsDraw } from "./transaction-draw.ts";
import { isCommitted, TransactionHistory, type Write } from "./transaction-history.ts";
import { Copier, COPIERS_GROUP, COPIES, LEDGER, record, row, TABLE, Writer } from "./transaction-workload.ts";

export interface TransactionsOutcome {
  readonly committed: number;
  readonly aborted: number;
  /** Transactions whose producer never learned the outcome. */
  readonly unknown: number;
  readonly copied: number;
  readonly read: number;
  /** Cleanings of the compacted topic, on all replicas. */
  readonly cleanings: number;
  /** Incidents by kind, and errors by code. */
  readonly counts: Readonly<Record<string, number>>;
}

const PARTITIONS: readonly TopicPartition[] = [...LEDGER, COPIES, TABLE];
const OWN_TOPICS = [...new Set(PARTITIONS.map(({ topic }) => topic))];
export const TRANSACTION_TOPICS: readonly string[] = [...OWN_TOPICS, TRANSACTION_STATE_TOPIC];

/** Log messages at which a transaction coordinator may be killed. */
export const TRANSACTION_AMBUSHES: readonly string[] = [
  "Loaded transactions",
  "Aborting a transaction to fence its producer",
  "Aborting a transaction that timed out",
];

const TOPIC_RESOURCE = 2;
const SET = 0;
const FILLER_PAUSE_MS = 400;

/**
 * The transaction workload: transactional writers, a consume-transform-produce loop and a read_committed reader, with
 * one compacted topic. Besides the invariants of transaction-history.ts and check-transaction-logs.ts:
 * 1. A fenced producer cannot commit.
 * 2. After healing, transactions commit again, open ones end, and every replica's last stable offset advances.
 */
export class TransactionsWork {
  readonly #harness: Harness;
  readonly #draw: TransactionsDraw;
  readonly #history = new TransactionHistory();
  readonly #writers: Writer[];
  readonly #copiers: Copier[];
  readonly #tasks: TaskGroup;
  /** Shared by the reader, the plain producer and the final checks. */
  readonly #client: KafkaClient;
  readonly #reader: Consumer;
  readonly #plain: Producer;
  /** What the reader got, by partition name and offset. It reads an offset again after a leader has lost its tail. */
  readonly #read = new Map(PARTITIONS.map((at) => [nameOf(at), new Map<number, ConsumedRecord>()]));
  readonly #counts = new Map<string, number>();
  #faultsAtMs: readonly number[] = [];
  #clients = 0;
  #cleanings = 0;
  #writing = true;
  #reading = true;
  #woundDown: Promise<unknown> | undefined;

  constructor(harness: Harness, draw: TransactionsDraw) {
    this.#harness = harness;
    this.#draw = draw;
    this.#tasks = new TaskGroup((error) => harness.checkerNode.host.fail(error));
    this.#client = this.#newClient(harness.clientNode(1));
    this.#reader = committedConsumer(this.#client, { kind: "topics", topics: OWN_TOPICS }, draw.readerBytesMax);
    this.#plain = idempotentProducer(this.#client);
    const { world } = harness;
    const options = (role: string, index: number) => {
      const node = harness.clientNode(index);
      const transactionalId = `${role}${index}`;
      return {
        ...draw,
        transactionalId,
        host: node.host,
        draws: world.prng(`transactions/${transactionalId}`),
        history: this.#history,
        nextFaultInMs: () => (this.#faultsAtMs.find((atMs) => atMs > world.nowMs) ?? Infinity) - world.nowMs,
        newClient: () => this.#newClient(node),
        count: (what: string) => void this.#counts.set(what, (this.#counts.get(what) ?? 0) + 1),
      };
    };
    this.#writers = [0, 1].map((index) => new Writer(options("writer", index)));
    this.#copiers = Array.from({ length: draw.copiers }, (_, index) => new Copier(options("copier", index + 1)));
    for (const at of PARTITIONS)
      harness.acknowledged.watch({
        ...at,
        records: () => (at === TABLE ? this.#history.lastValues(at) : this.#history.committed(at)),
      });
    harness.logListeners.push(({ message, fields }) => {
      if (message === "Compacted log" && Object.values(fields).includes(nameOf(TABLE))) this.#cleanings += 1;
    });
  }

  async prepare(): Promise<void> {
    const { world, checkerClient, convergence } = this.#harness;
    const compacted = {
      "cleanup.policy": this.#draw.cleanupPolicy,
      "segment.bytes": String(this.#draw.segmentBytes),
      "min.cleanable.dirty.ratio": "0.01",
      // A replica that is being filled could otherwise miss tombstones and markers, as in Kafka. See `compact`.
      "delete.retention.ms": "86400000",
    };
    const topics = OWN_TOPICS.map((name) =>
      ensureTopic(checkerClient, {
        name,
        partitions: PARTITIONS.filter(({ topic }) => topic === name).length,
        replicas: 3,
        settings: { "min.insync.replicas": "2", ...(name === TABLE.topic && compacted) },
      }),
    );
    await world.settle(Promise.all(topics));
    const lookUp = async (): Promise<void> => {
      while ((await orUndefined(this.#client.coordinatorOf({ transactionalId: "any" }))) === undefined)
        await this.#client.pause(100);
    };
    await convergence.within("the transaction log is created", lookUp(), () => TRANSACTION_STATE_TOPIC);
  }

  start(): void {
    const draws = this.#harness.world.prng("transactions/plain");
    for (const worker of [...this.#writers, ...this.#copiers]) void worker.start();
    this.#tasks.run(async () => {
      while (this.#writing) {
        await this.#writePlain(row(draws, { mayDelete: false }));
        await this.#client.pause(draws.below(4 * this.#draw.pauseMsMax));
      }
    });
    this.#tasks.run(async () => {
      while (this.#reading) {
        for (const one of await this.#reader.poll(1000)) {
          this.#history.read("the reader", one);
          this.#read.get(nameOf(one))?.set(one.offset, one);
        }
      }
    });
  }

  /** The times of the coming faults, in order. */
  expectFaults(atMs: readonly number[]): void {
    this.#faultsAtMs = atMs;
  }

  /** After healing: transactions commit again, and those that are open now end. */
  async progress(): Promise<void> {
    const { convergence } = this.#harness;
    const commits = (): number => this.#writers.reduce((sum, writer) => sum + writer.commits, 0);
    const before = commits();
    const ends = new Map(this.#replicas().map(({ name, log }) => [name, log.highWatermark]));
    await convergence.until("the last stable offset advances", () => this.#unstable((name) => ends.get(name) ?? 0));
    await convergence.until("transactions commit", () =>
      commits() > before ? undefined : JSON.stringify([...this.#counts]),
    );
  }

  /** Writers stop, and one more producer dies in mid-transaction for good, so that only the timeout can end it. */
  windDown(): void {
    this.#writing = false;
    for (const worker of [...this.#writers, ...this.#copiers]) worker.endIncidents();
    this.#woundDown = Promise.all([this.#abandon(), ...this.#writers.map((writer) => writer.stop())]);
  }

  /** After `windDown`: everything is copied and read. */
  async finish(): Promise<void> {
    const { convergence } = this.#harness;
    await convergence.within("writers stop", must(this.#woundDown, "winding down"), () => "a writer");
    await convergence.until("open transactions end", () => this.#unstable());
    await convergence.until("committed records can be read", () => this.#unread());
    if (this.#copiers.length > 0) await this.#finishCopying();
    this.#reading = false;
    await convergence.within("the reader stops", this.#tasks.settled(), () => "the reader or the plain producer");
    await convergence.within("the reader stops", this.#reader.close(), () => "the reader");
    for (const at of PARTITIONS) this.#check("the reader", at, [...must(this.#read.get(nameOf(at)), "read").values()]);
  }

  /** Now that no replica lags, tombstones and markers may be removed. Filler records keep the cleaner going. */
  async compact(): Promise<void> {
    const { convergence, cluster } = this.#harness;
    const { endOffset } = convergence.leaderOf(TABLE.topic, TABLE.partition).log;
    const configs = [{ name: "delete.retention.ms", configOperation: SET, value: "0" }];
    const resources = [{ resourceType: TOPIC_RESOURCE, resourceName: TABLE.topic, configs }];
    const garbage = (): string | undefined => garbageIn(cluster, TABLE, endOffset);
    const fill = async (): Promise<void> => {
      const { response } = await this.#client.send("any", incrementalAlterConfigs, () => ({
        resources,
        validateOnly: false,
      }));
      if (response.responses[0]?.errorCode !== 0) throw new Violation("topics", JSON.stringify(response));
      for (let count = 0; count < 3 || garbage() !== undefined; count++) {
        await this.#writePlain({ ...TABLE, key: "filler", valueBytes: this.#draw.segmentBytes / 2 });
        await this.#client.pause(FILLER_PAUSE_MS);
      }
    };
    await convergence.within("compaction removes aborted and superseded records", fill(), () => garbage() ?? "a write");
    await convergence.within("a compacted topic can be read", this.#readTable(), () => "a new reader");
    await convergence.within("the client closes", this.#client.close(), () => "a connection");
  }

  /** Once the cluster is quiet: every replica would serve the same committed records if it became the leader. */
  checkReplicas(): void {
    const { cluster } = this.#harness;
    for (const at of PARTITIONS)
      for (const { broker, committed } of replicasOf(cluster, at)) this.#check(broker, at, committed);
    checkCoordinatorLogs(cluster);
  }

  get history(): TransactionHistory {
    return this.#history;
  }

  get outcome(): TransactionsOutcome {
    const transactions = this.#history.transactions.filter(({ isAtomic }) => isAtomic);
    const committed = transactions.filter(isCommitted).length;
    return {
      committed,
      aborted: transactions.length - committed,
      unknown: transactions.filter(({ outcome }) => outcome === "unknown").length,
      copied: this.#history.committed(COPIES).length,
      read: [...this.#read.values()].reduce((sum, { size }) => sum + size, 0),
      cleanings: this.#cleanings,
      counts: Object.fromEntries(this.#counts),
    };
  }

  async #abandon(): Promise<void> {
    const client = this.#newClient(this.#harness.checkerNode);
    const producer = transactionalProducer(client, "abandoned", this.#draw.transactionTimeoutMs);
    await producer.init();
    await producer.begin();
    const transaction = this.#history.begin("abandoned");
    await orUndefined(record(this.#history, producer, transaction, { ...TABLE, key: "key0", valueBytes: null }));
    await client.close();
  }

  async #finishCopying(): Promise<void> {
    const { convergence, cluster } = this.#harness;
    await convergence.until("each record is copied exactly once", () => {
      const [first] = this.#history.uncopied(LEDGER, [COPIES]);
      return first && `${first.id} at offset ${first.offset} of ${nameOf(first)} has no copy`;
    });
    await convergence.within("copiers stop", Promise.all(this.#copiers.map((one) => one.stop())), () => "a copier");
    await convergence.until("open transactions end", () => this.#unstable() ?? this.#unread());
    this.#history.uncopied(LEDGER, [COPIES]);
    // The group workload compares coordinators with their logs, so this group must not change any more.
    await convergence.until("an abandoned group becomes empty", () =>
      cluster.brokerIds.some((id) => cluster.running(id)?.groups.describe(COPIERS_GROUP).state === "Empty")
        ? undefined
        : COPIERS_GROUP,
    );
    const offsets = fetchOffsets(this.#client, COPIERS_GROUP, LEDGER, { requireStable: true });
    for (const found of await this.#harness.world.settle(offsets))
      this.#history.checkOffset(found, Number(found.offset));
  }

  async #readTable(): Promise<void> {
    const { endOffset } = this.#harness.convergence.leaderOf(TABLE.topic, TABLE.partition).log;
    const reader = committedConsumer(this.#client, { kind: "partitions", partitions: [TABLE] });
    const records: ConsumedRecord[] = [];
    while ((reader.position(TABLE) ?? 0) < endOffset) records.push(...(await reader.poll(1000)));
    await reader.close();
    this.#check("a new reader", TABLE, records);
  }

  async #writePlain(write: Write): Promise<void> {
    const single = this.#history.begin("plain", { isAtomic: false });
    await orUndefined(record(this.#history, this.#plain, single, write).then(() => (single.outcome = "committed")));
  }

  #check(reader: string, at: TopicPartition, records: readonly ConsumedRecord[]): void {
    if (at === TABLE) this.#history.checkLastValues(reader, at, records);
    else this.#history.checkPartition(reader, at, records);
  }

  /** Every running replica of the partitions that transactions write to. */
  #replicas() {
    return this.#harness.convergence.running.flatMap(({ id, partitions }) =>
      partitions
        .filter(({ topic }) => topic === GROUP_METADATA_TOPIC || OWN_TOPICS.includes(topic))
        .map((one) => ({ id, name: nameOf(one), log: one.log })),
    );
  }

  /** Names a replica whose last stable offset is below the goal, which defaults to its high watermark. */
  #unstable(goal?: (name: string) => number): string | undefined {
    const held = this.#replicas().find(({ name, log }) => log.lastStableOffset < (goal?.(name) ?? log.highWatermark));
    return (
      held && `broker ${held.id} has ${held.name} stable up to ${held.log.lastStableOffset} of ${held.log.endOffset}`
    );
  }

  #unread(): string | undefined {
    const late = PARTITIONS.find(
      (at) =>
        (this.#reader.position(at) ?? 0) < this.#harness.convergence.leaderOf(at.topic, at.partition).log.endOffset,
    );
    return late && `${nameOf(late)} is read up to ${this.#reader.position(late)}`;
  }

  #newClient(node: SimNode): KafkaClient {
    this.#clients += 1;
    return kafkaClient(this.#harness.cluster, node, `transactions-${this.#clients}`);
  }
}

function nameOf({ topic, partition }: TopicPartition): string {
  return partitionName(topic, partition);
}
