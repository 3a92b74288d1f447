import { maxOf } from "../../../lib/collections/lists.ts";
import type { NegotiatedConnection } from "../../client/connection/api-negotiation.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { listOffsets } from "../../protocol/messages/list-offsets.ts";
import { offsetForLeaderEpoch } from "../../protocol/messages/offset-for-leader-epoch.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import type { LogOutline } from "../../share/log-outline.ts";
import { byTopic } from "../by-topic.ts";
import { LeaderQueries, partitionKey } from "../leader-queries.ts";
import type { PartitionMetadata } from "../metadata/metadata-cache.ts";
import type { Peers } from "../producers/peer-requests.ts";

const LATEST = -1;
const EARLIEST = -2;

export interface WantedOutline extends PartitionMetadata {
  /** The leader epochs whose ends the outline must know. */
  readonly epochs: number[];
}

export type LogOutlines = LeaderQueries<WantedOutline, LogOutline>;
type EpochEnd = ReturnType<LogOutline["endOffsetForEpoch"]>;

/** Asks as a follower would, for which ClusterAction is enough. */
export function createLogOutlines(peers: Peers, replicas: Pick<ReplicaManager, "find">): LogOutlines {
  return new LeaderQueries<WantedOutline, LogOutline>(peers, replicas, {
    name: "share-lag",
    readLocal: ({ log }) => log,
    exchange: (connection, wanted) => askLeader({ peers, connection, wanted }),
  });
}

interface Exchange {
  readonly peers: Peers;
  readonly connection: NegotiatedConnection;
  readonly wanted: readonly WantedOutline[];
}

async function askLeader(exchange: Exchange): Promise<Map<string, LogOutline>> {
  // A request can name a partition only once.
  const length = maxOf(exchange.wanted.map(({ epochs }) => epochs.length));
  const [starts, ends, epochEnds] = await Promise.all([
    askOffsets(exchange, EARLIEST),
    askOffsets(exchange, LATEST),
    Promise.all(Array.from({ length }, (_, index) => askEpochEnds(exchange, index))),
  ]);
  const outlines = new Map<string, LogOutline>();
  for (const partition of exchange.wanted) {
    const { epochs } = partition;
    const key = partitionKey(partition);
    const [startOffset, endOffset] = [starts.get(key), ends.get(key)];
    const hasAllEpochs = epochs.every((_, index) => epochEnds[index]?.has(key));
    if (startOffset === undefined || endOffset === undefined || !hasAllEpochs) continue;
    outlines.set(key, {
      startOffset,
      endOffset,
      endOffsetForEpoch: (epoch) => epochEnds[epochs.indexOf(epoch)]?.get(key),
    });
  }
  return outlines;
}

async function askOffsets({ peers, connection, wanted }: Exchange, timestamp: number): Promise<Map<string, number>> {
  const topics = byTopic(wanted, ({ partition }) => ({ partitionIndex: partition, timestamp }));
  const request = { replicaId: peers.brokerId, isolationLevel: 0, topics };
  const { response } = await connection.send(listOffsets, () => request, { timeoutMs: peers.requestTimeoutMs });
  const offsets = new Map<string, number>();
  for (const { name: topic, partitions } of response.topics)
    for (const { partitionIndex: partition, errorCode, offset } of partitions)
      if (errorCode === ErrorCode.NONE) offsets.set(partitionKey({ topic, partition }), offset);
  return offsets;
}

/** Asks for the epoch at `index` of each partition that has so many. */
async function askEpochEnds({ peers, connection, wanted }: Exchange, index: number): Promise<Map<string, EpochEnd>> {
  const topics = byTopic(
    wanted.filter(({ epochs }) => index < epochs.length),
    ({ partition, epochs }) => ({ partition, leaderEpoch: epochs[index] ?? -1 }),
  ).map(({ name, partitions }) => ({ topic: name, partitions }));
  const { response } = await connection.send(offsetForLeaderEpoch, () => ({ replicaId: peers.brokerId, topics }), {
    timeoutMs: peers.requestTimeoutMs,
  });
  const ends = new Map<string, EpochEnd>();
  for (const { topic, partitions } of response.topics)
    for (const { partition, errorCode, leaderEpoch: epoch, endOffset } of partitions)
      if (errorCode === ErrorCode.NONE)
        ends.set(partitionKey({ topic, partition }), endOffset < 0 ? undefined : { epoch, endOffset });
  return ends;
}
