import { assert } from "../../../lib/assert.ts";
import { errorCode, isOperational, OperationalError, toError } from "../../../lib/error.ts";
import { unshiftAll } from "../../../lib/collections/lists.ts";
import { TaskGroup } from "../../../lib/async/task-group.ts";
import type { Timer } from "../../../host/clock.ts";
import type { Long } from "../../../lib/bytes/long.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { initProducerId } from "../../protocol/messages/init-producer-id.ts";
import { metadata as metadataApi } from "../../protocol/messages/metadata.ts";
import { produce } from "../../protocol/messages/produce.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import {
  addToSequence,
  BATCH_HEADER_BYTES,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  NO_SEQUENCE,
} from "../../records/batch.ts";
import { buildBatch, type RecordToWrite } from "../../records/build.ts";
import { brokerError, isCoordinatorMoving, isLeaderMoving, retryCause, type KafkaClient } from "../kafka-client.ts";
import { partitionFor, StickyPartition } from "./partitioner.ts";
import { buildProduce, produceVersions, readProduce, type ProduceResult } from "./produce-request.ts";

export interface ProducerOptions {
  /** -1 waits for all in-sync replicas. With 0 there is no response, so offsets are unknown. */
  readonly acks: -1 | 0 | 1;
  /** A `Codec` value. */
  readonly codec: number;
  /** How long a batch that is not full waits for more records. */
  readonly lingerMs: number;
  /** The uncompressed size at which a batch is full. A larger record gets its own batch. */
  readonly batchBytes: number;
  /** Once this many bytes are queued or in flight, `bufferFull` is true and batches stop lingering. */
  readonly bufferBytes: number;
  readonly recordBytesMax: number;
  /** The maximum number of retries per batch. */
  readonly retries: number;
  /**
   * How long a batch is retried after its first failure. Then the producer gives up: the batches behind it fail too, and
   * no other batch is retried. Such waits are reported to the client's `onWait`, instead of `onRetriableError`.
   */
  readonly giveUpAfterMs?: number;
  /** While this returns false, `giveUpAfterMs` does not run. */
  readonly mayGiveUp?: () => boolean;
  readonly retryBackoffMs: number;
  readonly requestTimeoutMs: number;
  /** How long to wait for a topic to become available. */
  readonly metadataTimeoutMs: number;
  /** The metadata refresh interval. */
  readonly metadataMaxAgeMs: number;
  /** Writes retried batches only once; requires acks -1. Disabled automatically if the cluster does not allow it. */
  readonly idempotent: boolean;
  /** Called for errors that are retried. */
  readonly onRetriableError?: (error: Error) => void;
}

export interface RecordToSend {
  readonly topic: string;
  readonly partition?: number | undefined;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly headers?: RecordToWrite["headers"];
  /** Milliseconds since the epoch. Defaults to the current time. */
  readonly timestamp?: Long | undefined;
}

export interface Sent {
  readonly partition: number;
  /** -1 if unknown: with acks 0, or when the broker only reports a duplicate. */
  readonly offset: number;
}

interface Pending {
  readonly record: RecordToWrite;
  readonly bytes: number;
  resolve(sent: Sent): void;
  reject(error: Error): void;
}

/** A record waiting for its topic's metadata. */
interface WaitingRecord {
  readonly toSend: RecordToSend;
  readonly pending: Pending;
}

interface Batch {
  readonly records: Pending[];
  bytes: number;
}

/** One partition's batches in order. The last one is open, and at most one batch is in flight. */
interface Queue extends TopicPartition {
  readonly batches: Batch[];
  /** How many batches at the head of the queue are ready to send. */
  ready: number;
  delivering: boolean;
  linger: Timer | undefined;
  identity: ProducerIdentity;
  sequence: number;
}

interface Topic {
  readonly name: string;
  readonly sticky: StickyPartition;
  /** Undefined until the first metadata response. */
  partitions: readonly number[] | undefined;
  readonly waiting: WaitingRecord[];
  /** By partition. */
  readonly queues: Map<number, Queue>;
  refreshedMs: number;
  refreshing: boolean;
}

