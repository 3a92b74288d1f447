import type { Address } from "../../../lib/address.ts";
import { BrokerConnection } from "../../client/broker-connection.ts";
import type { BrokerEndpoint } from "../../client/controller-link.ts";
import { PeerLink } from "../../client/peer-link.ts";
import { controllerEndpoint } from "../metadata/endpoints.ts";
import type { StartupContext } from "./context.ts";

/** The active controller's inter-broker endpoint, if this broker knows it. */
export function findController({ metadata, config, membership }: StartupContext): BrokerEndpoint | undefined {
  return controllerEndpoint(metadata, config.interBrokerListenerName, membership.controller?.controllerId ?? -1);
}

/** Opens a link for requests to or from the controller, for repairs, or to watch a broker. */
export function openControlLink(
  { host, brokerId, config, interBrokerSecurity }: StartupContext,
  address: () => Address | undefined,
  whyUnknown?: string,
): PeerLink {
  return new PeerLink({
    address,
    whyUnknown,
    connect: (at) =>
      BrokerConnection.connect(host, {
        host: at.host,
        port: at.port,
        clientId: String(brokerId),
        security: interBrokerSecurity,
        connectTimeoutMs: config.controllerSocketTimeoutMs,
        requestTimeoutMs: config.controllerSocketTimeoutMs,
      }),
  });
}
