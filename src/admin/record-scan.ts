import { fetchOnce, type FetchResult, type Wanted } from "../kafka/client/fetch/fetch-once.ts";
import { recordsRemovedError } from "../kafka/client/fetch/fetch-request.ts";
import type { ConsumedRecord } from "../kafka/client/fetch/fetched-batches.ts";
import type { KafkaClient } from "../kafka/client/kafka-client.ts";
import { assert, must } from "../lib/assert.ts";
import { OperationalError, relayed } from "../lib/error.ts";
import { decodedSlices, type SliceDecoder } from "../schemas/slices.ts";
import { NOTHING_PASSED, passing, rankOf, upTo, type Passed } from "./scan-order.ts";

/** Reads ranges of a topic's partitions, forwards or backwards, and merges their records by timestamp. */

/** The offsets from `from` up to, but not including, `to`. */
export interface OffsetRange {
  readonly partition: number;
  readonly from: number;
  readonly to: number;
  /** In what is left of a scan. It lets the next one continue in the same order. */
  readonly passed?: Passed | undefined;
}

export interface TopicRange extends OffsetRange {
  readonly topic: string;
}

export interface PartitionProblem {
  readonly partition: number;
  readonly problem: string;
}

interface Match {
  readonly record: ConsumedRecord;
  readonly rank: number;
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
  /** A scan stops after the round of fetches in which it passes one of these, once it has shortened a range. */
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
  /** One for each record. */
  readonly ranks: readonly number[];
  /** What is left of the ranges. Scanning it next gives the records that one longer scan would have, in its order. */
  readonly rest: readonly OffsetRange[];
  readonly problems: readonly PartitionProblem[];
}

/** How much longer than a scan's time one round may decode. It is generous, because a cut round is fetched again. */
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
  for (let index = scan.records.length - 1; index >= count; index--) {
    const record = must(scan.records[index], "record");
    const { partition, offset } = record;
    const range = rest.get(partition) ?? { partition, from: offset, to: offset + 1 };
    rest.set(partition, rangeFromMatch({ record, rank: must(scan.ranks[index], "rank") }, range, backward));
  }
  const [records, ranks] = [scan.records.slice(0, count), scan.ranks.slice(0, count)];
  return { records, ranks, rest: [...rest.values()], problems: scan.problems };
}

/** The part of a range with which a scan reads this record first. */
function rangeFrom({ partition, offset }: ConsumedRecord, { from, to }: OffsetRange, backward: boolean): OffsetRange {
  return backward ? { partition, from, to: offset + 1 } : { partition, from: offset, to };
}

function rangeFromMatch({ record, rank }: Match, range: OffsetRange, backward: boolean): OffsetRange {
  return { ...rangeFrom(record, range, backward), passed: upTo(rank) };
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
  const taken: Match[] = [];
  const rest = (): OffsetRange[] => lanes.map((lane) => lane.rest()).filter(({ from, to }) => from < to);
  for (const lane of lanes) lane.takeOver(readAhead?.get(lane.partition));
  let bytes = 0;
  for (;;) {
    merge(lanes, taken, recordsMax);
    const hungry = lanes.filter((lane) => lane.hungry);
    if (taken.length >= recordsMax || hungry.length === 0) break;
    const isSpent = bytes >= bytesMax || clock.monotonicMs() >= untilMs;
    if (isSpent && offsetCount(rest()) < offsetCount(wanted)) break;
    // A response fills up in this order.
    bytes += await feed(client, hungry.toSorted(byRank), options, untilMs);
    releaseBeyond(lanes, bytesMax);
  }
  if (readAhead !== undefined) keepAhead(readAhead, lanes);
  return {
    records: taken.map(({ record }) => record),
    ranks: taken.map(({ rank }) => rank),
    rest: rest(),
    problems: lanes.flatMap(({ partition, problem }) => (problem === undefined ? [] : [{ partition, problem }])),
  };
}

function byRank(a: Lane, b: Lane): number {
  return a.rank - b.rank;
}

