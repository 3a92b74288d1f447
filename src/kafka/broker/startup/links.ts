import { BrokerLink } from "../../client/broker-link.ts";
import type { BrokerEndpoint } from "../../client/controller-link.ts";
import { controllerEndpoint } from "../metadata/endpoints.ts";
import type { StartupContext } from "./context.ts";

/** The active controller's inter-broker endpoint, if this broker knows it. */
export function findController({ metadata, config, membership }: StartupContext): BrokerEndpoint | undefined {
  return controllerEndpoint(metadata, config.interBrokerListenerName, membership.controller?.controllerId ?? -1);
}

/** Opens a link for requests to or from the controller. */
export function openControlLink(
  { host, brokerId, config, interBrokerSecurity }: StartupContext,
  { host: address, port }: { readonly host: string; readonly port: number },
): BrokerLink {
  return new BrokerLink(host, {
    host: address,
    port,
    clientId: String(brokerId),
    security: interBrokerSecurity,
    connectTimeoutMs: config.controllerSocketTimeoutMs,
    requestTimeoutMs: config.controllerSocketTimeoutMs,
  });
}
