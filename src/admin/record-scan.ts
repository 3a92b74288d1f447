import { fetchOnce, type FetchResult, type Wanted } from "../kafka/client/fetch/fetch-once.ts";
import { recordsRemovedError } from "../kafka/client/fetch/fetch-request.ts";
import type { ConsumedRecord } from "../kafka/client/fetch/fetched-batches.ts";
import type { KafkaClient } from "../kafka/client/kafka-client.ts";
import { assert, must } from "../lib/assert.ts";
import { OperationalError, relayed } from "../lib/error.ts";
import { decodedSlices, type SliceDecoder } from "../schemas/slices.ts";

/** Reads ranges of a topic's partitions, forwards or backwards, and merges their records by timestamp. */

/** The offsets from `from` up to, but not including, `to`. */
export interface OffsetRange {
  readonly partition: number;
  readonly from: number;
  readonly to: number;
}

export interface TopicRange extends OffsetRange {
  readonly topic: string;
}

export interface PartitionProblem {
  readonly partition: number;
  readonly problem: string;
}

interface ReadOptions {
  readonly backward: boolean;
  /** Otherwise the records of aborted and undecided transactions are read too, and marked as such. */
  readonly readCommitted: boolean;
  /** Decodes records before `matches` sees them. */
  readonly decoder?: SliceDecoder<ConsumedRecord> | undefined;
  readonly matches: (record: ConsumedRecord) => boolean;
  readonly recordsMax: number;
  /** Once it is aborted, the scan rejects with ERR_CLOSED. */
  readonly signal?: AbortSignal | undefined;
}

export interface MergeOptions extends ReadOptions {
  readonly retryTimeoutMs: number;
}

export interface ScanOptions extends ReadOptions {
  readonly topic: string;
  /** A scan stops after the round of fetches in which it passes one of these, once it has made progress. */
  readonly bytesMax: number;
  readonly durationMsMax: number;
  /** Shared by scans that each read the `rest` of the last one, for the same records. */
  readonly readAhead?: ReadAhead | undefined;
}

/** By partition: the matches that a scan has found and not returned, so that the next need not fetch them again. */
export type ReadAhead = Map<number, Lane>;

export interface Scan {
  /** Each partition's records are in offset order, reversed if the scan went backwards. */
  readonly records: readonly ConsumedRecord[];
  /** What is left of the ranges. Scanning it next loses no record and repeats none. */
  readonly rest: readonly OffsetRange[];
  readonly problems: readonly PartitionProblem[];
}

/** How much longer than a scan's time one round may decode. It is generous, because a cut round is not merged in order. */
export const DECODE_OVERTIME_MS = 3000;
const RESPONSE_BYTES_MAX = 4 << 20;
const PARTITION_BYTES_MAX = 1 << 20;
const READ_AHEAD_BYTES_MAX = 16 << 20;
const FIRST_BYTES_MAX = 128 << 10;
const FIRST_BYTES_MIN = 2 << 10;
const FIRST_WINDOW_MIN = 4;

export function offsetCount(ranges: readonly OffsetRange[]): number {
  return ranges.reduce((sum, { from, to }) => sum + to - from, 0);
}

/** The scan as if it had stopped after its first `count` records. */
export function cutScan(scan: Scan, count: number, backward: boolean): Scan {
  const rest = new Map(scan.rest.map((range) => [range.partition, range]));
  for (const { partition, offset } of scan.records.slice(count).toReversed()) {
    const { from, to } = rest.get(partition) ?? { from: offset, to: offset + 1 };
    rest.set(partition, backward ? { partition, from, to: offset + 1 } : { partition, from: offset, to });
  }
  return { records: scan.records.slice(0, count), rest: [...rest.values()], problems: scan.problems };
}

/** The client must have the topic's metadata. */
export async function scanRanges(
  client: KafkaClient,
  ranges: readonly OffsetRange[],
  options: ScanOptions,
): Promise<Scan> {
  const { topic, recordsMax, bytesMax, durationMsMax, readAhead } = options;
  const { clock } = client.host;
  const untilMs = clock.monotonicMs() + durationMsMax;
  const wanted = ranges.filter(({ from, to }) => from < to);
  const lanes = wanted.map((range) => new Lane({ ...range, topic }, wanted.length, options));
  const records: ConsumedRecord[] = [];
  for (const lane of lanes) lane.takeOver(readAhead?.get(lane.partition));
  let bytes = 0;
  for (;;) {
    const spent = (bytes >= bytesMax || clock.monotonicMs() >= untilMs) && lanes.some((lane) => lane.advanced);
    merge(lanes, records, recordsMax, spent);
    const hungry = lanes.filter((lane) => lane.hungry);
    if (spent || records.length >= recordsMax || hungry.length === 0) break;
    bytes += await feed(client, hungry, options, durationMsMax + DECODE_OVERTIME_MS);
  }
  if (readAhead !== undefined) keepAhead(readAhead, lanes);
  return {
    records,
    rest: lanes.map((lane) => lane.rest()).filter(({ from, to }) => from < to),
    problems: lanes.flatMap(({ partition, problem }) => (problem === undefined ? [] : [{ partition, problem }])),
  };
}

