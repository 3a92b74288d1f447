import { DiskWatch } from "../../../host/disk-watch.ts";
import { LeaderWatch } from "../health/leader-watch.ts";
import { LeaderAcks } from "../health/leadership/leader-acks.ts";
import { LeadershipGuard } from "../health/leadership/leadership-guard.ts";
import { FastFailover } from "../health/peers/fast-failover.ts";
import { PeerTable } from "../health/peers/peer-table.ts";
import { PlannedMoves } from "../health/planned-moves.ts";
import { healthTiming } from "../health/timing.ts";
import { RegistrationWatch } from "../lifecycle/registration-watch.ts";
import type { Guards, StartupContext } from "./context.ts";
import { Failover, type FailoverInputs } from "./failover.ts";
import { openControlLink } from "./links.ts";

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
  const leadership = new LeadershipGuard({
    asksPeers: fastFailoverEnable,
    host,
    log,
    brokerId,
    zookeeper,
    tasks: context.zookeeperTasks,
    sessionTimeoutMs,
    membership,
    onDoubtEnded: () => acks.reconsider(),
  });
  const acks: LeaderAcks = new LeaderAcks(leadership, trustsRoles);
  return {
    leadership,
    acks,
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

interface Watch {
  /** Call after every registration. */
  join(sessionId: bigint, epoch: number): void;
  close(): void;
}

/** The second phase, once the broker has registered. Start-up joins the watches in this order, and closes them in reverse. */
export function createWatches(
  context: StartupContext,
  inputs: FailoverInputs,
): { watches: Watch[]; moves: PlannedMoves } {
  const { config, guards, zookeeperTasks: tasks } = context;
  const peers = new PeerTable(context.brokerId, config.interBrokerListenerName);
  const moves = new PlannedMoves({ ...context, tasks, acks: guards.acks, replicas: inputs.replication.replicas });
  const watches = [
    watchRegistration(context),
    ...(config.fastFailoverEnable ? [watchCrashes(context, peers)] : []),
    new Failover(context, inputs, peers),
    moves,
  ];
  return { watches, moves };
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
  const { host, log, brokerId, zookeeper } = context;
  const failover = new FastFailover({
    host,
    log,
    brokerId,
    zookeeper,
    tasks: context.zookeeperTasks,
    peers,
    open: (address) => openControlLink(context, () => address),
  });
  return { join: (_sessionId, epoch) => failover.join(epoch), close: () => failover.close() };
}
