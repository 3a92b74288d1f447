import type { Admin } from "../../admin/admin.ts";
import type { ConfigValue } from "../../kafka/client/admin/cluster-admin.ts";
import { fetchPartition, type PartitionQuery } from "../../kafka/client/fetch/fetch-partition.ts";
import { brokerError, type KafkaClient } from "../../kafka/client/kafka-client.ts";
import { decidesKeptRecords } from "../../kafka/config/topic-config.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import {
  addToSequence,
  batchBaseOffset,
  batchBaseSequence,
  batchProducerId,
  wholeBatchSize,
} from "../../kafka/records/batch.ts";
import { must } from "../../lib/assert.ts";
import { batchesIn } from "./format/record-files.ts";
import { fetchShared } from "./shared-fetches.ts";
import type { Transfer } from "./transfer.ts";

/** What both a backup and a restore read from a cluster. */

/** Keeps a response small, and the search for each of its results short. */
export const TOPICS_PER_REQUEST = 200;

export interface Bounds {
  readonly code: number;
  readonly start: number;
  readonly end: number;
}

/** In the order of `partitions`. */
export async function readBounds(
  { cluster }: Admin,
  partitions: readonly TopicPartition[],
  { readCommitted, hasFreshLeaders = false }: { readonly readCommitted: boolean; readonly hasFreshLeaders?: boolean },
): Promise<Bounds[]> {
  const [starts, ends] = await Promise.all([
    cluster.offsets(partitions, "earliest", { hasFreshLeaders }),
    cluster.offsets(partitions, "latest", { readCommitted, hasFreshLeaders }),
  ]);
  return ends.map(({ code, offset: end }, index) => {
    const first = must(starts[index], "the start offset");
    return { code: code || first.code, start: Math.min(first.offset, end), end };
  });
}

/** A copy of the batch that has the offset, or else of the next one. Undefined at the end, and out of range. */
export async function fetchBatch(
  client: KafkaClient,
  { topic, partition }: TopicPartition,
  offset: number,
  request: Pick<PartitionQuery, "channel" | "retryTimeoutMs"> = { channel: "survey" },
): Promise<Buffer | undefined> {
  const { bytes } = await fetchPartition(client, {
    topic,
    partition,
    offset,
    bytesMax: 1,
    readCommitted: false,
    ...request,
  });
  if (bytes === undefined) return undefined;
  const [first] = batchesIn(bytes);
  const batch = first && Buffer.from(first);
  client.host.buffers.release(bytes);
  return batch;
}

/**
 * The producer ID of a partition's last batch, if its sequence number is its offset, as in every batch of a restore.
 * "unknown" if the partition has no records.
 */
export type LastWriter = number | "other" | "unknown";

export async function readLastWriter(
  { client }: Admin,
  at: TopicPartition,
  { start, end }: Bounds,
  channel: string,
): Promise<LastWriter> {
  return start === end ? "unknown" : writerOf(await fetchBatch(client, at, end - 1, { channel }));
}

/** Like `readLastWriter`, in few requests. */
export async function readLastWriters<Target extends TopicPartition>(
  transfer: Transfer,
  located: readonly Located<Target>[],
): Promise<(Located<Target> & { readonly writer: LastWriter })[]> {
  const all = located.map((one) => ({ ...one, topic: one.target.topic, partition: one.target.partition }));
  const withRecords = all.filter(({ bounds }) => bounds.start < bounds.end);
  const writers = new Map<Located<Target>, LastWriter>();
  await fetchShared(transfer, withRecords, {
    readCommitted: false,
    offsetOf: ({ bounds }) => bounds.end - 1,
    visit: (one, { bytes }) => void writers.set(one, writerOf(bytes)),
  });
  const unread = withRecords.filter((one) => !writers.has(one));
  await transfer.inLanes(unread, async (one, channel) => {
    writers.set(one, await readLastWriter(transfer.admin, one, one.bounds, channel));
  });
  return all.map((one) => ({ ...one, writer: writers.get(one) ?? "unknown" }));
}

