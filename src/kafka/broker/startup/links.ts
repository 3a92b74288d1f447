import type { BrokerConnectionOptions } from "../../client/broker-connection.ts";
import { BrokerLink } from "../../client/broker-link.ts";
import type { BrokerEndpoint } from "../../client/controller-link.ts";
import { controllerEndpoint } from "../metadata/endpoints.ts";
import type { StartupContext } from "./context.ts";

type Address = Pick<BrokerEndpoint, "host" | "port">;

/** The active controller's inter-broker endpoint, if this broker knows it. */
export function findController({ metadata, config, membership }: StartupContext): BrokerEndpoint | undefined {
  return controllerEndpoint(metadata, config.interBrokerListenerName, membership.controller?.controllerId ?? -1);
}

/** Opens a link for requests to or from the controller. */
export function openControlLink(context: StartupContext, address: Address): BrokerLink {
  return new BrokerLink(context.host, controlConnectionOptions(context, address));
}

export function controlConnectionOptions(
  { brokerId, config, interBrokerSecurity }: StartupContext,
  { host: address, port }: Address,
): BrokerConnectionOptions {
  return {
    host: address,
    port,
    clientId: String(brokerId),
    security: interBrokerSecurity,
    connectTimeoutMs: config.controllerSocketTimeoutMs,
    requestTimeoutMs: config.controllerSocketTimeoutMs,
  };
}