/** The first record is known only once every partition has been read, and their fetches may not all fit in memory. */
function releaseBeyond(lanes: readonly Lane[], bytesMax: number): void {
  let bytes = 0;
  for (const lane of lanes.filter(({ hasRecord }) => hasRecord).toSorted(byRank)) {
    if (bytes >= bytesMax) lane.release();
    bytes += lane.receivedBytes;
  }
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
    const taken: Match[] = [];
    merge(lanes, taken, left);
    left -= taken.length;
    yield taken.map(({ record }) => record);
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
  untilMs = Infinity,
): Promise<number> {
  const results = await fetchOnce(
    client,
    lanes.map((lane) => lane.wanted),
    { readCommitted, marksTransactions: true, responseBytesMax: RESPONSE_BYTES_MAX },
  );
  const { clock } = client.host;
  const overtimeFromMs = Math.max(untilMs, clock.monotonicMs());
  let bytes = 0;
  for (const [index, result] of results.entries()) {
    const lane = must(lanes[index], "lane");
    lane.receive(result);
    bytes += lane.receivedBytes;
    // The merge gets only as far as every lane, so each has a share of the time.
    const stopMs = overtimeFromMs + (DECODE_OVERTIME_MS * (index + 1)) / lanes.length;
    await lane.search(() => signal?.aborted === true || clock.monotonicMs() >= stopMs);
    if (signal?.aborted === true) throw new OperationalError("ERR_CLOSED", "the reader of the records has gone");
  }
  return bytes;
}

function decodedBytes(records: readonly ConsumedRecord[]): number {
  return records.reduce((sum, { key, value }) => sum + (key?.length ?? 0) + (value?.length ?? 0), 0);
}

/** Takes matches in order until a partition that must be read further might hold the next one. */
function merge(lanes: readonly Lane[], taken: Match[], recordsMax: number): void {
  while (taken.length < recordsMax) {
    let best: Lane | undefined;
    for (const lane of lanes)
      if ((lane.hasRecord || lane.hungry) && (best === undefined || lane.rank < best.rank)) best = lane;
    if (best?.hasRecord !== true) return;
    taken.push(best.take());
  }
}

/** One partition's part of a scan. */
class Lane {
  readonly topic: string;
  readonly partition: number;
  bytesMax: number;
  problem: string | undefined;
  /** The size of the last fetch, all of which its records keep in memory. */
  receivedBytes = 0;
  readonly #options: ReadOptions;
  /** The range that has not been read. */
  #from: number;
  #to: number;
  /** Records that have been read and not searched; the next one is first. */
  #unsearched: readonly ConsumedRecord[] = [];
  /** Matches that have not been taken; the next one is last. */
  #matches: Match[] = [];
  #passed: Passed;
  /** Kafka only reads forwards, so a backward scan fetches windows of this many offsets. */
  #window: number;

  constructor({ topic, partition, from, to, passed }: TopicRange, laneCount: number, options: ReadOptions) {
    this.topic = topic;
    this.partition = partition;
    this.#from = from;
    this.#to = to;
    this.#passed = passed ?? NOTHING_PASSED;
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
    const hasMore = this.#from < this.#to || this.#unsearched.length > 0;
    return !this.hasRecord && hasMore && this.problem === undefined;
  }

  /** The lane with the lowest rank comes next. */
  get rank(): number {
    return this.#matches.at(-1)?.rank ?? this.#passed.floor;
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
    this.#passed = earlier.#passed;
    this.receivedBytes = earlier.receivedBytes;
  }

  /** Drops its records, to fetch them again when its turn comes. It keeps its rank. */
  release(): void {
    this.#passed = upTo(this.rank);
    ({ from: this.#from, to: this.#to } = this.rest());
    this.#matches = [];
    this.#unsearched = [];
  }

  take(): Match {
    return must(this.#matches.pop(), "match");
  }

  rest(): OffsetRange {
    const { backward } = this.#options;
    const unread = { partition: this.partition, from: this.#from, to: this.#to };
    const match = this.#matches.at(-1);
    if (match !== undefined) return rangeFromMatch(match, unread, backward);
    const [next] = this.#unsearched;
    const range = next === undefined ? unread : rangeFrom(next, unread, backward);
    return this.#passed === NOTHING_PASSED ? range : { ...range, passed: this.#passed };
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
    this.#unsearched = read;
    if (backward) this.#to = offset;
    else this.#from = Math.min(reached, this.#to);
  }

  /** Looks for matches in what it has received, until it has as many as the whole scan needs. */
  async search(shouldStop: () => boolean): Promise<void> {
    const { decoder, matches, recordsMax, backward } = this.#options;
    const found: Match[] = [];
    let searched = 0;
    for await (const slice of decodedSlices(decoder, this.#unsearched, shouldStop)) {
      for (const record of slice) {
        const rank = rankOf(record, backward);
        if (matches(record)) {
          found.push({ record, rank: Math.max(rank, this.#passed.floor) });
          this.#passed = NOTHING_PASSED;
        } else this.#passed = passing(this.#passed, rank);
      }
      searched += slice.length;
      if (found.length >= recordsMax) break;
    }
    this.#unsearched = this.#unsearched.slice(searched);
    this.#matches = found.toReversed();
  }
}
