import { Alarm } from "../../../host/alarm.ts";
import type { DiskWatch } from "../../../host/disk-watch.ts";
import type { Address } from "../../../lib/network/address.ts";
import type { LogManager } from "../../log/manager/log-manager.ts";
import {
  hasFaults,
  mayHandOver,
  mayMissElections,
  mustBypassController,
  type Faults,
} from "../../znodes/demotion-policy.ts";
import { isEmpty, NO_PARTITIONS, partitionSetOf, type PartitionSet } from "../../znodes/partition-set.ts";
import { DirectIsrWriter } from "../health/direct-isr-writer.ts";
import { FullBroker, type FullBrokerView } from "../health/full-broker.ts";
import { HealthWatch } from "../health/health-watch.ts";
import { Succession } from "../health/leadership/succession.ts";
import type { PeerTable } from "../health/peers/peer-table.ts";
import { StepFailures } from "../health/step-failures.ts";
import { healthTiming } from "../health/timing.ts";
import type { ListenerSet } from "../lifecycle/listener-set.ts";
import type { Membership, StartupContext } from "./context.ts";
import { openControlLink } from "./links.ts";
import type { Replication } from "./replication.ts";

export interface HealthInputs {
  readonly membership: Membership;
  readonly peers: PeerTable;
  readonly replication: Replication;
  readonly listeners: Pick<ListenerSet, "bound">;
  readonly logs: Pick<LogManager, "directories">;
  readonly diskWatch: DiskWatch;
}

export interface Health {
  /** Call after every registration. */
  join(sessionId: bigint, epoch: number): void;
  close(): void;
}

/** Watches for the faults that end no ZooKeeper session. Without odradek.fast.failover.enable, only for a full disk. */
export function createHealth(context: StartupContext, inputs: HealthInputs): Health {
  const { host, log, brokerId, config, metadata, leadership, zookeeperTasks } = context;
  const { membership, peers, replication, listeners, diskWatch } = inputs;
  const { replicas, leaders, inSyncMin } = replication;
  const timing = healthTiming(config.zookeeperSessionTimeoutMs);
  const failures = new StepFailures(host, log);
  const shared = {
    ...context,
    failures,
    timing,
    tasks: zookeeperTasks,
    interBrokerListener: config.interBrokerListenerName,
    open: (address: Address) => openControlLink(context, () => address, { timeoutMs: timing.silentMs }),
  };
  const succession = new Succession({
    ...shared,
    replicas,
    fetchWaitMs: config.replicaFetchWaitMaxMs,
    controllerId: () => membership.controller?.controllerId ?? -1,
    closeConnections: () => {
      for (const { server } of listeners.bound) server.closeConnections();
    },
  });
  const directIsr = new DirectIsrWriter({ ...shared, replicas, inSyncMin, updates: replication.isr });
  let isClosed = false;
  let isEvicting = false;
  const evict = (): void => {
    if (!hasFaults(membership.faults) || isEvicting) return;
    isEvicting = true;
    zookeeperTasks.run(async () => {
      await host.scheduler.background().forEach(replicas.partitions, (partition) => partition.dropLostFollowers());
      isEvicting = false;
      const { faults, controller } = membership;
      if (!isClosed && mustBypassController(faults, brokerId, controller?.controllerId ?? -1)) directIsr.writePending();
    });
  };
  const health = new HealthWatch({
    ...shared,
    peers,
    pings: config.fastFailoverEnable,
    kept: (faults) => keptPartitions(replication, brokerId, faults),
    onFaults: (faults, reported) => {
      membership.faults = faults;
      membership.reportedFaults = reported;
      membership.controller?.setFaults(faults);
      succession.followZooKeeper(mayMissElections(faults, brokerId));
      evict();
    },
  });
  const fullBroker = new FullBroker(timing.silentMs);
  const view = (): FullBrokerView => ({
    brokerId,
    partitions: replicas.partitions,
    reports: membership.faults.reports,
    metadata,
    handsOver: (partition) => leaders.handsOver(partition, membership.reportedFaults),
  });
  const registerAgain = (): void => {
    log.warn("The disk is full; registering again, so that the controller moves its roles");
    succession.registerAgain();
  };
  let tickedMs = host.clock.monotonicMs();
  const tick = (): void => {
    const nowMs = host.clock.monotonicMs();
    // A stall of this process says nothing about its peers or its disk.
    const elapsedMs = Math.min(nowMs - tickedMs, 1.5 * timing.tickMs);
    tickedMs = nowMs;
    const pace = config.fastFailoverEnable ? diskWatch.advance(elapsedMs) : "ok";
    const full = fullReplicas(inputs);
    const disk = pace === "ok" && !isEmpty(full) ? "full" : pace;
    health.tick(elapsedMs, { disk, full });
    const isFull = membership.reportedFaults.full.includes(brokerId);
    if (config.fastFailoverEnable) succession.tick(disk);
    leadership.tick(elapsedMs);
    if (fullBroker.tick(elapsedMs, isFull ? view() : undefined)) registerAgain();
    evict();
    context.saturation.tick(nowMs);
    ticks.set(nowMs + timing.tickMs);
  };
  const ticks = new Alarm(host, tick);
  return {
    join: (sessionId, epoch) => {
      if (isClosed) return;
      health.join(sessionId, epoch);
      leadership.join(sessionId, succession);
      tick();
    },
    close: () => {
      isClosed = true;
      ticks.set(undefined);
      health.close();
      succession.close();
      leadership.close();
      failures.close();
    },
  };
}

function keptPartitions({ replicas, leaders }: Replication, brokerId: number, faults: Faults): PartitionSet {
  // This report stands if the broker is too slow to write another when a fault comes.
  if (!mayHandOver(faults, brokerId)) return replicas.traffic.hasLeaderOnlyWrites ? "all" : NO_PARTITIONS;
  const replicated = replicas.partitions.filter(({ replicaCount }) => replicaCount > 1);
  return partitionSetOf(replicated.filter((partition) => !leaders.handsOver(partition, faults)));
}

function fullReplicas({ logs, replication }: HealthInputs): PartitionSet {
  const online = logs.directories.filter(({ failure }) => failure === undefined);
  const full = online.filter(({ reserve }) => reserve.isFull);
  if (full.length === 0) return NO_PARTITIONS;
  if (full.length === online.length) return "all";
  return partitionSetOf(replication.replicas.partitions.filter(({ log }) => log.reserve.isFull));
}
