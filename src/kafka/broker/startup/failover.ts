import { FastFailover } from "../health/peers/fast-failover.ts";
import type { PeerTable } from "../health/peers/peer-table.ts";
import type { StartupContext } from "./context.ts";
import { openControlLink } from "./links.ts";

/** Undefined if odradek.fast.failover.enable is false. */
export function createFastFailover(context: StartupContext, peers: PeerTable): FastFailover | undefined {
  const { host, log, brokerId, zookeeper, config } = context;
  if (!config.fastFailoverEnable) return undefined;
  return new FastFailover({
    host,
    log,
    brokerId,
    zookeeper,
    tasks: context.zookeeperTasks,
    peers,
    open: (address) => openControlLink(context, () => address),
    onElectionNotice: () => context.leadership.onElectionNotice(),
  });
}
