import type { Admin } from "../../admin/admin.ts";
import type { Target } from "../../admin/field-paths.ts";
import { offsetsAtTime } from "../../admin/time-search.ts";
import { partitionsIn } from "../../admin/transactions.ts";
import type { ConsumedRecord } from "../../kafka/client/fetch/fetched-batches.ts";
import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import type { OffsetSpec } from "../../kafka/client/partition-offsets.ts";
import { Producer, type RecordToSend, type Sent } from "../../kafka/client/producer/producer.ts";
import { ErrorCode, errorName } from "../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import { matcherOf, type RecordCriteria } from "./record-matcher.ts";
import { recordRows, type RecordRows } from "./record-rows.ts";
import {
  cutScan,
  DECODE_OVERTIME_MS,
  offsetCount,
  scanRanges,
  type OffsetRange,
  type PartitionProblem,
  type Scan,
} from "../../admin/record-scan.ts";

/** Browsing, following and writing a topic's records, without joining a group. */

export interface RecordSelection extends RecordCriteria {
  readonly topic: string;
  /** Defaults to all partitions. */
  readonly partition?: number | undefined;
  readonly readCommitted: boolean;
  /** Aborted when the reader has gone. */
  readonly signal?: AbortSignal | undefined;
}

/** "newest" reads backwards, and the others forwards. A time is in milliseconds since the epoch. */
export type RecordStart =
  | { readonly kind: "newest" | "oldest" }
  | { readonly kind: "offset"; readonly offset: number }
  | { readonly kind: "time"; readonly time: number };

export interface RecordQuery extends RecordSelection {
  readonly start: RecordStart;
  readonly limit: number;
  /** The `rest` of the previous page. */
  readonly rest?: readonly OffsetRange[] | undefined;
}

export interface RecordPage extends Scan {
  /** How many offsets this page has dealt with, and how many are left. */
  readonly scanned: number;
  readonly remaining: number;
  /** Set if the field filters met data that could not be decoded, and says why. */
  readonly undecoded?: string | undefined;
}

export const PAGE_BYTES_MAX = 64 << 20;
export const PAGE_MS_MAX = 700;
export const TAIL_RECORDS_MAX = 250;
export const TAIL_INTERVAL_MS = 250;
export const PRODUCE_BYTES_MAX = 1 << 20;
const TIME_SEARCH_MS_MAX = 10_000;
const TAIL_BYTES_MAX = 16 << 20;
/** Long enough for a new topic's leaders to start, and short enough to show the rest of a topic that has lost one. */
export const LEADER_WAIT_MS = 400;

/** Returns fewer than `limit` records, with a `rest`, if the page's bytes or time run out first. */
export async function browseRecords(admin: Admin, query: RecordQuery): Promise<RecordPage> {
  const { topic, readCommitted, start, limit, rest, signal } = query;
  const { ranges: logs, problems } = await logRanges(admin, query);
  const ranges = rest === undefined ? await startAt(admin.client, query, logs, problems) : within(logs, rest);
  const { undecoded, ...matcher } = matcherOf(query);
  const scan = await scanRanges(admin.client, ranges, {
    topic,
    readCommitted,
    signal,
    backward: start.kind === "newest",
    ...matcher,
    recordsMax: limit,
    bytesMax: PAGE_BYTES_MAX,
    durationMsMax: PAGE_MS_MAX,
  });
  const offline = new Set(problems.map(({ partition }) => partition));
  const left = [...scan.rest, ...(rest ?? []).filter(({ partition }) => offline.has(partition))];
  return {
    records: scan.records,
    rest: left,
    problems: [...problems, ...scan.problems],
    scanned: offsetCount(ranges) - offsetCount(scan.rest),
    remaining: offsetCount(left),
    undecoded: undecoded(),
  };
}

type WithRows<Found> = Omit<Found, "records"> & RecordRows;

/** A page as rows. The records that there is no time to decode are left in its `rest`. */
export async function browseRows(
  admin: Admin,
  query: RecordQuery,
  columns: readonly Target[] | undefined,
): Promise<WithRows<RecordPage>> {
  const page = await browseRecords(admin, query);
  const rows = await rowsInTime(admin, query, page.records, columns);
  const { rest } = cutScan(page, rows.records.length, query.start.kind === "newest");
  const remaining = offsetCount(rest);
  return { ...page, ...rows, rest, remaining, scanned: page.scanned - (remaining - page.remaining) };
}

