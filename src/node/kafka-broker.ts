import { resolve } from "node:path";
import type { Host } from "../host/host.ts";
import { Broker, type BrokerOptions } from "../kafka/broker/broker.ts";
import { loadBrokerConfig, type LoadedBroker } from "../kafka/config/load.ts";
import { loadZooKeeperSecurity } from "../zookeeper/client/security.ts";

/**
 * Starts a broker from its server.properties; `args` are `--override key=value`. Rejects with the errors of
 * loadBrokerConfig and Broker.start, whose messages say what to fix.
 */
export async function startKafkaBroker(
  host: Host,
  configPath: string,
  args: readonly string[],
  signal?: AbortSignal,
): Promise<Broker> {
  return startLoadedBroker(host, await loadBrokerConfig(host.disk, configPath, args), signal);
}

/** Starts a broker from an already loaded config. */
export async function startLoadedBroker(
  host: Host,
  { config, warnings, static: properties, jaasFile, environment = {} }: LoadedBroker,
  signal?: AbortSignal,
  wrapRoutes?: BrokerOptions["wrapRoutes"],
): Promise<Broker> {
  for (const warning of warnings) host.log.warn(warning);
  return Broker.start({
    host,
    config: { ...config, logDirs: config.logDirs.map((directory) => resolve(directory)) },
    layers: { static: properties, clusterDefault: new Map(), perBroker: new Map() },
    jaasFile,
    environment,
    zookeeperSecurity: await loadZooKeeperSecurity(host, properties, environment),
    signal,
    wrapRoutes,
  });
}
