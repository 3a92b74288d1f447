import { existsSync } from "node:fs";
import type { Command } from "commander";
import type { ClusterTarget } from "../../admin/health/target.ts";
import { holdsCluster, noClusterError } from "../../run/local-cluster/cluster-directory.ts";
import type { Host } from "../../host/host.ts";
import { absolutePath } from "../../host/real/system.ts";
import { OperationalError, UsageError } from "../../lib/error.ts";
import { joined } from "../../lib/text/printable.ts";
import { parseConnectString, type ConnectString } from "../../zookeeper/client/connect-string.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { bootstrapOf, type BootstrapOptions } from "../connection/bootstrap.ts";
import { ensembleSecurityOf, securityOf } from "../connection/client-security.ts";
import {
  nodePropertiesOf,
  filesIn,
  loadNode,
  localNodeFiles,
  targetOf,
  withoutSamples,
  type LoadedNode,
  type NodeFiles,
} from "../../run/node/installed/files.ts";
import { addProfileOption } from "../profiles/option.ts";
import type { Profile } from "../profiles/store.ts";
import type { Subject } from "../connection/subject-home.ts";
import { commandConfigOption, useConfiguredBrokers } from "./command-config.ts";

/** The options that say which cluster `status`, `doctor` and `zk` look at. */
export interface SubjectOptions extends BootstrapOptions {
  readonly activeProfile?: Profile | undefined;
  readonly zookeeper?: string | undefined;
  readonly serverConfig?: string | undefined;
  readonly zookeeperConfig?: string | undefined;
  /** Where to look if --dir has its default and holds no cluster. */
  readonly installation?: string | undefined;
}

export function addSubjectOptions(command: Command, directory: string): Command {
  return addProfileOption(command, "zookeeper")
    .option("--dir <directory>", "a local cluster, or a node's directory; by default also this installation", directory)
    .option("-b, --bootstrap <host:port,...>", "brokers of any cluster")
    .option("--bootstrap-server <host:port,...>", "same as --bootstrap")
    .option("--zookeeper <host:port,.../chroot>", "ZooKeeper members of any cluster")
    .option("--server-config <file>", "a node's server.properties")
    .option("--zookeeper-config <file>", "a node's zookeeper.properties")
    .addOption(commandConfigOption())
    .hook("preAction", useConfiguredBrokers);
}

/** Adds the security of --command-config, or else of the nodes' own files. Without the latter, a survey still helps. */
export async function securedTarget(
  target: ClusterTarget,
  nodes: readonly LoadedNode[],
  options: SubjectOptions,
  io: AdminIo,
): Promise<ClusterTarget> {
  const sources = { ...options, nodeProperties: nodePropertiesOf(nodes) };
  try {
    const security = await securityOf(sources, io);
    return { ...target, security, zookeeperSecurity: await ensembleSecurityOf(sources, io.host) };
  } catch (error) {
    if (options.commandConfig !== undefined || !(error instanceof OperationalError)) throw error;
    io.err(error.message);
    return target;
  }
}

/** The command's options, with `installation` unless --dir was given. */
export function subjectOptions<T extends SubjectOptions>(command: Command, installation: string): T {
  const isDefault = command.getOptionValueSource("dir") === "default";
  return { ...command.opts<T>(), installation: isDefault ? installation : undefined };
}

/** Throws ERR_USAGE for options that exclude each other, and ERR_CLUSTER_DIRECTORY if there is nothing to look at. */
export async function subjectOf(options: SubjectOptions, host: Host): Promise<Subject> {
  const { zookeeper, serverConfig, zookeeperConfig } = options;
  const hasBootstrap = (options.bootstrap ?? options.bootstrapServer) !== undefined;
  const hasFiles = (serverConfig ?? zookeeperConfig) !== undefined;
  if (hasBootstrap || zookeeper !== undefined) {
    if (hasFiles) throw new UsageError("give either a node's files, or --bootstrap and --zookeeper");
    const bootstrap = hasBootstrap ? await bootstrapOf(options) : [];
    return {
      kind: "remote",
      target: { bootstrap, zookeeper: zookeeper === undefined ? undefined : connectOf(zookeeper) },
    };
  }
  if (hasFiles) {
    const absolute = (path: string | undefined): string | undefined => (path === undefined ? path : absolutePath(path));
    return { kind: "node", files: { server: absolute(serverConfig), zookeeper: absolute(zookeeperConfig) } };
  }
  const subject = await subjectInDirectory(options, host);
  if (subject !== undefined) return subject;
  throw await noClusterError(
    absolutePath(options.dir),
    "name another with --dir, --bootstrap, --zookeeper or --server-config",
  );
}

/** The local cluster or the node in --dir, or else the node that this installation has been set up as. */
export async function subjectInDirectory(
  { dir, installation }: SubjectOptions,
  host: Host,
): Promise<Subject | undefined> {
  const directory = absolutePath(dir);
  // The working directory may be one that this user cannot read, as after sudo -u.
  if (existsSync(directory) && (await holdsCluster(directory))) return { kind: "local", directory };
  const found = filesIn(installation ?? directory);
  if (found === undefined) return undefined;
  const { broker, member } = withoutSamples(await loadNode(host, found));
  if (broker !== undefined || member !== undefined)
    return { kind: "node", files: { server: broker?.file, zookeeper: member?.file } };
  return installation === undefined ? { kind: "node", files: found } : undefined;
}

/** The config files of the subject's nodes on this machine. */
export async function filesOf(subject: Subject): Promise<NodeFiles[]> {
  if (subject.kind === "local") return localNodeFiles(subject.directory);
  return subject.kind === "node" ? [subject.files] : [];
}

export function connectOf(text: string, option = "--zookeeper"): ConnectString {
  try {
    return parseConnectString(text);
  } catch (error) {
    throw error instanceof OperationalError ? new UsageError(`${option}: ${error.message}`) : error;
  }
}

/** How to reach a node's cluster. Throws ERR_CONFIG if its files are too wrong to tell. */
export function requireTarget(node: LoadedNode): ClusterTarget {
  const target = targetOf([node]);
  if (target !== undefined) return target;
  const errors = [...(node.broker?.errors ?? []), ...(node.member?.errors ?? [])].map(({ message }) => message);
  throw new OperationalError("ERR_CONFIG", joined(["the node's files name no usable address:", ...errors], "\n  "));
}
