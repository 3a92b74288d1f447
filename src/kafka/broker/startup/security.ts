import type { Host } from "../../../host/host.ts";
import type { JaasFile } from "../../../lib/jaas-file.ts";
import { BrokerSasl } from "../security/listener-sasl.ts";
import { BrokerTls } from "../security/listener-tls.ts";
import type { StartupContext } from "./context.ts";
import type { ShutdownSteps } from "./shutdown-steps.ts";

/** Loads what the listeners and the links to other brokers need to secure their connections. */
export async function loadSecurity(
  { host, jaasFile }: { readonly host: Host; readonly jaasFile?: JaasFile | undefined },
  { config, settings, users }: Pick<StartupContext, "config" | "settings" | "users">,
  shutdown: ShutdownSteps,
): Promise<Pick<StartupContext, "tls" | "sasl" | "interBrokerSecurity">> {
  const tls = await BrokerTls.load(host, settings);
  const sasl = new BrokerSasl({ host, config, jaasFile, users });
  shutdown.add(() => sasl.close());
  await sasl.load();
  const listenerName = config.interBrokerListenerName;
  return { tls, sasl, interBrokerSecurity: { tls: tls.client(listenerName), sasl: sasl.client(listenerName) } };
}
