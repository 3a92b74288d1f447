import { dirname, resolve } from "node:path";
import type {
  BrokerSettings,
  DirectoryFacts,
  MemberSettings,
  NodeFacts,
  Role,
  ServiceFacts,
} from "../../admin/doctor/facts.ts";
import type { SecurityFacts } from "../../admin/health/facts.ts";
import { probePort } from "../../admin/health/survey-brokers.ts";
import type { Host } from "../../host/host.ts";
import { isWildcardAddress } from "../../host/net.ts";
import { openFileLimit } from "../../host/real/files/descriptors.ts";
import type { BrokerConfig } from "../../kafka/config/broker-config.ts";
import { parseMetaProperties } from "../../kafka/config/meta-properties.ts";
import { programIn } from "../../lib/text/fresh-command.ts";
import { coordinatorStateIn, listEntries, needsOperator } from "../../kafka/log/set-aside/entry.ts";
import type { ConfigNote } from "../../lib/config/read.ts";
import { errorCode, ignoreCodes, ignoreOperational, isOperational, OperationalError } from "../../lib/error.ts";
import type { Environment } from "../../lib/java/java-options.ts";
import type { MemberConfig } from "../../zookeeper/config/member-config.ts";
import { directoryFacts } from "./directories.ts";
import { memberClientAddress, ownMemberState } from "../../run/node/installed/client.ts";
import { localAddress, serverLinesOf, type LoadedFile, type LoadedNode } from "../../run/node/installed/files.ts";
import { brokerKerberos, memberKerberos, type KerberosUse } from "../../run/node/installed/kerberos.ts";
import { brokerSecurity, memberSecurity } from "../../run/node/installed/security.ts";
import { jaasTextWarnings } from "./jaas-text.ts";
import { kerberosFacts } from "./kerberos-facts.ts";
import { unitsOf, type Unit } from "./systemd.ts";

export interface Machine {
  readonly host: Host;
  readonly timeoutMs: number;
  /** Undefined without systemd. */
  readonly units: readonly Unit[] | undefined;
}

/** Gathers what this machine knows of a node. It changes nothing. */
export async function nodeFacts(machine: Machine, node: LoadedNode, isLocal: boolean): Promise<NodeFacts> {
  const [member, broker] = await Promise.all([
    node.member &&
      serviceFacts(
        machine,
        "member",
        node.member,
        memberDirectories,
        memberSettings,
        memberSecurity,
        memberKerberos,
        node.member.config?.javaSecurityAuthLoginConfig,
      ),
    node.broker &&
      serviceFacts(machine, "broker", node.broker, brokerDirectories, brokerSettings, brokerSecurity, brokerKerberos),
  ]);
  const home = dirname(dirname(broker?.file ?? "/"));
  const holdsAll =
    broker?.file === `${home}/config/server.properties` &&
    [...broker.directories, ...(member?.directories ?? [])].every(({ path }) => path.startsWith(`${home}/`));
  const hasProgram = holdsAll && (await machine.host.disk.stat(programIn(home)).catch(ignoreOperational)) !== undefined;
  return { isLocal, directory: holdsAll ? home : undefined, hasProgram, member, broker };
}

type Directory = readonly [key: string, path: string];

interface Context extends Machine {
  /** Resolves a path as the server would. */
  readonly absolute: (path: string) => string;
  readonly errors: ConfigNote[];
}

async function serviceFacts<Config, Settings>(
  machine: Machine,
  role: Role,
  { file, config, errors, warnings }: LoadedFile<Config>,
  directoriesOf: (config: Config) => Directory[],
  settingsOf: (config: Config, context: Context) => Promise<Settings>,
  securityOf: (host: Host, config: Config) => Promise<SecurityFacts>,
  kerberosOf: (host: Host, config: Config, environment: Environment) => Promise<KerberosUse[]>,
  jaasLocation?: string,
): Promise<ServiceFacts<Settings>> {
  const units = machine.units && (await unitsOf(machine.units, file));
  const unit = units?.find(({ activeState }) => activeState === "active") ?? units?.[0];
  const absolute = (path: string): string => resolve(unit?.workingDirectory ?? ".", path);
  const context = { ...machine, absolute, errors: [...errors] };
  const directories = config === undefined ? [] : directoriesOf(config);
  const misread = await jaasTextWarnings(machine.host.disk, unit, jaasLocation, absolute);
  return {
    role,
    file,
    settings: config === undefined ? undefined : await settingsOf(config, context),
    security: config === undefined ? undefined : await securityOf(machine.host, config),
    kerberos:
      config === undefined
        ? undefined
        : await kerberosFacts(machine.host, unit, (environment) => kerberosOf(machine.host, config, environment)),
    errors: context.errors,
    warnings,
    misread,
    directories: await Promise.all(
      directories.map(async ([key, path]) => ({
        ...(await directoryFacts(key, absolute(path), unit?.user)),
        ...(role === "broker" && (await contentsOf(machine.host, absolute(path)))),
      })),
    ),
    units,
    openFileLimit: openFileLimit(),
  };
}