/** The producer ID and epoch written into batches. */
export interface ProducerIdentity {
  readonly producerId: number;
  readonly producerEpoch: number;
}

/** What a producer needs to write its batches in transactions. */
export interface TransactionLink {
  readonly transactionalId: string;
  /** Adds the partition to the open transaction. Returns the same object for as long as the epoch lasts. */
  enlist(partition: TopicPartition): Promise<ProducerIdentity>;
  /** Whether the open transaction can no longer commit, so that retries are pointless. */
  isDoomed(): boolean;
}

const NO_IDENTITY: ProducerIdentity = { producerId: NO_PRODUCER_ID, producerEpoch: NO_PRODUCER_EPOCH };
/** An upper bound on a record's lengths, deltas and attributes. */
const RECORD_OVERHEAD_BYTES = 21;
const HEADER_OVERHEAD_BYTES = 10;
/** A separate connection, so that a batch waiting for replication does not block metadata requests. */
const CHANNEL = "produce";
const TRANSACTION_TIMEOUT_MS = 60_000;

/** The broker has no state or conflicting state for this producer, and has written nothing. */
const IDENTITY_LOST = new Set<number>([
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  ErrorCode.UNKNOWN_PRODUCER_ID,
  ErrorCode.INVALID_PRODUCER_EPOCH,
]);
/** Retriable errors that are not about the leader. The last two come from verifying a transaction (KIP-890). */
const RETRIABLE = new Set<number>([
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.NETWORK_EXCEPTION,
  ErrorCode.CONCURRENT_TRANSACTIONS,
]);
/** The batch may have been written despite these errors. The first two also end a wait for replication. */
const UNCERTAIN = new Set<number>([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.NETWORK_EXCEPTION,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.UNKNOWN_SERVER_ERROR,
  ErrorCode.KAFKA_STORAGE_ERROR,
]);

/**
 * Sends records to their partition leaders in batches. Each partition has one batch in flight at a time, which
 * preserves order. Without idempotence, a batch whose response was lost may be written twice. For transactions, use
 * `TransactionalProducer`. Not implemented: several batches in flight per partition.
 * Source: clients/…/producer/{KafkaProducer,internals/{RecordAccumulator,Sender}}.java.
 */
export class Producer {
  readonly #client: KafkaClient;
  readonly #options: ProducerOptions;
  readonly #transaction: TransactionLink | undefined;
  readonly #topics = new Map<string, Topic>();
  readonly #queues: Queue[] = [];
  readonly #tasks: TaskGroup;
  /** Brokers that were sent acks=0 requests. */
  readonly #posted = new Set<number>();
  readonly #drained: (() => void)[] = [];
  readonly #flushed: (() => void)[] = [];
  #identity: Promise<ProducerIdentity> | undefined;
  /** False once the cluster has refused idempotence. */
  #idempotent: boolean;
  #bufferedBytes = 0;
  #incomplete = 0;
  /** The number of flushes in progress. Batches do not linger while it is positive. */
  #flushing = 0;
  #hasGivenUp = false;
  #isUnconfirmed = false;
  #closed = false;

  constructor(client: KafkaClient, options: ProducerOptions, transaction?: TransactionLink) {
    assert(!options.idempotent || options.acks === -1, "an idempotent producer needs acks -1");
    this.#client = client;
    this.#options = options;
    this.#transaction = transaction;
    this.#idempotent = options.idempotent;
    this.#tasks = new TaskGroup((error) => client.host.fail(error));
  }

  /** Whether the caller should wait for `drained` before sending more. */
  get bufferFull(): boolean {
    return this.#bufferedBytes >= this.#options.bufferBytes;
  }

  /** Whether a batch, or a topic's first metadata, has failed for good under `giveUpAfterMs`. */
  get hasGivenUp(): boolean {
    return this.#hasGivenUp;
  }

