import { USER_FILE_BYTES_MAX } from "../../../host/disk.ts";
import type { Host } from "../../../host/host.ts";
import { loadJaasFile, type JaasFile } from "../../../lib/java/jaas-file.ts";
import type { Environment } from "../../../lib/java/java-options.ts";
import { BrokerSasl } from "../security/listener-sasl.ts";
import { BrokerTls } from "../security/listener-tls.ts";
import type { StartupContext } from "./context.ts";
import type { ShutdownSteps } from "./shutdown-steps.ts";

interface SecuritySources {
  readonly host: Host;
  readonly jaasFile?: JaasFile | undefined;
  readonly environment?: Environment | undefined;
}

/** Loads what the listeners and the links to other brokers need to secure their connections. */
export async function loadSecurity(
  { host, jaasFile, environment = {} }: SecuritySources,
  { config, settings, users }: Pick<StartupContext, "config" | "settings" | "users">,
  shutdown: ShutdownSteps,
): Promise<Pick<StartupContext, "tls" | "sasl" | "interBrokerSecurity">> {
  const tls = await BrokerTls.load(host, settings);
  const sasl = new BrokerSasl({
    host,
    users,
    jaasFile: async () =>
      jaasFile ?? loadJaasFile(environment, (path) => host.disk.readFile(path, USER_FILE_BYTES_MAX)),
  });
  shutdown.add(() => sasl.close());
  for (const endpoint of config.listeners) await sasl.load(config, endpoint);
  const listenerName = config.interBrokerListenerName;
  return { tls, sasl, interBrokerSecurity: { tls: tls.client(listenerName), sasl: sasl.client(listenerName) } };
}