/** A tail as rows. The records that there is no time to decode are skipped. */
export async function* tailRows(
  admin: Admin,
  selection: RecordSelection,
  columns: readonly Target[] | undefined,
): AsyncGenerator<WithRows<TailStep>> {
  for await (const step of tailRecords(admin, selection)) {
    const rows = await rowsInTime(admin, selection, step.records, columns);
    yield { ...step, ...rows, skipped: step.skipped + step.records.length - rows.records.length };
  }
}

function rowsInTime(
  admin: Admin,
  { decoder, signal }: RecordSelection,
  records: readonly ConsumedRecord[],
  columns: readonly Target[] | undefined,
): Promise<RecordRows> {
  const { clock } = admin.client.host;
  const untilMs = clock.monotonicMs() + DECODE_OVERTIME_MS;
  return recordRows(records, columns, decoder, () => signal?.aborted === true || clock.monotonicMs() >= untilMs);
}

/** Yields pages until `limit` records or the end. Throws rather than leave out a partition, or a record that might match. */
export async function* allRecords(admin: Admin, query: RecordQuery): AsyncGenerator<readonly ConsumedRecord[]> {
  let { limit, rest } = query;
  while (limit > 0 && rest?.length !== 0) {
    const page = await browseRecords(admin, { ...query, limit: Math.min(limit, 5000), rest });
    throwIfUnreadable(query.topic, page.problems);
    if (page.undecoded !== undefined)
      throw new OperationalError("ERR_FORMAT", `the filters cannot be applied to some records: ${page.undecoded}`);
    limit -= page.records.length;
    rest = page.rest;
    yield page.records;
  }
}

/** The records of `allRecords`, each partition's oldest first. The newest are read twice, so that none are held in memory. */
export async function* allRecordsInOrder(admin: Admin, query: RecordQuery): AsyncGenerator<readonly ConsumedRecord[]> {
  if (query.start.kind !== "newest") return yield* allRecords(admin, query);
  const ranges = new Map<number, OffsetRange>();
  for await (const records of allRecords(admin, query))
    for (const { partition, offset } of records)
      ranges.set(partition, { partition, from: offset, to: ranges.get(partition)?.to ?? offset + 1 });
  yield* allRecords(admin, { ...query, start: { kind: "oldest" }, rest: [...ranges.values()] });
}

/** Rejects with ERR_RECORD_NOT_FOUND if the offset holds none. */
export async function readRecord(admin: Admin, at: TopicPartition & { offset: number }): Promise<ConsumedRecord> {
  const { topic, partition, offset } = at;
  const { records, problems } = await browseRecords(admin, {
    topic,
    partition,
    readCommitted: false,
    start: { kind: "oldest" },
    limit: 1,
    rest: [{ partition, from: offset, to: offset + 1 }],
  });
  if (records[0] !== undefined) return records[0];
  throwIfUnreadable(topic, problems);
  throw new OperationalError(
    "ERR_RECORD_NOT_FOUND",
    `${topic}-${partition} has no record at offset ${offset}: it was deleted, is a transaction marker, or is not written yet`,
  );
}

export interface TailStep {
  /** Newest first. */
  readonly records: readonly ConsumedRecord[];
  /** How many offsets were added since the last step, and how many of them were not read. */
  readonly arrived: number;
  readonly skipped: number;
  /** Set if the field filters met data that could not be decoded, and says why. */
  readonly undecoded?: string | undefined;
  readonly problems: readonly PartitionProblem[];
}

/**
 * Yields what has arrived since the last step; the first step is empty and marks the start. Nothing is queued: a step
 * reads the newest records when it is asked for, and skips those that exceed its limits.
 */
export async function* tailRecords(admin: Admin, selection: RecordSelection): AsyncGenerator<TailStep, never> {
  const { topic, readCommitted, signal } = selection;
  const { undecoded, ...matcher } = matcherOf(selection);
  const first = await logRanges(admin, selection);
  const seen = new Map(first.ranges.map(({ partition, to }) => [partition, to]));
  for (const { partition } of first.problems) seen.set(partition, Infinity);
  yield { records: [], arrived: 0, skipped: 0, problems: first.problems };
  for (;;) {
    await admin.client.pause(TAIL_INTERVAL_MS);
    const { ranges: logs, problems } = await logRanges(admin, selection);
    const ranges = logs.map((log) => ({ ...log, from: clamp(seen.get(log.partition) ?? 0, log) }));
    const scan = await scanRanges(admin.client, ranges, {
      topic,
      readCommitted,
      signal,
      backward: true,
      ...matcher,
      recordsMax: TAIL_RECORDS_MAX,
      bytesMax: TAIL_BYTES_MAX,
      durationMsMax: TAIL_INTERVAL_MS,
    });
    const failed = new Set(scan.problems.map(({ partition }) => partition));
    const unread = new Map(scan.rest.map(({ partition, to }) => [partition, to]));
    // A partition that failed before any of it was read is tried again in the next step.
    const done = ranges.filter(({ partition, to }) => !failed.has(partition) || unread.get(partition) !== to);
    for (const { partition, to } of done) seen.set(partition, to);
    yield {
      records: scan.records,
      arrived: offsetCount(done),
      skipped: offsetCount(done.map((range) => ({ ...range, to: unread.get(range.partition) ?? range.from }))),
      undecoded: undecoded(),
      problems: [...problems, ...scan.problems],
    };
  }
}

