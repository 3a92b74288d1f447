import { isOperational } from "../../src/lib/error.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { fetch } from "../../src/kafka/protocol/messages/fetch.ts";
import { listOffsets } from "../../src/kafka/protocol/messages/list-offsets.ts";
import { batchBaseOffset, isBatchChecksumValid, wholeBatchSize } from "../../src/kafka/records/batch.ts";
import { RecordCursor } from "../../src/kafka/records/record-cursor.ts";
import { Violation } from "../zookeeper/violation.ts";
import type { ClusterClient, KnownPartition } from "./client.ts";
import { identityOf } from "./producers.ts";

export interface ReaderOptions {
  readonly topic: string;
  readonly partition: number;
  /** Whether retention may delete records ahead of the reader. */
  readonly retained: boolean;
  /** Whether records that were read may be truncated. */
  readonly mayBeTruncated: boolean;
  /** Whether other records may then get their offsets. */
  readonly mayReuseOffsets?: boolean;
  readonly maxWaitMs: number;
  readonly maxBytes: number;
}

const LATEST = -1;
const EARLIEST = -2;
const RETRY_MS = 80;

/** Errors after which the reader refreshes its metadata and retries. */
const TRANSIENT = new Set<number>([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.OFFSET_NOT_AVAILABLE,
]);

/**
 * Reads one partition from the start, mostly from the leader and sometimes from a follower. Invariants:
 * 1. Every batch has a valid checksum, and every record is below the high watermark.
 * 2. No offset is skipped.
 * 3. A record that was read stays readable, with the same value at the same offset.
 */
export class PartitionReader {
  readonly options: ReaderOptions;
  /** Values by offset. */
  readonly seen = new Map<number, string>();
  position = 0;
  /** The number of successful fetches from followers. */
  fromFollowers = 0;
  readonly #client: ClusterClient;
  readonly #cursor = new RecordCursor();
  #over = false;
  #running: Promise<void> | undefined;

  constructor(client: ClusterClient, options: ReaderOptions) {
    this.#client = client;
    this.options = options;
  }

