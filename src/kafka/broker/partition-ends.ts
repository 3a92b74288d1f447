import { within } from "../../host/wait.ts";
import type { NegotiatedConnection } from "../client/api-negotiation.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { listOffsets } from "../protocol/messages/list-offsets.ts";
import { offsetForLeaderEpoch } from "../protocol/messages/offset-for-leader-epoch.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import type { ReplicaManager } from "../replication/replica-manager.ts";
import { byTopic } from "./by-topic.ts";
import type { PartitionMetadata } from "./metadata/metadata-cache.ts";
import { PeerRequests, type Peers } from "./producers/peer-requests.ts";

/** Well within Prometheus' default scrape timeout of 10 s. */
const WAIT_MS_MAX = 2000;
const CONSUMER = -1;
const READ_UNCOMMITTED = 0;
const LATEST = -1;

export function partitionKey({ topic, partition }: TopicPartition): string {
  return `${partition}/${topic}`;
}

/** Finds the high watermarks of partitions, on whichever broker they are led. It connects at first use. */
export class PartitionEnds {
  readonly #peers: Peers;
  readonly #replicas: Pick<ReplicaManager, "find">;
  readonly #requests: PeerRequests<PartitionMetadata, number>;
  /** The leaders that did not respond in time. They are not asked again until that request has ended. */
  readonly #overdue = new Set<number>();

  constructor(peers: Peers, replicas: Pick<ReplicaManager, "find">) {
    this.#peers = peers;
    this.#replicas = replicas;
    this.#requests = new PeerRequests<PartitionMetadata, number>(peers, {
      name: "group-lag",
      keyOf: partitionKey,
      exchange: (connection, partitions) => askLeader(connection, partitions, peers.requestTimeoutMs),
    });
  }

  /** By `partitionKey`. Omits partitions that have no leader, or whose leader does not respond in time. */
  async find(partitions: Iterable<PartitionMetadata>): Promise<ReadonlyMap<string, number>> {
    const ends = new Map<string, number>();
    const byLeader = new Map<number, PartitionMetadata[]>();
    for (const each of partitions) {
      if (each.leader === this.#peers.brokerId) this.#readLocal(each, ends);
      else if (byLeader.has(each.leader)) byLeader.get(each.leader)?.push(each);
      else if (!this.#overdue.has(each.leader)) byLeader.set(each.leader, [each]);
    }
    const asked = Array.from(byLeader, async ([leader, led]) => {
      await this.#ask(leader, led, ends);
      byLeader.delete(leader);
      this.#overdue.delete(leader);
    });
    await within(this.#peers.host.timers, WAIT_MS_MAX, Promise.all(asked));
    for (const leader of byLeader.keys()) this.#overdue.add(leader);
    // Late responses must not change a result that is being read.
    return new Map(ends);
  }

  close(): void {
    this.#requests.close();
  }

  #readLocal(each: TopicPartition, ends: Map<string, number>): void {
    const found = this.#replicas.find(each.topic, each.partition);
    if (typeof found !== "number" && found.isLeader) ends.set(partitionKey(each), found.log.highWatermark);
  }

  async #ask(leader: number, partitions: readonly PartitionMetadata[], ends: Map<string, number>): Promise<void> {
    await Promise.all(
      partitions.map(async (partition) => {
        const end = await this.#requests.send(leader, partition);
        if (end !== undefined) ends.set(partitionKey(partition), end);
      }),
    );
  }
}

/** Asks as a consumer would. That needs Describe on the topic; a broker without it gets the log end offset instead. */
async function askLeader(
  connection: NegotiatedConnection,
  partitions: readonly PartitionMetadata[],
  timeoutMs: number,
): Promise<ReadonlyMap<string, number>> {
  const ends = new Map<string, number>();
  const topics = byTopic(partitions, ({ partition }) => ({ partitionIndex: partition, timestamp: LATEST }));
  const { response } = await connection.send(
    listOffsets,
    () => ({ replicaId: CONSUMER, isolationLevel: READ_UNCOMMITTED, topics }),
    {
      versions: { first: 1 },
      timeoutMs,
    },
  );
  const denied = new Set<string>();
  for (const { name: topic, partitions: results } of response.topics)
    for (const { partitionIndex: partition, errorCode, offset } of results) {
      if (errorCode === ErrorCode.NONE) ends.set(partitionKey({ topic, partition }), offset);
      else if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) denied.add(topic);
    }
  if (denied.size === 0) return ends;
  const rest = partitions.filter(({ topic }) => denied.has(topic));
  return new Map([...ends, ...(await askAsBroker(connection, rest, timeoutMs))]);
}

/** The end of the current leader epoch is the log end offset. Apache's brokers and ours tell it for ClusterAction. */
async function askAsBroker(
  connection: NegotiatedConnection,
  wanted: readonly PartitionMetadata[],
  timeoutMs: number,
): Promise<(readonly [key: string, end: number])[]> {
  const topics = byTopic(wanted, ({ partition, leaderEpoch }) => ({
    partition,
    leaderEpoch,
    currentLeaderEpoch: leaderEpoch,
  })).map(({ name, partitions }) => ({ topic: name, partitions }));
  const { response } = await connection.send(offsetForLeaderEpoch, () => ({ topics }), {
    versions: { first: 2 },
    timeoutMs,
  });
  return response.topics.flatMap(({ topic, partitions: results }) =>
    results
      .filter(({ errorCode, endOffset }) => errorCode === ErrorCode.NONE && endOffset >= 0)
      .map(({ partition, endOffset }) => [partitionKey({ topic, partition }), endOffset] as const),
  );
}
