import { partitionName } from "../../admin/partitions.ts";
import { DamagedFile } from "../backup/format/manifest.ts";
import { Meter, type TransferOptions } from "../backup/transfer.ts";
import { outcomeText } from "../../kafka/client/admin/cluster-admin.ts";
import { groupByLeader } from "../../kafka/client/by-leader.ts";
import { isLeaderMoving } from "../../kafka/client/kafka-client.ts";
import { ErrorCode, errorName } from "../../kafka/protocol/error-codes.ts";
import {
  batchIsControl,
  batchLastOffset,
  batchRecordCount,
  clearBatchProducer,
  declaredBatchSize,
} from "../../kafka/records/batch.ts";
import { must } from "../../lib/assert.ts";
import { forEach } from "../../lib/async/for-each.ts";
import { sumOf } from "../../lib/collections/lists.ts";
import { isOperational, OperationalError, toError } from "../../lib/error.ts";
import { sendAppends, type Append, type ClosedPartition, type Writing } from "./copy-requests.ts";
import type { BatchSource } from "./sources.ts";

/** Gives closed partitions their records, at the original offsets. A partition's end says where to go on. */

export interface Filling extends Writing, Pick<TransferOptions, "onProgress"> {
  /** Default: no limit. */
  readonly throttle?: { readonly requestBytes: number; pace(bytes: number): Promise<void> };
}

export interface Fill extends ClosedPartition {
  readonly source: BatchSource;
  /** The source has no record from this offset on. */
  readonly end: number;
  /** The end that the partition is known to have. */
  reached: number;
  failure?: Failure | undefined;
}

export interface Failure {
  readonly reason: string;
  /** No retry repairs a damaged file, and none overcomes a refusal. */
  readonly kind: "retriable" | "damage" | "refusal";
}

/**
 * A request takes partitions until it has this much, so it may be twice as large. A broker validates this much of one
 * partition on its event loop. It would have to copy much more than that to a thread, which is slower.
 */
const REQUEST_BYTES = 1024 * 1024;
const BROKERS_AT_ONCE = 6;
const READS_AT_ONCE = 8;
/** For each broker. The next request is read meanwhile. */
const REQUESTS_IN_FLIGHT = 8;
const RETRY_MS = 100;
/** The leader may not know the mark yet, or may have appended a request whose response was lost. */
const RETRIABLE: ReadonlySet<number> = new Set([
  ErrorCode.NETWORK_EXCEPTION,
  ErrorCode.POLICY_VIOLATION,
  ErrorCode.OFFSET_OUT_OF_RANGE,
]);

export function failureOf(error: unknown): Failure {
  if (!isOperational(error)) throw error;
  return { reason: toError(error).message, kind: error instanceof DamagedFile ? "damage" : "retriable" };
}

/** Makes one attempt from each partition's `reached`, and notes in the partition how far it has got. */
export async function fillOnce(filling: Filling, fills: readonly Fill[]): Promise<void> {
  const behind = fills.filter(isBehind);
  await new Filler(filling, behind).fill(behind);
}

/** Goes on from each partition's end. Throws ERR_RESTORE if one makes no progress. Returns what it has written. */
export async function fillCompletely(
  filling: Filling,
  fills: readonly Fill[],
): Promise<{ records: number; bytes: number }> {
  const { client } = filling.admin;
  const { clock } = client.host;
  // A connection that breaks here is retriable too.
  const tryFindEnds = (some: readonly Fill[]): Promise<void> =>
    findEnds(filling, some).catch((error: unknown) => {
      if (!client.isRetriable(error)) throw error;
      for (const fill of some) fill.failure = failureOf(error);
    });
  await tryFindEnds(fills);
  const filler = new Filler(
    filling,
    fills.filter(({ reached, end }) => reached < end),
  );
  let progressMs = clock.monotonicMs();
  for (let left = fills; ; await tryFindEnds(left)) {
    const before = filler.meter.bytes;
    await filler.fill(left.filter(isBehind));
    if (filler.meter.bytes > before) progressMs = clock.monotonicMs();
    left = left.filter(({ failure }) => failure !== undefined);
    const failed = left.find(({ failure }) => failure?.kind !== "retriable") ?? left[0];
    if (failed?.failure === undefined) return { records: filler.records, bytes: filler.meter.bytes };
    const error = new OperationalError(
      "ERR_RESTORE",
      `failed to fill ${partitionName(failed)}: ${failed.failure.reason}`,
    );
    if (failed.failure.kind !== "retriable" || clock.monotonicMs() - progressMs >= filling.timeoutMs) throw error;
    client.reportWait(error, progressMs, filling.timeoutMs);
    await client.pause(RETRY_MS);
  }
}

/** Sets each partition's `reached`, or else its `failure`. */
export async function findEnds({ admin }: Writing, fills: readonly Fill[], retryTimeoutMs = 0): Promise<void> {
  const ends = await admin.cluster.offsets(fills, "latest", { retryTimeoutMs });
  for (const [index, fill] of fills.entries()) {
    const { code, offset } = must(ends[index], "the partition's end");
    fill.failure = code === ErrorCode.NONE ? undefined : { reason: errorName(code), kind: "retriable" };
    if (code === ErrorCode.NONE) fill.reached = offset;
  }
}

