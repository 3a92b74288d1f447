import type { Admin } from "../../admin/admin.ts";
import type { Target } from "../../admin/field-paths.ts";
import { hiddenRanges } from "../../admin/hidden-records.ts";
import { offsetsAtTime, UNDATED_TEXT, undatedBefore } from "../../admin/time-search.ts";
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
  type ReadAhead,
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

/** Why records that the reader may want are missing. */
export interface Omissions {
  /** Set if the field filters met data that could not be decoded, and says why. */
  readonly undecoded?: string | undefined;
  /** The offsets that open transactions hide from a reader of committed records, if there are any. */
  readonly hidden?: readonly OffsetRange[] | undefined;
  /** The partitions in which a start by time has passed over records without a timestamp, if there are any. */
  readonly undated?: readonly number[] | undefined;
}

/** Only a first page has `hidden` and `undated`. */
export interface RecordPage extends Scan, Omissions {
  /** How many offsets this page has dealt with, and how many are left. */
  readonly scanned: number;
  readonly remaining: number;
}

export const PAGE_BYTES_MAX = 64 << 20;
export const PAGE_MS_MAX = 700;
export const TAIL_RECORDS_MAX = 250;
export const TAIL_INTERVAL_MS = 250;
export const PRODUCE_BYTES_MAX = 1 << 20;
const DOWNLOAD_PAGE_RECORDS = 5000;
const TIME_SEARCH_MS_MAX = 10_000;
const HIDDEN_EVERY_STEPS = 8;
const TAIL_BYTES_MAX = 16 << 20;
/** Long enough for a new topic's leaders to start, and short enough to show the rest of a topic that has lost one. */
export const LEADER_WAIT_MS = 400;

/** Returns fewer than `limit` records, with a `rest`, if the page's bytes or time run out first. */
export async function browseRecords(admin: Admin, query: RecordQuery, readAhead?: ReadAhead): Promise<RecordPage> {
  const { topic, readCommitted, start, limit, rest, signal } = query;
  const { ranges: logs, problems } = await logRanges(admin, query);
  const ranges = rest === undefined ? await startAt(admin.client, query, logs, problems) : within(logs, rest);
  const omissions = rest === undefined && {
    hidden: await hiddenIn(admin, query, logs),
    undated: start.kind === "time" ? await undatedIn(admin, topic, ranges) : undefined,
  };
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
    readAhead,
  });
  const offline = new Set(problems.map(({ partition }) => partition));
  const left = [...scan.rest, ...(rest ?? []).filter(({ partition }) => offline.has(partition))];
  return {
    records: scan.records,
    ranks: scan.ranks,
    rest: left,
    problems: [...problems, ...scan.problems],
    scanned: offsetCount(ranges) - offsetCount(scan.rest),
    remaining: offsetCount(left),
    undecoded: undecoded(),
    ...omissions,
  };
}

async function hiddenIn(
  { client }: Admin,
  { topic, readCommitted }: RecordSelection,
  logs: readonly OffsetRange[],
): Promise<Omissions["hidden"]> {
  const partitions = logs.map(({ partition }) => ({ topic, partition }));
  const hidden = readCommitted ? await hiddenRanges(client, partitions) : [];
  return hidden.length === 0 ? undefined : hidden.map(({ partition, from, to }) => ({ partition, from, to }));
}

async function undatedIn(
  { client }: Admin,
  topic: string,
  starts: readonly OffsetRange[],
): Promise<Omissions["undated"]> {
  const places = starts.map(({ partition, from }) => ({ topic, partition, offset: from }));
  const undated = await undatedBefore(client, places);
  return undated.length === 0 ? undefined : undated.map(({ partition }) => partition);
}

type WithRows<Found> = Omit<Found, "records" | "ranks"> & RecordRows;

