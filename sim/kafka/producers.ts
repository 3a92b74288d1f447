import { isOperational } from "../../src/lib/error.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { initProducerId } from "../../src/kafka/protocol/messages/init-producer-id.ts";
import { produce } from "../../src/kafka/protocol/messages/produce.ts";
import { buildBatch, type RecordToWrite } from "../../src/kafka/records/build.ts";
import { Violation } from "../zookeeper/violation.ts";
import type { ClusterClient } from "./client.ts";

export interface ProducerOptions {
  readonly name: string;
  readonly topic: string;
  readonly partition: number;
  /** The most batches in flight. */
  readonly window: number;
  readonly pauseMsMax: number;
  readonly valueBytesMax: number;
  /** The size of an occasional large value, or 0 for none. */
  readonly largeBytes: number;
  /** Without it, records have no key. */
  readonly keyOf?: (index: number) => string;
}

/** Retriable errors, which a valid batch may get. */
const TRANSIENT = new Set<number>([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
]);

const RETRY_MS = 60;
/** After this many consecutive OUT_OF_ORDER_SEQUENCE_NUMBER errors, retrying will not help. */
const OUT_OF_ORDER_TIMES_MAX = 8;
const PRODUCE_TIMEOUT_MS = 1500;

/** A record's value: the producer's name and the record's index, padded to `length`. */
export function valueOf(producer: string, index: number, length = 0): Buffer {
  return Buffer.from(`${producer}:${index} `.padEnd(length, "."));
}

/** A value without its padding. */
export function identityOf(value: Buffer): string {
  const text = value.toString("latin1", 0, 64);
  return text.slice(0, text.indexOf(" "));
}

interface Batch {
  readonly first: number;
  readonly records: readonly RecordToWrite[];
}

/** A producer that writes numbered records to one partition. */
abstract class PartitionProducer {
  readonly options: ProducerOptions;
  /** The number of records created, which is also the next index. */
  created = 0;
  /** Acknowledged offsets by record index. -1 if the response had no offset. */
  readonly acknowledged = new Map<number, number>();
  /** Response counts by error code. Undefined stands for no response. */
  readonly responseCounts = new Map<number | undefined, number>();
  /** The longest time between two acknowledgements. */
  longestGapMs = 0;
  #acknowledgedMs: number | undefined;
  protected readonly client: ClusterClient;
  protected over = false;
  /** The value sizes of the next batches, which have one record each and follow each other without a pause. */
  protected bursting: number[] = [];
  #stale = true;
  #wake: () => void = () => undefined;
  #running: Promise<void> | undefined;

  constructor(client: ClusterClient, options: ProducerOptions) {
    this.client = client;
    this.options = options;
  }

  start(): void {
    this.#running = this.run();
    // Fail the run as soon as the client throws.
    this.#running.catch((error: unknown) => this.client.host.fail(error as Error));
  }

  /** Stops creating records, and resolves when none is outstanding. */
  async stop(): Promise<void> {
    this.over = true;
    await this.#running;
    await this.client.close();
  }

  burst(valueBytes: readonly number[]): void {
    this.bursting = [...valueBytes];
    this.#wake();
  }

