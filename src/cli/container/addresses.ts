import { Condition } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import { sleep } from "../../host/wait.ts";
import type { BrokerConfig } from "../../kafka/config/broker-config.ts";
import { sameAddress } from "../../lib/address.ts";
import { errorCode, toError } from "../../lib/error.ts";
import { localAddress } from "../../node/installed/files.ts";

const RETRY_MS = 2000;
/** A session expires up to a tick late, and an election starts its timeout again. */
const SESSIONS_MAX = 3;

/**
 * Engines hand out addresses in the order of starting. After a restart, this container's may still be in the
 * registration of the broker that had it before, until that one's session expires.
 */
export async function whenAddressIsFree<Started>(
  host: Host,
  { zookeeperSessionTimeoutMs }: BrokerConfig,
  signal: AbortSignal,
  start: () => Promise<Started>,
): Promise<Started> {
  const taken = new Condition(host, host.log.child("container"));
  let until: number | undefined;
  try {
    for (;;) {
      try {
        return await start();
      } catch (error) {
        until ??= host.clock.monotonicMs() + SESSIONS_MAX * zookeeperSessionTimeoutMs;
        if (errorCode(error) !== "ERR_ENDPOINT_IN_USE" || host.clock.monotonicMs() >= until) throw error;
        taken.holds(() => ({
          message: "Waiting for another broker's registration to expire",
          reason: toError(error).message,
          action: "After a restart, wait. If that broker is running, give this one its own address",
        }));
        await sleep(host.timers, RETRY_MS, signal);
        if (signal.aborted) throw error;
      }
    }
  } finally {
    taken.close();
  }
}

/** Connects to the broker's own port in place of its advertised address, which may work only outside the container. */
export function reachingItself<Given extends Host>(host: Given, config: BrokerConfig): Given {
  const [advertised, bound] = [config.advertisedListeners, config.listeners].map((endpoints) =>
    endpoints.find(({ listenerName }) => listenerName === config.interBrokerListenerName),
  );
  if (advertised === undefined || bound === undefined || bound.port === 0) return host;
  const own = localAddress(bound);
  const connect: Host["net"]["connect"] = (options) =>
    host.net.connect(sameAddress(options, advertised) ? { ...options, ...own } : options);
  return { ...host, net: { ...host.net, connect } };
}
