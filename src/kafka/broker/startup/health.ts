import { Alarm } from "../../../host/alarm.ts";
import { DiskWatch } from "../../../host/disk-watch.ts";
import type { Address } from "../../../lib/network/address.ts";
import type { LogManager } from "../../log/manager/log-manager.ts";
import { hasFaults, mayMissElections, mustBypassController } from "../../znodes/demotion-policy.ts";
import { isEmpty, NO_PARTITIONS, partitionSetOf, type PartitionSet } from "../../znodes/partition-set.ts";
import { DirectIsrWriter } from "../health/direct-isr-writer.ts";
import { FullBroker, type FullBrokerView } from "../health/full-broker.ts";
import { HealthWatch } from "../health/health-watch.ts";
import { KeptPartitions } from "../health/kept-partitions.ts";
import { LeaderWatch } from "../health/leader-watch.ts";
import { LeadershipGuard, type CutOffActions } from "../health/leadership/leadership-guard.ts";
import { PeerLeaders } from "../health/leadership/peer-leaders.ts";
import { StoredLeaders } from "../health/leadership/stored-leaders.ts";
import { StuckClients } from "../health/leadership/stuck-clients.ts";
import { FastFailover } from "../health/peers/fast-failover.ts";
import { PeerTable } from "../health/peers/peer-table.ts";
import { StepFailures } from "../health/step-failures.ts";
import { healthTiming } from "../health/timing.ts";
import type { ListenerSet } from "../lifecycle/listener-set.ts";
import { RegistrationWatch } from "../lifecycle/registration-watch.ts";
import { removeRegistration } from "../lifecycle/registration.ts";
import type { Guards, Membership, StartupContext } from "./context.ts";
import { openControlLink } from "./links.ts";
import type { Replication } from "./replication.ts";

/** Builds and connects the parts of failover, in two phases. See docs/internals/failover.md. */

/** The first phase: the parts that storage, replication and the request handlers consult. */
export function createGuards(
  context: Omit<StartupContext, "guards">,
  trustsRoles: (() => boolean) | undefined,
): Guards {
  const { host, log, brokerId, zookeeper, config, metadata, membership, inSyncMin } = context;
  const { fastFailoverEnable, zookeeperSessionTimeoutMs: sessionTimeoutMs } = config;
  const timing = healthTiming(sessionTimeoutMs);
  const leaders = new LeaderWatch(config, metadata, inSyncMin);
  return {
    leadership: new LeadershipGuard({
      trustsRoles,
      asksPeers: fastFailoverEnable,
      host,
      log,
      brokerId,
      zookeeper,
      tasks: context.zookeeperTasks,
      sessionTimeoutMs,
      membership,
    }),
    diskWatch: new DiskWatch(host.clock, timing.disk),
    leaders,
    demotions: {
      inSyncMin,
      followersToDrop: (partition) => leaders.followersToDrop(partition, membership.faults, membership.reportedFaults),
      isUnregistered: (id) => fastFailoverEnable && metadata.broker(id) === undefined,
      handOverMs: fastFailoverEnable ? timing.handOverMs : 0,
    },
  };
}

export interface HealthInputs {
  readonly membership: Membership;
  readonly replication: Replication;
  readonly listeners: Pick<ListenerSet, "bound">;
  readonly logs: Pick<LogManager, "directories">;
}

interface Watch {
  /** Call after every registration. */
  join(sessionId: bigint, epoch: number): void;
  close(): void;
}

/** The second phase, once the broker has registered. Start-up joins the watches in this order, and closes them in reverse. */
export function createWatches(context: StartupContext, inputs: HealthInputs): Watch[] {
  const peers = new PeerTable(context.brokerId, context.config.interBrokerListenerName);
  return [
    watchRegistration(context),
    ...(context.config.fastFailoverEnable ? [watchCrashes(context, peers)] : []),
    watchFaults(context, inputs, peers),
  ];
}

function watchRegistration({ brokerId, log, zookeeper, zookeeperTasks, membership }: StartupContext): Watch {
  return new RegistrationWatch({
    brokerId,
    log,
    zookeeper,
    tasks: zookeeperTasks,
    registerAgain: (sessionId) => membership.controller?.enqueue({ kind: "newSession", sessionId }),
  });
}

