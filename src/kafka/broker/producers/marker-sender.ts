import { isOperational } from "../../../lib/error.ts";
import type { NegotiatedConnection } from "../../client/connection/api-negotiation.ts";
import type { Marker, MarkerResult } from "../../coordinators/transaction/types.ts";
import { partitionName } from "../../log/files/names.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { writeTxnMarkers } from "../../protocol/messages/write-txn-markers.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { anyTopicInMetadata, countPartitions } from "../../znodes/operations.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import { byTopic } from "../by-topic.ts";
import type { MarkerWriter } from "./marker-writer.ts";
import { PeerRequests, type Peers } from "./peer-requests.ts";

export interface MarkerSenderOptions {
  readonly peers: Peers;
  readonly writer: MarkerWriter;
  readonly zookeeper: Pick<ZooKeeperSession, "run">;
}

interface Item {
  readonly marker: Marker;
  readonly partitions: readonly TopicPartition[];
}

/** By partition name. */
type Errors = ReadonlyMap<string, ErrorCode>;

const NOT_LEADER = new Set<ErrorCode>([ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]);

/** Takes a coordinator's markers to the leaders of their partitions. Source: TransactionMarkerChannelManager. */
export class MarkerSender {
  readonly #options: MarkerSenderOptions;
  readonly #requests: PeerRequests<Item, Errors>;

  constructor(options: MarkerSenderOptions) {
    this.#options = options;
    this.#requests = new PeerRequests(options.peers, {
      name: "txn-marker-sender",
      keyOf: ({ marker }) => marker.producerId,
      isDenial: (errors) => [...errors.values()].every((error) => NOT_LEADER.has(error)),
      exchange: (connection, items) => this.#exchange(connection, items),
    });
  }

  /** Makes one attempt. There is a promise for each leader, so that a slow one does not delay the others' retries. */
  send(marker: Marker, partitions: readonly TopicPartition[]): Promise<MarkerResult[]>[] {
    const byLeader = new Map<number | undefined, TopicPartition[]>();
    for (const each of partitions) {
      const leader = this.#options.peers.metadata.partition(each.topic, each.partition)?.leader;
      byLeader.getOrInsert(leader, []).push(each);
    }
    return Array.from(byLeader, ([leader, led]) =>
      leader === undefined ? this.#skipDeleted(led) : this.#sendTo(leader, marker, led),
    );
  }

  close(): void {
    this.#requests.close();
  }

  async #sendTo(leader: number, marker: Marker, partitions: readonly TopicPartition[]): Promise<MarkerResult[]> {
    const { peers, writer } = this.#options;
    if (leader === peers.brokerId)
      return Promise.all(
        partitions.map(async ({ topic, partition }) => ({
          topic,
          partition,
          error: await writer.write(marker, topic, partition),
        })),
      );
    const errors = await this.#requests.send(leader, { marker, partitions });
    return partitions.map(({ topic, partition }) => ({
      topic,
      partition,
      error: errors?.get(partitionName(topic, partition)) ?? ErrorCode.LEADER_NOT_AVAILABLE,
    }));
  }

  /**
   * Kafka takes a partition that is not in its metadata for deleted. But a broker can become a coordinator before its
   * metadata is complete, and a skipped marker leaves the transaction hanging, so ZooKeeper must confirm the deletion.
   */
  async #skipDeleted(unknown: readonly TopicPartition[]): Promise<MarkerResult[]> {
    const results: MarkerResult[] = [];
    for (const { name: topic, partitions } of byTopic(unknown, ({ partition }) => partition)) {
      const count = await this.#partitionCount(topic);
      for (const partition of partitions)
        results.push({
          topic,
          partition,
          error: partition >= count ? ErrorCode.NONE : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        });
    }
    return results;
  }

  /** 0 if the topic is deleted or being deleted, and Infinity if ZooKeeper is unavailable. */
  async #partitionCount(topic: string): Promise<number> {
    const { zookeeper } = this.#options;
    try {
      if (!(await zookeeper.run(anyTopicInMetadata([topic]), { unlessStalled: true }))) return 0;
      return (await zookeeper.run(countPartitions(topic), { unlessStalled: true })) ?? 0;
    } catch (error) {
      if (!isOperational(error)) throw error;
      return Infinity;
    }
  }

  async #exchange(connection: NegotiatedConnection, items: readonly Item[]): Promise<Map<number, Errors>> {
    const markers = items.map(({ marker, partitions }) => ({
      ...marker,
      transactionResult: marker.committed,
      topics: byTopic(partitions, ({ partition }) => partition).map(({ name, partitions: partitionIndexes }) => ({
        name,
        partitionIndexes,
      })),
    }));
    const { response } = await connection.send(writeTxnMarkers, () => ({ markers }), {
      versions: { last: markers.some(({ isDoubted }) => isDoubted === true) ? 1 : 0 },
      timeoutMs: this.#options.peers.requestTimeoutMs,
    });
    const results = new Map<number, Errors>();
    for (const { producerId, topics } of response.markers) {
      const errors = new Map<string, ErrorCode>();
      for (const { name, partitions } of topics)
        for (const each of partitions)
          errors.set(partitionName(name, each.partitionIndex), each.errorCode as ErrorCode);
      results.set(Number(producerId), errors);
    }
    return results;
  }
}
