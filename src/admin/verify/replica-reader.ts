import { buildFetch, FETCH_VERSIONS, readFetch } from "../../kafka/client/fetch/fetch-request.ts";
import { isLeaderMoving, retryCause, type KafkaClient } from "../../kafka/client/kafka-client.ts";
import { ErrorCode, errorName } from "../../kafka/protocol/error-codes.ts";
import { fetch } from "../../kafka/protocol/messages/fetch.ts";
import { listOffsets } from "../../kafka/protocol/messages/list-offsets.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { assert } from "../../lib/assert.ts";
import { errorCode, isOperational } from "../../lib/error.ts";
import { portErrorText } from "../health/wording.ts";
import { splitBatches, type StoredBatch } from "./stored-batch.ts";

/** With this replica id, followers answer too, up to their high watermark. Source: Request.DebuggingConsumerId. */
const DEBUGGING_REPLICA_ID = -2;
/** Earlier versions read only leaders. */
const FOLLOWER_VERSIONS = { ...FETCH_VERSIONS, first: 11 };
/** A request costs both sides about as much as a megabyte of records. */
const FETCH_BYTES = 4 * 1024 * 1024;
const EARLIEST = -2;
/** A follower learns the high watermark one fetch after its leader. */
const CATCH_UP_MS = 3000;
const POLL_MS = 100;
/** Large responses must not delay metadata requests. */
const CHANNEL = "verify";

export interface ReaderContext {
  readonly client: KafkaClient;
  /** Why a broker is not tried again. Shared by all readers, so that a dead broker costs one timeout. */
  readonly unreachable: Map<number, string>;
  /** Brokers that did not catch up. Their replicas outside the ISR are not waited for again. */
  readonly lagging: Set<number>;
  onBytes(count: number): void;
}

/** Why a replica is read no further. */
export type Stop =
  | { readonly kind: "behind" }
  | { readonly kind: "corrupt" }
  | { readonly kind: "unreadable"; readonly reason: string };

/** Reads the committed batches of one replica in order, and holds one Fetch response at a time. */
export class ReplicaReader {
  readonly broker: number;
  /** The log start offset, as last reported. */
  startOffset = 0;
  highWatermark = 0;
  /** Every batch below this offset has been fetched. */
  position = 0;
  stop: Stop | undefined;
  readonly #context: ReaderContext;
  readonly #at: TopicPartition;
  readonly #isInSync: boolean;
  /** In reverse order. */
  #batches: StoredBatch[] = [];
  /** Holds the batches. It may be a pooled buffer. */
  #response: Buffer | undefined;

  constructor(context: ReaderContext, at: TopicPartition, broker: number, isInSync: boolean) {
    this.#context = context;
    this.#at = at;
    this.broker = broker;
    this.#isInSync = isInSync;
  }

  /** The next batch, if it has been fetched. Its bytes are valid until the next fetch. */
  get head(): StoredBatch | undefined {
    return this.#batches.at(-1);
  }

  drop(): void {
    this.#batches.pop();
  }

  /** Whether this replica would have shown a record at the offset, if it had one. */
  covers(offset: number): boolean {
    return offset >= this.startOffset && offset < this.position;
  }

  needsFetch(limit: number): boolean {
    return this.head === undefined && this.stop === undefined && this.position < limit;
  }

