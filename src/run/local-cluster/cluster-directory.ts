import { hostname } from "node:os";
import { basename, dirname } from "node:path";
import { en } from "zod/locales";
import * as z from "zod/mini";
import type { Disk } from "../../host/disk.ts";
import { makeDirectoryDurably } from "../../host/durable-directory.ts";
import { replaceTextFile } from "../../host/durable-file.ts";
import { isWildcardAddress } from "../../host/net.ts";
import { realDisk } from "../../host/real/disk.ts";
import { absolutePath, realPath } from "../../host/real/system.ts";
import { loadBrokerConfig, type LoadedBroker } from "../../kafka/config/load.ts";
import { formatAddress, type Address } from "../../lib/network/address.ts";
import { must } from "../../lib/assert.ts";
import { errorCode, ignoreCodes, OperationalError, plainMessage, toError, UsageError } from "../../lib/error.ts";
import { decodeProperties, placeOf, quoteProperty, type Properties } from "../../lib/java/properties.ts";
import { joined } from "../../lib/text/printable.ts";
import { decodeLeniently } from "../../lib/text/text-file.ts";
import { loadMemberConfig } from "../../zookeeper/config/load.ts";
import type { MemberConfig } from "../../zookeeper/config/member-config.ts";
import type { Cluster, ClusterNode } from "./cluster.ts";
import {
  CLUSTER_FILE,
  DEFAULT_KAFKA_PORT,
  nodeCountWarnings,
  nodeDirectories,
  nodeFiles,
  planListens,
  planNodes,
  portFlags,
  type ClusterPlan,
  type Listen,
  type PortKind,
} from "./layout.ts";
import { otherClusterLines } from "./nearby.ts";
import { DEFAULT_NODES, nodeDirectory, nodePaths } from "./node-paths.ts";
import { createCredentials } from "./security.ts";

/** The flags of `odradek up` that describe a cluster; absent if not given. */
export type ClusterFlags = { readonly [K in Exclude<keyof ClusterPlan, "directory">]?: ClusterPlan[K] | undefined };

const defaults = {
  nodes: DEFAULT_NODES,
  kafkaPort: DEFAULT_KAFKA_PORT,
  zookeeperPort: 2181,
  quorumPort: 2888,
  electionPort: 3888,
  metricsPort: undefined,
  host: "localhost",
} as const;

/** What cannot be derived from the nodes' own files. */
const clusterFile = z.strictObject({
  version: z.literal(1),
  nodes: z.int().check(z.minimum(1), z.maximum(254)),
  secure: z.optional(z.boolean()),
});

/**
 * Reads the cluster in `directory` from its nodes' files, or creates it from the flags and defaults. Existing files are
 * never modified.
 *
 * Throws ERR_USAGE for flags that contradict the files or each other, ERR_CLUSTER_DIRECTORY if the directory holds
 * something else or odradek.json is unreadable, and the errors of loadMemberConfig and loadBrokerConfig.
 */
export async function openCluster(directory: string, flags: ClusterFlags): Promise<Cluster> {
  const path = absolutePath(directory);
  const nodes = (await readClusterFile(path)) ?? (await createCluster(planOf(path, flags)));
  const file = `${path}/${CLUSTER_FILE}`;
  if (flags.nodes !== undefined && flags.nodes !== nodes.count) {
    throw new UsageError(
      `${file}${nodes.line === undefined ? "" : `:${nodes.line}`}: ` +
        `the cluster has ${nodes.count} ${nodes.count === 1 ? "node" : "nodes"}, ` +
        `which --nodes ${flags.nodes} contradicts: leave the flag out, or choose another --dir`,
    );
  }
  const { isSecure } = nodes;
  if (flags.secure !== undefined && flags.secure !== isSecure)
    throw new UsageError(
      isSecure
        ? `the cluster in ${path} is secure, which cannot be turned off: leave the option out, or choose another directory`
        : `the cluster in ${path} was created without --secure, and its data is open to anyone: ` +
            "choose another --dir for a secure cluster, or secure this one by hand (docs/operate/security.md)",
    );
  const read = await Promise.all(Array.from({ length: nodes.count }, (_, index) => readNode(path, index + 1)));
  checkFlags(read, flags);
  checkDistinct(read);
  for (const node of read) await checkNotMoved(node, node.broker);
  const warnings = [...nodeCountWarnings(nodes.count), ...(isSecure ? read.flatMap(openPortWarnings) : [])];
  const logDirs = read.flatMap(({ broker }) => broker.config.logDirs);
  return { directory: path, nodes: read.map((node) => describeNode(node, isSecure)), logDirs, isSecure, warnings };
}

