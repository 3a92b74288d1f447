import type { Host } from "../../../host/host.ts";
import type { ClientSecurity } from "../../client/security.ts";
import { BrokerTls } from "../security/listener-tls.ts";
import type { BrokerSettings } from "../settings/broker-settings.ts";
import type { StartupContext } from "./context.ts";

/** Loads what the listeners and the links to other brokers need to secure their connections. */
export async function loadSecurity(
  host: Host,
  settings: BrokerSettings,
): Promise<Pick<StartupContext, "tls" | "interBrokerSecurity">> {
  const tls = await BrokerTls.load(host, settings);
  return { tls, interBrokerSecurity: interBrokerSecurity(settings, tls) };
}

function interBrokerSecurity({ config }: BrokerSettings, tls: BrokerTls): ClientSecurity {
  return { tls: tls.client(config.interBrokerListenerName) };
}
