import type { Timer, Timers } from "../../../host/clock.ts";
import type { Logger } from "../../../host/log.ts";
import { errorCode } from "../../../lib/error.ts";
import type { TaskGroup } from "../../../lib/task-group.ts";
import type { LogManager } from "../../log/manager/log-manager.ts";
import type { PartitionLog } from "../../log/log.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { toBrokerId, toLeaderEpoch } from "../../protocol/ids.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import { readAssignments } from "../../znodes/operations.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";

/** By then the controller's own StopReplica request has usually arrived. */
const DELAY_MS = 2000;

type StopRequest = Parameters<ReplicaManager["stopReplicas"]>[0];

export interface StrayReplicasOptions {
  readonly brokerId: number;
  readonly metadata: MetadataCache;
  readonly logs: Pick<LogManager, "logs">;
  /** Handles a StopReplica request on behalf of the controller that sent the latest metadata. */
  stopReplicas(topicStates: StopRequest["topicStates"]): ReturnType<ReplicaManager["stopReplicas"]>;
  readonly zookeeper: ZooKeeperSession;
  readonly timers: Timers;
  readonly tasks: TaskGroup;
  readonly log: Logger;
}

/**
 * Deletes replicas that were moved to other brokers without this one being told: it was down, or the controller failed
 * before its StopReplica request arrived. No controller repeats that request, and Apache Kafka 2.7.1 keeps such a log
 * forever. A log is deleted only if both the controller and ZooKeeper assign its partition to other brokers.
 */
export class StrayReplicas {
  readonly #options: StrayReplicasOptions;
  readonly #unwatch: () => void;
  readonly #reported = new WeakSet<PartitionLog>();
  #timer: Timer | undefined;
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
  }

  #schedule(): void {
    const { timers, tasks } = this.#options;
    if (this.#closed) return;
    this.#timer ??= timers.after(DELAY_MS, () => {
      this.#timer = undefined;
      tasks.run(() => this.#check());
    });
  }

  async #check(): Promise<void> {
    const { logs, zookeeper, metadata, brokerId } = this.#options;
    const suspects = [...logs.logs].filter(
      (log) => !this.#isAssigned(log) && (!this.#reported.has(log) || metadata.hasTopic(log.topic)),
    );
    if (suspects.length === 0) return;
    try {
      const stored = await zookeeper.run(readAssignments([...new Set(suspects.map(({ topic }) => topic))]));
      if (this.#closed) return;
      const current = new Set(logs.logs);
      const moved: PartitionLog[] = [];
      for (const log of suspects.filter((one) => current.has(one) && !this.#isAssigned(one))) {
        const assignment = stored.get(log.topic)?.get(log.partition);
        if (assignment === undefined) this.#report(log);
        else if (!assignment.replicas.includes(brokerId)) moved.push(log);
      }
      await this.#delete(moved);
    } catch (error) {
      // If the session was lost, the next registration brings new metadata, and with it another check.
      if (errorCode(error) === undefined) throw error;
    }
  }

  #isAssigned({ topic, partition }: PartitionLog): boolean {
    const { metadata, brokerId } = this.#options;
    return metadata.partition(topic, partition)?.replicas.includes(toBrokerId(brokerId)) === true;
  }

  /** This may be the last copy of a topic whose znodes were lost, so only an operator may delete it. */
  #report(log: PartitionLog): void {
    if (this.#reported.has(log)) return;
    this.#reported.add(log);
    this.#options.log.warn("Found a log of a partition that does not exist", {
      partition: log.name,
      directory: log.directory,
      action:
        "Stop this broker and remove the directory. Otherwise a new topic of that name may start with its records",
    });
  }

  async #delete(moved: readonly PartitionLog[]): Promise<void> {
    const { metadata, log: logger } = this.#options;
    const topicStates = moved.flatMap(({ topic, partition }) => {
      const known = metadata.partition(topic, partition);
      if (known === undefined) return [];
      // The epoch spares a replica that a later LeaderAndIsr request has assigned to this broker again.
      const leaderEpoch = toLeaderEpoch(known.leaderEpoch + 1);
      return [
        { topicName: topic, partitionStates: [{ partitionIndex: partition, leaderEpoch, deletePartition: true }] },
      ];
    });
    if (topicStates.length === 0) return;
    const results = await this.#options.stopReplicas(topicStates);
    for (const { topicName, partitionIndex, errorCode: code } of typeof results === "number" ? [] : results) {
      if (code === ErrorCode.NONE)
        logger.info("Deleted a replica that was moved to another broker", {
          partition: `${topicName}-${partitionIndex}`,
        });
    }
  }
}
