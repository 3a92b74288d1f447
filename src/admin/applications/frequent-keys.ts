import { isUtf8 } from "node:buffer";
import { brokerError, type KafkaClient } from "../../kafka/client/kafka-client.ts";
import { partitionOffsets } from "../../kafka/client/partition-offsets.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError, relayed } from "../../lib/error.ts";
import { scanRanges } from "../record-scan.ts";

export interface KeyCount {
  /** Null for the records without a key. A long key is cut. */
  readonly key: string | null;
  readonly encoding: "text" | "hex";
  readonly count: number;
}

export interface KeySample extends TopicPartition {
  /** How many of the newest records were read. */
  readonly sampled: number;
  readonly distinct: number;
  /** The most frequent first. */
  readonly keys: readonly KeyCount[];
}

const RECORDS_MAX = 1000;
const LIMITS = { bytesMax: 8 << 20, durationMsMax: Infinity };
const KEYS_MAX = 5;
const KEY_BYTES_MAX = 100;

/** Counts the keys of a partition's newest records. Rejects if the caller may not read the topic. */
export async function frequentKeys(
  client: KafkaClient,
  { topic, partition }: TopicPartition,
  recordsMax: number = RECORDS_MAX,
): Promise<KeySample> {
  const what = `failed to read ${topic}-${partition}`;
  const offsetAt = async (at: "earliest" | "latest"): Promise<number> => {
    const { code, offset } = must((await partitionOffsets(client, [{ topic, partition, at }]))[0], "an offset");
    if (code !== ErrorCode.NONE) throw brokerError(what, code);
    return offset;
  };
  const [from, to] = await Promise.all([offsetAt("earliest"), offsetAt("latest")]);
  const options = { ...LIMITS, topic, recordsMax, backward: true, readCommitted: false, matches: () => true };
  const { records, problems } = await scanRanges(client, [{ partition, from, to }], options);
  const [failure] = problems;
  if (failure?.problem === "TOPIC_AUTHORIZATION_FAILED")
    throw new OperationalError(
      relayed(failure.problem),
      `${what}: this user needs an ACL that allows Read on the topic`,
    );
  if (failure !== undefined && records.length === 0)
    throw new OperationalError("BROKER_NOT_AVAILABLE", `${what}: ${failure.problem}`);
  return { topic, partition, sampled: records.length, ...countKeys(records.map(({ key }) => key)) };
}

export function countKeys(keys: readonly (Buffer | null)[]): Pick<KeySample, "distinct" | "keys"> {
  const counts = new Map<string | undefined, { readonly key: Buffer | null; count: number }>();
  for (const key of keys) {
    const id = key?.toString("latin1");
    const entry = counts.get(id) ?? { key, count: 0 };
    entry.count++;
    counts.set(id, entry);
  }
  const top = [...counts.values()].toSorted((a, b) => b.count - a.count).slice(0, KEYS_MAX);
  return { distinct: counts.size, keys: top.map(({ key, count }) => ({ ...keyText(key), count })) };
}

function keyText(key: Buffer | null): Omit<KeyCount, "count"> {
  if (key === null) return { key, encoding: "text" };
  const isText = isUtf8(key) && !key.includes(0);
  const shown = key.toString(isText ? "utf8" : "hex", 0, KEY_BYTES_MAX);
  return { key: key.length > KEY_BYTES_MAX ? `${shown}…` : shown, encoding: isText ? "text" : "hex" };
}