  /** Resolves as soon as the buffer has room. */
  drained(): Promise<void> {
    return this.bufferFull ? new Promise((resolve) => this.#drained.push(resolve)) : Promise.resolve();
  }

  /** Rejects, with an error code's name or an operational error, if the write fails or its outcome is unknown. */
  send(toSend: RecordToSend): Promise<Sent> {
    if (this.#closed) return Promise.reject(new OperationalError("ERR_CLOSED", "the producer is closed"));
    const { key, value, headers = [], timestamp = this.#client.host.clock.wallMs() } = toSend;
    const bytes = recordBytes(toSend);
    if (bytes > this.#options.recordBytesMax) {
      return Promise.reject(
        new OperationalError(
          "MESSAGE_TOO_LARGE",
          `a record for ${toSend.topic} is ${bytes} bytes, which exceeds the limit of ${this.#options.recordBytesMax}`,
        ),
      );
    }
    return new Promise((resolve, reject) => {
      this.#bufferedBytes += bytes;
      this.#incomplete++;
      const pending: Pending = { record: { key, value, headers, timestamp }, bytes, resolve, reject };
      const topic = this.#topic(toSend.topic);
      if (topic.partitions === undefined) topic.waiting.push({ toSend, pending });
      else this.#append(topic, topic.partitions, { toSend, pending });
      if (this.bufferFull) this.#scheduleAll();
    });
  }

  /** Sends without lingering, and resolves when all records have completed, including those sent during the flush. */
  async flush(): Promise<void> {
    if (this.#incomplete === 0) return;
    this.#flushing++;
    this.#scheduleAll();
    await new Promise<void>((resolve) => this.#flushed.push(resolve));
    this.#flushing--;
  }

  /** Waits for pending records; later sends reject with ERR_CLOSED. To abort immediately, close the client instead. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.flush();
    await this.#tasks.settled();
    await Promise.all([...this.#posted].map((broker) => this.#confirmReceived(broker)));
  }

  /** Whether `close` failed to confirm that records sent with acks=0 arrived. A broker that refuses one disconnects. */
  get isUnconfirmed(): boolean {
    return this.#isUnconfirmed;
  }

  /** With acks=0, only the response to a later request on the same connection shows that the broker got the records. */
  async #confirmReceived(broker: number): Promise<void> {
    try {
      await this.#client.send(
        broker,
        metadataApi,
        () => ({
          topics: [],
          allowAutoTopicCreation: false,
          includeClusterAuthorizedOperations: false,
          includeTopicAuthorizedOperations: false,
        }),
        { channel: CHANNEL, timeoutMs: this.#options.requestTimeoutMs },
      );
    } catch (error) {
      if (!isOperational(error)) throw error;
      this.#isUnconfirmed = true;
      this.#options.onRetriableError?.(toError(error));
    }
  }

  #topic(name: string): Topic {
    const known = this.#topics.get(name);
    const nowMs = this.#client.host.clock.monotonicMs();
    const topic: Topic = known ?? {
      name,
      sticky: new StickyPartition(this.#client.host.random),
      partitions: undefined,
      waiting: [],
      queues: new Map(),
      refreshedMs: nowMs,
      refreshing: false,
    };
    if (known === undefined) this.#topics.set(name, topic);
    const stale = topic.partitions === undefined || nowMs - topic.refreshedMs >= this.#options.metadataMaxAgeMs;
    if (stale && !topic.refreshing) {
      topic.refreshing = true;
      this.#tasks.run(() => this.#refreshMetadata(topic));
    }
    return topic;
  }

  async #refreshMetadata(topic: Topic): Promise<void> {
    const client = this.#client;
    const what = `cannot write to topic ${topic.name}`;
    try {
      const code = await client.retry(
        {
          again: (last: number) => retryCause(what, [last], isLeaderMoving),
          retryTimeoutMs: this.#options.metadataTimeoutMs,
        },
        async () => {
          const { topics } = await client.metadata([topic.name], { create: true });
          const result = topics[0]?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
          return result === ErrorCode.NONE && topics[0]?.partitions.length === 0
            ? ErrorCode.LEADER_NOT_AVAILABLE
            : result;
        },
      );
      if (code !== ErrorCode.NONE) throw brokerError(what, code);
      topic.partitions = client.partitionsOf(topic.name);
      topic.refreshedMs = client.host.clock.monotonicMs();
      for (const waiting of topic.waiting.splice(0)) this.#append(topic, topic.partitions, waiting);
    } catch (error) {
      if (!isOperational(error)) throw error;
      if (topic.waiting.length > 0 && this.#options.giveUpAfterMs !== undefined) this.#hasGivenUp = true;
      // Keep using the cached metadata; only records waiting for the first response fail.
      for (const { pending } of topic.waiting.splice(0)) this.#settle(pending, () => pending.reject(toError(error)));
    } finally {
      topic.refreshing = false;
    }
  }

  #append(topic: Topic, partitions: readonly number[], { toSend, pending }: WaitingRecord): void {
    const { name } = topic;
    let { partition } = toSend;
    if (partition !== undefined && !partitions.includes(partition)) {
      const error = brokerError(
        `cannot write to partition ${partition} of ${name} (partition count: ${partitions.length})`,
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
      );
      return this.#settle(pending, () => pending.reject(error));
    }
    if (partition === undefined && toSend.key !== null) partition = partitionFor(toSend.key, partitions.length);
    if (partition === undefined) {
      const { current } = topic.sticky;
      const open = topic.queues.get(current);
      partition =
        open !== undefined && this.#openBatch(open, pending.bytes) !== undefined
          ? current
          : topic.sticky.next(
              partitions,
              partitions.filter(
                (index) => (this.#client.partition({ topic: name, partition: index })?.leader ?? -1) >= 0,
              ),
            );
    }
    const queue = this.#queue(topic, partition);
    const open = this.#openBatch(queue, pending.bytes);
    if (open === undefined) {
      queue.ready = queue.batches.length;
      queue.batches.push({ records: [pending], bytes: BATCH_HEADER_BYTES + pending.bytes });
    } else {
      open.records.push(pending);
      open.bytes += pending.bytes;
    }
    this.#schedule(queue);
  }

  #queue({ name, queues }: Topic, partition: number): Queue {
    const known = queues.get(partition);
    if (known !== undefined) return known;
    const queue: Queue = {
      topic: name,
      partition,
      batches: [],
      ready: 0,
      delivering: false,
      linger: undefined,
      identity: NO_IDENTITY,
      sequence: 0,
    };
    queues.set(partition, queue);
    this.#queues.push(queue);
    return queue;
  }

  /**
   * The last unsent batch, if it has room. A ready batch queued behind one in flight still accepts records; otherwise
   * every record would become its own batch.
   */
  #openBatch(queue: Queue, bytes: number): Batch | undefined {
    const last = queue.batches.at(-1);
    return last !== undefined && last.bytes + bytes <= this.#options.batchBytes ? last : undefined;
  }

  /** Sends the first batch once it is ready or has lingered. */
  #schedule(queue: Queue): void {
    const last = queue.batches.at(-1);
    if (last === undefined) return;
    if (last.bytes >= this.#options.batchBytes || this.#flushing > 0 || this.bufferFull)
      queue.ready = queue.batches.length;
    if (queue.ready > 0) return this.#begin(queue);
    queue.linger ??= this.#client.host.timers.after(this.#options.lingerMs, () => {
      queue.linger = undefined;
      // If a batch is in flight, those queued behind it follow immediately.
      queue.ready = queue.batches.length;
      this.#begin(queue);
    });
  }