/** Waits for all in-sync replicas. Never creates the topic, and never retries, which could write the record twice. */
export async function produceRecord(admin: Admin, record: RecordToSend): Promise<Sent> {
  await partitionsIn(admin, record);
  const producer = new Producer(admin.client, {
    acks: -1,
    codec: 0,
    lingerMs: 0,
    batchBytes: PRODUCE_BYTES_MAX,
    bufferBytes: PRODUCE_BYTES_MAX,
    recordBytesMax: PRODUCE_BYTES_MAX,
    retries: 0,
    retryBackoffMs: 100,
    requestTimeoutMs: 10_000,
    metadataTimeoutMs: 5000,
    metadataMaxAgeMs: 60_000,
    idempotent: false,
  });
  try {
    return await producer.send(record);
  } finally {
    await producer.close();
  }
}

async function logRanges(
  admin: Admin,
  { topic, partition, readCommitted }: RecordSelection,
): Promise<{ readonly ranges: OffsetRange[]; readonly problems: PartitionProblem[] }> {
  const partitions = await partitionsIn(admin, { topic, partition });
  const offsets = (at: OffsetSpec) =>
    admin.cluster.offsets(partitions, at, { readCommitted, retryTimeoutMs: LEADER_WAIT_MS });
  const [starts, ends] = await Promise.all([offsets("earliest"), offsets("latest")]);
  const ranges: OffsetRange[] = [];
  const problems: PartitionProblem[] = [];
  for (const [index, start] of starts.entries()) {
    const end = must(ends[index], "end offset");
    const code = start.code || end.code;
    if (code !== ErrorCode.NONE) problems.push({ partition: start.partition, problem: errorName(code) });
    else ranges.push({ partition: start.partition, from: Math.min(start.offset, end.offset), to: end.offset });
  }
  return { ranges, problems };
}

/** Adds to `problems` the partitions in which a time cannot be looked up. */
async function startAt(
  client: KafkaClient,
  { topic, start, readCommitted }: RecordQuery,
  logs: readonly OffsetRange[],
  problems: PartitionProblem[],
): Promise<readonly OffsetRange[]> {
  if (start.kind === "offset") return logs.map((log) => ({ ...log, from: clamp(start.offset, log) }));
  if (start.kind !== "time") return logs;
  const partitions = logs.map(({ partition }) => ({ topic, partition }));
  const untilMs = client.host.clock.monotonicMs() + TIME_SEARCH_MS_MAX;
  const found = await offsetsAtTime(client, partitions, start.time, {
    readCommitted,
    retryTimeoutMs: LEADER_WAIT_MS,
    untilMs,
  });
  return logs.map((log, index) => {
    const { code, offset } = must(found[index], "offset");
    if (code !== ErrorCode.NONE) problems.push({ partition: log.partition, problem: errorName(code) });
    return { ...log, from: offset < 0 ? log.to : clamp(offset, log) };
  });
}

/** Retention or a purge may have shortened a log since `ranges` were made. */
function within(logs: readonly OffsetRange[], ranges: readonly OffsetRange[]): OffsetRange[] {
  const wanted = new Map(ranges.map((range) => [range.partition, range]));
  return logs.flatMap((log) => {
    const range = wanted.get(log.partition);
    if (range === undefined || range.from >= range.to) return [];
    return [{ partition: log.partition, from: clamp(range.from, log), to: clamp(range.to, log) }];
  });
}

function clamp(offset: number, { from, to }: OffsetRange): number {
  return Math.max(from, Math.min(offset, to));
}

function throwIfUnreadable(topic: string, [first]: readonly PartitionProblem[]): void {
  if (first !== undefined)
    throw new OperationalError("LEADER_NOT_AVAILABLE", `cannot read ${topic}-${first.partition}: ${first.problem}`);
}
