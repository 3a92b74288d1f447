import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import type { ServerLine } from "../../../admin/health/facts.ts";
import type { ClusterTarget } from "../../../admin/health/target.ts";
import type { Disk } from "../../../host/disk.ts";
import { isWildcardAddress } from "../../../host/net.ts";
import type { BrokerConfig } from "../../../kafka/config/broker-config.ts";
import { loadBrokerConfig } from "../../../kafka/config/load.ts";
import type { Address } from "../../../lib/network/address.ts";
import { ConfigError, type ConfigNote } from "../../../lib/config/read.ts";
import { OperationalError } from "../../../lib/error.ts";
import type { JaasFile } from "../../../lib/java/jaas-file.ts";
import type { Environment } from "../../../lib/java/java-options.ts";
import { parseConnectString } from "../../../zookeeper/client/connect-string.ts";
import { readJavaOptions } from "../../../zookeeper/config/java-options.ts";
import { loadMemberConfig, UnreadableMyId } from "../../../zookeeper/config/load.ts";
import type { MemberConfig } from "../../../zookeeper/config/member-config.ts";
import { SHIPPED_DIRECTORIES } from "./shipped-directories.ts";
import {
  brokerZooKeeperProperties,
  memberClientProperties,
  ownClientProperties,
  memberClientAddress,
  ownListener,
} from "./client.ts";

/** Absolute paths. */
export interface NodeFiles {
  readonly server: string | undefined;
  readonly zookeeper: string | undefined;
}

/** The directory that holds bin/ and config/. This module runs from dist/bundle, or from src/run/node/installed. */
export function installationDirectory(): string {
  const here = dirname(fileURLToPath(import.meta.url));
  return resolve(here, basename(here) === "bundle" ? "../.." : "../../../..");
}

/** The config files of a directory that is laid out like Kafka's; undefined if it has none. */
export function filesIn(directory: string): NodeFiles | undefined {
  const find = (...names: string[]): string | undefined =>
    names.map((name) => resolve(directory, name)).find(existsSync);
  const server = find("config/server.properties");
  const zookeeper = find("conf/zoo.cfg", "config/zoo.cfg", "config/zookeeper.properties");
  return server === undefined && zookeeper === undefined ? undefined : { server, zookeeper };
}

/** The files of a local cluster's nodes, whether or not they are valid. */
export async function localNodeFiles(directory: string): Promise<NodeFiles[]> {
  const names = (await readdir(directory)).filter((name) => /^node-\d+$/.test(name));
  return names
    .toSorted((a, b) => a.localeCompare(b, "en", { numeric: true }))
    .flatMap((name) => filesIn(join(directory, name)) ?? []);
}

export interface LoadedFile<Config> {
  readonly file: string;
  /** Undefined if there are errors. */
  readonly config: Config | undefined;
  readonly jaasFile?: JaasFile | undefined;
  readonly errors: readonly ConfigNote[];
  readonly warnings: readonly string[];
}

export interface LoadedNode {
  readonly broker: LoadedFile<BrokerConfig> | undefined;
  readonly member: LoadedFile<MemberConfig> | undefined;
}

/** Reads the files with the servers' own loaders. */
export async function loadNode(
  { disk }: { readonly disk: Pick<Disk, "readFile"> },
  { server, zookeeper }: NodeFiles,
  overrides: readonly string[] = [],
  brokerEnvironment: Environment = process.env,
): Promise<LoadedNode> {
  return {
    broker: await loadFile(server, async (file) => {
      const loaded = await loadBrokerConfig(disk, file, overrides, brokerEnvironment);
      parseConnectString(loaded.config.zookeeperConnect);
      return loaded;
    }),
    member: await loadFile(zookeeper, (file) => loadMemberConfig(disk, file, readJavaOptions(process.env))),
  };
}

async function loadFile<Config>(
  file: string | undefined,
  load: (file: string) => Promise<{ config: Config; warnings: readonly string[]; jaasFile?: JaasFile | undefined }>,
): Promise<LoadedFile<Config> | undefined> {
  if (file === undefined) return undefined;
  try {
    const { config, warnings, jaasFile } = await load(file);
    return { file, config, jaasFile, warnings, errors: [] };
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    return { file, config: undefined, warnings: [], errors: notesOf(error) };
  }
}

function notesOf(error: OperationalError): readonly ConfigNote[] {
  if (error instanceof ConfigError) return error.problems;
  return [{ keys: [], message: error.message, tags: error instanceof UnreadableMyId ? ["myid"] : [] }];
}

/**
 * Leaves out the files that are still an installation's samples: set up for one machine, with data directories
 * that no server has created. A server may run only a broker or only a member, and an installation neither.
 */
export function withoutSamples({ broker, member }: LoadedNode): LoadedNode {
  const isUnused = (path: string): boolean =>
    SHIPPED_DIRECTORIES.some(
      (one) => (path === one.path || path === one.earlier) && !existsSync(path) && !existsSync(one.earlier),
    );
  const isSampleBroker = broker?.config?.zookeeperConnect === "localhost:2181" && broker.config.logDirs.every(isUnused);
  const isSampleMember = member?.config?.mode === "standalone" && isUnused(member.config.dataDir);
  return { broker: isSampleBroker ? undefined : broker, member: isSampleMember ? undefined : member };
}

/** The address at which this machine reaches one of its own listeners. */
export function localAddress({ host, port }: Address): Address {
  return { host: host === "" || isWildcardAddress(host) ? "localhost" : host, port };
}

export function serverLinesOf({ mode, ensemble }: MemberConfig): ServerLine[] {
  const vote = ensemble.groups === undefined ? undefined : "weighted";
  return (mode === "standalone" ? [] : ensemble.members).map(
    ({ id, host, quorumPort, electionPort, role, clientAddress }) => ({
      id,
      host,
      quorumPort,
      electionPort,
      clientPort: clientAddress?.port,
      vote: role === "observer" ? "none" : vote,
    }),
  );
}

/** How to reach the nodes' cluster; undefined if no valid file names an address. */
export function targetOf(nodes: readonly LoadedNode[]): ClusterTarget | undefined {
  const brokers = nodes.flatMap(({ broker }) => broker?.config ?? []);
  const [member] = nodes.flatMap((node) => node.member?.config ?? []);
  const connect = brokers[0]?.zookeeperConnect;
  const address = member && memberClientAddress(member);
  const own = address && { servers: [localAddress(address)], chroot: "" };
  const zookeeper = connect === undefined ? own : parseConnectString(connect);
  if (zookeeper === undefined) return undefined;
  return {
    zookeeper,
    bootstrap: brokers.flatMap((config) => ownListener(config) ?? []).map(localAddress),
    servers: member === undefined ? [] : serverLinesOf(member),
    brokerIds: brokers.map(({ brokerId }) => brokerId).filter((id) => id >= 0),
  };
}

/** What the nodes' own files amount to as a --command-config, for both Kafka and ZooKeeper. */
export function nodePropertiesOf(nodes: readonly LoadedNode[]): ReadonlyMap<string, string> {
  const broker = nodes.find((node) => node.broker?.config !== undefined)?.broker;
  const [member] = nodes.flatMap((node) => node.member?.config ?? []);
  if (broker?.config === undefined) return member === undefined ? new Map() : memberClientProperties(member);
  const { config, jaasFile } = broker;
  return new Map([...(ownClientProperties(config, jaasFile) ?? []), ...brokerZooKeeperProperties(config)]);
}
