import { FastFailover } from "../lifecycle/fast-failover.ts";
import type { StartupContext } from "./context.ts";
import { openControlLink } from "./links.ts";

/** Undefined if odradek.fast.failover.enable is false. */
export function createFastFailover(context: StartupContext): FastFailover | undefined {
  const { host, log, brokerId, zookeeper, config } = context;
  if (!config.fastFailoverEnable) return undefined;
  return new FastFailover({
    host,
    log,
    brokerId,
    zookeeper,
    tasks: context.zookeeperTasks,
    interBrokerListener: config.interBrokerListenerName,
    open: (endpoint) => openControlLink(context, () => endpoint),
    onProbed: () => context.pauses.beginDoubt(),
  });
}
