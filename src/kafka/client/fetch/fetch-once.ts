import { toError } from "../../../lib/error.ts";
import type { Long } from "../../../lib/bytes/long.ts";
import { ErrorCode, errorName } from "../../protocol/error-codes.ts";
import {
  batchBaseOffset,
  batchFirstTimestamp,
  batchIsTransactional,
  batchProducerId,
  wholeBatchSize,
} from "../../records/batch.ts";
import { fetchFromLeader, type LeaderQuery } from "./fetch-from-leader.ts";
import type { FetchWanted } from "./fetch-request.ts";
import { readFetched, type FetchedRecords } from "./fetched-batches.ts";
import type { KafkaClient } from "../kafka-client.ts";

export interface Wanted extends FetchWanted {
  /** The first batch may begin before `offset`. Its records are returned from this offset on, by default `offset`. */
  readonly keepFrom?: number;
}

export interface FetchResult extends FetchedRecords {
  /** The records are all those from this offset up to `next`. */
  readonly from: number;
  /** How many of the fetched bytes were decoded. */
  readonly bytes: number;
  /** Whether fetched batches were dropped, because too much had been decompressed. */
  readonly isCut: boolean;
  /**
   * Set if the leader returned nothing at all: it has no records from the offset up to this one, the end of what it lets
   * clients read. Otherwise an empty result means that the records did not fit.
   */
  readonly emptyUpTo: number | undefined;
  /** Set if the first batch belongs to a transaction. */
  readonly transaction: { readonly producerId: number; readonly timestamp: Long } | undefined;
}

/** The limit is per leader. */
export type FetchOnceOptions = Pick<LeaderQuery, "readCommitted" | "marksTransactions" | "responseBytesMax">;

/** Large responses must not delay metadata requests. */
const CHANNEL = "fetch once";
/** How much is decompressed, apart from the rest of the last batch. */
const PARTITION_BUDGET_BYTES = 4 << 20;
const RESPONSE_BUDGET_BYTES = 16 << 20;

/**
 * Sends one Fetch to each cached leader, without waiting for new records and without retries. Results are in the order
 * of `wanted`; a partition that cannot be read has a `problem`.
 */
export async function fetchOnce(
  client: KafkaClient,
  wanted: readonly Wanted[],
  options: FetchOnceOptions,
): Promise<FetchResult[]> {
  const perLeader = new Map<number, Wanted[]>();
  for (const one of wanted) {
    const leader = client.partition(one)?.leader ?? -1;
    const led = perLeader.get(leader) ?? [];
    perLeader.set(leader, led);
    led.push(one);
  }
  const results = new Map<Wanted, FetchResult>();
  await Promise.all(
    [...perLeader].map(async ([leader, led]) => {
      if (leader < 0) return;
      try {
        for (const [one, result] of await fetchFrom(client, leader, led, options)) results.set(one, result);
      } catch (error) {
        if (!client.isRetriable(error)) throw error;
        for (const one of led) results.set(one, unread(one, toError(error).message));
      }
    }),
  );
  return wanted.map((one) => results.get(one) ?? unread(one, errorName(ErrorCode.LEADER_NOT_AVAILABLE)));
}

async function fetchFrom(
  client: KafkaClient,
  leader: number,
  wanted: readonly Wanted[],
  options: FetchOnceOptions,
): Promise<(readonly [Wanted, FetchResult])[]> {
  const { response, results: reported } = await fetchFromLeader(
    client,
    leader,
    { ...options, wanted },
    { channel: CHANNEL },
  );
  const isEmpty = reported.every((result) => (result?.bytes.length ?? 0) === 0);
  // A quota empties the response. The connection holds back the next request for long enough.
  const isThrottled = response.throttleTimeMs > 0 && response.responses.length === 0;
  if (isThrottled) return wanted.map((one) => [one, unread(one, undefined)]);
  let budgetBytes = RESPONSE_BUDGET_BYTES;
  return wanted.map((one, index) => {
    const result = reported[index];
    const code = response.errorCode || (result?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR);
    if (result === undefined || code !== ErrorCode.NONE) return [one, unread(one, errorName(code))];
    // A copy, so that a record that is kept does not hold the whole response.
    const bytes = Buffer.from(result.bytes);
    const hasBatch = wholeBatchSize(bytes, 0, bytes.length) > 0;
    const firstOffset = hasBatch ? Math.min(one.offset, batchBaseOffset(bytes, 0)) : one.offset;
    const from = Math.max(firstOffset, one.keepFrom ?? one.offset);
    const transaction =
      hasBatch && batchIsTransactional(bytes, 0)
        ? { producerId: batchProducerId(bytes, 0), timestamp: batchFirstTimestamp(bytes, 0) }
        : undefined;
    const { rest, decompressedBytes, ...read } = readFetched(
      { ...result, bytes, from },
      Math.min(budgetBytes, PARTITION_BUDGET_BYTES),
    );
    budgetBytes -= decompressedBytes;
    const bytesRead = bytes.length - (rest?.bytes.length ?? 0);
    const readableEnd = options.readCommitted ? result.lastStableOffset : result.highWatermark;
    const emptyUpTo = isEmpty ? readableEnd : undefined;
    return [one, { ...read, from, bytes: bytesRead, isCut: rest !== undefined, emptyUpTo, transaction }];
  });
}

function unread({ offset: next }: Wanted, problem: string | undefined): FetchResult {
  return {
    records: [],
    from: next,
    next,
    leaderEpoch: undefined,
    problem,
    bytes: 0,
    isCut: false,
    emptyUpTo: undefined,
    transaction: undefined,
  };
}