/** The ports that edits have opened in a secure cluster. */
function openPortWarnings(node: ReadNode): string[] {
  const { member, broker, brokerFile } = node;
  const { metricsAddress, listeners } = broker.config;
  const hasPlaintext = listeners.some(({ securityProtocol }) => securityProtocol === "PLAINTEXT");
  return [
    ...(metricsAddress === undefined ? [] : [settingOf(broker.static, ["odradek.metrics.port"], brokerFile)]),
    ...(hasPlaintext ? [settingOf(broker.static, listenerKeys, brokerFile)] : []),
    ...(member.clientAddress === undefined ? [] : [clientPortSetting(node)]),
  ].map((place) => `${place}: the cluster is secure, but this opens a port that needs no credentials`);
}

/**
 * The ports that `openCluster` would give a new cluster, so that they can be checked before any file is written. Empty
 * if the cluster exists; throws ERR_CLUSTER_DIRECTORY if the directory holds something else.
 */
export async function newListens(directory: string, flags: ClusterFlags): Promise<Listen[]> {
  if (await holdsCluster(directory)) return [];
  await refuseForeignFiles(absolutePath(directory));
  return planListens(planOf(absolutePath(directory), flags));
}

export async function holdsCluster(directory: string): Promise<boolean> {
  return (await readClusterFile(absolutePath(directory))) !== undefined;
}

export async function holdsSecureCluster(directory: string): Promise<boolean> {
  return (await readClusterFile(absolutePath(directory)))?.isSecure === true;
}

/** Like `openCluster`, but throws ERR_CLUSTER_DIRECTORY instead of creating one. */
export async function existingCluster(directory: string): Promise<Cluster> {
  const path = absolutePath(directory);
  if (!(await holdsCluster(path))) throw await noClusterError(path, "name another directory with --dir");
  return openCluster(path, {});
}

/** Also names the clusters that the user may have meant. */
export async function noClusterError(directory: string, alternative: string): Promise<OperationalError> {
  const first = `there is no cluster in ${directory}: start one with odradek up --dir ${directory}, or ${alternative}`;
  return new OperationalError("ERR_CLUSTER_DIRECTORY", joined([first, ...(await otherClusterLines())], "\n"));
}

function planOf(directory: string, flags: ClusterFlags): ClusterPlan {
  const given: Partial<ClusterPlan> = Object.fromEntries(
    Object.entries(flags).filter(([, value]) => value !== undefined),
  );
  return { ...defaults, advertise: undefined, ...given, directory };
}

interface ClusterRecord {
  readonly isSecure: boolean;
  readonly count: number;
  /** Its line in odradek.json. */
  readonly line: number | undefined;
}

async function readClusterFile(directory: string): Promise<ClusterRecord | undefined> {
  const path = `${directory}/${CLUSTER_FILE}`;
  const text = await readText(path);
  if (text === undefined) return undefined;
  const fault = (problem: string): OperationalError =>
    new OperationalError(
      "ERR_CLUSTER_DIRECTORY",
      `${path} is invalid: ${problem}. Expected, for example, {"version": 1, "nodes": 3}`,
    );
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch (error) {
    throw fault(toError(error).message);
  }
  const parsed = clusterFile.safeParse(json, { error: en().localeError });
  if (!parsed.success)
    throw fault(parsed.error.issues.map((issue) => [...issue.path, issue.message].join(": ")).join("; "));
  const line = text.split("\n").findIndex((each) => each.includes('"nodes"')) + 1;
  return { isSecure: parsed.data.secure === true, count: parsed.data.nodes, line: line === 0 ? undefined : line };
}