function keepAhead(readAhead: ReadAhead, lanes: readonly Lane[]): void {
  readAhead.clear();
  let bytes = 0;
  for (const lane of lanes.filter(({ hasRecord }) => hasRecord)) {
    bytes += lane.receivedBytes;
    if (bytes <= READ_AHEAD_BYTES_MAX) readAhead.set(lane.partition, lane);
  }
}

/** Like `scanRanges`, but yields the records after each round of fetches, and rejects if a partition stays unreadable. */
export async function* mergedRecords(
  client: KafkaClient,
  ranges: readonly TopicRange[],
  options: MergeOptions,
): AsyncGenerator<readonly ConsumedRecord[], void> {
  const wanted = ranges.filter(({ from, to }) => from < to);
  const lanes = wanted.map((range) => new Lane(range, wanted.length, options));
  for (let left = options.recordsMax; left > 0;) {
    if (!lanes.some((lane) => lane.hungry)) return;
    await feedWithRetries(client, lanes, options);
    const removed = lanes.find((lane) => lane.isOutOfRange);
    if (removed !== undefined) throw recordsRemovedError(`${removed.topic}-${removed.partition}`);
    const records: ConsumedRecord[] = [];
    merge(lanes, records, left, false);
    left -= records.length;
    yield records;
  }
}

async function feedWithRetries(client: KafkaClient, lanes: readonly Lane[], options: MergeOptions): Promise<void> {
  await client.retry({ again: () => false, retryTimeoutMs: options.retryTimeoutMs }, async () => {
    const retried = lanes.filter(({ problem }) => problem !== undefined);
    if (retried.length > 0) await client.metadata([...new Set(retried.map(({ topic }) => topic))]);
    for (const lane of retried) lane.problem = undefined;
    const hungry = lanes.filter((lane) => lane.hungry);
    await feed(client, hungry, options);
    const failed = hungry.find(({ problem }) => problem !== undefined);
    if (failed === undefined || failed.isOutOfRange) return;
    const { topic, partition, problem } = failed;
    const code = problem === "TOPIC_AUTHORIZATION_FAILED" ? relayed(problem) : "BROKER_NOT_AVAILABLE";
    throw new OperationalError(code, `cannot read ${topic}-${partition}: ${problem}`);
  });
}

/** Fetches once for each lane and searches the records. Returns the number of bytes read. */
async function feed(
  client: KafkaClient,
  lanes: readonly Lane[],
  { readCommitted, signal }: ReadOptions,
  searchMsMax = Infinity,
): Promise<number> {
  const results = await fetchOnce(
    client,
    lanes.map((lane) => lane.wanted),
    { readCommitted, marksTransactions: true, responseBytesMax: RESPONSE_BYTES_MAX },
  );
  const { clock } = client.host;
  const untilMs = clock.monotonicMs() + searchMsMax;
  const shouldStop = (): boolean => signal?.aborted === true || clock.monotonicMs() >= untilMs;
  let bytes = 0;
  let hasAdvanced = false;
  for (const [index, result] of results.entries()) {
    const lane = must(lanes[index], "lane");
    lane.receive(result);
    bytes += lane.receivedBytes;
    await lane.search(shouldStop, { mustAdvance: !hasAdvanced });
    hasAdvanced ||= lane.advanced;
  }
  if (signal?.aborted === true) throw new OperationalError("ERR_CLOSED", "the reader of the records has gone");
  return bytes;
}

function decodedBytes(records: readonly ConsumedRecord[]): number {
  return records.reduce((sum, { key, value }) => sum + (key?.length ?? 0) + (value?.length ?? 0), 0);
}

/** Takes records in order until a partition that must be read further might hold the next one, unless `final`. */
function merge(lanes: readonly Lane[], records: ConsumedRecord[], recordsMax: number, final: boolean): void {
  while (records.length < recordsMax) {
    let best: Lane | undefined;
    for (const lane of lanes)
      if ((lane.hasRecord || (lane.hungry && !final)) && (best === undefined || lane.rank < best.rank)) best = lane;
    if (best?.hasRecord !== true) return;
    records.push(best.take());
  }
}

/** One partition's part of a scan. */
class Lane {
  readonly topic: string;
  readonly partition: number;
  bytesMax: number;
  problem: string | undefined;
  advanced = false;
  /** The size of the last fetch, all of which its records keep in memory. */
  receivedBytes = 0;
  readonly #options: ReadOptions;
  /** The range that has not been read. */
  #from: number;
  #to: number;
  /** Records that have been read and not searched; the next one is first. */
  #unsearched: readonly ConsumedRecord[] = [];
  /** Matches that have not been taken; the next one is last. */
  #matches: ConsumedRecord[] = [];
  /** The rank of the last record read. */
  #frontier = -Infinity;
  /** Kafka only reads forwards, so a backward scan fetches windows of this many offsets. */
  #window: number;

