import type { TopicPartition } from "../../src/kafka/protocol/topic-partition.ts";
import { errorCode, isOperational } from "../../src/lib/error.ts";
import type { Prng } from "../../src/lib/prng.ts";
import { TaskGroup } from "../../src/lib/async/task-group.ts";
import type { Host } from "../../src/host/host.ts";
import type { Consumer } from "../../src/kafka/client/consumer/consumer.ts";
import type { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import type { Producer } from "../../src/kafka/client/producer/producer.ts";
import type { TransactionalProducer } from "../../src/kafka/client/producer/transactional-producer.ts";
import { Violation } from "../zookeeper/violation.ts";
import { COMPACTED_TOPIC } from "./stored-logs.ts";
import { committedConsumer, transactionalProducer } from "./transaction-clients.ts";
import type { Transaction, TransactionHistory, Write } from "./transaction-history.ts";

/** Writers fill `ledger` and the compacted `table`. Copiers copy `ledger` to `copies`. */
export const LEDGER: readonly TopicPartition[] = [0, 1].map((partition) => ({ topic: "ledger", partition }));
export const COPIES: TopicPartition = { topic: "copies", partition: 0 };
export const TABLE: TopicPartition = { topic: COMPACTED_TOPIC, partition: 0 };
export const COPIERS_GROUP = "copiers";

const KEYS = 12;
const SESSION_MS = 2000;
const RETRY_MS = 250;
const CRASH_MS_MAX = 40;

/** Errors that no fault justifies. */
const NEVER: ReadonlySet<string> = new Set([
  "OUT_OF_ORDER_SEQUENCE_NUMBER",
  "UNKNOWN_PRODUCER_ID",
  "INVALID_PRODUCER_ID_MAPPING",
  "INVALID_RECORD",
  "INVALID_REQUEST",
  "ERR_UNSUPPORTED_VERSION",
  "ERR_TRANSACTION_STATE",
]);

/**
 * What a producer does to itself in mid-transaction.
 * - `abort`: aborts.
 * - `crash`: dies at a random moment, perhaps during the commit.
 * - `zombie`: stalls until a successor has started, then tries to finish.
 * - `stall`: stalls past the transaction timeout, then tries to finish.
 */
const INCIDENTS = ["abort", "abort", "abort", "crash", "crash", "zombie", "stall"] as const;
type Incident = (typeof INCIDENTS)[number];

export interface WorkerOptions {
  readonly host: Host;
  readonly draws: Prng;
  readonly history: TransactionHistory;
  readonly newClient: () => KafkaClient;
  readonly transactionalId: string;
  readonly transactionTimeoutMs: number;
  readonly pauseMsMax: number;
  /** The time until the next planned fault; Infinity if there is none. */
  readonly nextFaultInMs: () => number;
  /** One transaction in this many has an incident. */
  readonly incidentOneIn: number;
  /** Counts each incident and each error code. */
  readonly count: (what: string) => void;
}

/** One process. It ends when it crashes, is fenced or gives up on a commit. */
interface Instance {
  readonly client: KafkaClient;
  readonly producer: TransactionalProducer;
  consumer: Consumer | undefined;
  /** Set once a successor has been started. */
  replaced: boolean;
}

/** The contents of one transaction. */
interface Job {
  readonly writes: readonly Write[];
  /** Runs after the writes were sent. */
  readonly finish?: (transaction: Transaction) => Promise<void>;
}

/** Runs transactions under one transactional ID, in one instance after another. */
abstract class Worker {
  commits = 0;
  protected readonly options: WorkerOptions;
  readonly #tasks: TaskGroup;
  #incidentsEnded = false;
  #stopped = false;

  constructor(options: WorkerOptions) {
    this.options = options;
    this.#tasks = new TaskGroup((error) => options.host.fail(error));
  }

  start(): Promise<void> {
    return new Promise((initialized) => this.#tasks.run(() => this.#live(initialized)));
  }

  /** No more incidents. */
  endIncidents(): void {
    this.#incidentsEnded = true;
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#tasks.settled();
  }

  /** Undefined if there is nothing to do yet. */
  protected abstract nextJob(instance: Instance): Promise<Job | undefined>;

  async #live(initialized: () => void): Promise<void> {
    const { newClient, transactionalId, transactionTimeoutMs, draws } = this.options;
    const client = newClient();
    const producer = transactionalProducer(client, transactionalId, transactionTimeoutMs);
    const instance: Instance = { client, producer, consumer: undefined, replaced: false };
    // An instance initializes even when the worker has stopped, to end what its predecessor left open.
    while (!(await this.#succeeds(producer.init()))) {
      if (producer.state === "failed") throw new Violation("a new producer is never fenced", transactionalId);
      await client.pause(RETRY_MS);
    }
    initialized();
    let healthy = true;
    while (healthy && !this.#stopped && !instance.replaced) {
      healthy = await this.#succeeds(this.#transact(instance));
      if (healthy) await this.#think();
    }
    await instance.consumer?.close();
    await client.close();
    if (healthy || instance.replaced) return;
    await this.#pause(draws.chance(1, 5) ? transactionTimeoutMs : draws.below(RETRY_MS));
    void this.start();
  }

  /** Rejects if the instance cannot go on. */
  async #transact(instance: Instance): Promise<void> {
    const { history, transactionalId, draws, incidentOneIn, count } = this.options;
    const { producer } = instance;
    const job = await this.nextJob(instance);
    if (job === undefined) return;
    const incident = !this.#incidentsEnded && draws.chance(1, incidentOneIn) ? draws.pick(INCIDENTS) : undefined;
    await producer.begin();
    const transaction = history.begin(transactionalId);
    const send = async (writes: readonly Write[]): Promise<void> => {
      await Promise.all(writes.map((write) => this.#succeeds(record(history, producer, transaction, write))));
    };
    const steps = [
      () => send(job.writes.slice(0, 1)),
      () => send(job.writes.slice(1)),
      () => this.#succeeds(job.finish?.(transaction)),
    ];
    const [thinkAfter, incidentAfter] = [draws.below(steps.length + 1), draws.below(steps.length)];
    for (const [index, step] of steps.entries()) {
      await step();
      if (index === thinkAfter) await this.#think();
      if (incident === undefined || index !== incidentAfter) continue;
      count(incident);
      await this.#suffer(incident, instance);
      if (incident === "abort") break;
    }
    if (incident === "abort" || producer.state !== "open") {
      await producer.abort();
      instance.consumer?.rewind();
      return;
    }
    // A zombie's transaction stays uncommitted: its successor has already been initialized.
    if (!instance.replaced) transaction.outcome = "unknown";
    await producer.commit();
    if (instance.replaced) throw new Violation("a fenced producer cannot commit", transaction.name);
    transaction.outcome = "committed";
    this.commits += 1;
    if (incident === "crash") await instance.client.pause(CRASH_MS_MAX);
  }

  async #suffer(incident: Incident, instance: Instance): Promise<void> {
    const { draws, transactionTimeoutMs } = this.options;
    if (incident === "crash")
      this.#tasks.run(async () => {
        await this.#pause(draws.below(draws.pick([3, CRASH_MS_MAX])));
        await instance.client.close();
      });
    if (incident === "stall") await this.#pause(transactionTimeoutMs + draws.below(1000));
    if (incident === "zombie") {
      instance.replaced = true;
      await this.start();
      await this.#pause(draws.below(300));
    }
  }

  async #succeeds(promise: Promise<unknown> | undefined): Promise<boolean> {
    try {
      await promise;
      return true;
    } catch (error) {
      if (!isOperational(error)) throw error;
      const code = errorCode(error) ?? "EIO";
      if (NEVER.has(code)) throw new Violation("producers get only justified errors", (error as Error).message);
      this.options.count(code);
      return false;
    }
  }

  /** A pause that often ends just before a fault, so that the few requests of a run meet as many faults as they can. */
  #think(): Promise<void> {
    const { draws, pauseMsMax, nextFaultInMs } = this.options;
    const beforeFaultMs = nextFaultInMs() - draws.below(draws.pick([3000, 10_000, 50_000])) / 1000;
    const pauseMs = draws.below(pauseMsMax);
    return this.#pause(beforeFaultMs > 0 ? Math.min(pauseMs, beforeFaultMs) : pauseMs);
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => void this.options.host.timers.after(ms, resolve));
  }
}

