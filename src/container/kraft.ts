import { splitList } from "../kafka/config/listeners.ts";
import { isLoopback, parseAddress } from "../lib/address.ts";
import type { Given, Roles } from "./given.ts";
import { isSecured, protocolsOf } from "./listeners.ts";
import { setServers } from "./roles.ts";

export interface Kraft extends Pick<Roles, "hasBroker" | "hasMember" | "memberId"> {
  /** Whether other containers may need this one's member. */
  readonly isShared: boolean;
}

const STANDARD_AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const ONLY_KRAFT =
  /^(CLUSTER_ID|KAFKA_(CFG_)?(ENABLE_KRAFT|(KRAFT_)?CLUSTER_ID|SKIP_KRAFT_STORAGE_INIT|INITIAL_CONTROLLERS|CONTROLLER_(USER|PASSWORD|QUORUM_\w+)))$/;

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
  for (const key of ["listeners", "advertised.listeners"]) {
    const rest = splitList(broker.get(key) ?? "").filter(
      (listener) => !controllerListeners.includes(listener.split(":")[0]?.toUpperCase() ?? ""),
    );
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
  const isProtected =
    isSecured(broker) || controllerListeners.some((name) => (protocols.get(name) ?? "PLAINTEXT") !== "PLAINTEXT");
  if (hasBroker && hasMember && controllers.length <= 1) {
    const isShared = !isProtected && controllers.some(({ host }) => !isLoopback(host));
    return { hasBroker, hasMember, memberId: undefined, isShared };
  }
  if (isProtected)
    variables.refuse(
      roles.name,
      "a secured KRaft cluster of several containers can't be translated, because its members would accept anyone: " +
        "replace the KRaft settings by ODRADEK_SERVERS, and secure the members with ZOOKEEPER_* variables",
    );
  if (voters === undefined) variables.refuse(roles.name, "requires KAFKA_CONTROLLER_QUORUM_VOTERS");
  else
    setServers(
      variables,
      member,
      voters.name,
      controllers.map(({ host }) => host),
    );
  const place = controllers.findIndex(({ id }) => id === Number(broker.get("broker.id")));
  return { hasBroker, hasMember, memberId: place === -1 ? undefined : place + 1, isShared: true };
}
