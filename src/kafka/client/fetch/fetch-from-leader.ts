import type { Decoded } from "../../../codec/schema.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { fetch } from "../../protocol/messages/fetch.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { batchBaseOffset, batchIsTransactional, wholeBatchSize } from "../../records/batch.ts";
import type { KafkaClient, SendOptions } from "../kafka-client.ts";
import { buildFetch, FETCH_VERSIONS, readFetch, type FetchedPartition, type FetchQuery } from "./fetch-request.ts";

/** The fetch of a reader that shows records to a user. */

export interface LeaderQuery extends Omit<FetchQuery, "topicIds"> {
  /** Without `readCommitted`: marks the records whose transaction is aborted or undecided. */
  readonly marksTransactions?: boolean | undefined;
}

export interface LeaderFetch {
  readonly response: Decoded<typeof fetch.response>;
  /** As `readFetch` returns them. */
  readonly results: readonly (FetchedPartition | undefined)[];
}

interface Options extends Omit<SendOptions, "versions"> {
  readonly checksLeaderEpoch?: boolean;
}

const WITH_TOPIC_IDS = { ...FETCH_VERSIONS, last: 13 };

/** Only a response under read_committed names the aborted transactions, so marking them takes a second fetch. */
export async function fetchFromLeader(
  client: KafkaClient,
  leader: number,
  query: LeaderQuery,
  options: Options,
): Promise<LeaderFetch> {
  const first = await send(client, leader, query, options);
  if (query.readCommitted || query.marksTransactions !== true) return first;
  const decided = query.wanted.filter((_, index) => hasDecidedTransaction(first.results[index]));
  const again = { wanted: decided, readCommitted: true, responseBytesMax: query.responseBytesMax };
  const second = decided.length === 0 ? first : await send(client, leader, again, options);
  const replacements = new Map(decided.map((one, index) => [one, second.results[index]]));
  const results = query.wanted.map((one, index) => {
    const result = replacements.has(one) ? replacements.get(one) : first.results[index];
    return result && { ...result, marksTransactions: true };
  });
  return { response: second.response, results };
}

async function send(client: KafkaClient, leader: number, plain: LeaderQuery, options: Options): Promise<LeaderFetch> {
  const query = { ...plain, topicIds: client.pinnedIds(plain.wanted) };
  const epochOf = (at: TopicPartition): number =>
    options.checksLeaderEpoch === true ? (client.partition(at)?.leaderEpoch ?? -1) : -1;
  const request = buildFetch(query, epochOf);
  const versions = query.topicIds === undefined ? FETCH_VERSIONS : WITH_TOPIC_IDS;
  const { response } = await client.send(leader, fetch, () => request, { ...options, versions });
  return { response, results: readFetch(query, response) };
}

function hasDecidedTransaction(result: FetchedPartition | undefined): boolean {
  if (result?.errorCode !== ErrorCode.NONE) return false;
  const { bytes, from, lastStableOffset } = result;
  for (let at = 0, size = wholeBatchSize(bytes, 0, bytes.length); size > 0;) {
    if (Math.max(from, batchBaseOffset(bytes, at)) >= lastStableOffset) return false;
    if (batchIsTransactional(bytes, at)) return true;
    at += size;
    size = wholeBatchSize(bytes, at, bytes.length);
  }
  return false;
}
