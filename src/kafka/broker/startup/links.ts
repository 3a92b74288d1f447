import type { Address } from "../../../lib/network/address.ts";
import { BrokerConnection } from "../../client/connection/broker-connection.ts";
import type { BrokerEndpoint } from "../../client/connection/controller-link.ts";
import { PeerLink } from "../../client/connection/peer-link.ts";
import { cannotReach } from "../../znodes/demotion-policy.ts";
import { controllerEndpoint } from "../metadata/endpoints.ts";
import type { Peers } from "../producers/peer-requests.ts";
import type { StartupContext } from "./context.ts";

/** The active controller's inter-broker endpoint, if this broker knows it. */
export function findController({ metadata, config, membership }: StartupContext): BrokerEndpoint | undefined {
  return controllerEndpoint(metadata, config.interBrokerListenerName, membership.controller?.controllerId ?? -1);
}

export function peersOf({ host, brokerId, metadata, config, interBrokerSecurity, membership }: StartupContext): Peers {
  return {
    host,
    brokerId,
    metadata,
    listenerName: config.interBrokerListenerName,
    requestTimeoutMs: config.requestTimeoutMs,
    security: interBrokerSecurity,
    isUnresponsive: (id) => membership.faults.stalled.includes(id) || cannotReach(membership.faults, brokerId, id),
  };
}

/** Opens a link for requests to or from the controller, for repairs, or to watch a broker. */
export function openControlLink(
  { host, brokerId, config, interBrokerSecurity }: StartupContext,
  address: () => Address | undefined,
  { whyUnknown, timeoutMs = config.controllerSocketTimeoutMs }: { whyUnknown?: string; timeoutMs?: number } = {},
): PeerLink {
  return new PeerLink({
    address,
    whyUnknown,
    connect: (at, onHandshake) =>
      BrokerConnection.connect(host, {
        host: at.host,
        port: at.port,
        onHandshake,
        clientId: String(brokerId),
        security: interBrokerSecurity,
        connectTimeoutMs: timeoutMs,
        requestTimeoutMs: timeoutMs,
      }),
  });
}
