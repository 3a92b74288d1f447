import { WAITING_ITEMS_MAX } from "../../../host/scheduler/pace.ts";
import { within } from "../../../host/wait.ts";
import type { NegotiatedConnection } from "../../client/connection/api-negotiation.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import type { WaitingRecord } from "../../protocol/group-activity/types.ts";
import { listOffsets } from "../../protocol/messages/list-offsets.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import { byTopic } from "../by-topic.ts";
import { partitionKey } from "../leader-queries.ts";
import { PeerRequests, type Peers } from "../producers/peer-requests.ts";
import type { EndSampler } from "./end-sampler.ts";
import { waitingRecord } from "./waiting-record.ts";

const LATEST = -1;
const WAIT_MS_MAX = 1000;

interface Place extends TopicPartition {
  readonly offset: number;
}

/** A leader's response that no record waits must differ from no response, after which the connection is closed. */
type Reply = WaitingRecord | "none";

/** Asks partitions' leaders for the record that waits at an offset. Several groups may ask about one partition. */
export class WaitingRecords {
  readonly #peers: Peers;
  readonly #replicas: Pick<ReplicaManager, "find">;
  readonly #ends: EndSampler;
  readonly #requests: PeerRequests<Place, Reply>;

  constructor(peers: Peers, replicas: Pick<ReplicaManager, "find">, ends: EndSampler) {
    this.#peers = peers;
    this.#replicas = replicas;
    this.#ends = ends;
    this.#requests = new PeerRequests<Place, Reply>(peers, {
      name: "group-lag",
      keyOf: partitionKey,
      exchange: (connection, places) => askLeader(peers, connection, places),
    });
  }

  /** Omits the places at which nothing waits, and those whose leader does not know or does not respond in time. */
  async find<P extends Place>(places: readonly P[]): Promise<ReadonlyMap<P, WaitingRecord>> {
    const { host, metadata, brokerId } = this.#peers;
    const found = new Map<P, WaitingRecord>();
    const keep = (place: P, reply: Reply | undefined): void => {
      if (typeof reply === "object") found.set(place, reply);
    };
    const local: P[] = [];
    const asked: Promise<unknown>[] = [];
    for (const place of places) {
      const leader = metadata.partition(place.topic, place.partition)?.leader ?? -1;
      if (leader === brokerId) local.push(place);
      else asked.push(this.#requests.send(leader, place).then((reply) => keep(place, reply)));
    }
    const readLocal = async (place: P): Promise<void> => keep(place, await this.#readLocal(place));
    asked.push(host.scheduler.background().map(local, readLocal, WAITING_ITEMS_MAX));
    await within(host.timers, WAIT_MS_MAX, Promise.all(asked));
    return new Map(found);
  }

  close(): void {
    this.#requests.close();
  }

  async #readLocal({ topic, partition, offset }: Place): Promise<WaitingRecord | undefined> {
    const found = this.#replicas.find(topic, partition);
    return typeof found !== "number" && found.isLeader ? waitingRecord(found, offset, this.#ends) : undefined;
  }
}

/** Asks as a follower would, for which ClusterAction is enough. */
async function askLeader(
  { brokerId, requestTimeoutMs }: Peers,
  connection: NegotiatedConnection,
  places: readonly Place[],
): Promise<ReadonlyMap<string, Reply>> {
  const topics = byTopic(places, ({ partition, offset }) => ({
    partitionIndex: partition,
    timestamp: LATEST,
    waitingFrom: offset,
  }));
  const request = { replicaId: brokerId, isolationLevel: 0, topics };
  const { response } = await connection.send(listOffsets, () => request, { timeoutMs: requestTimeoutMs });
  const replies = new Map<string, Reply>();
  for (const { name: topic, partitions } of response.topics)
    for (const { partitionIndex: partition, errorCode, waitingOffset: offset, waitedMs } of partitions)
      if (errorCode === ErrorCode.NONE)
        replies.set(partitionKey({ topic, partition }), offset < 0 ? "none" : { offset, waitedMs });
  return replies;
}