  get #name(): string {
    return `${this.options.topic}-${this.options.partition}`;
  }

  start(): void {
    this.#running = this.#run();
    this.#running.catch((error: unknown) => this.#client.host.fail(error as Error));
  }

  async stop(): Promise<void> {
    this.#over = true;
    await this.#running;
    await this.#client.close();
  }

  async #run(): Promise<void> {
    const { topic, partition } = this.options;
    let stale = true;
    while (!this.#over) {
      if (stale) await this.#client.refresh(topic);
      const known = this.#client.partition(topic, partition);
      try {
        stale = known === undefined || known.leader < 0 || !(await this.#read(known));
      } catch (error) {
        if (!isOperational(error)) throw error;
        stale = true;
      }
      if (stale) await this.#client.pause(RETRY_MS);
    }
  }

  /** Returns false if metadata must be refreshed. */
  async #read(known: KnownPartition): Promise<boolean> {
    const { topic, partition, maxWaitMs, maxBytes } = this.options;
    const broker = this.#client.draws.chance(1, 6) ? this.#client.draws.pick(known.replicas) : known.leader;
    const response = await this.#client.send(broker, fetch, 11, {
      maxWaitMs,
      minBytes: 1,
      maxBytes,
      topics: [
        {
          topic,
          partitions: [
            {
              partition,
              currentLeaderEpoch: known.leaderEpoch,
              fetchOffset: this.position,
              partitionMaxBytes: maxBytes,
            },
          ],
        },
      ],
      forgottenTopicsData: [],
    });
    const result = response.responses[0]?.partitions[0];
    if (result === undefined)
      throw new Violation("fetch", `broker ${broker} returned ${response.errorCode} and no result for ${this.#name}`);
    const { errorCode: error, records, highWatermark } = result;
    if (error === ErrorCode.OFFSET_OUT_OF_RANGE) return broker !== known.leader || this.#outOfRange(known);
    if (TRANSIENT.has(error)) return broker !== known.leader;
    if (error !== ErrorCode.NONE)
      throw new Violation("fetch", `broker ${broker} returned error ${error} for ${this.#name} at ${this.position}`);
    if (broker !== known.leader) this.fromFollowers += 1;
    this.#take(Buffer.concat(records ?? []), highWatermark, broker);
    return true;
  }

  #take(bytes: Buffer, highWatermark: number, broker: number): void {
    const from = this.position;
    for (
      let at = 0, size = wholeBatchSize(bytes, at, bytes.length);
      size > 0;
      at += size, size = wholeBatchSize(bytes, at, bytes.length)
    ) {
      if (!isBatchChecksumValid(bytes, at, size))
        throw new Violation("fetch", `broker ${broker} sent a damaged batch of ${this.#name} for ${from}`);
      this.#cursor.open(bytes, at, size);
      while (this.#cursor.next()) {
        const offset = batchBaseOffset(bytes, at) + this.#cursor.offsetDelta;
        if (offset < from) continue;
        if (offset >= highWatermark)
          throw new Violation(
            "only committed records are read",
            `broker ${broker} served offset ${offset} of ${this.#name} with high watermark ${highWatermark}`,
          );
        if (offset !== this.position && !this.options.mayBeTruncated)
          throw new Violation(
            "no offset is skipped",
            `broker ${broker} served ${offset} of ${this.#name} where ${this.position} comes next`,
          );
        this.#put(
          offset,
          identityOf(
            this.#cursor.buffer.subarray(this.#cursor.valueAt, this.#cursor.valueAt + this.#cursor.valueLength),
          ),
          broker,
        );
        this.position = offset + 1;
      }
    }
  }

  #put(offset: number, value: string, broker: number): void {
    const before = this.seen.get(offset);
    if (before !== undefined && before !== value && this.options.mayReuseOffsets !== true)
      throw new Violation(
        "an offset has one value",
        `broker ${broker} served ${value} at ${offset} of ${this.#name}, where ${before} was before`,
      );
    this.seen.set(offset, value);
  }

  /** Handles OFFSET_OUT_OF_RANGE from the leader of the requested epoch. */
  async #outOfRange({ leader, leaderEpoch }: KnownPartition): Promise<boolean> {
    const { retained, mayBeTruncated } = this.options;
    const [earliest, latest] = await Promise.all([
      this.#offset(leader, leaderEpoch, EARLIEST),
      this.#offset(leader, leaderEpoch, LATEST),
    ]);
    if (earliest === undefined || latest === undefined) return false;
    if (retained && this.position < earliest) this.position = earliest;
    else if (mayBeTruncated && this.position > latest) this.position = latest;
    // A position within the range is fine: records may have arrived since the fetch.
    else if (!mayBeTruncated && this.position > latest) {
      throw new Violation(
        "records that were read survive",
        `broker ${leader}, leader in epoch ${leaderEpoch}, has nothing at ${this.position} of ${this.#name}, but ${earliest} to ${latest}`,
      );
    } else if (!retained && this.position < earliest) {
      throw new Violation(
        "records that were read survive",
        `broker ${leader}, leader in epoch ${leaderEpoch}, has ${this.#name} from ${earliest} on only`,
      );
    }
    return true;
  }

  async #offset(leader: number, currentLeaderEpoch: number, timestamp: number): Promise<number | undefined> {
    const { topic, partition } = this.options;
    const response = await this.#client.send(leader, listOffsets, 5, {
      replicaId: -1,
      isolationLevel: 0,
      topics: [{ name: topic, partitions: [{ partitionIndex: partition, currentLeaderEpoch, timestamp }] }],
    });
    const result = response.topics[0]?.partitions[0];
    return result?.errorCode === ErrorCode.NONE ? result.offset : undefined;
  }
}
