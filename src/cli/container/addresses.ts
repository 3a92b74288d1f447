import { writeFileSync } from "node:fs";
import process from "node:process";
import { Condition } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import { redirecting, redirectsText, REDIRECTS_VARIABLE, type Redirect } from "../../host/real/http/redirects.ts";
import { sleep } from "../../host/wait.ts";
import type { BrokerConfig } from "../../kafka/config/broker-config.ts";
import { isLoopback } from "../../lib/network/address.ts";
import { errorCode, toError } from "../../lib/error.ts";
import { localAddress } from "../../run/node/installed/files.ts";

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

/** From the broker's advertised addresses, which may work only outside the container, to its own ports. */
export function ownRedirects({ listeners, advertisedListeners }: BrokerConfig, onlyListener?: string): Redirect[] {
  return advertisedListeners.flatMap((from) => {
    const bound = listeners.find(({ listenerName }) => listenerName === from.listenerName);
    if (bound === undefined || bound.port === 0 || from.listenerName !== (onlyListener ?? from.listenerName)) return [];
    // Inside the container, that address means the other listener.
    const isTaken = isLoopback(from.host) && listeners.some((other) => other !== bound && other.port === from.port);
    return isTaken ? [] : [{ from, to: localAddress(bound) }];
  });
}

/** The other listeners are left alone, so that the broker still warns of advertised addresses that it cannot reach. */
export function reachingItself<Given extends Host>(host: Given, config: BrokerConfig): Given {
  const text = redirectsText(ownRedirects(config, config.interBrokerListenerName));
  return { ...host, net: redirecting(host.net, () => text) };
}

/** For the console, the registry and the commands that run in the container. */
export function publishRedirects(runDirectory: string, config: BrokerConfig): void {
  const path = `${runDirectory}/config/redirects`;
  writeFileSync(path, redirectsText(ownRedirects(config)));
  process.env[REDIRECTS_VARIABLE] = path;
}