function writerOf(bytes: Buffer | undefined): LastWriter {
  if (bytes === undefined || wholeBatchSize(bytes, 0, bytes.length) <= 0) return "unknown";
  const isInPlace = batchBaseSequence(bytes, 0) === addToSequence(0, batchBaseOffset(bytes, 0));
  return isInPlace ? batchProducerId(bytes, 0) : "other";
}

export interface TopicSettings {
  readonly code: number;
  /** What is set on the topic itself. */
  readonly overrides: Readonly<Record<string, string>>;
  /** Only the keys that a backup or restore looks at. */
  readonly effective: Readonly<Record<string, string>>;
}

/** A restore also needs to know which writes a topic accepts. */
const WRITE_KEYS = /^(message\.timestamp\.|min\.insync\.)/;

export async function readSettings(
  { cluster }: Admin,
  topics: readonly string[],
  from?: number,
): Promise<Map<string, TopicSettings>> {
  const found = new Map<string, TopicSettings>();
  for (let at = 0; at < topics.length; at += TOPICS_PER_REQUEST) {
    const resources = topics.slice(at, at + TOPICS_PER_REQUEST).map((name) => ({ type: "topic" as const, name }));
    for (const { resource, code, entries } of await cluster.describeConfigs(resources, { synonyms: false, from })) {
      const overrides: Record<string, string> = {};
      const effective: Record<string, string> = {};
      for (const { name, value, source } of entries) {
        if (value !== null && source === "DYNAMIC_TOPIC_CONFIG") overrides[name] = value;
        if (value !== null && (decidesKeptRecords(name) || WRITE_KEYS.test(name))) effective[name] = value;
      }
      found.set(resource.name, { code, overrides, effective });
    }
  }
  return found;
}

export type GroupSettings = Pick<TopicSettings, "code" | "overrides">;

/** In the order of `groups`. */
export async function readGroupSettings(
  { cluster }: Admin,
  groups: readonly string[],
): Promise<Map<string, GroupSettings>> {
  const found = new Map<string, GroupSettings>();
  for (let at = 0; at < groups.length; at += TOPICS_PER_REQUEST) {
    const resources = groups.slice(at, at + TOPICS_PER_REQUEST).map((name) => ({ type: "group" as const, name }));
    for (const { resource, code, entries } of await cluster.describeConfigs(resources, { synonyms: false })) {
      found.set(resource.name, { code, overrides: valuesFrom(entries, "DYNAMIC_GROUP_CONFIG") });
    }
  }
  return found;
}

/** `name` is a broker's ID, or "" for the cluster's dynamic defaults. */
export async function describeBroker({ cluster }: Admin, name: string): Promise<readonly ConfigValue[]> {
  const [result] = await cluster.describeConfigs([{ type: "broker", name }], { synonyms: false });
  const { code, message, entries } = must(result, "the broker's configs");
  if (code !== ErrorCode.NONE) throw brokerError("failed to describe the brokers' configs", code, message);
  return entries;
}

/** Those from `source`, or all. Brokers give out no passwords. */
export function valuesFrom(entries: readonly ConfigValue[], source?: ConfigValue["source"]): Record<string, string> {
  const wanted = entries.filter((entry) => source === undefined || entry.source === source);
  return Object.fromEntries(wanted.flatMap(({ name, value }) => (value === null ? [] : [[name, value]])));
}

export interface Located<Target> {
  readonly target: Target;
  readonly bounds: Bounds;
}

/** Waits for each partition's leader, and reads its offsets. */
export async function locate<Target extends TopicPartition>(
  { admin }: { readonly admin: Admin },
  targets: readonly Target[],
): Promise<Located<Target>[]> {
  return (await readBounds(admin, targets, { readCommitted: false })).map((bounds, index) => {
    const target = must(targets[index], "the partition");
    if (bounds.code === ErrorCode.NONE) return { target, bounds };
    throw brokerError(`failed to find the end of ${target.topic}-${target.partition}`, bounds.code);
  });
}
