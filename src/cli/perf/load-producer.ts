import type { Timer } from "../../host/clock.ts";
import { Sleeper } from "../../host/wait.ts";
import { brokerError, isLeaderMoving, type KafkaClient } from "../../kafka/client/kafka-client.ts";
import { buildProduce, produceVersions, readProduce } from "../../kafka/client/producer/produce-request.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { metadata } from "../../kafka/protocol/messages/metadata.ts";
import { produce } from "../../kafka/protocol/messages/produce.ts";
import {
  addToSequence,
  BATCH_HEADER_BYTES,
  Codec,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  NO_SEQUENCE,
} from "../../kafka/records/batch.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError, toError } from "../../lib/error.ts";
import { TaskGroup } from "../../lib/async/task-group.ts";
import { LoadEncoder, type LoadBatch } from "./load-batch.ts";

/** The producer configs of the same meaning. */
export interface LoadSettings {
  readonly topic: string;
  readonly transactionalId: string | null;
  readonly acks: -1 | 0 | 1;
  readonly codec: number;
  readonly lingerMs: number;
  readonly batchBytes: number;
  readonly bufferBytes: number;
  readonly requestBytesMax: number;
  /** Per broker. */
  readonly inFlightMax: number;
  readonly retries: number;
  readonly retryBackoffMs: number;
  readonly requestTimeoutMs: number;
  readonly deliveryTimeoutMs: number;
}

export interface ProducerIdentity {
  readonly producerId: number;
  readonly producerEpoch: number;
}

export interface LoadObserver {
  acknowledged(batch: LoadBatch): void;
  retrying(error: Error): void;
}

interface Partition {
  readonly index: number;
  /** -1 until metadata names a leader. */
  leader: number;
  /** Unsent batches, oldest first. */
  readonly queue: LoadBatch[];
  inFlight: number;
  /** Whether the last response was a success. Until then one batch is sent at a time, which keeps them in order. */
  healthy: boolean;
  nextSequence: number;
}

interface Broker {
  inFlight: number;
  /** Bytes sent with acks=0 since the last round trip. */
  unconfirmedBytes: number;
}

type Results = (partition: number) => { readonly code: number };
type Sending = readonly (readonly [Partition, LoadBatch])[];

/** A record's lengths, deltas and attributes, at their usual sizes. */
export const RECORD_OVERHEAD_BYTES = 10;
const CHANNEL = "produce";
/** With acks=0 nothing else would keep the unsent bytes from piling up in memory. */
const CONFIRM_EVERY_BYTES = 1024 * 1024;

/**
 * A producer for measuring brokers. Like Apache's, it fills one partition's batch at a time, puts one batch of each
 * partition in a request, and pipelines requests. Unlike `Producer` it has no promise per record, takes only records
 * without keys for one topic, and fails as a whole with the first batch that it can't deliver.
 */
export class LoadProducer {
  requestCount = 0;
  retriedRecords = 0;

  readonly #client: KafkaClient;
  readonly #settings: LoadSettings;
  readonly #observer: LoadObserver;
  readonly #encoder: LoadEncoder;
  readonly #tasks = new TaskGroup((error) => this.#fail(error));
  readonly #partitions: readonly Partition[];
  readonly #brokers = new Map<number, Broker>();
  /** The only batch that still takes records. It is the last in its partition's queue. */
  #open: LoadBatch | undefined;
  #openBytesMax = 0;
  #identity: ProducerIdentity | undefined;
  #fillAt = 0;
  #drainAt = 0;
  #batchCount = 0;
  #reservedBytes = 0;
  #linger: Timer | undefined;
  #refreshing = false;
  #lastError: Error | undefined;
  #failure: Error | undefined;
  readonly #sleeper: Sleeper;