  /** Fetches until there is a batch, or none is left below `limit`. */
  async fill(limit: number): Promise<void> {
    const { client, lagging } = this.#context;
    for (let waitedMs = 0; this.needsFetch(limit);) {
      const before = this.position;
      await this.fetch();
      if (this.position > before || this.stop !== undefined) continue;
      if (waitedMs >= CATCH_UP_MS) lagging.add(this.broker);
      if (waitedMs >= CATCH_UP_MS || (!this.#isInSync && lagging.has(this.broker))) this.stop = { kind: "behind" };
      else await client.pause(POLL_MS);
      waitedMs += POLL_MS;
    }
  }

  /** Fetches once, with retries. Every batch must have been dropped. */
  async fetch(): Promise<void> {
    const { client, unreachable } = this.#context;
    assert(this.head === undefined, "a fetch overwrites the batches of the last one");
    if (this.#response !== undefined) client.host.buffers.release(this.#response);
    this.#response = undefined;
    let reason = unreachable.get(this.broker);
    try {
      if (reason === undefined) {
        const what = `failed to read ${this.#at.topic}-${this.#at.partition} on broker ${this.broker}`;
        const code = await client.retry({ again: (last) => retryCause(what, [last], isLeaderMoving) }, () =>
          this.#fetch(true),
        );
        if (code === ErrorCode.CORRUPT_MESSAGE) this.stop = { kind: "corrupt" };
        else if (code !== ErrorCode.NONE) reason = `the broker returned ${errorName(code)}`;
      }
    } catch (error) {
      if (!isOperational(error)) throw error;
      const code = errorCode(error) ?? "EIO";
      reason = code === "BROKER_NOT_AVAILABLE" ? "the broker is down" : portErrorText(code);
      unreachable.set(this.broker, reason);
    }
    if (reason !== undefined) this.stop = { kind: "unreadable", reason };
  }

  /** Reads as read_committed where possible, because only then does the replica say which transactions it aborted. */
  async #fetch(isStable: boolean): Promise<number> {
    const { client } = this.#context;
    const from = this.position;
    const wanted = [{ ...this.#at, offset: from, bytesMax: FETCH_BYTES }];
    const query = { wanted, readCommitted: isStable, responseBytesMax: FETCH_BYTES, replicaId: DEBUGGING_REPLICA_ID };
    const options = { channel: CHANNEL, versions: FOLLOWER_VERSIONS };
    const { response } = await client.send(this.broker, fetch, () => buildFetch(query), options);
    const [result] = readFetch(query, response);
    if (result === undefined) {
      if (response.throttleTimeMs <= 0) return response.errorCode || ErrorCode.UNKNOWN_SERVER_ERROR;
      await client.pause(response.throttleTimeMs);
      return this.#fetch(isStable);
    }
    if (result.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) return this.#skipToStart();
    if (result.errorCode !== ErrorCode.NONE) return result.errorCode;
    // A custom replica selector may send any client elsewhere, without records.
    if (result.preferredReadReplica >= 0) return ErrorCode.REPLICA_NOT_AVAILABLE;
    this.startOffset = Math.max(this.startOffset, result.logStartOffset);
    this.highWatermark = result.highWatermark;
    const bound = isStable ? result.lastStableOffset : result.highWatermark;
    if (from >= bound) return from < result.highWatermark ? this.#fetch(false) : ErrorCode.NONE;
    this.#context.onBytes(result.bytes.length);
    this.#response = result.bytes;
    const { batches, isCorrupt } = splitBatches(result);
    this.#batches = batches.filter(({ baseOffset }) => baseOffset < bound).toReversed();
    const [last] = this.#batches;
    if (isCorrupt) this.stop = { kind: "corrupt" };
    // Without a batch, the log has a gap up to the bound.
    this.position = last !== undefined ? last.lastOffset + 1 : isCorrupt ? from : bound;
    return ErrorCode.NONE;
  }

  /** Stays where it is if the log does not start above that, and so ends below it. */
  async #skipToStart(): Promise<number> {
    const { topic: name, partition: partitionIndex } = this.#at;
    const topics = [{ name, partitions: [{ partitionIndex, currentLeaderEpoch: -1, timestamp: EARLIEST }] }];
    const request = { replicaId: DEBUGGING_REPLICA_ID, isolationLevel: 0, topics };
    const options = { channel: CHANNEL, versions: { first: 2 } };
    const { response } = await this.#context.client.send(this.broker, listOffsets, () => request, options);
    const result = response.topics[0]?.partitions[0];
    if (result?.errorCode !== ErrorCode.NONE) return result?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR;
    if (result.offset <= this.position) return ErrorCode.NONE;
    this.startOffset = result.offset;
    this.position = result.offset;
    return this.#fetch(true);
  }
}
