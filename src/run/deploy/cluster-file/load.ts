import { homedir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { USER_FILE_BYTES_MAX, type Disk } from "../../../host/disk.ts";
import { errorCode, OperationalError, plainMessage, toError } from "../../../lib/error.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { mergeProperties, type Properties } from "../../../lib/java/properties.ts";
import { decodeText } from "../../../lib/text/text-file.ts";
import { readBackup } from "./backup.ts";
import { checkEnvironment } from "./check-environment.ts";
import { checkLayout } from "./check-layout.ts";
import { checkSettings } from "./check-settings.ts";
import { checkSharedHosts } from "./check-shared-hosts.ts";
import { clusterKeyAdvice } from "./key-advice.ts";
import { readListeners } from "./listeners.ts";
import { namesOwnHost, OWN_ADDRESS } from "./own-address.ts";
import { hasTwoRooms, TWO_ROOM_REPLICAS, withVoters } from "./racks.ts";
import { clusterFileSchema, type ClusterFile } from "./schema.ts";
import { isPassword, joinItems } from "./setting-lists.ts";
import { YamlSource, type KeyPath } from "../../../lib/config/yaml-source.ts";
import { CONTROLLER, type ClusterSpec, type HostSpec, type PathsSpec } from "./spec.ts";
import { readStandby } from "./standby.ts";

/** Throws ERR_CONFIG_FILE if the file can't be read, and a ConfigError that lists its mistakes with line and key. */
export async function loadClusterFile(disk: Pick<Disk, "readFile">, file: string): Promise<ClusterSpec> {
  const bytes = await disk.readFile(file, USER_FILE_BYTES_MAX).catch((thrown: unknown) => {
    const problem =
      errorCode(thrown) === "ENOENT"
        ? "does not exist: write one with odradek init, or name another with --file"
        : `can't be read: ${plainMessage(toError(thrown))}`;
    throw new OperationalError("ERR_CONFIG_FILE", `${file} ${problem}`, { cause: thrown });
  });
  return parseClusterFile(decodeText(bytes, file), file);
}

export function parseClusterFile(text: string, file: string): ClusterSpec {
  const source = new YamlSource(text, file, clusterKeyAdvice);
  const content = source.read(clusterFileSchema);
  const local = (path: string | undefined): string | undefined =>
    path === undefined ? undefined : resolve(dirname(file), expandHome(path));
  const { ssh, ports, environment } = content;
  const listeners = readListeners(content, source, local);
  const nodes = readNodes(content, source, file).map((node, index) => ({ ...node, ...listeners[index] }));
  const isStretched = hasTwoRooms(nodes) && nodes.some(({ brokers }) => brokers === 0);
  const spec: ClusterSpec = {
    file,
    engine: content.engine ?? "odradek",
    tarball: local(content.tarball),
    security: content.security ?? false,
    kraft: content.kraft === true ? { metadataVersion: content.metadataVersion } : undefined,
    user: content.user ?? "kafka",
    ssh: { user: ssh?.user, key: local(ssh?.key), port: ssh?.port, options: ssh?.options ?? [] },
    paths: readPaths(content),
    ports: {
      kafka: ports?.kafka ?? 9092,
      secure: ports?.secure,
      internal: ports?.internal,
      zookeeper: ports?.zookeeper ?? 2181,
      quorum: ports?.quorum ?? 2888,
      election: ports?.election ?? 3888,
      // 9093 is where a cluster that was secured while it ran has its clients.
      controller: ports?.controller ?? 9094,
      metrics: ports?.metrics,
      zookeeperMetrics: ports?.zookeeperMetrics,
      registry: content.registry === true ? (ports?.registry ?? 8081) : undefined,
    },
    zookeeperIdOffset: content.zookeeperIdOffset,
    unset: content.unset,
    nodes,
    replicas: content.replicas ?? (isStretched ? TWO_ROOM_REPLICAS : undefined),
    ...(content.hosts.some(({ brokers = 1 }) => brokers > 1) && { sharesHosts: true }),
    environment: {
      kafka: new Map(Object.entries(environment?.kafka ?? {})),
      zookeeper: new Map(Object.entries(environment?.zookeeper ?? {})),
      [CONTROLLER]: new Map([
        ...Object.entries(environment?.kafka ?? {}).filter(([name]) =>
          ["JAVA_HOME", "PATH", "CLASSPATH"].includes(name),
        ),
        ...Object.entries(environment?.controller ?? {}),
      ]),
    },
    warnings: [],
  };
  if (spec.kraft === undefined) {
    const paths = content.hosts.flatMap((host, index) =>
      host.controller === undefined ? [] : [["hosts", index, "controller"]],
    );
    for (const path of [...paths, ...(content.metadataVersion === undefined ? [] : [["metadataVersion"]])])
      source.addProblem(path, "this needs kraft: true; docs/operate/kafka-4.md has the stages that lead there");
  }
  checkLayout(spec, source);
  checkEnvironment(spec, source);
  // The settings are checked as part of the finished files, which a faulty layout would make faulty too.
  source.throwIfInvalid();
  const { problems, warnings } = checkSettings(spec);
  pushAll(source.problems, problems);
  source.throwIfInvalid();
  checkSharedHosts(spec, source);
  source.throwIfInvalid();
  const { backup, standby } = content;
  const checked: ClusterSpec = {
    ...spec,
    ...(backup && { backup: readBackup({ ...backup, rcloneConfig: local(backup.rcloneConfig) }, spec, source) }),
    warnings,
  };
  if (standby === undefined) return checked;
  const paths = { from: local(standby.from), fromCommandConfig: local(standby.fromCommandConfig) };
  return { ...checked, standby: readStandby({ ...standby, ...paths }, checked, source) };
}

export function expandHome(path: string): string {
  return path.startsWith("~/") ? join(homedir(), path.slice(2)) : path;
}

function readPaths({ paths }: ClusterFile): PathsSpec {
  const install = paths?.install ?? "/opt/kafka";
  return {
    install,
    logDirs: paths?.logDirs ?? [`${install}/logs`],
    zookeeperData: paths?.zookeeperData ?? `${install}/zookeeper`,
    zookeeperLog: paths?.zookeeperLog ?? `${install}/log/zookeeper`,
    controllerData: paths?.controllerData ?? `${install}/controller`,
    chroot: paths?.chroot === "/" ? "" : (paths?.chroot ?? ""),
  };
}

function readNodes(content: ClusterFile, source: YamlSource, file: string): HostSpec[] {
  const properties = (path: KeyPath, values: ClusterFile["settings"] = {}): Properties =>
    new Map(
      Object.entries(values).map(([key, given]) => {
        if (Array.isArray(given) && isPassword(key))
          source.addProblem([...path, key], "expected one value: put quotes around one that begins with [");
        const value = Array.isArray(given) ? joinItems(key, given) : given;
        return [key, { key, value, origin: file, line: source.lineOf([...path, key]) }];
      }),
    );
  const common = {
    settings: properties(["settings"], content.settings),
    zookeeperSettings: properties(["zookeeperSettings"], content.zookeeperSettings),
  };
  const hosts = content.hosts.map((host, index) => {
    const merged = (key: "settings" | "zookeeperSettings"): Properties =>
      withOwnAddress(mergeProperties(common[key], properties(["hosts", index, key], host[key])), host.address);
    return {
      id: host.id ?? index + 1,
      address: host.address,
      sshHost: host.ssh ?? host.address,
      rack: host.rack,
      brokers: host.brokers ?? 1,
      votes: host.controller ?? host.zookeeper ?? (host.brokers === 0 ? true : undefined),
      settings: merged("settings"),
      zookeeperSettings: merged("zookeeperSettings"),
      line: source.lineOf(["hosts", index]),
    };
  });
  return withVoters(hosts, { usesKraft: content.kraft === true });
}

function withOwnAddress(settings: Properties, address: string): Properties {
  const result = new Map(settings);
  for (const [key, property] of settings)
    if (namesOwnHost(key)) result.set(key, { ...property, value: property.value.replaceAll(OWN_ADDRESS, address) });
  return result;
}
