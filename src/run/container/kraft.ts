import { splitList } from "../../kafka/config/listeners.ts";
import { formatHost, isLoopback, parseAddress, type Address } from "../../lib/network/address.ts";
import { earlierVoters } from "./ensemble-growth.ts";
import type { Given, Roles } from "./given.ts";
import { isSecured, protocolsOf } from "./listeners.ts";
import type { Login } from "./logins.ts";
import { setServers } from "./roles.ts";
import type { Variables } from "./variables.ts";

export interface Kraft extends Pick<Roles, "hasBroker" | "hasMember" | "memberId"> {
  /** Whether other containers may need this one's member. */
  readonly isShared: boolean;
  readonly controllerAddresses: readonly Address[];
}

/** Written by container/bin/kafka-storage.sh. */
const SCRAM_USERS_FILE = "/etc/kafka/odradek-scram-users";
const MEMBER_PORTS = new Set([2181, 2888, 3888]);
const STANDARD_AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const ONLY_KRAFT = new RegExp(
  "^(CLUSTER_ID|KAFKA_(CFG_)?(ENABLE_KRAFT|(KRAFT_)?CLUSTER_ID|" +
    String.raw`SKIP_KRAFT_STORAGE_INIT|INITIAL_CONTROLLERS|CONTROLLER_(USER|PASSWORD|QUORUM_\w+)))$`,
);

/**
 * Turns settings for KRaft mode into settings for ZooKeeper mode: a member runs in the place of each controller.
 * Returns undefined if the settings are for ZooKeeper mode.
 */
