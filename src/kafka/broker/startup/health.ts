import { Alarm } from "../../../host/alarm.ts";
import type { DiskWatch } from "../../../host/disk-watch.ts";
import type { Address } from "../../../lib/address.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import type { LogManager } from "../../log/manager/log-manager.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import { FullBroker, type FullBrokerView } from "../health/full-broker.ts";
import { HealthWatch } from "../health/health-watch.ts";
import { ReplacementWatch } from "../health/replacement-watch.ts";
import { healthTiming } from "../health/timing.ts";
import type { ListenerSet } from "../lifecycle/listener-set.ts";
import { removeRegistration } from "../lifecycle/registration.ts";
import type { Membership, StartupContext } from "./context.ts";
import { openControlLink } from "./links.ts";

export interface HealthInputs {
  readonly membership: Membership;
  readonly replicas: ReplicaManager;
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
  const { host, log, brokerId, config, metadata, zookeeper, zookeeperTasks } = context;
  const { membership, replicas, listeners, logs, diskWatch } = inputs;
  const timing = healthTiming(config.zookeeperSessionTimeoutMs);
  const shared = {
    ...context,
    timing,
    tasks: zookeeperTasks,
    interBrokerListener: config.interBrokerListenerName,
    open: (address: Address) => openControlLink(context, () => address, { timeoutMs: timing.silentMs }),
  };
  const replacement = new ReplacementWatch({
    ...shared,
    replicas,
    controllerId: () => membership.controller?.controllerId ?? -1,
    closeConnections: () => {
      for (const { server } of listeners.bound) server.closeConnections();
    },
  });
  const evict = (): void => {
    if (membership.demoted.size > 0) for (const partition of replicas.partitions) partition.evictDemoted();
  };
  const health = new HealthWatch({
    ...shared,
    pings: config.fastFailoverEnable,
    onDemoted: (brokers) => {
      membership.demoted = brokers;
      membership.controller?.setDemoted(brokers);
      replacement.setDemoted(brokers.has(brokerId));
      evict();
    },
  });
  const fullBroker = new FullBroker(timing.silentMs);
  const view = (): FullBrokerView => ({
    brokerId,
    partitions: replicas.partitions,
    reports: health.reports,
    metadata,
  });
  const registerAgain = (): void => {
    log.warn("The disk is full; registering again, so that the controller moves its roles");
    zookeeperTasks.run(() => zookeeper.run(removeRegistration(brokerId, zookeeper.sessionId)).catch(ignoreOperational));
  };
  let tickedMs = host.clock.monotonicMs();
  let isClosed = false;
  const tick = (): void => {
    const nowMs = host.clock.monotonicMs();
    // A stall of this process says nothing about its peers or its disk.
    const elapsedMs = Math.min(nowMs - tickedMs, 1.5 * timing.tickMs);
    tickedMs = nowMs;
    const pace = config.fastFailoverEnable ? diskWatch.advance(elapsedMs) : "ok";
    const isFull = logs.directories.some(({ failure, reserve }) => failure === undefined && reserve.isFull);
    const disk = isFull && pace !== "stalled" ? "full" : pace;
    health.tick(elapsedMs, disk);
    if (config.fastFailoverEnable) replacement.tick(elapsedMs, disk);
    if (fullBroker.tick(elapsedMs, isFull ? view() : undefined)) registerAgain();
    evict();
    context.saturation.tick(nowMs);
    membership.isIsolated = replacement.isIsolated;
    ticks.set(nowMs + timing.tickMs);
  };
  const ticks = new Alarm(host, tick);
  return {
    join: (sessionId, epoch) => {
      if (isClosed) return;
      health.join(sessionId, epoch);
      replacement.join(sessionId);
      tick();
    },
    close: () => {
      isClosed = true;
      ticks.set(undefined);
      health.close();
      replacement.close();
    },
  };
}