/** Writes odradek.json last, so that an interrupted first start is simply repeated. */
async function createCluster(plan: ClusterPlan): Promise<ClusterRecord> {
  const { directory, secure: isSecure = false } = plan;
  const nodes = planNodes(plan);
  await refuseForeignFiles(directory);
  for (const file of nodes.flatMap((node) => nodeFiles(plan, node))) {
    const text = await readText(file.path);
    if (text === undefined || text === file.text) continue;
    throw new OperationalError(
      "ERR_CLUSTER_DIRECTORY",
      `${file.path} already exists and does not match these flags, and ${directory}/${CLUSTER_FILE} is missing. ` +
        `To keep the existing nodes, write {"version": 1, "nodes": ` +
        `N${text.includes("secureClientPort") ? ', "secure": true' : ""}} to ${CLUSTER_FILE}; ` +
        "for a new cluster choose another --dir",
    );
  }
  await Promise.all(
    nodes.map(async (node) => {
      await Promise.all(nodeDirectories.map((name) => makeDirectoryDurably(realDisk, `${node.directory}/${name}`)));
      for (const file of nodeFiles(plan, node)) await createFile(realDisk, file.path, file.text);
    }),
  );
  if (isSecure) await createCredentials(plan, nodes);
  const record = { version: 1, nodes: plan.nodes, ...(isSecure && { secure: true }) };
  await createFile(realDisk, `${directory}/${CLUSTER_FILE}`, `${JSON.stringify(record)}\n`);
  return { isSecure, count: plan.nodes, line: 1 };
}

/** A mistyped --dir must not create a cluster among someone's files. */
async function refuseForeignFiles(directory: string): Promise<void> {
  let names: string[];
  try {
    names = (await realDisk.readDirectory(directory)).map((entry) => entry.name);
  } catch (error) {
    if (errorCode(error) === "ENOENT") return;
    if (errorCode(error) === "ENOTDIR")
      throw new OperationalError("ERR_CLUSTER_DIRECTORY", `${directory} is a file: choose a directory with --dir`, {
        cause: error,
      });
    throw error;
  }
  const foreign = names.filter((name) => !/^(node-[0-9]+|odradek\..+|lost\+found)$/.test(name));
  if (foreign.length === 0) return;
  const some = foreign.toSorted().slice(0, 3).join(", ");
  throw new OperationalError(
    "ERR_CLUSTER_DIRECTORY",
    `${directory} is not empty and holds no cluster (${some}` +
      `${foreign.length > 3 ? ` and ${foreign.length - 3} more` : ""}, ` +
      `but no ${CLUSTER_FILE}): choose an empty or a new directory with --dir`,
  );
}

/** Leaves an existing file alone. */
async function createFile(disk: Disk, path: string, text: string): Promise<void> {
  if ((await disk.stat(path)) === undefined) await replaceTextFile(disk, dirname(path), basename(path), text);
}

async function readText(path: string): Promise<string | undefined> {
  try {
    return decodeLeniently(await realDisk.readFile(path));
  } catch (error) {
    if (errorCode(error) === "ENOENT" || errorCode(error) === "ENOTDIR") return undefined;
    throw new OperationalError("ERR_CLUSTER_DIRECTORY", `${path} cannot be read: ${plainMessage(toError(error))}`, {
      cause: error,
    });
  }
}

interface ReadNode {
  readonly id: number;
  readonly directory: string;
  readonly memberFile: string;
  readonly member: MemberConfig;
  readonly memberProperties: Properties;
  readonly brokerFile: string;
  readonly logFile: string;
  readonly broker: LoadedBroker;
}

async function readNode(clusterDirectory: string, id: number): Promise<ReadNode> {
  const directory = nodeDirectory(clusterDirectory, id);
  const { zookeeperProperties: memberFile, serverProperties: brokerFile, logFile } = nodePaths(clusterDirectory, id);
  const member = (await loadMemberConfig(realDisk, memberFile)).config;
  const memberProperties = decodeProperties(await realDisk.readFile(memberFile), memberFile);
  const node = { id, directory, memberFile, member, memberProperties, brokerFile, logFile };
  try {
    return { ...node, broker: await loadBrokerConfig(realDisk, brokerFile, [], process.env) };
  } catch (error) {
    // After a move, the file names secrets that are no longer there.
    await checkNotMoved(node);
    throw error;
  }
}

/** `file:line: key=value`, or the file alone where no line sets any of the keys. */
function settingOf(properties: Properties, keys: readonly string[], file: string): string {
  const property = keys.map((key) => properties.get(key)).find((found) => found !== undefined);
  return property === undefined ? file : `${placeOf(property)}: ${quoteProperty(property)}`;
}

const listenerKeys = ["listeners", "port", "host.name"];
const advertisedKeys = ["advertised.listeners", "advertised.host.name", ...listenerKeys];

