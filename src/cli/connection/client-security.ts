import process from "node:process";
import type { Host } from "../../host/host.ts";
import { clientSecurityOf } from "../../kafka/client/connection/security-properties.ts";
import type { ClientSecurity, ClusterCheck } from "../../kafka/client/connection/security.ts";
import { blameNode, ownEnsembleSecurity } from "../../run/node/installed/credentials.ts";
import { loadZooKeeperSecurity, type ZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import { ClientConfig, readProperties } from "./client-properties.ts";
import { REGISTRY_KEYS } from "./client-file.ts";

export const COMMAND_CONFIG_VARIABLE = "ODRADEK_COMMAND_CONFIG";

/** How an `odradek` command secures its connections. */
export interface SecurityOptions {
  readonly commandConfig?: string | undefined;
  /** The client properties that a node's own files amount to. They apply without `commandConfig`. */
  readonly nodeProperties?: ReadonlyMap<string, string> | undefined;
  /** Set if the brokers' addresses come from a directory. Brokers of any other cluster are then refused. */
  readonly clusterCheck?: ClusterCheck | undefined;
}

export async function readCommandConfig(
  { disk }: Host,
  path: string,
  used: readonly string[] = [],
): Promise<ClientConfig> {
  return new ClientConfig(await readProperties({ disk, file: { option: "--command-config", path } }), [
    ...used,
    ...Object.values(REGISTRY_KEYS),
  ]);
}

/** Prints the notices about the file's properties. Throws if the file, or a store that it names, can't be used. */
export async function securityOf(
  options: SecurityOptions,
  io: { readonly host: Host; readonly err: (line: string) => void },
  used: readonly string[] = [],
): Promise<ClientSecurity> {
  const { clusterCheck: cluster } = options;
  return { ...(await credentialsOf(options, io, used)), ...(cluster && { cluster }) };
}

async function credentialsOf(
  { commandConfig, nodeProperties }: SecurityOptions,
  { host, err }: { readonly host: Host; readonly err: (line: string) => void },
  used: readonly string[],
): Promise<ClientSecurity> {
  if (commandConfig !== undefined && commandConfig !== "") {
    const config = await readCommandConfig(host, commandConfig, used);
    for (const notice of config.notices) err(notice);
    return config.security(host);
  }
  if (nodeProperties === undefined) return {};
  return clientSecurityOf(host, nodeProperties).catch(blameNode);
}

/** The same for ZooKeeper: by the zookeeper.ssl.* keys among the same properties, and by KAFKA_OPTS. */
export async function ensembleSecurityOf(
  { commandConfig = "", nodeProperties = new Map() }: SecurityOptions,
  host: Host,
): Promise<ZooKeeperSecurity> {
  if (commandConfig !== "") {
    const file = { option: "--command-config", path: commandConfig };
    return loadZooKeeperSecurity(host, await readProperties({ disk: host.disk, file }), process.env);
  }
  return ownEnsembleSecurity(host, nodeProperties);
}
