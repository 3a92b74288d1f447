import type { Admin } from "../admin/admin.ts";
import { brokerError, type KafkaClient } from "../kafka/client/kafka-client.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import { fetch } from "../kafka/protocol/messages/fetch.ts";
import type { TopicPartition } from "../kafka/protocol/topic-partition.ts";
import { findClusterId } from "../kafka/znodes/operations.ts";
import type { Step } from "../kafka/znodes/requests.ts";
import { must } from "../lib/assert.ts";
import { OperationalError } from "../lib/error.ts";

/** What both a backup and a restore read from a cluster. */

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
/** Keeps a response small, and the search for each of its results short. */
const TOPICS_PER_REQUEST = 200;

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

export interface Bounds {
  readonly code: number;
  readonly start: number;
  readonly end: number;
}

/** In the order of `partitions`. */
export async function readBounds(
  { cluster }: Admin,
  partitions: readonly TopicPartition[],
  options: { readonly readCommitted: boolean },
): Promise<Bounds[]> {
  const [starts, ends] = await Promise.all([
    cluster.offsets(partitions, "earliest"),
    cluster.offsets(partitions, "latest", options),
  ]);
  return ends.map(({ code, offset: end }, index) => {
    const first = must(starts[index], "the start offset");
    return { code: code || first.code, start: Math.min(first.offset, end), end };
  });
}

export interface TopicSettings {
  readonly code: number;
  /** What is set on the topic itself. */
  readonly overrides: Readonly<Record<string, string>>;
  /** Only the keys that a backup or restore looks at. */
  readonly effective: Readonly<Record<string, string>>;
}

const EFFECTIVE_KEYS = /^(cleanup\.|(delete\.)?retention\.|message\.timestamp\.|max\.message\.|min\.insync\.)/;

export async function readSettings({ cluster }: Admin, topics: readonly string[]): Promise<Map<string, TopicSettings>> {
  const found = new Map<string, TopicSettings>();
  for (let at = 0; at < topics.length; at += TOPICS_PER_REQUEST) {
    const resources = topics.slice(at, at + TOPICS_PER_REQUEST).map((name) => ({ type: "topic" as const, name }));
    for (const { resource, code, entries } of await cluster.describeConfigs(resources, { synonyms: false })) {
      const overrides: Record<string, string> = {};
      const effective: Record<string, string> = {};
      for (const { name, value, source } of entries) {
        if (value !== null && source === "DYNAMIC_TOPIC_CONFIG") overrides[name] = value;
        if (value !== null && EFFECTIVE_KEYS.test(name)) effective[name] = value;
      }
      found.set(resource.name, { code, overrides, effective });
    }
  }
  return found;
}

/** Runs `step` only if the ensemble is that of the brokers. */
export function* inCluster<T>(clusterId: string | null, step: Step<T>): Step<T> {
  const found = yield* findClusterId();
  if (found === clusterId) return yield* step;
  throw new OperationalError(
    "ERR_ZOOKEEPER",
    `ZooKeeper holds ${found === undefined ? "no cluster" : `cluster ${found}`}, but the brokers are of cluster ` +
      `${clusterId}. Check --zookeeper and its chroot`,
  );
}
