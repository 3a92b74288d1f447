import { splitList } from "../../kafka/config/listeners.ts";
import { formatHost, isLoopback, parseAddress } from "../../lib/network/address.ts";
import { parseMember, type Member } from "../../zookeeper/config/ensemble.ts";
import { hasMemberVolume } from "./directories.ts";
import type { Given, Roles } from "./given.ts";
import type { Machine } from "./machine.ts";
import type { Settings } from "./settings.ts";
import type { Variable, Variables } from "./variables.ts";

/** As compose names a service's container: zookeeper, zk1, shop-zookeeper-1. */
const MEMBER_NAME = /(^|[-_])(zookeeper|zoo|zk)([-_]?\d+)*$/i;
const HOST = /^[\w.:-]{1,253}$/;

/** Decides what runs in this container, and sets broker.id and the server lines that follow from it. */
export function decideRoles(
  given: Given,
  kraft: Pick<Roles, "hasBroker" | "hasMember" | "memberId"> | undefined,
): Roles {
  const { variables, broker, member } = given;
  const listed = variables.take("ODRADEK_SERVERS");
  if (listed !== undefined) setServers(variables, member, listed.name, splitList(listed.value));
  const servers = [...member.properties.values()].flatMap(({ key, value }) => {
    const server = /^server\.\d+$/.test(key) ? parseMember(Number(key.slice("server.".length)), value) : "";
    return typeof server === "string" ? [] : [server];
  });
  const nodeId = idOf(variables, variables.take("ODRADEK_NODE_ID"));
  const ownId = idOf(variables, variables.take("ZOO_MY_ID", "ZOO_SERVER_ID", "ZOOKEEPER_SERVER_ID"));
  const memberId =
    kraft?.memberId ?? ownId ?? nodeId ?? servers.find(({ host }) => isOwnName(variables.machine, host))?.id;
  if (listed !== undefined && memberId === undefined)
    variables.refuse(listed.name, `this container (${variables.machine.hostName}) is not listed: set ODRADEK_NODE_ID`);
  const { hasBroker, hasMember } =
    statedRoles(variables) ??
    kraft ??
    (listed === undefined
      ? inferredRoles(given, servers)
      : { hasBroker: true, hasMember: servers.some(({ id }) => id === memberId) });
  if (nodeId !== undefined && hasBroker) broker.setDefault("broker.id", nodeId, "ODRADEK_NODE_ID");
  if (hasBroker && hasMember) broker.setDefault("broker.id", memberId ?? 1);
  return { hasBroker, hasMember, isEmbedded: hasBroker && hasMember && !given.namesMember, servers, memberId };
}

/** Makes an ensemble of these hosts, on ZooKeeper's usual ports. */
export function setServers(variables: Variables, member: Settings, origin: string, hosts: readonly string[]): void {
  const invalid = hosts.find((host) => !HOST.test(host) || /^[^:]*:\d+$/.test(host));
  if (invalid !== undefined) variables.refuse(origin, `expected host names without ports, not ${invalid}`);
  else if (new Set(hosts).size < hosts.length) variables.refuse(origin, "each node needs a host name of its own");
  else
    for (const [at, host] of hosts.entries()) member.set(`server.${at + 1}`, `${formatHost(host)}:2888:3888`, origin);
  // The container's name may not resolve yet, or to the address that it had before.
  member.setDefault("quorumListenOnAllIPs", "true", origin);
}

function idOf(variables: Variables, variable: Variable | undefined): number | undefined {
  if (variable === undefined) return undefined;
  const { name, value } = variable;
  if (/^\d{1,9}$/.test(value.trim())) return Number(value);
  if (value !== "ordinal") return variables.refuse(name, `expected a whole number or "ordinal", not ${value}`);
  const { hostName } = variables.machine;
  const ordinal = /-(\d{1,9})$/.exec(firstLabel(hostName))?.[1];
  if (ordinal !== undefined) return Number(ordinal) + 1;
  return variables.refuse(
    name,
    `the host name ${hostName} does not end in a number, as that of a StatefulSet's pod does`,
  );
}

function statedRoles(variables: Variables): Pick<Roles, "hasBroker" | "hasMember"> | undefined {
  const stated = variables.take("ODRADEK_ROLES");
  if (stated === undefined) return undefined;
  const roles = splitList(stated.value);
  if (roles.length === 0 || roles.some((role) => role !== "broker" && role !== "member"))
    return variables.refuse(stated.name, `expected broker, member or broker,member, not ${stated.value}`);
  return { hasBroker: roles.includes("broker"), hasMember: roles.includes("member") };
}

function inferredRoles(
  { variables: { machine }, broker, namesBroker, namesMember }: Given,
  servers: readonly Member[],
): Pick<Roles, "hasBroker" | "hasMember"> {
  const connect = broker.get("zookeeper.connect");
  const isNamedMember = [machine.hostName, machine.name].some((name) => MEMBER_NAME.test(firstLabel(name)));
  // Services often share one env_file, so variables for both servers do not prove that both are wanted.
  if (isNamedMember && (connect === undefined || namesMember)) return { hasBroker: false, hasMember: true };
  if (connect === undefined)
    return { hasBroker: namesBroker || !(namesMember || hasMemberVolume(machine)), hasMember: true };
  const hosts = splitList(connect.split("/")[0] ?? "").map((each) => parseAddress(each)?.host ?? "");
  const isOwn = (host: string): boolean => isLoopback(host) || isOwnName(machine, host);
  const namesSelf = hosts.some(isOwn) || servers.some(({ host }) => host === "0.0.0.0" || isOwn(host));
  return { hasBroker: true, hasMember: namesMember && namesSelf };
}

function isOwnName({ hostName, name, address }: Machine, host: string): boolean {
  if (/^[\d.]+$|:/.test(host)) return host === address;
  const label = firstLabel(host);
  // Compose names the container of the service kafka PROJECT-kafka-1.
  const service = firstLabel(name).replace(/[-_]\d+$/, "");
  return (
    [hostName, name].map(firstLabel).includes(label) || [`-${label}`, `_${label}`].some((end) => service.endsWith(end))
  );
}

function firstLabel(name: string): string {
  return name.split(".")[0]?.toLowerCase() ?? "";
}
