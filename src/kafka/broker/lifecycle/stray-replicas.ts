import type { Timer } from "../../../host/clock.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import { isOperational } from "../../../lib/error.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import { batchesOf } from "../../../lib/collections/lists.ts";
import { responseOf } from "../../client/connection/peer-link.ts";
import type { LogManager } from "../../log/manager/log-manager.ts";
import type { PartitionLog } from "../../log/log.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { toBrokerId } from "../../protocol/ids.ts";
import { offsetForLeaderEpoch } from "../../protocol/messages/offset-for-leader-epoch.ts";
import type { RepairCluster } from "../../replication/repair/context.ts";
import type { ReplicaManager, Stray, StrayVerdict } from "../../replication/replica-manager.ts";
import { readAssignments, readTopicIdentities } from "../../znodes/operations.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";

/** By then the controller's own StopReplica request has usually arrived. */
const DELAY_MS = 2000;
/** How long the partition may take to get a leader that responds. */
const PROOF_WAIT_MS = 10_000;
const EPOCH_VERSION = 3;
/** The controller's requests wait while so many logs are removed. */
const BATCH_LOGS = 100;

export interface StrayReplicasOptions {
  readonly host: Pick<Host, "clock" | "scheduler" | "timers">;
  readonly brokerId: number;
  readonly metadata: MetadataCache;
  readonly logs: Pick<LogManager, "logs" | "assignments">;
  readonly replicas: Pick<ReplicaManager, "leaderEpochOf" | "removeStrays">;
  readonly peers: Pick<RepairCluster, "linkTo" | "closeLinks">;
  readonly zookeeper: ZooKeeperSession;
  readonly tasks: TaskGroup;
  readonly log: Logger;
}

/**
 * Removes the logs that neither the controller nor ZooKeeper assigns to this broker. Usually the replica was moved while
 * the broker was down; no controller repeats that StopReplica request, and Apache Kafka 2.7.1 keeps such a log forever.
 * But ZooKeeper or the broker's id may be wrong. So a log is deleted only if the partition's leader confirms that it
 * has the records, and is otherwise set aside.
 */
export class StrayReplicas {
  readonly #options: StrayReplicasOptions;
  readonly #unwatch: () => void;
  readonly #firstAskedMs = new WeakMap<PartitionLog, number>();
  #timer: Timer | undefined;
  #checking = Promise.resolve();
  #closed = false;

  constructor(options: StrayReplicasOptions) {
    this.#options = options;
    this.#unwatch = options.metadata.watch(() => {
      this.#schedule();
      return false;
    });
  }

  close(): void {
    this.#closed = true;
    this.#unwatch();
    this.#timer?.cancel();
    this.#options.peers.closeLinks();
  }

  #schedule(): void {
    const { host, tasks } = this.#options;
    if (this.#closed) return;
    this.#timer ??= host.timers.after(DELAY_MS, () =>
      tasks.run(async () => {
        await this.#checking;
        this.#timer = undefined;
        await (this.#checking = this.#check());
      }),
    );
  }

  async #check(): Promise<void> {
    const { host, logs, replicas, zookeeper, brokerId, peers } = this.#options;
    const pace = host.scheduler.background();
    // The epoch spares a replica that a later LeaderAndIsr request assigns to this broker again.
    const suspects = await pace.flatMap([...logs.logs], (log) =>
      this.#isAssigned(log) ? [] : [{ log, leaderEpoch: replicas.leaderEpochOf(log.name) }],
    );
    if (suspects.length === 0 || this.#closed) return;
    try {
      const topics = [...new Set(suspects.map(({ log }) => log.topic))];
      const stored = await zookeeper.run(readAssignments(topics));
      const identities = await zookeeper.run(readTopicIdentities(topics));
      const silent = new Set<number>();
      const unassigned = suspects.filter(
        ({ log }) => stored.get(log.topic)?.get(log.partition)?.replicas.includes(brokerId) !== true,
      );
      const judge = async (log: PartitionLog): Promise<StrayVerdict | undefined> => {
        if (stored.get(log.topic)?.get(log.partition) === undefined) return { reason: "unknown" };
        if (logs.assignments.isOtherTopic(log, identities.get(log.topic))) return { reason: "recreated" };
        return this.#askLeader(log, silent);
      };
      for (const batch of batchesOf(unassigned, BATCH_LOGS)) {
        const judged: Stray[] = [];
        for (const { log, leaderEpoch } of batch) {
          const verdict = await judge(log);
          if (verdict === undefined) this.#schedule();
          else judged.push({ log, leaderEpoch, verdict });
        }
        if (this.#closed) return;
        await replicas.removeStrays(judged.filter(({ log }) => !this.#isAssigned(log)));
      }
    } catch (error) {
      // If the session was lost, the next registration brings new metadata, and with it another check.
      if (!isOperational(error)) throw error;
    } finally {
      peers.closeLinks();
    }
  }

  #isAssigned({ topic, partition }: PartitionLog): boolean {
    const { metadata, brokerId } = this.#options;
    return metadata.partition(topic, partition)?.replicas.includes(toBrokerId(brokerId)) === true;
  }

  /** Undefined while the partition may still get a leader that responds. `silent` collects those that do not. */
  async #askLeader(log: PartitionLog, silent: Set<number>): Promise<StrayVerdict | undefined> {
    const { host, metadata, peers, brokerId } = this.#options;
    const unproven = { reason: "unassigned" } as const;
    if (log.latestEpoch === undefined || log.sizeBytes === 0) return unproven;
    const { leader = -1, leaderEpoch = -1 } = metadata.partition(log.topic, log.partition) ?? {};
    const link = this.#closed || silent.has(leader) ? undefined : peers.linkTo(leader);
    const partitions = [{ partition: log.partition, currentLeaderEpoch: leaderEpoch, leaderEpoch: log.latestEpoch }];
    const request = { replicaId: brokerId, topics: [{ topic: log.topic, partitions }] };
    const theirs = (await responseOf(link?.send(offsetForLeaderEpoch, EPOCH_VERSION, request)))?.topics[0]
      ?.partitions[0];
    if (theirs?.errorCode !== ErrorCode.NONE) {
      silent.add(leader);
      const nowMs = host.clock.monotonicMs();
      if (!this.#firstAskedMs.has(log)) this.#firstAskedMs.set(log, nowMs);
      return nowMs - (this.#firstAskedMs.get(log) ?? nowMs) < PROOF_WAIT_MS ? undefined : unproven;
    }
    const mine = log.endOffsetForEpoch(theirs.leaderEpoch);
    const sharedEnd = mine?.epoch === theirs.leaderEpoch ? Math.min(mine.endOffset, theirs.endOffset) : -1;
    return sharedEnd >= log.highWatermark ? { sharedEnd } : unproven;
  }
}