async function contentsOf(
  { disk }: Host,
  logDirectory: string,
): Promise<Pick<DirectoryFacts, "setAside" | "unreadable">> {
  try {
    await disk.readFile(`${logDirectory}/meta.properties`).catch(ignoreCodes("ENOENT"));
    const entries = (await listEntries(disk, logDirectory)).filter(needsOperator);
    return { setAside: entries.map((entry) => ({ ...entry, holds: coordinatorStateIn(entry) })) };
  } catch (error) {
    if (!isOperational(error)) throw error;
    return { setAside: [], unreadable: errorCode(error) };
  }
}

function memberDirectories({ dataDir, dataLogDir }: MemberConfig): Directory[] {
  return Object.entries(dataLogDir === dataDir ? { dataDir } : { dataDir, dataLogDir });
}

function brokerDirectories({ logDirs }: BrokerConfig): Directory[] {
  return logDirs.map((path) => ["log.dirs", path]);
}

/** Whether a server could listen on this address. */
async function isOwnAddress({ net }: Host, host: string): Promise<boolean> {
  if (host === "" || isWildcardAddress(host)) return true;
  try {
    await (await net.listen({ host, port: 0 }, (connection) => connection.destroy())).close();
    return true;
  } catch (error) {
    return !["EADDRNOTAVAIL", "ENOTFOUND", "EAI_AGAIN"].includes(errorCode(error) ?? "");
  }
}

async function memberSettings(config: MemberConfig, { host, timeoutMs, absolute }: Context): Promise<MemberSettings> {
  const address = memberClientAddress(config);
  const client = address && { ...localAddress(address), isOwn: await isOwnAddress(host, address.host) };
  return {
    myId: config.myId,
    dataDir: absolute(config.dataDir),
    servers: await Promise.all(
      serverLinesOf(config).map(async (line) => ({ ...line, isOwn: await isOwnAddress(host, line.host) })),
    ),
    listensOnAll: config.quorumListenOnAllIPs,
    ticks: { tickTime: config.tickTime, syncLimit: config.syncLimit },
    client,
    // A store that can't be used is among the security facts.
    state: client && (await ownMemberState(host, config, localAddress(client), timeoutMs).catch(ignoreOperational)),
  };
}

async function brokerSettings(config: BrokerConfig, context: Context): Promise<BrokerSettings> {
  const { host, timeoutMs } = context;
  const { metricsAddress } = config;
  const [listeners, advertised, metrics, owners] = await Promise.all([
    Promise.all(
      config.listeners.map(async (at) => ({
        ...(await probePort(host, localAddress(at), timeoutMs)),
        isOwn: await isOwnAddress(host, at.host),
      })),
    ),
    Promise.all(
      config.advertisedListeners
        .filter(({ port }) => port !== 0)
        .map((at) => probePort(host, { host: at.host === "" ? host.hostName : at.host, port: at.port }, timeoutMs)),
    ),
    metricsAddress &&
      probePort(host, localAddress({ host: metricsAddress.host ?? "", port: metricsAddress.port }), timeoutMs),
    Promise.all(config.logDirs.map((path) => ownerOf(context.absolute(path), context))),
  ]);
  return {
    id: config.brokerId >= 0 ? config.brokerId : owners.flat()[0]?.brokerId,
    listeners,
    advertised,
    metrics,
    zookeeperConnect: config.zookeeperConnect,
    replication: statedReplication(config),
    owners: owners.flat(),
  };
}

/** A setting that follows the cluster's size is only a minimum, and 1 says nothing. The running broker can tell more. */
function statedReplication(config: BrokerConfig): BrokerSettings["replication"] {
  const { topics, offsets, transactions, transactionsMinIsr } = config.followsBrokers;
  const settings = [
    ["default.replication.factor", config.defaultReplicationFactor, topics],
    ["min.insync.replicas", config.topicDefaults.minInsyncReplicas, false],
    ["offsets.topic.replication.factor", config.offsetsTopicReplicationFactor, offsets],
    ["transaction.state.log.replication.factor", config.transactionStateLogReplicationFactor, transactions],
    ["transaction.state.log.min.isr", config.transactionStateLogMinIsr, transactionsMinIsr],
  ] as const;
  return Object.fromEntries(
    settings.flatMap(([key, value, follows]) =>
      value === undefined || (follows && value === 1) ? [] : [[key, value]],
    ),
  );
}

async function ownerOf(directory: string, { host, errors }: Context): Promise<BrokerSettings["owners"]> {
  const path = `${directory}/meta.properties`;
  try {
    return [{ directory, ...parseMetaProperties((await host.disk.readFile(path)).toString("latin1"), path) }];
  } catch (error) {
    // A directory that no broker has used has no such file.
    if (error instanceof OperationalError && error.code === "ERR_META_PROPERTIES")
      errors.push({ keys: [], message: error.message });
    return [];
  }
}
