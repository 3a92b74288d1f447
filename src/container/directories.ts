import { splitList } from "../kafka/config/listeners.ts";
import { decodeProperties } from "../lib/properties.ts";
import type { Machine } from "./machine.ts";
import type { Given, Roles } from "./given.ts";
import type { Variables } from "./variables.ts";

/** Where another image keeps its data, after the places at which people mount a volume for it. */
type Volume = readonly [mountPoints: readonly string[], path: string];

const BROKER_VOLUMES: readonly Volume[] = [
  [["/bitnami", "/bitnami/kafka"], "/bitnami/kafka/data"],
  [["/var/lib/kafka"], "/var/lib/kafka/data"],
  [["/kafka"], "/kafka/kafka-logs-HOSTNAME"],
  [[], "/tmp/kraft-combined-logs"],
  [[], "/tmp/kafka-logs"],
];
const MEMBER_VOLUMES: readonly Volume[] = [
  [["/bitnami", "/bitnami/zookeeper"], "/bitnami/zookeeper/data"],
  [["/var/lib/zookeeper"], "/var/lib/zookeeper/data"],
  [[], "/opt/zookeeper-3.4.13/data"],
  [[], "/data"],
];
const MEMBER_LOG_VOLUMES: readonly Volume[] = [
  [["/var/lib/zookeeper"], "/var/lib/zookeeper/log"],
  [[], "/datalog"],
];

function mounted({ mountPoints, hostName }: Machine, volumes: readonly Volume[]): string | undefined {
  const found = volumes.find(([above, path]) => [...above, path].some((each) => mountPoints.has(each)));
  return found?.[1].replace("HOSTNAME", hostName);
}

/** Whether a volume is mounted that only a ZooKeeper image would have. */
export function hasMemberVolume(machine: Machine): boolean {
  const own = [...machine.mountPoints].some((path) => /^\/(datalog$|(bitnami|var\/lib|opt)\/zookeeper)/.test(path));
  return own || machine.exists("/data/version-2");
}

/** Sets log.dirs, dataDir and dataLogDir, and returns them. */
export function placeData({ variables, broker, member }: Given, roles: Roles): string[] {
  const { machine } = variables;
  const home = variables.take("ODRADEK_DATA_DIR")?.value ?? "/var/lib/odradek";
  const memberVolume = roles.isEmbedded ? undefined : mounted(machine, MEMBER_VOLUMES);
  const key = broker.has("log.dirs") || !broker.has("log.dir") ? "log.dirs" : "log.dir";
  const [first, ...others] = splitList(broker.get(key) ?? mounted(machine, BROKER_VOLUMES) ?? "");
  const origin = broker.has(key) ? broker.originOf(key) : "the volume";
  for (const directory of [first ?? home, ...others]) refuseKraftData(variables, origin, directory);

  // The member's data must last as long as the broker's, and a log directory may hold nothing but partitions.
  const isShared = roles.hasBroker && roles.hasMember && !member.has("dataDir") && memberVolume === undefined;
  if (isShared && first !== undefined && machine.exists(`${first}/meta.properties`) && !isKraftData(variables, first))
    variables.refuse(
      origin,
      `${first} holds the data of a broker that used a separate ZooKeeper: set KAFKA_ZOOKEEPER_CONNECT to that ZooKeeper`,
    );
  const isNested = first === undefined || isShared || machine.exists(`${first}/kafka/meta.properties`);
  const logDirs = [isNested ? `${first ?? home}/kafka` : first, ...others];
  if (isNested) refuseKraftData(variables, origin, logDirs[0] ?? "");
  if (roles.hasBroker) broker.set(key, logDirs.join(","));
  if (roles.hasMember) {
    member.setDefault("dataDir", memberVolume ?? `${(isShared ? first : undefined) ?? home}/zookeeper`);
    const logVolume = roles.isEmbedded ? undefined : mounted(machine, MEMBER_LOG_VOLUMES);
    if (logVolume !== undefined) member.setDefault("dataLogDir", logVolume);
  }
  const ofMember = ["dataDir", "dataLogDir"].flatMap((each) => member.get(each) ?? []);
  return [...(roles.hasBroker ? logDirs : []), ...(roles.hasMember ? ofMember : [])];
}

export function refuseKraftData(variables: Variables, origin: string, directory: string): void {
  if (isKraftData(variables, directory))
    variables.refuse(
      origin,
      `${directory} holds data that Kafka wrote in KRaft mode, which Odradek cannot read. Nothing in it was changed. ` +
        "Use an empty volume; to keep the records, copy them from the old cluster with odradek backup and odradek restore",
    );
}

function isKraftData(variables: Variables, directory: string): boolean {
  const path = `${directory}/meta.properties`;
  if (!variables.machine.exists(path)) return variables.machine.exists(`${directory}/__cluster_metadata-0`);
  const bytes = variables.read("the volume", path);
  return bytes !== undefined && decodeProperties(bytes, path).get("version")?.value.trim() === "1";
}
