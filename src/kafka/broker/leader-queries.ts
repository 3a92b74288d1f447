import { within } from "../../host/wait.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import type { Partition } from "../replication/partition.ts";
import type { ReplicaManager } from "../replication/replica-manager.ts";
import type { PartitionMetadata } from "./metadata/metadata-cache.ts";
import { PeerRequests, type PeerProtocol, type Peers } from "./producers/peer-requests.ts";

/** Well within Prometheus' default scrape timeout of 10 s. */
const WAIT_MS_MAX = 2000;

export function partitionKey({ topic, partition }: TopicPartition): string {
  return `${partition}/${topic}`;
}

interface Query<Item, Result> extends Pick<PeerProtocol<Item, Result>, "name" | "exchange"> {
  readLocal(partition: Partition): Result;
}

/** Asks something about partitions, on whichever broker they are led. It connects at first use. */
export class LeaderQueries<Item extends PartitionMetadata, Result> {
  readonly #peers: Peers;
  readonly #replicas: Pick<ReplicaManager, "find">;
  readonly #query: Query<Item, Result>;
  readonly #requests: PeerRequests<Item, Result>;
  /** The leaders that did not respond in time. They are not asked again until that request has ended. */
  readonly #overdue = new Set<number>();

  constructor(peers: Peers, replicas: Pick<ReplicaManager, "find">, query: Query<Item, Result>) {
    this.#peers = peers;
    this.#replicas = replicas;
    this.#query = query;
    this.#requests = new PeerRequests<Item, Result>(peers, { ...query, keyOf: partitionKey });
  }

  /** By `partitionKey`. Omits partitions that have no leader, or whose leader does not respond in time. */
  async find(partitions: Iterable<Item>): Promise<ReadonlyMap<string, Result>> {
    const results = new Map<string, Result>();
    const byLeader = new Map<number, Item[]>();
    for (const each of partitions) {
      if (each.leader === this.#peers.brokerId) this.#readLocal(each, results);
      else if (byLeader.has(each.leader)) byLeader.get(each.leader)?.push(each);
      else if (!this.#overdue.has(each.leader)) byLeader.set(each.leader, [each]);
    }
    const asked = Array.from(byLeader, async ([leader, led]) => {
      await this.#ask(leader, led, results);
      byLeader.delete(leader);
      this.#overdue.delete(leader);
    });
    await within(this.#peers.host.timers, WAIT_MS_MAX, Promise.all(asked));
    for (const leader of byLeader.keys()) this.#overdue.add(leader);
    // Late responses must not change a result that is being read.
    return new Map(results);
  }

  close(): void {
    this.#requests.close();
  }

  #readLocal(each: Item, results: Map<string, Result>): void {
    const found = this.#replicas.find(each.topic, each.partition);
    if (typeof found !== "number" && found.isLeader) results.set(partitionKey(each), this.#query.readLocal(found));
  }

  async #ask(leader: number, partitions: readonly Item[], results: Map<string, Result>): Promise<void> {
    await Promise.all(
      partitions.map(async (partition) => {
        const result = await this.#requests.send(leader, partition);
        if (result !== undefined) results.set(partitionKey(partition), result);
      }),
    );
  }
}
