import { splitList } from "../../kafka/config/listeners.ts";
import { must } from "../../lib/assert.ts";
import { decodeProperties } from "../../lib/java/properties.ts";
import type { Machine } from "./machine.ts";
import type { Given, Roles } from "./given.ts";
import type { Variables } from "./variables.ts";

/** Where another image keeps its data, after the places at which people mount a volume for it. */
type Volume = readonly [mountPoints: readonly string[], path: string];

const HOME = "/var/lib/odradek";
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

/** Where each server may keep its data if no setting names a place, given the volumes that are mounted. */
export function defaultDirectories(machine: Machine): { broker: string[]; member: string[] } {
  const volume = mounted(machine, BROKER_VOLUMES) ?? HOME;
  const ofMember = [MEMBER_VOLUMES, MEMBER_LOG_VOLUMES].flatMap((volumes) => mounted(machine, volumes) ?? []);
  return { broker: [volume, `${volume}/kafka`], member: [...ofMember, `${volume}/zookeeper`] };
}

/** Whether a volume is mounted that only a ZooKeeper image would have. */
export function hasMemberVolume(machine: Machine): boolean {
  const own = [...machine.mountPoints].some((path) => /^\/(data(log)?$|(bitnami|var\/lib|opt)\/zookeeper)/.test(path));
  return own || machine.exists("/data/version-2");
}

/** Sets log.dirs, dataDir and dataLogDir, and returns them. Existing data stays in use, whatever else has changed. */
export function placeData({ variables, broker, member }: Given, roles: Roles): string[] {
  const { machine } = variables;
  const home = variables.take("ODRADEK_DATA_DIR")?.value ?? HOME;
  const key = broker.has("log.dirs") || !broker.has("log.dir") ? "log.dirs" : "log.dir";
  const stated = splitList(broker.get(key) ?? mounted(machine, BROKER_VOLUMES) ?? "");
  const [first = home, ...others] = stated;
  const origin = broker.has(key) ? broker.originOf(key) : "the volume";
  const given = [first, ...others];
  for (const directory of given) refuseKraftData(variables, origin, directory);

  const memberVolume = mounted(machine, MEMBER_VOLUMES);
  if (roles.hasMember && !member.has("dataDir")) {
    // The member's data must last as long as the broker's.
    const beside = roles.hasBroker ? given.flatMap(memberDirectoriesOf) : [`${home}/zookeeper`];
    const found = [...beside, memberVolume].find((each) => each !== undefined && machine.exists(`${each}/version-2`));
    const dataDir = found ?? (roles.isEmbedded ? undefined : memberVolume) ?? must(beside[0], "a data directory");
    const foreign = given.find((each) => machine.exists(`${each}/meta.properties`) && !isKraftData(variables, each));
    if (roles.hasBroker && found === undefined && dataDir !== memberVolume && foreign !== undefined)
      variables.refuse(
        origin,
        `${foreign} holds the data of a broker that used a separate ZooKeeper: set KAFKA_ZOOKEEPER_CONNECT to that ZooKeeper`,
      );
    member.setDefault("dataDir", dataDir);
  }
  const logVolume = mounted(machine, MEMBER_LOG_VOLUMES);
  const isBesideBroker = roles.hasBroker && given.flatMap(memberDirectoriesOf).includes(member.get("dataDir") ?? "");
  if (roles.hasMember && logVolume !== undefined && (!isBesideBroker || machine.exists(`${logVolume}/version-2`)))
    member.setDefault("dataLogDir", logVolume);

  // A log directory may hold nothing but partitions.
  const isNested = (directory: string): boolean =>
    stated.length === 0 ||
    member.get("dataDir") === `${directory}/zookeeper` ||
    machine.exists(`${directory}/kafka/meta.properties`);
  const logDirs = given.map((directory) => (isNested(directory) ? `${directory}/kafka` : directory));
  for (const directory of logDirs) if (!given.includes(directory)) refuseKraftData(variables, origin, directory);
  if (roles.hasBroker) broker.set(key, logDirs.join(","));
  const ofMember = ["dataDir", "dataLogDir"].flatMap((each) => member.get(each) ?? []);
  return [...(roles.hasBroker ? logDirs : []), ...(roles.hasMember ? ofMember : [])];
}

/** Where a container that runs both servers may have put its member, if it was given this log directory or the one above. */
function memberDirectoriesOf(logDirectory: string): string[] {
  const above = /^(.*)\/kafka\/?$/.exec(logDirectory)?.[1];
  return [logDirectory, ...(above === undefined ? [] : [above])].map((each) => `${each}/zookeeper`);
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
