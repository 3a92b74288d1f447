import { must } from "../../lib/assert.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { fetch } from "../protocol/messages/fetch.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import { brokerError, type KafkaClient } from "./kafka-client.ts";

export interface FetchQuery extends TopicPartition {
  readonly offset: number;
  /** The first batch is returned whatever its size. */
  readonly bytesMax: number;
  readonly readCommitted: boolean;
  readonly channel: string;
  readonly retryTimeoutMs?: number;
}

export interface Fetched {
  /** Undefined if the offset is out of range. A view of a pooled buffer. */
  readonly bytes: Buffer | undefined;
  readonly aborted: readonly { readonly producerId: number; readonly firstOffset: number }[];
  readonly lastStableOffset: number;
  /** The epoch of the leader that responded. */
  readonly leaderEpoch: number;
}

/** Version 4 adds transactions, and versions after 12 need topic IDs. */
const FETCH_VERSIONS = { first: 4, last: 12 } as const;

/** Follows the partition's leader, and waits out a quota. Rejects with the name of any other error code. */
export async function fetchPartition(client: KafkaClient, query: FetchQuery): Promise<Fetched> {
  const { topic, partition, offset: fetchOffset, bytesMax, channel, retryTimeoutMs } = query;
  for (;;) {
    let leaderEpoch = -1;
    const { response } = await client.sendToLeader(
      query,
      fetch,
      (_version, currentLeaderEpoch) => {
        leaderEpoch = currentLeaderEpoch;
        const partitions = [{ partition, currentLeaderEpoch, fetchOffset, partitionMaxBytes: bytesMax }];
        return {
          maxWaitMs: 0,
          minBytes: 0,
          maxBytes: bytesMax,
          isolationLevel: query.readCommitted ? 1 : 0,
          topics: [{ topic, partitions }],
          forgottenTopicsData: [],
        };
      },
      ({ errorCode, responses }) => errorCode || (responses[0]?.partitions[0]?.errorCode ?? ErrorCode.NONE),
      { channel, versions: FETCH_VERSIONS, ...(retryTimeoutMs !== undefined && { retryTimeoutMs }) },
    );
    const result = response.responses[0]?.partitions[0];
    const chunks = result?.records ?? [];
    const bytes = chunks.length === 1 ? must(chunks[0], "records") : Buffer.concat(chunks);
    const code = response.errorCode || (result?.errorCode ?? ErrorCode.NONE);
    if (code === ErrorCode.NONE && bytes.length === 0 && response.throttleTimeMs > 0) continue;
    if (result === undefined || (code !== ErrorCode.NONE && code !== ErrorCode.OFFSET_OUT_OF_RANGE))
      throw brokerError(`failed to read ${topic}-${partition}`, code || ErrorCode.UNKNOWN_SERVER_ERROR);
    return {
      bytes: code === ErrorCode.NONE ? bytes : undefined,
      aborted: result.abortedTransactions ?? [],
      lastStableOffset: result.lastStableOffset,
      leaderEpoch,
    };
  }
}