  /** A burst ends the pause. */
  protected think(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
      this.client.host.timers.after(ms, resolve);
    });
  }

  protected abstract run(): Promise<void>;

  protected makeBatch(): Batch {
    const { draws, host } = this.client;
    const { name, valueBytesMax, keyOf } = this.options;
    const first = this.created;
    const burstBytes = this.bursting.shift();
    const largeBytes = burstBytes ?? this.options.largeBytes;
    const large = burstBytes !== undefined || (largeBytes > 0 && draws.chance(1, 25));
    const count = large ? 1 : draws.pick([1, 1, 2, 5, 16]);
    // A batch has to fit the smallest segment.
    const bytesMax = count > 5 ? Math.min(valueBytesMax, 150) : valueBytesMax;
    const records = Array.from({ length: count }, (_, index) => ({
      key: keyOf === undefined ? null : Buffer.from(keyOf(first + index)),
      value: valueOf(name, first + index, large ? largeBytes : draws.between(12, bytesMax)),
      timestamp: host.clock.wallMs(),
    }));
    this.created += count;
    return { first, records };
  }

  /** The leader's id. Metadata is refreshed first if the last request failed. */
  protected async leader(): Promise<number | undefined> {
    const { topic, partition } = this.options;
    if (this.#stale) await this.client.refresh(topic);
    const leader = this.client.partition(topic, partition)?.leader ?? -1;
    this.#stale = leader < 0;
    return leader < 0 ? undefined : leader;
  }

  /** Sends a batch once. Undefined if the outcome is unknown. */
  protected async attempt(
    leader: number,
    batch: Buffer,
    acks: 1 | -1,
  ): Promise<{ readonly error: number; readonly offset: number } | undefined> {
    const { topic, partition } = this.options;
    const request = {
      transactionalId: null,
      acks,
      timeoutMs: PRODUCE_TIMEOUT_MS,
      topicData: [{ name: topic, partitionData: [{ index: partition, records: [batch] }] }],
    };
    let outcome: { error: number; offset: number } | undefined;
    try {
      const response = await this.client.send(leader, produce, 8, request);
      const result = response.responses[0]?.partitionResponses[0];
      if (result === undefined)
        throw new Violation("produce", `broker ${leader} returned no result for ${topic}-${partition}`);
      outcome = { error: result.errorCode, offset: result.baseOffset };
    } catch (error) {
      if (!isOperational(error)) throw error;
    }
    this.responseCounts.set(outcome?.error, (this.responseCounts.get(outcome?.error) ?? 0) + 1);
    if (outcome?.error !== ErrorCode.NONE) this.#stale = true;
    return outcome;
  }

  protected note(batch: Batch, offset: number): void {
    const nowMs = this.client.host.clock.monotonicMs();
    this.longestGapMs = Math.max(this.longestGapMs, nowMs - (this.#acknowledgedMs ?? nowMs));
    this.#acknowledgedMs = nowMs;
    for (const index of batch.records.keys())
      this.acknowledged.set(batch.first + index, offset < 0 ? -1 : offset + index);
  }

  protected refuse(error: number, batch: Batch): never {
    throw new Violation("produce", `${this.options.name}'s batch at ${batch.first} failed with error ${error}`);
  }
}

/**
 * Uses acks=all and sequence numbers, like Apache's producer with enable.idempotence. Up to `window` batches are in
 * flight. After a failure, unacknowledged batches are retried one at a time, in order.
 *
 * A broker that recovers from a producer snapshot knows only each producer's last batch, and rejects a retry of an
 * earlier one as out of order. Like Apache's, the producer then takes a new id, which may duplicate records.
 */
export class IdempotentProducer extends PartitionProducer {
  /** Records that may be duplicated. */
  readonly repeated = new Set<number>();
  readonly #pending: Batch[] = [];
  #producerId = -1;
  /** The index of the record with sequence number 0, and whether this producer id has had an acknowledgement. */
  #firstOfId = 0;
  #isKnown = false;
  #outOfOrder = 0;

  protected async run(): Promise<void> {
    while (!this.over || this.#pending.length > 0) {
      const leader = await this.leader();
      if (leader === undefined || !(await this.#identified())) await this.client.pause(RETRY_MS);
      else if (this.#pending.length === 0) await this.#stream(leader);
      else if (!(await this.#send(leader, this.#pending[0] as Batch))) await this.#afterFailure();
    }
  }

  async #identified(): Promise<boolean> {
    if (this.#producerId >= 0) return true;
    try {
      const given = await this.client.send(this.client.anyBroker(), initProducerId, 4, {
        transactionalId: null,
        transactionTimeoutMs: 60_000,
      });
      if (given.errorCode === ErrorCode.NONE) this.#producerId = given.producerId;
    } catch (error) {
      if (!isOperational(error)) throw error;
    }
    return this.#producerId >= 0;
  }

  /** Pipelines batches until one fails. */
  async #stream(leader: number): Promise<void> {
    const { draws } = this.client;
    const { window, pauseMsMax } = this.options;
    const flying = new Set<Promise<void>>();
    const flight = { isSound: true };
    const send = async (batch: Batch): Promise<void> => {
      if (!(await this.#send(leader, batch))) flight.isSound = false;
    };
    while (flight.isSound && !this.over) {
      const batch = this.makeBatch();
      this.#pending.push(batch);
      const sent = send(batch).finally(() => flying.delete(sent));
      flying.add(sent);
      // Send the first batch alone: a leader with no state for this producer accepts any sequence number.
      if (flying.size >= (this.#isKnown ? window : 1)) await Promise.race(flying);
      if (this.bursting.length === 0 && draws.chance(1, 2)) await this.think(draws.below(pauseMsMax * 1000 + 1) / 1000);
    }
    await Promise.all(flying);
    this.#outOfOrder = 0;
  }

  async #send(leader: number, batch: Batch): Promise<boolean> {
    const place = { producerId: this.#producerId, producerEpoch: 0, baseSequence: batch.first - this.#firstOfId };
    const outcome = await this.attempt(leader, buildBatch(batch.records, place), -1);
    switch (outcome?.error) {
      case undefined:
        return false;
      case ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER:
        this.#outOfOrder += 1;
        return false;
      case ErrorCode.NONE:
        this.note(batch, outcome?.offset ?? -1);
        this.#pending.splice(this.#pending.indexOf(batch), 1);
        this.#isKnown = true;
        this.#outOfOrder = 0;
        return true;
      default:
        return TRANSIENT.has(outcome?.error ?? 0) ? false : this.refuse(outcome?.error ?? 0, batch);
    }
  }

  async #afterFailure(): Promise<void> {
    const [oldest] = this.#pending;
    if (this.#outOfOrder > OUT_OF_ORDER_TIMES_MAX && oldest !== undefined) {
      if (this.options.window === 1)
        throw new Violation(
          "acknowledged records survive",
          `${this.options.name}:${oldest.first} is the next record, but was rejected as out of order`,
        );
      for (const batch of this.#pending)
        for (const index of batch.records.keys()) this.repeated.add(batch.first + index);
      this.#producerId = -1;
      this.#firstOfId = oldest.first;
      this.#isKnown = false;
      this.#outOfOrder = 0;
    }
    await this.client.pause(RETRY_MS);
  }
}

/** Uses acks=1 and never retries. */
export class PlainProducer extends PartitionProducer {
  /** The leader epoch in which each record was acknowledged, where it is certain. */
  readonly epochs = new Map<number, number>();
  readonly #epochOf: (broker: number) => number | undefined;

  /** `epochOf` returns a broker's current leader epoch for the partition. Only the simulation can provide it. */
  constructor(
    client: ClusterClient,
    options: ProducerOptions,
    epochOf: (broker: number) => number | undefined = () => undefined,
  ) {
    super(client, options);
    this.#epochOf = epochOf;
  }

  protected async run(): Promise<void> {
    const { draws } = this.client;
    while (!this.over) {
      const leader = await this.leader();
      if (leader === undefined) {
        await this.client.pause(RETRY_MS);
        continue;
      }
      const batch = this.makeBatch();
      const epoch = this.#epochOf(leader);
      const outcome = await this.attempt(leader, buildBatch(batch.records), 1);
      if (outcome?.error === ErrorCode.NONE) {
        this.note(batch, outcome.offset);
        if (epoch !== undefined && epoch === this.#epochOf(leader))
          for (const index of batch.records.keys()) this.epochs.set(batch.first + index, epoch);
      } else if (outcome !== undefined && !TRANSIENT.has(outcome.error)) this.refuse(outcome.error, batch);
      else await this.client.pause(RETRY_MS);
      await this.client.pause(draws.below(this.options.pauseMsMax * 1000 + 1) / 1000);
    }
  }
}
