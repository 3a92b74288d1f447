import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import type { RateLimiter } from "../../../host/rate-limiter.ts";
import type { Slots } from "../../../lib/async/slots.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import type { Link } from "../../client/connection/peer-link.ts";
import type { PartitionLog } from "../../log/log.ts";
import type { LogManager } from "../../log/manager/log-manager.ts";
import type { Loss, PendingLoss } from "../../loss/loss.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import type { Leadership } from "../partition.ts";
import type { IsrPort } from "../ports.ts";
import type { Filling } from "./staleness.ts";

/** What repairs need from the rest of the cluster. */
export interface RepairCluster {
  /** From the controller's latest UpdateMetadata, which also covers replicas that it considers offline. */
  assignmentOf(topic: string, partition: number): Leadership | undefined;
  /** The partition's ISR when this broker started, if it was in it and its log was damaged or missing. Later calls get none. */
  takeEarlierIsr(name: string): readonly number[];
  /** Undefined if the broker is not live. */
  linkTo(broker: number): Link | undefined;
  closeLinks(): void;
  /** Makes the controller send LeaderAndIsr for this broker's replicas again. */
  notifyController(): void;
  /** Tells a standby's follower that the topic lacks records. Resolves with false if ZooKeeper has not confirmed that. */
  stopFollowing(topic: string): Promise<boolean>;
  /** Whether an operator has agreed that the partition goes on without its missing records. False if ZooKeeper is unavailable. */
  hasConsent(at: TopicPartition): Promise<boolean>;
  /** Undefined if the partition has had none, or ZooKeeper is unavailable. */
  lastLossOf(at: TopicPartition): Promise<Loss | undefined>;
  /** Resolves with false if ZooKeeper has not confirmed it. */
  recordLoss(at: TopicPartition, loss: PendingLoss): Promise<boolean>;
}

export interface RepairConfig {
  /** odradek.repair.io.max.bytes.per.second */
  readonly bytesPerSecond: number;
  /** odradek.recovery.wait.ms */
  readonly recoveryWaitMs: number;
  /** The logs are on no lasting volume, so their loss needs no consent. */
  readonly hasTemporaryLogs?: boolean;
}

export interface RepairServices {
  readonly host: Host;
  readonly logger: Logger;
  readonly brokerId: number;
  readonly config: RepairConfig;
  readonly logs: Pick<LogManager, "get" | "repair" | "isCompacted">;
  readonly cluster: RepairCluster;
  readonly isr: IsrPort;
  readonly tasks: TaskGroup;
  /** Gives the partition this log, and no role until the next LeaderAndIsr. */
  install(log: PartitionLog): void;
}

/** Shared by a broker's repairs and comparisons. */
export interface RepairContext extends RepairServices {
  readonly counts: { losses: number; bytes: number };
  /** For work that reads a log: `background` while the partition takes all writes, `urgent` otherwise. */
  readonly turns: Readonly<Record<"background" | "urgent" | "probes", Slots>>;
  readonly fillings: WeakMap<PartitionLog, Filling>;
  readonly limiter: RateLimiter;
  /** The pause between two attempts. It grows with the number of repairs. */
  retryMs(): number;
}
