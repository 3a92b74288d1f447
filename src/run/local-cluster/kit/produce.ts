import { types } from "node:util";
import { Producer, type RecordToSend } from "../../../kafka/client/producer/producer.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { Codec } from "../../../kafka/records/batch.ts";
import { UsageError } from "../../../lib/error.ts";
import type { Data, RecordInput, RecordPosition } from "../local-cluster.ts";
import { checkName, checkObject, checkOptions, checkWhole, shown } from "./checks.ts";
import { noSuchPartition } from "./health.ts";
import { DEFAULT_TIMEOUT_MS, type Session } from "./session.ts";

const RECORD_BYTES_MAX = 100 * 1024 * 1024;

/** Writes each record once, with acks=all, also across a failover. */
export async function produce(
  session: Session,
  topic: string,
  given: RecordInput | readonly RecordInput[],
): Promise<RecordPosition[]> {
  checkName("produce: topic", topic);
  const records = (Array.isArray(given) ? given : [given]).map((record: RecordInput) => toSend(topic, record));
  if (records.length === 0) return [];
  // The producer would wait for a missing topic or partition until its timeout.
  await session.until(async () => {
    const [found] = (await session.client.metadata([topic], { create: true })).topics;
    const count = found?.partitions.length ?? 0;
    if (found?.errorCode === ErrorCode.LEADER_NOT_AVAILABLE && count === 0) return `topic ${topic} is being created`;
    if (found?.errorCode === ErrorCode.INVALID_TOPIC_EXCEPTION)
      throw new UsageError(`produce: ${shown(topic)} is not a valid topic name`);
    const beyond = records.find(({ partition = 0 }) => partition >= count);
    if (beyond !== undefined) throw noSuchPartition(topic, count === 0 ? undefined : beyond.partition);
    return undefined;
  });
  session.waitingFor = "the records have not been acknowledged";
  const producer = new Producer(session.client, {
    acks: -1,
    codec: Codec.none,
    lingerMs: 0,
    batchBytes: 16_384,
    bufferBytes: RECORD_BYTES_MAX,
    recordBytesMax: RECORD_BYTES_MAX,
    retries: Infinity,
    retryBackoffMs: 20,
    requestTimeoutMs: DEFAULT_TIMEOUT_MS,
    metadataTimeoutMs: DEFAULT_TIMEOUT_MS,
    metadataMaxAgeMs: DEFAULT_TIMEOUT_MS,
    idempotent: true,
    onRetriableError: (error) => (session.waitingFor = error.message),
  });
  return Promise.all(records.map((record) => producer.send(record)));
}

function toSend(topic: string, record: RecordInput): RecordToSend {
  if (typeof record === "string" || types.isUint8Array(record)) return toSend(topic, { value: record });
  checkOptions("produce: record", record, ["key", "value", "headers", "partition", "timestamp"]);
  const { key = null, value, headers = {}, partition, timestamp } = record;
  checkWhole("produce: partition", partition, 0);
  checkWhole("produce: timestamp", timestamp, 0, Number.MAX_SAFE_INTEGER);
  checkObject("produce: headers", headers);
  return {
    topic,
    partition,
    key: bytesOf("key", key),
    value: bytesOf("value", value),
    headers: Object.entries(headers).map(([name, data]) => ({ key: name, value: bytesOf(`header ${name}`, data) })),
    // The test's own clock, which may be faked. In the bundle, a plain Date.now is always the real one.
    timestamp: timestamp ?? globalThis.Date.now(),
  };
}

function bytesOf(what: string, data: Data | null): Buffer | null {
  if (data === null) return null;
  if (typeof data === "string" || types.isUint8Array(data)) return Buffer.from(data);
  throw new UsageError(`produce: ${what}: expected a string, a Uint8Array or null, not ${shown(data)}`);
}