export function replaceKraft({ variables, broker, member }: Given): Kraft | undefined {
  const nodeId = broker.remove("node.id");
  if (nodeId !== undefined) broker.setDefault("broker.id", nodeId.value, nodeId.name);
  const roles = broker.remove("process.roles");
  const voters = broker.remove("controller.quorum.voters") ?? broker.remove("controller.quorum.bootstrap.servers");
  const names = broker.remove("controller.listener.names");
  const controllerListeners = splitList(names?.value.toUpperCase() ?? "");
  const protocols = protocolsOf(broker);
  const prefixes = controllerListeners.map((name) => `listener.name.${name.toLowerCase()}.`);
  const keys = [...broker.properties.keys()].filter(
    (key) =>
      /^(controller\.quorum\.|metadata\.log\.dir$|sasl\.mechanism\.controller\.protocol$)/.test(key) ||
      prefixes.some((prefix) => key.startsWith(prefix)),
  );
  const unused = [roles, voters, names, ...keys.map((key) => broker.remove(key)), ...variables.takeAll(ONLY_KRAFT)];
  variables.setAside(
    unused.flatMap((each) => each?.name ?? []),
    "these configure KRaft, and Odradek runs a ZooKeeper member in the place of each controller",
  );
  const isForControllers = (listener: string): boolean =>
    controllerListeners.includes(listener.split(":")[0]?.toUpperCase() ?? "");
  const controllerAddresses = splitList(broker.get("listeners") ?? "")
    .filter(isForControllers)
    .flatMap((listener) => {
      const { host = "", port } = parseAddress(listener.replace(/^.*\/\//, "").replace(/^:(?=\d+$)/, "0.0.0.0:")) ?? {};
      return port === undefined || MEMBER_PORTS.has(port) ? [] : [{ host, port }];
    });
  for (const key of ["listeners", "advertised.listeners"]) {
    const rest = splitList(broker.get(key) ?? "").filter((listener) => !isForControllers(listener));
    if (rest.length > 0) broker.set(key, rest.join(","));
    else broker.remove(key);
  }
  if (broker.get("authorizer.class.name") === STANDARD_AUTHORIZER)
    broker.set("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer");
  if (roles === undefined) return undefined;
  broker.setDefault("broker.id.generation.enable", String(!broker.has("broker.id")));

  const stated = splitList(roles.value.toLowerCase());
  if (stated.length === 0 || stated.some((role) => role !== "broker" && role !== "controller"))
    variables.refuse(roles.name, `expected broker, controller or broker,controller, not ${roles.value}`);
  const [hasBroker, hasMember] = [stated.includes("broker"), stated.includes("controller")];
  variables.setAside(
    [broker.remove("zookeeper.connect")].flatMap((each) => each?.name ?? []),
    `${roles.name} selects KRaft mode`,
  );
  const controllers = splitList(voters?.value ?? "")
    .map((voter) => {
      const [, id, address = ""] = /^(?:(\d+)@)?(.*)$/s.exec(voter) ?? [];
      return { id: Number(id), host: parseAddress(address)?.host ?? address };
    })
    .toSorted((a, b) => a.id - b.id || a.host.localeCompare(b.host, "en"));
  const areControllersSecured = controllerListeners.some(
    (name) => (protocols.get(name) ?? "PLAINTEXT") !== "PLAINTEXT",
  );
  const isProtected = isSecured(broker) || areControllersSecured;
  if (hasBroker && hasMember && controllers.length <= 1) {
    const isShared = !isProtected && controllers.some(({ host }) => !isLoopback(host));
    return { hasBroker, hasMember, memberId: undefined, isShared, controllerAddresses };
  }
  // Plaintext controllers accept anyone too. On the host's network, the members would do so on more addresses.
  const { hasHostNetwork } = variables.machine;
  if (areControllersSecured || (isProtected && hasHostNetwork))
    variables.refuse(
      roles.name,
      "a secured KRaft cluster of several containers can't be translated, because its members would accept anyone: " +
        "replace the KRaft settings by ODRADEK_SERVERS, and secure the members with ZOOKEEPER_* variables",
    );
  const hosts = controllers.map(({ host }) => host);
  if (voters === undefined) variables.refuse(roles.name, "requires KAFKA_CONTROLLER_QUORUM_VOTERS");
  else if (hasHostNetwork && new Set(hosts).size < hosts.length)
    for (const [at, host] of hosts.map(formatHost).entries())
      member.set(`server.${at + 1}`, `${host}:${2888 + at}:${3888 + at};${host}:${2181 + at}`, voters.name);
  else setServers(variables, member, voters.name, hosts);
  const place = controllers.findIndex(({ id }) => id === Number(broker.get("broker.id")));
  return { hasBroker, hasMember, memberId: place === -1 ? undefined : place + 1, isShared: true, controllerAddresses };
}

/** The name of a setting that lists more than one voter. Call it before `replaceKraft`, which removes them. */
export function severalVoters({ variables, broker }: Given): string | undefined {
  const keys = ["controller.quorum.voters", "controller.quorum.bootstrap.servers"].filter((key) => broker.has(key));
  return [
    ...keys.map((key) => ({ name: broker.originOf(key), value: broker.get(key) ?? "" })),
    ...variables.unused(/^KAFKA_(CFG_)?INITIAL_CONTROLLERS$/),
  ].find(({ value }) => splitList(value).length > 1)?.name;
}

/** Each such container would be healthy, and hold other records than the rest. Call it after `placeData`. */
export function checkLoneVoter(given: Given, { hasBroker, hasMember, servers }: Roles, origin: string): void {
  const { variables, broker } = given;
  const isOwnCluster = hasBroker && hasMember && servers.length <= 1 && !broker.has("zookeeper.connect");
  if (!isOwnCluster) return;
  const advice =
    "To join them, set KAFKA_PROCESS_ROLES, KAFKA_NODE_ID and KAFKA_CONTROLLER_QUORUM_VOTERS, and use empty volumes. " +
    "To run alone, remove the list";
  if (hasRunAlone(given))
    variables.warnings.push(
      `${origin} lists several voters, but this container's volume holds a cluster of its own, so it runs alone. ${advice}`,
    );
  else variables.refuse(origin, `lists several voters, but this container would be a cluster of its own. ${advice}`);
}

function hasRunAlone(given: Given): boolean {
  const hasData = given.variables.machine.exists(`${given.member.get("dataDir")}/version-2`);
  const voters = hasData ? earlierVoters(given) : undefined;
  return voters !== undefined && voters.length <= 1;
}

/** The users of `kafka-storage.sh format --add-scram 'SCRAM-SHA-256=[name=alice,password=secret]'`. */
export function formattedUsers(variables: Variables): Login[] {
  const origin = "kafka-storage.sh --add-scram";
  const text = variables.machine.exists(SCRAM_USERS_FILE) ? variables.readText(origin, SCRAM_USERS_FILE) : undefined;
  return (text?.split("\n") ?? []).flatMap((line) => {
    const [name, password] = ["name", "password"].map(
      (key) => new RegExp(String.raw`^SCRAM-SHA-\d+=\[(?:.*,)?${key}=("?)([^,]+?)\1(?:,.*)?\]$`).exec(line)?.[2],
    );
    if (name !== undefined && password !== undefined) return [{ name, password }];
    return variables.refuse(origin, "expected SCRAM-SHA-256=[name=NAME,password=PASSWORD]") ?? [];
  });
}