function clientAddressOf({ clientAddress, secureClientAddress }: MemberConfig, isSecure = false): Address | undefined {
  return isSecure ? (secureClientAddress ?? clientAddress) : (clientAddress ?? secureClientAddress);
}

function clientPortSetting(node: ReadNode): string {
  return settingOf(
    node.memberProperties,
    ["clientPort", "secureClientPort", `server.${node.member.myId}`],
    node.memberFile,
  );
}

function serverSetting(node: ReadNode): string {
  return settingOf(node.memberProperties, [`server.${node.member.myId}`], node.memberFile);
}

function checkFlags(nodes: readonly ReadNode[], flags: ClusterFlags): void {
  const expect = (
    found: string | number | undefined,
    flag: string,
    wanted: string | number | undefined,
    own: string | number | undefined,
    place: string,
  ): void => {
    if (wanted === undefined || found === undefined || found === own) return;
    const meant = own === wanted ? "" : `, which gives this node ${own}`;
    throw new UsageError(`${place} contradicts ${flag} ${wanted}${meant}: leave the flag out, or change the file`);
  };
  for (const node of nodes) {
    const { member, broker } = node;
    const at = (kind: PortKind): number | undefined =>
      flags[kind] === undefined ? undefined : flags[kind] + node.id - 1;
    const [listener] = broker.config.listeners;
    const [advertised] = broker.config.advertisedListeners;
    const brokerSetting = settingOf(broker.static, listenerKeys, node.brokerFile);
    expect(listener?.port, portFlags.kafkaPort, flags.kafkaPort, at("kafkaPort"), brokerSetting);
    expect(
      clientAddressOf(member)?.port,
      portFlags.zookeeperPort,
      flags.zookeeperPort,
      at("zookeeperPort"),
      clientPortSetting(node),
    );
    expect(member.self?.quorumPort, portFlags.quorumPort, flags.quorumPort, at("quorumPort"), serverSetting(node));
    expect(
      member.self?.electionPort,
      portFlags.electionPort,
      flags.electionPort,
      at("electionPort"),
      serverSetting(node),
    );
    const { metricsAddress } = broker.config;
    if (flags.metricsPort !== undefined && metricsAddress === undefined) {
      throw new UsageError(
        `${node.brokerFile} sets no odradek.metrics.port, which --metrics-port ${flags.metricsPort} contradicts: ` +
          `leave the flag out, or add odradek.metrics.port=${at("metricsPort")} to the file`,
      );
    }
    expect(
      metricsAddress?.port,
      portFlags.metricsPort,
      flags.metricsPort,
      at("metricsPort"),
      settingOf(broker.static, ["odradek.metrics.port"], node.brokerFile),
    );
    expect(listener?.host, "--host", flags.host, flags.host, brokerSetting);
    expect(
      advertised?.host,
      "--advertise",
      flags.advertise,
      flags.advertise,
      settingOf(broker.static, advertisedKeys, node.brokerFile),
    );
  }
}

/** A copied node directory that was not edited would use the original's files or ids. */
function checkDistinct(nodes: readonly ReadNode[]): void {
  const seen = new Map<string, string>();
  const claim = (what: string, place: string): void => {
    const other = seen.get(what);
    if (other !== undefined)
      throw new OperationalError(
        "ERR_CLUSTER_DIRECTORY",
        `${place}: ${other} has the same value, but two nodes cannot share ${what}`,
      );
    seen.set(what, place);
  };
  for (const node of nodes) {
    const { member, broker } = node;
    if (broker.config.brokerId >= 0)
      claim(`broker.id ${broker.config.brokerId}`, settingOf(broker.static, ["broker.id"], node.brokerFile));
    if (member.myId !== undefined) claim(`myid ${member.myId}`, `${member.dataDir}/myid`);
    for (const path of broker.config.logDirs)
      claim(`log directory ${path}`, settingOf(broker.static, ["log.dirs", "log.dir"], node.brokerFile));
    for (const path of new Set([member.dataDir, member.dataLogDir]))
      claim(
        `data directory ${path}`,
        settingOf(node.memberProperties, [path === member.dataDir ? "dataDir" : "dataLogDir"], node.memberFile),
      );
    const { metricsAddress } = broker.config;
    if (metricsAddress !== undefined)
      claim(
        `address ${metricsAddress.host ?? "0.0.0.0"}:${metricsAddress.port}`,
        settingOf(broker.static, ["odradek.metrics.port"], node.brokerFile),
      );
    for (const { listenerName, host, port } of broker.config.listeners)
      claim(
        `address ${formatAddress({ host, port })}`,
        settingOf(broker.static, listenerKeys, `${node.brokerFile}: ${listenerName}`),
      );
    const client = clientAddressOf(member);
    if (client !== undefined) claim(`address ${formatAddress(client)}`, clientPortSetting(node));
    if (member.self !== undefined) {
      claim(`address ${formatAddress({ host: member.self.host, port: member.self.quorumPort })}`, serverSetting(node));
      claim(
        `address ${formatAddress({ host: member.self.host, port: member.self.electionPort })}`,
        serverSetting(node),
      );
    }
  }
}

