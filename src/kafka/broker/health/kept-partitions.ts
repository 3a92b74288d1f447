import type { Partition } from "../../replication/partition.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import { mayHandOver, type Faults } from "../../znodes/demotion-policy.ts";
import { hasPartition, isEmpty, NO_PARTITIONS, partitionSetOf, type PartitionSet } from "../../znodes/partition-set.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { LeaderWatch } from "./leader-watch.ts";
import type { LeaderAcks } from "./leadership/leader-acks.ts";
import { stepDownIfReplaced } from "./leadership/step-down.ts";

export interface KeptPartitionsOptions {
  readonly brokerId: number;
  readonly zookeeper: ZooKeeperSession;
  readonly metadata: MetadataCache;
  readonly replicas: ReplicaManager;
  readonly leaders: LeaderWatch;
  /** odradek.fast.failover.enable. Without it, nothing is taken from a broker that falls silent. */
  readonly failsOverFast: boolean;
  readonly acks: Pick<LeaderAcks, "hasLeaderOnlyWrites" | "onSecured">;
}

export interface KeepPlan {
  /** For the report. The controller may move all others. */
  readonly keeps: PartitionSet;
  /** Those of `keeps` that do not wait for their followers to catch up. */
  readonly stays: PartitionSet;
  readonly hasFault: boolean;
}

/**
 * Says which partitions a broker's report keeps, and which of them no hand-over can take: they are *secured*.
 *
 * Invariants:
 * 1. A partition is no longer secured before a report that omits it is sent. Its ISR then has every acknowledged record.
 * 2. It is secured again only when ZooKeeper has a report that keeps it, and names no other leader after that. The
 *    controller's election is conditional on the version of the report, so none can follow.
 */
export class KeptPartitions {
  readonly #options: KeptPartitionsOptions;
  /** Nothing is taken from a broker that has no report. */
  #secured: PartitionSet = "all";
  /** Whether ZooKeeper may have a report that was written for a fault. */
  #mayHaveOffered = false;
  #sincePlanMs = 0;

  constructor(options: KeptPartitionsOptions) {
    this.#options = options;
  }

  /** Call only while ZooKeeper is connected, and after the last plan's report has been written or has failed. */
  plan(faults: Faults): KeepPlan {
    const plan = mayHandOver(faults, this.#options.brokerId) ? this.#planForFault(faults) : this.#planWithoutFault();
    this.#sincePlanMs = 0;
    if (plan.hasFault) this.#mayHaveOffered = true;
    this.#options.acks.onSecured(this.#secured);
    return plan;
  }

  /** Call when ZooKeeper has the plan's report. Rejects with ZooKeeper's errors. */
  async secure({ stays, hasFault }: KeepPlan): Promise<void> {
    await stepDownIfReplaced(this.#options, this.#unsecuredOf(stays));
    this.#secured = stays;
    this.#mayHaveOffered = hasFault;
    this.#options.acks.onSecured(stays);
  }

  /**
   * A broker that has had no acks=1 write keeps nothing, and cannot change that without ZooKeeper. It may be the last
   * survivor, so it takes such writes once its session may have expired, which would lose them in any case.
   */
  tick(elapsedMs: number): void {
    const { zookeeper, acks } = this.#options;
    this.#sincePlanMs += elapsedMs;
    if (this.#sincePlanMs >= zookeeper.client.sessionTimeoutMs && !this.#mayHaveOffered) acks.onSecured("all");
  }

  /** This report stands if the broker falls silent. */
  #planWithoutFault(): KeepPlan {
    const { acks, failsOverFast } = this.#options;
    if (acks.hasLeaderOnlyWrites || !failsOverFast) return { keeps: "all", stays: "all", hasFault: false };
    this.#secured = NO_PARTITIONS;
    return { keeps: NO_PARTITIONS, stays: NO_PARTITIONS, hasFault: false };
  }

  #planForFault(faults: Faults): KeepPlan {
    const keeps: Partition[] = [];
    const stays: Partition[] = [];
    for (const partition of this.#replicated()) {
      const decision = this.#options.leaders.decide(partition, faults);
      if (decision !== "handOver") keeps.push(partition);
      if (decision === "stay") stays.push(partition);
    }
    this.#secured = partitionSetOf(stays.filter((partition) => hasPartition(this.#secured, partition)));
    return { keeps: partitionSetOf(keeps), stays: partitionSetOf(stays), hasFault: true };
  }

  #unsecuredOf(set: PartitionSet): Partition[] {
    if (this.#secured === "all" || isEmpty(set)) return [];
    return this.#replicated().filter((each) => hasPartition(set, each) && !hasPartition(this.#secured, each));
  }

  /** The partitions that this broker leads, and that have followers. */
  #replicated(): Partition[] {
    return this.#options.replicas.partitions.filter(({ replicaCount }) => replicaCount > 1);
  }
}
