import { buildFetch, FETCH_VERSIONS, readFetch } from "../../../kafka/client/fetch/fetch-request.ts";
import { readFetched, type ConsumedRecord as FetchedRecord } from "../../../kafka/client/fetch/fetched-batches.ts";
import { brokerError } from "../../../kafka/client/kafka-client.ts";
import { partitionOffsets } from "../../../kafka/client/partition-offsets.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { fetch } from "../../../kafka/protocol/messages/fetch.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { must } from "../../../lib/assert.ts";
import { UsageError } from "../../../lib/error.ts";
import type { ConsumedRecord, ConsumeOptions, Data } from "../local-cluster.ts";
import { checkName, checkOptions, checkWhole, shown } from "./checks.ts";
import { noSuchPartition } from "./health.ts";
import { Refusal, type Session } from "./session.ts";

const FETCH_BYTES = 1024 * 1024;
const TOTAL_BYTES_MAX = 256 * 1024 * 1024;

export function checkConsume(topic: string, options: ConsumeOptions): void {
  checkName("consume: topic", topic);
  checkOptions("consume", options, ["count", "partition", "readUncommitted", "encoding", "timeoutMs"]);
  checkWhole("consume: count", options.count, 1);
  checkWhole("consume: partition", options.partition, 0);
  checkWhole("consume: timeoutMs", options.timeoutMs, 1);
  if (![undefined, "utf8", "bytes"].includes(options.encoding))
    throw new UsageError(`consume: encoding: expected "utf8" or "bytes", not ${shown(options.encoding)}`);
}

/** Reads from the start of each partition, without a group. */
export async function consume(
  session: Session,
  topic: string,
  { count, partition: wanted, readUncommitted = false, encoding }: ConsumeOptions,
): Promise<ConsumedRecord<Data>[]> {
  const reader = new TopicReader(session, !readUncommitted);
  await session.until(async () => {
    await session.client.metadata([topic]);
    const partitions = session.client.partitionsOf(topic).filter((each) => each === (wanted ?? each));
    if (partitions.length === 0) {
      const missing = noSuchPartition(topic, wanted);
      // With a count, the code under test may still create it.
      if (count === undefined) throw missing;
      return missing.message;
    }
    await reader.readToEnd(partitions.map((partition) => ({ topic, partition })));
    const { length } = reader.records;
    return length >= (count ?? 0) ? undefined : `${topic} has ${length} of the ${count} records expected`;
  });
  const decode = (bytes: Buffer | null): Data | null =>
    bytes === null ? null : encoding === "bytes" ? Buffer.from(bytes) : bytes.toString();
  return reader.records
    .toSorted((a, b) => a.partition - b.partition || a.offset - b.offset)
    .map(({ partition, offset, timestamp, key, value, headers }) => ({
      topic,
      partition,
      offset,
      timestamp: Number(timestamp),
      key: decode(key),
      value: decode(value),
      headers: Object.fromEntries(headers.map((header) => [header.key, decode(header.value)])),
    }));
}

class TopicReader {
  readonly records: FetchedRecord[] = [];
  readonly #session: Session;
  readonly #readCommitted: boolean;
  /** The next offset to read, by partition. */
  readonly #positions = new Map<number, number>();
  #bytes = 0;

  constructor(session: Session, readCommitted: boolean) {
    this.#session = session;
    this.#readCommitted = readCommitted;
  }

  async readToEnd(partitions: readonly TopicPartition[]): Promise<void> {
    const starts = await this.#offsets(partitions, "earliest");
    const ends = await this.#offsets(partitions, "latest");
    for (const [index, at] of partitions.entries()) {
      const [start, end] = [must(starts[index], "a start offset"), must(ends[index], "an end offset")];
      for (let next = Math.max(start, this.#positions.get(at.partition) ?? 0); next < end;) {
        next = await this.#fetch(at, next);
        this.#positions.set(at.partition, next);
      }
    }
  }

  async #offsets(partitions: readonly TopicPartition[], at: "earliest" | "latest"): Promise<number[]> {
    const results = await partitionOffsets(
      this.#session.client,
      partitions.map((partition) => ({ ...partition, at })),
      { readCommitted: this.#readCommitted, retryTimeoutMs: 0 },
    );
    return results.map(({ topic, partition, code, offset }) => {
      if (code !== ErrorCode.NONE) throw brokerError(`cannot read ${topic}-${partition}`, code);
      return offset;
    });
  }

  /** Returns the next offset to read. */
  async #fetch({ topic, partition }: TopicPartition, from: number): Promise<number> {
    const { client } = this.#session;
    const query = {
      wanted: [{ topic, partition, offset: from, bytesMax: FETCH_BYTES }],
      readCommitted: this.#readCommitted,
      responseBytesMax: FETCH_BYTES,
      wait: { bytesMin: 1, msMax: 100 },
    };
    const leader = client.partition({ topic, partition })?.leader ?? -1;
    const { response } = await client.send(leader, fetch, () => buildFetch(query), { versions: FETCH_VERSIONS });
    const result = must(readFetch(query, response)[0], "the fetched partition");
    if (result.errorCode !== ErrorCode.NONE) throw brokerError(`cannot read ${topic}-${partition}`, result.errorCode);
    const { records, next, problem } = readFetched(result);
    if (problem !== undefined) throw new Refusal("CORRUPT_MESSAGE", `cannot read ${topic}-${partition}: ${problem}`);
    for (const record of records) this.records.push(record);
    this.#bytes += result.bytes.length;
    if (this.#bytes > TOTAL_BYTES_MAX)
      throw new UsageError(`consume: ${topic} holds more than 256 MiB: use a Kafka client`);
    return next;
  }
}