function watchCrashes(context: StartupContext, peers: PeerTable): Watch {
  const { host, log, brokerId, zookeeper, guards } = context;
  const failover = new FastFailover({
    host,
    log,
    brokerId,
    zookeeper,
    tasks: context.zookeeperTasks,
    peers,
    open: (address) => openControlLink(context, () => address),
    onElectionNotice: () => guards.leadership.onElectionNotice(),
  });
  return { join: (_sessionId, epoch) => failover.join(epoch), close: () => failover.close() };
}

/** Watches for the faults that end no ZooKeeper session. Without odradek.fast.failover.enable, only for a full disk. */
function watchFaults(context: StartupContext, inputs: HealthInputs, peers: PeerTable): Watch {
  const { host, log, brokerId, zookeeper, config, metadata, zookeeperTasks } = context;
  const { leadership, diskWatch, leaders } = context.guards;
  const { membership, replication, listeners } = inputs;
  const { replicas } = replication;
  const timing = healthTiming(config.zookeeperSessionTimeoutMs);
  const failures = new StepFailures(host, log);
  const shared = {
    ...context,
    failures,
    timing,
    replicas,
    tasks: zookeeperTasks,
    interBrokerListener: config.interBrokerListenerName,
    open: (address: Address) => openControlLink(context, () => address, { timeoutMs: timing.silentMs }),
  };
  const controllerId = (): number => membership.controller?.controllerId ?? -1;
  const stuckClients = new StuckClients({
    replicas,
    closeConnections: () => {
      for (const { server } of listeners.bound) server.closeConnections();
    },
  });
  const actions: CutOffActions = {
    askPeers: () => new PeerLeaders({ ...shared, fetchWaitMs: config.replicaFetchWaitMaxMs }),
    failWaitingWrites: () => stuckClients.failWaitingWrites(),
    registerAgain: () =>
      zookeeperTasks.run(() => zookeeper.run(removeRegistration(brokerId, zookeeper.sessionId)).catch(failures.report)),
  };
  let storedLeaders: StoredLeaders | undefined;
  const followStoredLeaders = (isNeeded: boolean): void => {
    if (isNeeded) {
      storedLeaders ??= new StoredLeaders({ ...shared, controllerId });
      storedLeaders.refresh();
    } else {
      storedLeaders?.close();
      storedLeaders = undefined;
    }
  };
  const directIsr = new DirectIsrWriter({ ...shared, updates: replication.isr });
  let isClosed = false;
  let isEvicting = false;
  const evict = (): void => {
    if (!hasFaults(membership.faults) || isEvicting) return;
    isEvicting = true;
    zookeeperTasks.run(async () => {
      await host.scheduler.background().forEach(replicas.partitions, (partition) => partition.dropLostFollowers());
      isEvicting = false;
      if (!isClosed && mustBypassController(membership.faults, brokerId, controllerId())) directIsr.writePending();
    });
  };
  const health = new HealthWatch({
    ...shared,
    peers,
    pings: config.fastFailoverEnable,
    kept: new KeptPartitions({
      ...shared,
      leaders,
      failsOverFast: config.fastFailoverEnable,
      onSecured: (partitions) => leadership.onSecured(partitions),
    }),
    onFaults: (faults, reported) => {
      membership.faults = faults;
      membership.reportedFaults = reported;
      membership.controller?.setFaults(faults);
      followStoredLeaders(mayMissElections(faults, brokerId));
      evict();
    },
  });
  const fullBroker = new FullBroker(timing.silentMs);
  const view = (): FullBrokerView => ({
    brokerId,
    partitions: replicas.partitions,
    reports: membership.faults.reports,
    metadata,
    handsOver: (partition) => leaders.decide(partition, membership.reportedFaults) === "handOver",
  });
  const registerAgain = (): void => {
    log.warn("The disk is full; registering again, so that the controller moves its roles");
    actions.registerAgain();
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
    if (config.fastFailoverEnable) {
      storedLeaders?.refresh();
      stuckClients.tick(disk);
    }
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
      leadership.join(sessionId, actions);
      tick();
    },
    close: () => {
      isClosed = true;
      ticks.set(undefined);
      health.close();
      followStoredLeaders(false);
      leadership.close();
      failures.close();
    },
  };
}

function fullReplicas({ logs, replication }: HealthInputs): PartitionSet {
  const online = logs.directories.filter(({ failure }) => failure === undefined);
  const full = online.filter(({ reserve }) => reserve.isFull);
  if (full.length === 0) return NO_PARTITIONS;
  if (full.length === online.length) return "all";
  return partitionSetOf(replication.replicas.partitions.filter(({ log }) => log.reserve.isFull));
}