  /** The client must know the topic's partitions. */
  constructor(client: KafkaClient, settings: LoadSettings, observer: LoadObserver) {
    const { clock, random } = client.host;
    this.#client = client;
    this.#sleeper = new Sleeper(client.host.timers);
    this.#settings = settings;
    this.#observer = observer;
    this.#encoder = new LoadEncoder(settings.codec, clock.wallMs() - Math.floor(clock.monotonicMs()));
    this.#partitions = client.partitionsOf(settings.topic).map((index) => ({
      index,
      leader: this.#leaderOf(index),
      queue: [],
      inFlight: 0,
      healthy: false,
      nextSequence: 0,
    }));
    this.#fillAt = random.below(this.#partitions.length);
  }

  /** Whether the buffer has room for another batch. */
  get hasRoom(): boolean {
    return this.#reservedBytes < this.#settings.bufferBytes;
  }

  /** Makes the producer idempotent. Call it only while no batch is pending. */
  identify(identity: ProducerIdentity): void {
    const { producerId, producerEpoch } = this.#identity ?? {};
    if (producerId === identity.producerId && producerEpoch === identity.producerEpoch) return;
    this.#identity = identity;
    for (const partition of this.#partitions) [partition.nextSequence, partition.healthy] = [0, false];
  }

  /** Adds a record to the open batch. Returns false if there is none, or if the record does not fit. */
  append(value: Buffer, nowMs: number): boolean {
    const batch = this.#open;
    const bytes = value.length + RECORD_OVERHEAD_BYTES;
    if (batch === undefined || batch.bytes + bytes > this.#openBytesMax) return false;
    batch.values.push(value);
    batch.sentMs.push(nowMs);
    batch.bytes += bytes;
    return true;
  }

  /** Opens a batch with this record, in the next partition that has a leader. */
  openBatch(value: Buffer, nowMs: number): void {
    const { batchBytes, requestBytesMax, codec } = this.#settings;
    const bytes = BATCH_HEADER_BYTES + value.length + RECORD_OVERHEAD_BYTES;
    const reservedBytes = Math.max(batchBytes, bytes);
    const id = this.#batchCount++;
    this.#open = { id, values: [value], sentMs: [nowMs], bytes, reservedBytes, sequence: undefined, attempts: 0 };
    this.#openBytesMax = Math.min(requestBytesMax, batchBytes / (codec === Codec.none ? 1 : this.#encoder.ratio));
    this.#reservedBytes += reservedBytes;
    const partitions = this.#partitions;
    // If none has a leader, this still ends one partition further on.
    for (let step = 0; step <= partitions.length; step++) {
      this.#fillAt = (this.#fillAt + 1) % partitions.length;
      if (must(partitions[this.#fillAt], "partition").leader >= 0) break;
    }
    must(partitions[this.#fillAt], "partition").queue.push(this.#open);
  }

  /** Sends the batches that are ready. Throws the error that has stopped the producer, if any. */
  send(): void {
    if (this.#failure !== undefined) throw this.#failure;
    this.#sendReady();
  }

  /** Resolves after the next response or failure, or after `withinMs`. */
  progress(withinMs: number): Promise<void> {
    return this.#sleeper.sleep(withinMs);
  }

  /** Resolves when the brokers have all records. Rejects like `send`. */
  async flush(): Promise<void> {
    this.#open = undefined;
    for (this.send(); this.#reservedBytes > 0; this.send()) await this.progress(this.#settings.requestTimeoutMs);
    await this.#tasks.settled();
    if (this.#settings.acks === 0) await Promise.all([...this.#brokers.keys()].map((id) => this.#roundTrip(id)));
  }

  /** Stops sending. Requests in flight end when the client is closed. */
  close(): void {
    this.#fail(new OperationalError("ERR_CLOSED", "the producer is closed"));
  }

  #fail(error: Error): void {
    this.#failure ??= error;
    this.#linger?.cancel();
    this.#sleeper.wake();
  }

  #sendReady(): void {
    if (this.#failure !== undefined) return;
    for (let requests = this.#drain(); requests.size > 0; requests = this.#drain()) {
      for (const [leader, sending] of requests) {
        this.#broker(leader).inFlight++;
        this.#tasks.run(() => this.#request(leader, sending));
      }
    }
  }

  /** Takes one request's batches for each broker that can take another request. */
  #drain(): Map<number, Sending> {
    const { inFlightMax, requestBytesMax } = this.#settings;
    const requests = new Map<number, [Partition, LoadBatch][]>();
    const sizes = new Map<number, number>();
    const partitions = this.#partitions;
    // Start at another partition each time, so that the request size limit starves none.
    this.#drainAt++;
    for (let step = 0; step < partitions.length; step++) {
      const partition = partitions[(this.#drainAt + step) % partitions.length] as Partition;
      const { leader, queue } = partition;
      const batch = queue[0];
      if (batch === undefined) continue;
      if (leader < 0) this.#refreshLeaders();
      if (leader < 0 || this.#broker(leader).inFlight >= inFlightMax) continue;
      if ((!partition.healthy && partition.inFlight > 0) || (batch === this.#open && this.#lingers(batch))) continue;
      const sending = requests.get(leader) ?? [];
      const size = (sizes.get(leader) ?? 0) + batch.bytes * this.#encoder.ratio;
      if (sending.length > 0 && size > requestBytesMax) continue;
      if (batch === this.#open) this.#open = undefined;
      queue.shift();
      partition.inFlight++;
      sending.push([partition, batch]);
      requests.set(leader, sending);
      sizes.set(leader, size);
    }
    return requests;
  }

  #lingers({ sentMs: [firstMs = 0] }: LoadBatch): boolean {
    const { clock, timers } = this.#client.host;
    const leftMs = firstMs + this.#settings.lingerMs - clock.monotonicMs();
    if (leftMs <= 0 || !this.hasRoom) return false;
    this.#linger ??= timers.after(leftMs, () => {
      this.#linger = undefined;
      this.#sendReady();
    });
    return true;
  }

  async #request(leader: number, sending: Sending): Promise<void> {
    let results: Results | Error;
    try {
      results = await this.#produce(leader, sending);
    } catch (error) {
      if (!this.#client.isRetriable(error)) throw error;
      results = toError(error);
    }
    for (const [partition, batch] of sending) {
      partition.inFlight--;
      if (results instanceof Error) this.#retry(partition, batch, results);
      else this.#complete(partition, batch, results(partition.index).code);
    }
    this.#broker(leader).inFlight--;
    this.#sendReady();
    this.#sleeper.wake();
  }

  async #produce(leader: number, sending: Sending): Promise<Results> {
    const { topic, transactionalId, acks, codec, requestTimeoutMs: timeoutMs } = this.#settings;
    const batches = sending.map(([partition, batch]) => [partition.index, this.#encode(partition, batch)] as const);
    const request = buildProduce(topic, batches, { transactionalId, acks, timeoutMs });
    const options = { channel: CHANNEL, versions: produceVersions(codec) };
    this.requestCount++;
    if (acks !== 0) {
      const { response } = await this.#client.send(leader, produce, () => request, options);
      return readProduce(response);
    }
    await this.#client.post(leader, produce, () => request, options);
    const broker = this.#broker(leader);
    for (const [, batch] of batches) broker.unconfirmedBytes += batch.length;
    if (broker.unconfirmedBytes >= CONFIRM_EVERY_BYTES) await this.#roundTrip(leader);
    return () => ({ code: ErrorCode.NONE });
  }

  #encode(partition: Partition, batch: LoadBatch): Buffer {
    if (batch.sequence === undefined) {
      batch.sequence = partition.nextSequence;
      partition.nextSequence = addToSequence(batch.sequence, batch.values.length);
    }
    return this.#encoder.encode(batch, {
      producerId: this.#identity?.producerId ?? NO_PRODUCER_ID,
      producerEpoch: this.#identity?.producerEpoch ?? NO_PRODUCER_EPOCH,
      baseSequence: this.#identity === undefined ? NO_SEQUENCE : batch.sequence,
      transactional: this.#settings.transactionalId !== null,
    });
  }

  /** The response to any request shows that the broker has read the earlier ones on that connection. */
  async #roundTrip(leader: number): Promise<void> {
    this.#broker(leader).unconfirmedBytes = 0;
    const request = {
      topics: [],
      allowAutoTopicCreation: false,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    };
    await this.#client.send(leader, metadata, () => request, { channel: CHANNEL });
  }

  #complete(partition: Partition, batch: LoadBatch, code: number): void {
    if (code === ErrorCode.NONE || code === ErrorCode.DUPLICATE_SEQUENCE_NUMBER) {
      partition.healthy = true;
      this.#reservedBytes -= batch.reservedBytes;
      this.#observer.acknowledged(batch);
      return;
    }
    const error = brokerError(`failed to write to ${this.#settings.topic}-${partition.index}`, code);
    const followsFailure = code === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER && !partition.healthy;
    if (!isLeaderMoving(code) && !followsFailure) throw error;
    this.#retry(partition, batch, error);
  }

  #retry(partition: Partition, batch: LoadBatch, error: Error): void {
    if (batch.attempts++ >= this.#settings.retries) throw error;
    this.#observer.retrying(error);
    this.#lastError = error;
    this.retriedRecords += batch.values.length;
    partition.healthy = false;
    partition.leader = -1;
    const later = partition.queue.findIndex(({ id }) => id > batch.id);
    partition.queue.splice(later < 0 ? partition.queue.length : later, 0, batch);
    this.#refreshLeaders();
  }

  /** Repeats, after a backoff each time, until every partition has a leader or has nothing to send. */
  #refreshLeaders(): void {
    if (this.#refreshing) return;
    this.#refreshing = true;
    this.#tasks.run(async () => {
      await this.#client.pause(this.#settings.retryBackoffMs);
      try {
        await this.#client.metadata([this.#settings.topic]);
        for (const partition of this.#partitions) partition.leader = this.#leaderOf(partition.index);
      } catch (error) {
        if (!this.#client.isRetriable(error)) throw error;
        this.#lastError = toError(error);
      }
      this.#checkDeliveryTimeout();
      this.#refreshing = false;
      this.#sendReady();
    });
  }

  #checkDeliveryTimeout(): void {
    const { topic, deliveryTimeoutMs } = this.#settings;
    const expiredMs = this.#client.host.clock.monotonicMs() - deliveryTimeoutMs;
    const late = this.#partitions.find(({ queue }) => (queue[0]?.sentMs[0] ?? Infinity) < expiredMs);
    if (late === undefined) return;
    throw new OperationalError(
      "REQUEST_TIMED_OUT",
      `records for ${topic}-${late.index} were not delivered within delivery.timeout.ms (${deliveryTimeoutMs}): ` +
        (this.#lastError?.message ?? "the partition has no leader"),
    );
  }

  #leaderOf(partition: number): number {
    return this.#client.partition({ topic: this.#settings.topic, partition })?.leader ?? -1;
  }

  #broker(id: number): Broker {
    let broker = this.#brokers.get(id);
    if (broker === undefined) this.#brokers.set(id, (broker = { inFlight: 0, unconfirmedBytes: 0 }));
    return broker;
  }
}