/** A page as rows. The records that there is no time to decode are left in its `rest`. */
export async function browseRows(
  admin: Admin,
  query: RecordQuery,
  columns: readonly Target[] | undefined,
): Promise<WithRows<RecordPage>> {
  const { ranks, ...page } = await browseRecords(admin, query);
  const rows = await rowsInTime(admin, query, page.records, columns);
  const { rest } = cutScan({ ...page, ranks }, rows.records.length, query.start.kind === "newest");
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

export interface DownloadQuery extends RecordQuery {
  /** Whether to leave out the records that a field filter or a start by time cannot judge, instead of failing. */
  readonly allowPartial?: boolean;
}

/** What a download holds, and what it lacks. */
export interface DownloadSummary extends Omissions {
  readonly records: number;
  /** Whether it has reached its limit before the end. */
  readonly isCut: boolean;
}

type Pages = AsyncGenerator<readonly ConsumedRecord[], DownloadSummary>;

/** Yields pages until `limit` records or the end. Throws rather than leave out a partition, or a record that might match. */
export async function* allRecords(admin: Admin, query: DownloadQuery): Pages {
  let summary: DownloadSummary = { records: 0, isCut: false };
  let { rest } = query;
  const readAhead: ReadAhead = new Map();
  while (summary.records < query.limit && rest?.length !== 0) {
    const limit = Math.min(query.limit - summary.records, DOWNLOAD_PAGE_RECORDS);
    const page = await browseRecords(admin, { ...query, limit, rest }, readAhead);
    throwIfUnreadable(query.topic, page.problems);
    if (query.allowPartial !== true) throwIfUnjudged(query.topic, page);
    rest = page.rest;
    const { undecoded = page.undecoded, hidden = page.hidden, undated = page.undated } = summary;
    summary = { records: summary.records + page.records.length, isCut: rest.length > 0, undecoded, hidden, undated };
    yield page.records;
  }
  return summary;
}

/** The records of `allRecords`, each partition's oldest first. The newest are read twice, so that none are held in memory. */
export async function* allRecordsInOrder(admin: Admin, query: DownloadQuery): Pages {
  if (query.start.kind !== "newest") return yield* allRecords(admin, query);
  const forwards = { ...query, start: { kind: "oldest" } } as const;
  if (query.limit === Infinity) return yield* allRecords(admin, forwards);
  const ranges = new Map<number, OffsetRange>();
  const newest = allRecords(admin, query);
  let page = await newest.next();
  for (; page.done !== true; page = await newest.next())
    for (const { partition, offset } of page.value)
      ranges.set(partition, { partition, from: offset, to: ranges.get(partition)?.to ?? offset + 1 });
  const { records } = yield* allRecords(admin, { ...forwards, rest: [...ranges.values()] });
  return { ...page.value, records };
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

export interface TailStep extends Omissions {
  /** Newest first. */
  readonly records: readonly ConsumedRecord[];
  /** How many offsets were added since the last step, and how many of them were not read. */
  readonly arrived: number;
  readonly skipped: number;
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
  let hidden: Omissions["hidden"];
  for (let step = 0; ; step++) {
    await admin.client.pause(TAIL_INTERVAL_MS);
    const { ranges: logs, problems } = await logRanges(admin, selection);
    if (hidden !== undefined || step % HIDDEN_EVERY_STEPS === 0) hidden = await hiddenIn(admin, selection, logs);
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
      hidden,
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
    return [{ ...range, from: clamp(range.from, log), to: clamp(range.to, log) }];
  });
}

function clamp(offset: number, { from, to }: OffsetRange): number {
  return Math.max(from, Math.min(offset, to));
}

function throwIfUnjudged(topic: string, { undecoded, undated }: Omissions): void {
  if (undecoded !== undefined)
    throw new OperationalError("ERR_FORMAT", `the filters cannot be applied to some records: ${undecoded}`);
  if (undated !== undefined)
    throw new OperationalError("ERR_UNDATED", `${topic}-${undated[0]} ${UNDATED_TEXT}: start from an offset instead`);
}

function throwIfUnreadable(topic: string, [first]: readonly PartitionProblem[]): void {
  if (first !== undefined)
    throw new OperationalError("LEADER_NOT_AVAILABLE", `cannot read ${topic}-${first.partition}: ${first.problem}`);
}
