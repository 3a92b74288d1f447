import { Backoff } from "../../../../host/wait.ts";
import type { Address } from "../../../../lib/network/address.ts";
import type { TaskGroup } from "../../../../lib/async/task-group.ts";
import { responseOf, type PeerLink } from "../../../client/connection/peer-link.ts";
import { metadata as metadataApi } from "../../../protocol/messages/metadata.ts";
import type { ReplicaManager } from "../../../replication/replica-manager.ts";
import { addressOf } from "../../metadata/endpoints.ts";
import type { MetadataCache } from "../../metadata/metadata-cache.ts";
import type { PeerContact } from "./leadership-core.ts";
import { stepDown } from "./step-down.ts";

/** The newest that Kafka 2.7.1 serves. */
const VERSION = 9;
/** Between two requests for all topics. */
const PAUSE_MS_FIRST = 100;
const PAUSE_MS_MAX = 5000;

export interface PeerLeadersOptions {
  readonly brokerId: number;
  readonly clusterId: string;
  readonly metadata: MetadataCache;
  readonly replicas: ReplicaManager;
  /** replica.fetch.wait.max.ms */
  readonly fetchWaitMs: number;
  readonly interBrokerListener: string;
  readonly tasks: TaskGroup;
  open(address: Address): PeerLink;
}

/**
 * For a broker that has lost ZooKeeper: asks the other brokers whether they still list it, and if not, who leads. If all
 * of ZooKeeper is down they do list it, and nothing changes.
 */
export class PeerLeaders {
  /** Whether another broker has left this one out of the cluster. */
  isDropped = false;
  /** For how long no broker has answered. It stays 0 if there is none to ask. */
  #silentMs = 0;
  readonly #options: PeerLeadersOptions;
  readonly #peers: { readonly link: PeerLink; isWaiting: boolean }[];
  readonly #pauses = new Backoff(PAUSE_MS_FIRST, PAUSE_MS_MAX);
  #pauseMs = 0;

  constructor(options: PeerLeadersOptions) {
    const { brokerId, metadata, interBrokerListener } = options;
    this.#options = options;
    this.#peers = metadata.brokers
      .flatMap(({ id }) => (id === brokerId ? [] : (addressOf(metadata, interBrokerListener, id) ?? [])))
      .map((address) => ({ link: options.open(address), isWaiting: false }));
  }

  /** Asks again, and returns what the earlier requests have shown. */
  tick(elapsedMs: number): PeerContact {
    if (this.#peers.length > 0) this.#silentMs += elapsedMs;
    this.#pauseMs -= elapsedMs;
    for (const peer of this.#peers) {
      if (peer.isWaiting) continue;
      peer.isWaiting = true;
      this.#options.tasks.run(async () => {
        await responseOf(this.#ask(peer.link));
        peer.isWaiting = false;
      });
    }
    return {
      silentMs: this.#silentMs,
      isDropped: this.isDropped,
      wasFetchedWithin: (ms) => this.#wasFetchedWithin(ms),
    };
  }

  close(): void {
    for (const { link } of this.#peers) link.close();
  }

  #wasFetchedWithin(ms: number): boolean {
    const { replicas, fetchWaitMs } = this.#options;
    return replicas.partitions.some((partition) =>
      partition.status()?.followers.some(({ silentMs }) => silentMs < ms + fetchWaitMs),
    );
  }

  async #ask(link: PeerLink): Promise<void> {
    const { brokerId } = this.#options;
    const flags = {
      allowAutoTopicCreation: false,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    };
    const { brokers, clusterId } = await link.send(metadataApi, VERSION, { ...flags, topics: [] });
    if (clusterId !== this.#options.clusterId) return;
    this.#silentMs = 0;
    // A broker that has just started lists nobody.
    const isLeftOut = brokers.length > 0 && brokers.every(({ nodeId }) => nodeId !== brokerId);
    if (!isLeftOut || this.#pauseMs > 0) return;
    this.#pauseMs = this.#pauses.next();
    const { topics, controllerId } = await link.send(metadataApi, VERSION, { ...flags, topics: null });
    this.isDropped = true;
    const news = topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, leaderId, leaderEpoch, isrNodes }) => ({
        topic: name ?? "",
        partition: partitionIndex,
        leader: leaderId,
        leaderEpoch,
        isr: isrNodes,
      })),
    );
    stepDown(this.#options, news, controllerId);
  }
}
