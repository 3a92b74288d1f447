import { fetchPartition } from "../kafka/client/fetch/fetch-partition.ts";
import { readFetched, type ConsumedRecord } from "../kafka/client/fetch/fetched-batches.ts";
import type { KafkaClient } from "../kafka/client/kafka-client.ts";
import {
  partitionOffsets,
  type OffsetOptions,
  type OffsetResult,
  type OffsetSpec,
} from "../kafka/client/partition-offsets.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../kafka/protocol/topic-partition.ts";
import { must } from "../lib/assert.ts";
import { forEach } from "../lib/async/for-each.ts";
import { errorCode, ignoreCodes, OperationalError } from "../lib/error.ts";
import type { TopicRange } from "./record-scan.ts";
import { placeText } from "./records-at.ts";

/**
 * A search by time that finds nothing proves nothing. Apache searches only the first segment whose largest timestamp
 * fits, even if that belongs to a deleted record, or is only the time of the file. An offset that it does find is right.
 * Source: core/…/log/Log.scala, fetchOffsetByTimestamp.
 */

const FETCH_BYTES = 1024 * 1024;
const DECOMPRESSED_BYTES = 16 * FETCH_BYTES;

interface SearchOptions extends OffsetOptions {
  /**
   * Rules out every record, which may mean reading a whole partition whose timestamps are out of order. Otherwise the
   * broker is believed unless the partition's last record contradicts it.
   */
  readonly isExhaustive?: boolean;
  /** On the monotonic clock. A partition that is still being scanned then gets REQUEST_TIMED_OUT. */
  readonly untilMs?: number;
}

type Found = Pick<OffsetResult, "code" | "offset">;

const NO_RECORD: Found = { code: ErrorCode.NONE, offset: -1 };

const CHECKS_AT_ONCE = 16;

export const UNDATED_TEXT = "has records without a timestamp, whose age is unknown";

/**
 * The partitions in which the record before this offset, or before the end for -1, has no timestamp. A search by time
 * passes over such records, however new they are. Leaves out what it may not read.
 */
export async function undatedBefore<T extends TopicPartition & { readonly offset: number }>(
  client: KafkaClient,
  found: readonly T[],
): Promise<T[]> {
  const list = (at: OffsetSpec): Promise<OffsetResult[]> =>
    partitionOffsets(
      client,
      found.map(({ topic, partition }) => ({ topic, partition, at })),
    );
  const [starts, ends] = await Promise.all([list("earliest"), list("latest")]);
  const undated = new Set<T>();
  await forEach([...found.entries()], CHECKS_AT_ONCE, async ([index, one]) => {
    const [start, end] = [must(starts[index], "the start offset"), must(ends[index], "the end offset")];
    if (start.code !== ErrorCode.NONE || end.code !== ErrorCode.NONE) return;
    const { topic, partition, offset } = one;
    const before = { topic, partition, from: start.offset, to: offset < 0 ? end.offset : offset };
    const last = await lastRecordIn(client, before).catch(ignoreCodes("TOPIC_AUTHORIZATION_FAILED", "CORRUPT_MESSAGE"));
    if (last !== undefined && last.timestamp < 0) undated.add(one);
  });
  return found.filter((one) => undated.has(one));
}

/** For each partition, the offset of the first record at or after `timeMs`, or -1 if there is none. */
export async function offsetsAtTime(
  client: KafkaClient,
  partitions: readonly TopicPartition[],
  timeMs: number,
  options: SearchOptions = {},
): Promise<(TopicPartition & Found)[]> {
  const list = (some: readonly TopicPartition[], at: OffsetSpec): Promise<OffsetResult[]> =>
    partitionOffsets(
      client,
      some.map(({ topic, partition }) => ({ topic, partition, at })),
      options,
    );
  const results = await list(partitions, timeMs);
  const missed = results.filter(({ code, offset }) => code === ErrorCode.NONE && offset < 0);
  const newest = await list(missed, "max-timestamp").catch(ignoreCodes("ERR_UNSUPPORTED_VERSION"));
  const isOlder = (one: OffsetResult | undefined): boolean =>
    one?.code === ErrorCode.NONE && one.offset >= 0 && one.timestamp < timeMs;
  const doubted = missed.filter((_, index) => !isOlder(newest?.[index]));
  // A log that still has its very first record has no deleted one that could mislead the search.
  const oldest = options.isExhaustive === true ? [] : await list(doubted, 0);
  const unproven = doubted.filter((_, index) => oldest[index]?.offset !== 0);
  const [starts, ends] = await Promise.all([list(unproven, "earliest"), list(unproven, "latest")]);
  const checked = new Map<OffsetResult, Found>();
  for (const [index, result] of unproven.entries()) {
    const [start, end] = [must(starts[index], "the start offset"), must(ends[index], "the end offset")];
    const failure = [start, end].find(({ code }) => code !== ErrorCode.NONE);
    const log = { topic: result.topic, partition: result.partition, from: start.offset, to: end.offset };
    checked.set(result, failure ?? (await searchByReading(client, log, timeMs, options)));
  }
  return results.map((result) => ({ ...result, ...checked.get(result) }));
}