  #scheduleAll(): void {
    for (const queue of this.#queues) this.#schedule(queue);
  }

  #begin(queue: Queue): void {
    if (queue.delivering || queue.ready === 0) return;
    queue.delivering = true;
    queue.linger?.cancel();
    queue.linger = undefined;
    this.#tasks.run(async () => {
      for (let batch = queue.batches[0]; batch !== undefined && queue.ready > 0; batch = queue.batches[0]) {
        queue.batches.shift();
        queue.ready--;
        await this.#deliver(queue, batch);
      }
      queue.delivering = false;
      this.#schedule(queue);
    });
  }

  /** Retries until the batch is acknowledged, fails permanently or runs out of retries. */
  async #deliver(queue: Queue, batch: Batch): Promise<void> {
    const { retries, retryBackoffMs, giveUpAfterMs, onRetriableError } = this.#options;
    const client = this.#client;
    let uncertain = false;
    let failingSinceMs: number | undefined;
    let giveUpAtMs: number | undefined;
    for (let attempt = 0; ; attempt++) {
      let error: Error;
      try {
        if (attempt > 0) await client.pause(retryBackoffMs);
        // Refresh metadata after a failure, or if the leader is unknown.
        if (attempt > 0 || (client.partition(queue)?.leader ?? -1) < 0) await client.metadata([queue.topic]);
        const { code, offset, message } = await this.#attempt(queue, batch);
        if (code === ErrorCode.NONE || code === ErrorCode.DUPLICATE_SEQUENCE_NUMBER) {
          queue.sequence = addToSequence(queue.sequence, batch.records.length);
          return this.#acknowledge(queue, batch, code === ErrorCode.NONE ? offset : -1);
        }
        if (code === ErrorCode.MESSAGE_TOO_LARGE && batch.records.length > 1) return this.#split(queue, batch);
        error = brokerError(`failed to write a batch to ${queue.topic}-${queue.partition}`, code, message);
        uncertain ||= UNCERTAIN.has(code);
        if (IDENTITY_LOST.has(code) && this.#idempotent) this.#forgetIdentity(queue);
        else if (!isLeaderMoving(code) && !RETRIABLE.has(code)) return this.#failBatch(queue, batch, error, uncertain);
      } catch (thrown) {
        if (!isOperational(thrown)) throw thrown;
        error = toError(thrown);
        // A request that was sent may have arrived. If no leader was reached, the batch was never sent.
        uncertain ||=
          errorCode(thrown) !== "ECONNREFUSED" &&
          errorCode(thrown) !== "BROKER_NOT_AVAILABLE" &&
          errorCode(thrown) !== "LEADER_NOT_AVAILABLE";
        if (!client.isRetriable(thrown)) return this.#failBatch(queue, batch, error, uncertain);
      }
      if (attempt >= retries || this.#transaction?.isDoomed() === true)
        return this.#failBatch(queue, batch, error, uncertain);
      const nowMs = client.host.clock.monotonicMs();
      failingSinceMs ??= nowMs;
      const limitMs = this.#options.mayGiveUp?.() === false ? undefined : giveUpAfterMs;
      giveUpAtMs = limitMs === undefined ? undefined : (giveUpAtMs ?? nowMs + limitMs);
      const isOutOfTime = nowMs + retryBackoffMs >= (giveUpAtMs ?? Infinity);
      if (isOutOfTime || this.#hasGivenUp) return this.#giveUp(queue, batch, error, uncertain);
      if (giveUpAfterMs === undefined) onRetriableError?.(error);
      else client.reportWait(error, failingSinceMs, limitMs);
    }
  }

  #giveUp(queue: Queue, batch: Batch, error: Error, uncertain: boolean): void {
    this.#hasGivenUp = true;
    queue.ready = 0;
    for (const failed of [batch, ...queue.batches.splice(0)]) this.#failBatch(queue, failed, error, uncertain);
  }

  async #attempt(queue: Queue, batch: Batch): Promise<ProduceResult> {
    const { acks, codec, requestTimeoutMs } = this.#options;
    const client = this.#client;
    const { leader = -1 } = client.partition(queue) ?? {};
    if (leader < 0) return { code: ErrorCode.LEADER_NOT_AVAILABLE, offset: -1, message: null };
    const transaction = this.#transaction;
    if (transaction !== undefined) {
      const identity = await transaction.enlist(queue);
      if (identity !== queue.identity) [queue.identity, queue.sequence] = [identity, 0];
    } else if (this.#idempotent) await this.#identify(queue);
    const { producerId, producerEpoch } = queue.identity;
    const baseSequence = producerId === NO_PRODUCER_ID ? NO_SEQUENCE : queue.sequence;
    const records = buildBatch(
      batch.records.map(({ record }) => record),
      { codec, producerId, producerEpoch, baseSequence, transactional: transaction !== undefined },
    );
    const settings = { transactionalId: transaction?.transactionalId, acks, timeoutMs: requestTimeoutMs };
    const request = buildProduce(queue.topic, [[queue.partition, records]], settings);
    const options = { channel: CHANNEL, timeoutMs: requestTimeoutMs, versions: produceVersions(codec) };
    if (acks === 0) {
      await client.post(leader, produce, () => request, options);
      this.#posted.add(leader);
      return { code: ErrorCode.NONE, offset: -1, message: null };
    }
    const { response } = await client.send(leader, produce, () => request, options);
    return readProduce(response)(queue.partition);
  }

  /** Gives the queue a producer ID if it has none. Sequence numbers restart at 0 with each new ID. */
  async #identify(queue: Queue): Promise<void> {
    if (queue.identity !== NO_IDENTITY) return;
    this.#identity ??= this.#newIdentity();
    try {
      queue.identity = await this.#identity;
      queue.sequence = 0;
    } catch (error) {
      this.#identity = undefined;
      if (errorCode(error) !== "CLUSTER_AUTHORIZATION_FAILED" && errorCode(error) !== "ERR_UNSUPPORTED_VERSION")
        throw error;
      this.#idempotent = false;
      this.#options.onRetriableError?.(toError(error));
    }
  }

  async #newIdentity(): Promise<ProducerIdentity> {
    const client = this.#client;
    const what = "failed to get a producer ID";
    // The batch is retried too, and only one of the two may spend its time.
    const retryTimeoutMs = this.#options.giveUpAfterMs === undefined ? undefined : 0;
    const { response } = await client.retry(
      { again: (reply) => retryCause(what, [reply.response.errorCode], isCoordinatorMoving), retryTimeoutMs },
      () =>
        client.send("any", initProducerId, () => ({
          transactionalId: null,
          transactionTimeoutMs: TRANSACTION_TIMEOUT_MS,
        })),
    );
    if (response.errorCode !== ErrorCode.NONE) throw brokerError(what, response.errorCode);
    return { producerId: response.producerId, producerEpoch: response.producerEpoch };
  }

  /** The partition's next batch uses a new producer ID and starts at sequence 0. */
  #forgetIdentity(queue: Queue): void {
    queue.identity = NO_IDENTITY;
    this.#identity = undefined;
  }

  #split(queue: Queue, { records }: Batch): void {
    const half = Math.ceil(records.length / 2);
    const halves = [records.slice(0, half), records.slice(half)].map((part): Batch => ({
      records: part,
      bytes: part.reduce((sum, { bytes }) => sum + bytes, BATCH_HEADER_BYTES),
    }));
    unshiftAll(queue.batches, halves);
    queue.ready += halves.length;
  }

  #acknowledge(queue: Queue, batch: Batch, base: number): void {
    const { partition } = queue;
    for (const [index, pending] of batch.records.entries())
      this.#settle(pending, () => pending.resolve({ partition, offset: base < 0 ? -1 : base + index }));
  }

  #failBatch(queue: Queue, batch: Batch, error: Error, uncertain: boolean): void {
    // The broker may or may not have used up these sequence numbers, so the next batch must not depend on them.
    if (uncertain && queue.identity !== NO_IDENTITY) this.#forgetIdentity(queue);
    for (const pending of batch.records) this.#settle(pending, () => pending.reject(error));
  }

  #settle({ bytes }: Pending, notify: () => void): void {
    this.#bufferedBytes -= bytes;
    this.#incomplete--;
    notify();
    if (!this.bufferFull) for (const resolve of this.#drained.splice(0)) resolve();
    if (this.#incomplete === 0) for (const resolve of this.#flushed.splice(0)) resolve();
  }
}

function recordBytes({ key, value, headers = [] }: RecordToSend): number {
  const headerBytes = headers.reduce(
    (sum, header) => sum + HEADER_OVERHEAD_BYTES + Buffer.byteLength(header.key) + (header.value?.length ?? 0),
    0,
  );
  return RECORD_OVERHEAD_BYTES + (key?.length ?? 0) + (value?.length ?? 0) + headerBytes;
}
