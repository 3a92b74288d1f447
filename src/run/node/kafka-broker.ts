import type { Host } from "../../host/host.ts";
import { absolutePath } from "../../host/real/system.ts";
import { Broker, type BrokerHooks } from "../../kafka/broker/broker.ts";
import type { LoadedBroker } from "../../kafka/config/load.ts";
import { loadZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import { prepareShippedDirectory } from "./installed/shipped-directories.ts";

/** Starts a broker from an already loaded config. */
export async function startLoadedBroker(
  host: Host,
  { config, warnings, static: properties, jaasFile, environment = {} }: LoadedBroker,
  signal?: AbortSignal,
  hooks?: BrokerHooks,
): Promise<Broker> {
  for (const warning of warnings) host.log.warn(warning);
  for (const directory of config.logDirs) await prepareShippedDirectory(host.disk, directory);
  return Broker.start({
    host,
    config: { ...config, logDirs: config.logDirs.map((directory) => absolutePath(directory)) },
    layers: { static: properties, clusterDefault: new Map(), perBroker: new Map() },
    jaasFile,
    environment,
    zookeeperSecurity: await loadZooKeeperSecurity(host, properties, environment),
    signal,
    hooks,
  });
}