/** The files of a copied or moved cluster directory still name the old one, whose data it would use. */
async function checkNotMoved(node: Omit<ReadNode, "broker">, broker?: LoadedBroker): Promise<void> {
  const { member } = node;
  const real = async (path: string): Promise<string> =>
    (await realPath(path).catch(ignoreCodes("ENOENT", "ENOTDIR", "EACCES"))) ?? path;
  const home = await real(node.directory);
  const check = async (path: string, place: string): Promise<void> => {
    const name = nodeDirectories.find((each) => path.endsWith(`/node-${node.id}/${each}`));
    if (name === undefined || (await real(path)) === `${home}/${name}` || path === `${node.directory}/${name}`) return;
    const old = path.slice(0, -`/${name}`.length);
    throw new OperationalError(
      "ERR_CLUSTER_DIRECTORY",
      `${place} points into the cluster directory that this one was copied or moved from: ` +
        `replace ${old} with ${node.directory} in the files in ${node.directory}/config`,
    );
  };
  if (broker !== undefined)
    for (const path of broker.config.logDirs)
      await check(path, settingOf(broker.static, ["log.dirs", "log.dir"], node.brokerFile));
  for (const [key, path] of Object.entries({ dataDir: member.dataDir, dataLogDir: member.dataLogDir }))
    await check(path, settingOf(node.memberProperties, [key], node.memberFile));
}

function describeNode(node: ReadNode, isSecure: boolean): ClusterNode {
  const { id, directory, member, broker } = node;
  const { listeners, advertisedListeners, interBrokerListenerName, metricsAddress } = broker.config;
  const advertised = must(
    advertisedListeners.find((endpoint) => endpoint.listenerName === interBrokerListenerName),
    "the inter-broker listener",
  );
  if (listeners.some((listener) => listener.port === 0) || advertised.port === 0) {
    throw new OperationalError(
      "ERR_CLUSTER_DIRECTORY",
      `${settingOf(broker.static, listenerKeys, node.brokerFile)}: port 0 cannot be advertised to clients; choose a fixed port`,
    );
  }
  const { self } = member;
  const clientAddress = clientAddressOf(member, isSecure);
  if (clientAddress === undefined)
    throw new OperationalError(
      "ERR_CLUSTER_DIRECTORY",
      `${node.memberFile}: clientPort is missing: the brokers need it`,
    );
  const kafka = { host: advertised.host === "" ? hostname() : advertised.host, port: advertised.port };
  const quorumHost = self === undefined || member.quorumListenOnAllIPs ? "::" : self.host;
  return {
    id,
    directory,
    zookeeperProperties: node.memberFile,
    serverProperties: node.brokerFile,
    logFile: node.logFile,
    kafka,
    zookeeper: {
      host: isWildcardAddress(clientAddress.host) ? kafka.host : clientAddress.host,
      port: clientAddress.port,
    },
    listens: [
      ...listeners.map(({ host, port }) => ({ flag: portFlags.kafkaPort, host: host === "" ? "::" : host, port })),
      { flag: portFlags.zookeeperPort, ...clientAddress },
      ...(metricsAddress === undefined
        ? []
        : [{ flag: portFlags.metricsPort, host: metricsAddress.host ?? "::", port: metricsAddress.port }]),
      ...(self === undefined
        ? []
        : [
            { flag: portFlags.quorumPort, host: quorumHost, port: self.quorumPort },
            { flag: portFlags.electionPort, host: quorumHost, port: self.electionPort },
          ]),
    ],
  };
}