function isBehind({ failure, reached, end }: Fill): boolean {
  return failure === undefined && reached < end;
}

/** A partition that has more to read. */
interface Cursor {
  readonly fill: Fill;
  /** Behind the batches that have been read. Undefined once there are no more. */
  next: number | undefined;
}

interface Chunk extends Append {
  readonly fill: Fill;
  readonly end: number;
  readonly records: number;
}

class Filler {
  readonly meter: Meter;
  records = 0;
  readonly #filling: Filling;
  readonly #requestBytes: number;

  constructor(filling: Filling, behind: readonly Fill[]) {
    // Offsets would be a poor measure, because a gap has millions.
    const bytes = sumOf(behind, ({ source }) => source.bytesLeft);
    this.meter = new Meter("copying", behind.length, bytes, filling.onProgress);
    this.#filling = filling;
    this.#requestBytes = Math.min(REQUEST_BYTES, filling.throttle?.requestBytes ?? Infinity);
  }

  fill(fills: readonly Fill[]): Promise<void> {
    return forEach(groupByLeader(this.#filling.admin.client, fills), BROKERS_AT_ONCE, ({ leader, items }) =>
      this.#fillBroker(leader, items),
    );
  }

  /** A broker appends a connection's requests in order, so a request may follow one that is still unanswered. */
  async #fillBroker(leader: number, fills: readonly Fill[]): Promise<void> {
    const inFlight: Promise<void>[] = [];
    let waiting = fills.map((fill): Cursor => ({ fill, next: fill.reached }));
    while (waiting.length > 0) {
      const chosen = this.#takeTurn(waiting);
      const reading = this.#readRequest(chosen);
      const [chunks] = await Promise.all([reading, inFlight.length === REQUESTS_IN_FLIGHT && inFlight.shift()]);
      if (chunks.length > 0) {
        await this.#filling.throttle?.pace(sumOf(chunks, ({ batches }) => batches.length));
        inFlight.push(this.#send(leader, chunks, fills));
      }
      // The partitions take turns, so that the broker writes several at once.
      waiting = [...waiting.slice(chosen.length), ...chosen].filter(
        ({ fill, next }) => next !== undefined && fill.failure === undefined,
      );
    }
    await Promise.all(inFlight);
    const endingEarlier = fills.filter(isBehind);
    if (endingEarlier.length > 0) this.meter.advance(0, 0, endingEarlier.length);
  }

  #takeTurn(waiting: readonly Cursor[]): Cursor[] {
    const chosen: Cursor[] = [];
    let bytes = 0;
    for (const cursor of waiting) {
      chosen.push(cursor);
      bytes += cursor.fill.source.bytesLeft;
      if (bytes >= this.#requestBytes) break;
    }
    return chosen;
  }

  async #readRequest(chosen: readonly Cursor[]): Promise<Chunk[]> {
    const chunks: Chunk[] = [];
    await forEach(chosen, READS_AT_ONCE, async (cursor) => {
      const { fill } = cursor;
      const { topic, partition, mark, source } = fill;
      const expectedEnd = must(cursor.next, "where the partition goes on");
      const batches = await source.read(expectedEnd, this.#requestBytes).catch((error: unknown) => {
        fill.failure ??= failureOf(error);
      });
      cursor.next = undefined;
      if (batches === undefined) return;
      const chunk = { topic, partition, mark, expectedEnd, batches, fill, ...prepare(batches) };
      chunks.push(chunk);
      if (chunk.end < fill.end) cursor.next = chunk.end;
    });
    return chunks;
  }

  /** `led` are all partitions of this leader. */
  async #send(leader: number, chunks: readonly Chunk[], led: readonly Fill[]): Promise<void> {
    const outcomeOf = await sendAppends(this.#filling, leader, chunks);
    for (const { fill, batches, end, records } of chunks) {
      const outcome = outcomeOf(fill);
      const { code } = outcome;
      if (code === ErrorCode.NONE) {
        fill.reached = end;
        this.records += records;
        this.meter.advance(batches.length, batches.length, Number(end >= fill.end));
      } else {
        const kind = RETRIABLE.has(code) || isLeaderMoving(code) ? "retriable" : "refusal";
        fill.failure ??= { reason: outcomeText(outcome), kind };
      }
      if (code === ErrorCode.NETWORK_EXCEPTION) {
        for (const other of led.filter(isBehind)) other.failure = { reason: outcomeText(outcome), kind: "retriable" };
        // The connection may still hold the buffers.
        return;
      }
      this.#filling.admin.client.host.buffers.release(batches);
    }
  }
}

/** The batches lose their producers, because a backup has no markers, and the cluster gives out the same producer IDs again. */
function prepare(batches: Buffer): Pick<Chunk, "end" | "records"> {
  let [end, records] = [0, 0];
  for (let at = 0, size = 0; at < batches.length; at += size) {
    size = declaredBatchSize(batches, at, batches.length);
    if (!batchIsControl(batches, at)) {
      clearBatchProducer(batches, at, size);
      records += batchRecordCount(batches, at);
    }
    end = batchLastOffset(batches, at) + 1;
  }
  return { end, records };
}
