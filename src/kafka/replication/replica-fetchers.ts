import type { Host } from "../../host/host.ts";
import { javaAbs, javaHash } from "../../lib/java/java-hash.ts";
import type { TaskGroup } from "../../lib/async/task-group.ts";
import { partitionName } from "../log/files/names.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import type { FetcherConfig, Followed } from "./fetcher-core.ts";
import type { FollowedReplica, Followers } from "./ports.ts";
import { ReplicaFetcher, type ReplicaFetcherOptions } from "./replica-fetcher.ts";

export interface FetcherOptions extends Pick<ReplicaFetcherOptions, "mayCatchUp"> {
  readonly host: Host;
  readonly tasks: TaskGroup;
  readonly rules: FetcherConfig;
  /** num.replica.fetchers */
  readonly fetchersPerLeader: number;
  /** Opens one fetcher's link, which follows the leader's address. */
  open(leader: number, fetcher: number): ReplicaFetcherOptions["link"];
}

export interface ReplicaLag extends TopicPartition {
  readonly leader: number;
  readonly fetcher: number;
  /** The offsets below the high watermark of the leader's last response that the replica lacks. */
  readonly lag: number;
}

/** The ID of the fetcher that replicates a partition. Source: AbstractFetcherManager.getFetcherId. */
export function fetcherOf(topic: string, partition: number, fetchersPerLeader: number): number {
  return javaAbs((Math.imul(31, javaHash(topic)) + partition) | 0) % fetchersPerLeader;
}

/**
 * A broker's replica fetchers: num.replica.fetchers per leader, created on demand. A partition must be unfollowed
 * before it follows another leader. Source: AbstractFetcherManager.scala.
 */
export class ReplicaFetchers implements Followers {
  readonly #options: FetcherOptions;
  readonly #fetchers = new Map<string, ReplicaFetcher>();
  /** Includes fetchers that are closing, since their local work may still be in progress. */
  readonly #running = new Set<ReplicaFetcher>();
  /** Partitions that a resize has taken from one fetcher and not yet given to another. */
  readonly #moving = new Map<string, Followed>();
  #fetchersPerLeader: number;
  #closed = false;

  constructor(options: FetcherOptions) {
    this.#options = options;
    this.#fetchersPerLeader = options.fetchersPerLeader;
  }

  /** The number of running or closing fetchers. */
  get size(): number {
    return this.#running.size;
  }

  *lags(): Generator<ReplicaLag> {
    // A copy, so that a partition whose leader changes during a scrape is listed once.
    const fetchers = Array.from(this.#fetchers.values(), ({ leader, followed }) => ({ leader, followed }));
    for (const { leader, followed } of fetchers)
      for (const { replica, leaderHighWatermark } of followed) {
        const { topic, partition, log } = replica;
        const fetcher = fetcherOf(topic, partition, this.#fetchersPerLeader);
        yield { topic, partition, leader, fetcher, lag: Math.max(0, leaderHighWatermark - log.endOffset) };
      }
  }

  follow(
    leader: number,
    replicas: readonly { readonly replica: FollowedReplica; readonly leaderEpoch: number }[],
  ): void {
    if (this.#closed) return;
    for (const { replica, leaderEpoch } of replicas) {
      const { topic, partition } = replica;
      const name = partitionName(topic, partition);
      this.#fetcher(leader, fetcherOf(topic, partition, this.#fetchersPerLeader)).follow(name, replica, leaderEpoch);
    }
  }

  async unfollow(names: Iterable<string>): Promise<void> {
    const all = [...names];
    for (const name of all) this.#moving.delete(name);
    await Promise.all([...this.#running].map((fetcher) => fetcher.unfollow(all)));
  }

  /** Spreads the partitions over a new number of fetchers per leader. */
  resize(fetchersPerLeader: number): void {
    if (this.#closed || fetchersPerLeader === this.#fetchersPerLeader) return;
    this.#fetchersPerLeader = fetchersPerLeader;
    for (const fetcher of this.#fetchers.values()) {
      const moving = fetcher.followed.filter(({ replica: { topic, partition, log } }) => {
        // A log without leader epochs is truncated to its high watermark when it is followed, and would lose records
        // that it has acknowledged. It moves when its leader changes.
        if (log.latestEpoch === undefined && log.endOffset > log.highWatermark) return false;
        return this.#fetchers.get(`${fetcher.leader}/${fetcherOf(topic, partition, fetchersPerLeader)}`) !== fetcher;
      });
      for (const followed of moving) this.#moving.set(followed.name, followed);
      const stopped = fetcher.unfollow(moving.map(({ name }) => name));
      this.#options.tasks.run(async () => {
        await stopped;
        const left = moving.filter((followed) => this.#moving.get(followed.name) === followed);
        for (const { name } of left) this.#moving.delete(name);
        this.follow(fetcher.leader, left);
        this.closeIdle();
      });
    }
  }

  /** Closes the fetchers that have no partitions. */
  closeIdle(): void {
    for (const [key, fetcher] of this.#fetchers) {
      if (fetcher.size > 0) continue;
      this.#fetchers.delete(key);
      fetcher.close();
    }
  }

  /** Resolves when all truncations and appends have finished and all connections are closed. */
  async close(): Promise<void> {
    this.#closed = true;
    for (const fetcher of this.#running) fetcher.close();
    this.#fetchers.clear();
    await Promise.all([...this.#running].map((fetcher) => fetcher.ended));
  }

  #fetcher(leader: number, id: number): ReplicaFetcher {
    const key = `${leader}/${id}`;
    const present = this.#fetchers.get(key);
    if (present !== undefined) return present;
    const { host, rules, tasks, mayCatchUp } = this.#options;
    const fetcher = new ReplicaFetcher({ host, leader, rules, mayCatchUp, link: this.#options.open(leader, id) });
    this.#fetchers.set(key, fetcher);
    this.#running.add(fetcher);
    tasks.run(async () => {
      try {
        await fetcher.run();
      } finally {
        this.#running.delete(fetcher);
      }
    });
    return fetcher;
  }
}