/** Each transaction starts in the ledger, so that the ledger shows whether it was committed. */
export class Writer extends Worker {
  protected nextJob(): Promise<Job> {
    const { draws } = this.options;
    const entry = (): Write => ({ ...draws.pick(LEDGER), valueBytes: draws.between(1, 40) });
    const more = Array.from({ length: draws.between(1, 4) }, () =>
      draws.chance(1, 3) ? entry() : row(draws, { mayDelete: true }),
    );
    return Promise.resolve({ writes: [entry(), ...more] });
  }
}

/** A consume-transform-produce loop (KIP-447). A stalled copier also drops out of its group. */
export class Copier extends Worker {
  protected async nextJob(instance: Instance): Promise<Job | undefined> {
    const { history, transactionalId } = this.options;
    const consumer = (instance.consumer ??= committedConsumer(instance.client, {
      kind: "group",
      groupId: COPIERS_GROUP,
      topics: [...new Set(LEDGER.map(({ topic }) => topic))],
      sessionTimeoutMs: SESSION_MS,
      heartbeatMs: SESSION_MS / 3,
      pollIntervalMsMax: SESSION_MS,
    }));
    const records = await consumer.poll(1000);
    const [last, group] = [records.at(-1), consumer.groupMetadata];
    if (last === undefined || group === undefined) return undefined;
    const { topic, partition, leaderEpoch } = last;
    const offset = { topic, partition, leaderEpoch, offset: last.offset + 1 };
    return {
      writes: records.map((one) => ({ ...COPIES, valueBytes: 1, source: history.read(transactionalId, one).id })),
      finish: (transaction) => {
        transaction.offsets.push(offset);
        return instance.producer.sendOffsets([offset], group);
      },
    };
  }
}

/**
 * A write to the compacted topic. Low keys are written often, and high ones so seldom that they outlive cleanings. A
 * quarter of the writes have a key that is never used again, so that no later write hides their loss.
 */
export function row(draws: Prng, { mayDelete }: { readonly mayDelete: boolean }): Write {
  const key = draws.chance(1, 4) ? `once${draws.next()}` : `key${draws.below(draws.between(1, KEYS))}`;
  return { ...TABLE, key, valueBytes: mayDelete && draws.chance(1, 4) ? null : draws.between(1, 40) };
}

/** Sends a record, and notes it and its offset in the history. */
export async function record(
  history: TransactionHistory,
  producer: Producer | TransactionalProducer,
  transaction: Transaction,
  write: Write,
): Promise<void> {
  const [written, toSend] = history.write(transaction, write);
  written.offset = (await producer.send(toSend)).offset;
}