  constructor({ topic, partition, from, to }: TopicRange, laneCount: number, options: ReadOptions) {
    this.topic = topic;
    this.partition = partition;
    this.#from = from;
    this.#to = to;
    this.#options = options;
    this.#window = Math.max(FIRST_WINDOW_MIN, Math.ceil(options.recordsMax / laneCount));
    this.bytesMax = Math.max(FIRST_BYTES_MIN, Math.min(FIRST_BYTES_MAX, Math.floor(RESPONSE_BYTES_MAX / laneCount)));
  }

  get hasRecord(): boolean {
    return this.#matches.length > 0;
  }

  get isOutOfRange(): boolean {
    return this.problem === "OFFSET_OUT_OF_RANGE";
  }

  get hungry(): boolean {
    return !this.hasRecord && this.#from < this.#to && this.problem === undefined;
  }

  /** The lane with the lowest rank comes next. */
  get rank(): number {
    const next = this.#matches.at(-1);
    return next === undefined ? this.#frontier : this.#rankOf(next);
  }

  get fetchOffset(): number {
    return this.#options.backward ? Math.max(this.#from, this.#to - this.#window) : this.#from;
  }

  /** A backward scan keeps the whole first batch, so that it need not fetch that batch again. */
  get wanted(): Wanted {
    const { topic, partition, fetchOffset, bytesMax } = this;
    return { topic, partition, offset: fetchOffset, bytesMax, keepFrom: this.#from };
  }

  /** Takes the matches that an earlier scan has left of the same range. */
  takeOver(earlier: Lane | undefined): void {
    if (earlier?.rest().from !== this.#from || earlier.rest().to !== this.#to) return;
    this.#matches = earlier.#matches.splice(0);
    ({ from: this.#from, to: this.#to } = earlier.rest());
    this.receivedBytes = earlier.receivedBytes;
    this.advanced = true;
  }

  take(): ConsumedRecord {
    return must(this.#matches.pop(), "match");
  }

  rest(): OffsetRange {
    const next = (this.#matches.at(-1) ?? this.#unsearched[0])?.offset;
    const { partition } = this;
    if (next === undefined) return { partition, from: this.#from, to: this.#to };
    return this.#options.backward
      ? { partition, from: this.#from, to: next + 1 }
      : { partition, from: next, to: this.#to };
  }

  receive({ records, from: offset, next, problem, emptyUpTo, bytes, isCut }: FetchResult): void {
    const { backward } = this.#options;
    assert(this.#unsearched.length === 0, "a scan ends once a search has left records out");
    this.receivedBytes = Math.max(bytes, decodedBytes(records));
    const exhausted = emptyUpTo !== undefined;
    if (exhausted && emptyUpTo < this.#to) {
      // A new leader holds back records until it knows that they are committed.
      this.problem = "OFFSET_NOT_AVAILABLE";
      return;
    }
    const reached = exhausted ? this.#to : next;
    this.bytesMax = Math.min(PARTITION_BYTES_MAX, isCut ? Math.max(FIRST_BYTES_MIN, 2 * bytes) : 4 * this.bytesMax);
    if (reached <= this.fetchOffset) {
      this.problem = problem;
      return;
    }
    if (backward) {
      const fits = Math.max(1, Math.floor(0.75 * (reached - offset)));
      const covered = reached >= this.#to;
      // A window that was too long must shrink, or the same fetch would be repeated.
      this.#window = covered ? Math.max(this.#window, fits) : Math.min(fits, this.#to - reached);
      if (!covered) return;
      // Compaction can leave a gap of any length at the end.
      if (exhausted) this.#window *= 2;
    }
    const read = records.filter((record) => record.offset < this.#to);
    if (backward) read.reverse();
    const last = read.at(-1);
    if (last !== undefined) this.#frontier = this.#rankOf(last);
    this.#unsearched = read;
    if (backward) this.#to = offset;
    else this.#from = Math.min(reached, this.#to);
    this.advanced = true;
  }

  /** Looks for matches in what it has received, until it has as many as the whole scan needs. */
  async search(shouldStop: () => boolean, { mustAdvance }: { readonly mustAdvance: boolean }): Promise<void> {
    const { decoder, matches, recordsMax } = this.#options;
    if (!mustAdvance && decoder !== undefined && shouldStop()) return;
    const found: ConsumedRecord[] = [];
    let searched = 0;
    for await (const slice of decodedSlices(decoder, this.#unsearched, shouldStop)) {
      for (const record of slice) if (matches(record)) found.push(record);
      searched += slice.length;
      if (found.length >= recordsMax) break;
    }
    this.#unsearched = this.#unsearched.slice(searched);
    this.#matches = found.toReversed();
  }

  /** A record without a timestamp comes at once, or it would hide the newer ones behind it from a backward scan. */
  #rankOf({ timestamp }: ConsumedRecord): number {
    if (timestamp < 0) return -Infinity;
    return this.#options.backward ? -Number(timestamp) : Number(timestamp);
  }
}