async function searchByReading(
  client: KafkaClient,
  log: TopicRange,
  timeMs: number,
  { isExhaustive = false, untilMs = Infinity }: SearchOptions,
): Promise<Found> {
  let last: ConsumedRecord | undefined;
  try {
    last = await lastRecordIn(client, log);
  } catch (error) {
    if (errorCode(error) === "CORRUPT_MESSAGE" && !isExhaustive) return NO_RECORD;
    if (errorCode(error) !== "TOPIC_AUTHORIZATION_FAILED") throw error;
    return isExhaustive ? { code: ErrorCode.TOPIC_AUTHORIZATION_FAILED, offset: -1 } : NO_RECORD;
  }
  if (last === undefined) return NO_RECORD;
  let { from } = log;
  if (last.timestamp < timeMs) {
    if (!isExhaustive) return NO_RECORD;
    // The records before the first one of the last record's time are older still.
    const [first] = await partitionOffsets(client, [{ ...log, at: Math.max(0, Number(last.timestamp)) }]);
    if (first?.code === ErrorCode.NONE) from = Math.max(from, first.offset);
  }
  for await (const records of recordsIn(client, { ...log, from }, FETCH_BYTES)) {
    const found = records.find(({ timestamp }) => timestamp >= timeMs);
    if (found !== undefined) return { code: ErrorCode.NONE, offset: found.offset };
    if (client.host.clock.monotonicMs() > untilMs) return { code: ErrorCode.REQUEST_TIMED_OUT, offset: -1 };
  }
  return NO_RECORD;
}

/** Looks behind the markers and the gaps with which the range may begin. */
export async function firstRecordIn(client: KafkaClient, range: TopicRange): Promise<ConsumedRecord | undefined> {
  for await (const [first] of recordsIn(client, range, 1)) if (first !== undefined) return first;
  return undefined;
}

/** Looks behind the markers and the gaps with which the range may end. */
export async function lastRecordIn(client: KafkaClient, range: TopicRange): Promise<ConsumedRecord | undefined> {
  for (let { to } = range, width = 1; to > range.from; to -= width, width *= 2) {
    const window = { ...range, from: Math.max(range.from, to - width), to };
    let last: ConsumedRecord | undefined;
    for await (const records of recordsIn(client, window, width === 1 ? 1 : FETCH_BYTES)) last = records.at(-1) ?? last;
    if (last !== undefined) return last;
  }
  return undefined;
}

/** Includes uncommitted records, as the broker's search does. */
async function* recordsIn(
  client: KafkaClient,
  { topic, partition, from, to }: TopicRange,
  bytesMax: number,
): AsyncGenerator<ConsumedRecord[], void> {
  for (let offset = from; offset < to;) {
    const query = { topic, partition, offset, bytesMax, readCommitted: false, channel: "time-search" };
    const { bytes, lastStableOffset } = await fetchPartition(client, query);
    const endsWithGap = bytes?.length === 0 && lastStableOffset >= to;
    if (endsWithGap) return;
    const fetched = { topic, partition, bytes: bytes ?? Buffer.alloc(0), from: offset, aborted: undefined };
    const { records, next, problem } = readFetched(fetched, DECOMPRESSED_BYTES);
    if (next === offset)
      throw new OperationalError(
        problem === undefined ? "OFFSET_OUT_OF_RANGE" : "CORRUPT_MESSAGE",
        `failed to check the time of ${placeText(query)}: ${problem ?? "the leader did not return it"}. ` +
          "Try again, or give an offset instead of a time",
      );
    yield records.filter((record) => record.offset < to);
    offset = next;
  }
}
