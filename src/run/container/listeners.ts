import { isWildcardAddress } from "../../host/net.ts";
import { parseEndpoints, parseProtocolMap, splitList } from "../../kafka/config/listeners.ts";
import type { Endpoint } from "../../kafka/protocol/endpoint.ts";
import { securityProtocols, type SecurityProtocol } from "../../kafka/protocol/security-protocol.ts";
import { formatAddress, isLoopback, type Address } from "../../lib/network/address.ts";
import type { Settings } from "./settings.ts";
import type { Variables } from "./variables.ts";

/** Its advertised addresses are the ones for clients on the host (host-clients.ts). Nobody connects to its port. */
export const HOST_LISTENER = "ODRADEK_HOST";
const SELF_LISTENER = "ODRADEK_SELF";
const PRIVATE_PORT = { host: "127.0.0.1", port: 0, securityProtocol: "PLAINTEXT" } as const;
const MAP = "listener.security.protocol.map";

export interface ListenerOptions {
  /** What other containers connect to. */
  readonly name: string;
  /** Whether this is the cluster's only broker, as far as its settings tell. */
  readonly isAlone: boolean;
}

export function protocolsOf(broker: Settings): Map<string, SecurityProtocol> {
  const standard = securityProtocols.map((protocol) => [protocol, protocol] as const);
  return new Map([...standard, ...parseProtocolMap(broker.get(MAP) ?? "").value]);
}

/** The valid ones. The broker reports the others. */
export function listenersOf(broker: Settings, key = "listeners"): readonly Endpoint[] {
  return parseEndpoints(broker.get(key) ?? "", protocolsOf(broker), { distinctPorts: false }).value;
}

export function isSecured(broker: Settings): boolean {
  const endpoints = [...listenersOf(broker), ...listenersOf(broker, "advertised.listeners")];
  return broker.has("authorizer.class.name") || endpoints.some((each) => each.securityProtocol !== "PLAINTEXT");
}

export function interBrokerListenerOf(broker: Settings): string {
  const name = broker.get("inter.broker.listener.name") ?? broker.get("security.inter.broker.protocol");
  return name?.toUpperCase() ?? "PLAINTEXT";
}

/**
 * Completes listeners and advertised.listeners. Returns the listener that serves both the host and other containers,
 * if the settings leave its address open.
 */
export function completeListeners(
  variables: Variables,
  broker: Settings,
  options: ListenerOptions,
): string | undefined {
  fillListeners(variables, broker);
  const given = ["listeners", "advertised.listeners"].map((key) => splitList(broker.get(key) ?? "").length);
  const listeners = [...listenersOf(broker)];
  const stated = listenersOf(broker, "advertised.listeners");
  if (listeners.length !== given[0] || stated.length !== given[1]) return undefined;
  const isOpen = ({ host }: Endpoint): boolean => host === "" || isWildcardAddress(host);
  const wanted = stated.length > 0 ? stated : listeners;
  const advertised = wanted.map((each) => (isOpen(each) ? { ...each, host: options.name } : each));
  const added: string[] = [];
  const add = (listenerName: string, address: Address): void => {
    listeners.push({ listenerName, ...PRIVATE_PORT });
    advertised.push({ listenerName, ...PRIVATE_PORT, ...address });
    added.push(`${listenerName}:PLAINTEXT`);
  };

  const [only] = wanted;
  if (only !== undefined && wanted.length === 1 && !broker.has("security.inter.broker.protocol"))
    broker.setDefault("inter.broker.listener.name", only.listenerName);
  const isShared = wanted.length === 1 && only !== undefined && isOpen(only) && only.securityProtocol === "PLAINTEXT";
  if (isShared) add(HOST_LISTENER, hostAddress(variables, only.port, options));
  else
    variables.setAside(
      variables.takeAll(/^ODRADEK_HOST_(NAME|PORT)$/).map(({ name }) => name),
      "this applies only to a single plaintext listener without an advertised host",
    );

  // Under KRaft a lone broker never connects to itself, so it may advertise a port that only the host has.
  const peer = advertised.find(({ listenerName }) => listenerName === interBrokerListenerOf(broker));
  const bound = listeners.find(({ listenerName }) => listenerName === peer?.listenerName);
  if (peer?.securityProtocol === "PLAINTEXT" && isLoopback(peer.host) && bound && bound.port !== peer.port) {
    add(SELF_LISTENER, PRIVATE_PORT);
    broker.remove("security.inter.broker.protocol");
    broker.set("inter.broker.listener.name", SELF_LISTENER);
  }

  broker.set("listeners", format(listeners));
  broker.set("advertised.listeners", format(advertised));
  const stock = securityProtocols.map((protocol) => `${protocol}:${protocol}`);
  broker.set(MAP, [...new Set([...stock, ...splitList(broker.get(MAP) ?? ""), ...added])].join(","));
  return isShared ? only.listenerName : undefined;
}

/** Whether the variables are meant for Bitnami's image, whose defaults differ from the others'. */
export function isForBitnami(variables: Variables): boolean {
  return variables.has(/^KAFKA_CFG_|^ALLOW_PLAINTEXT_LISTENER$/);
}

/** Derives what is missing as the other images do. */
function fillListeners(variables: Variables, broker: Settings): void {
  const [host, port, advertisedHost, advertisedPort] = [
    "host.name",
    "port",
    "advertised.host.name",
    "advertised.port",
  ].map((key) => broker.remove(key));
  const advertised = broker.get("advertised.listeners");
  if (advertised !== undefined) {
    const hasUsualPort = isForBitnami(variables) && /^PLAINTEXT:[^,]*$/i.test(advertised);
    const onAll = hasUsualPort ? `PLAINTEXT://:${port?.value ?? 9092}` : advertised.replace(/:\/\/[^,]*:/g, "://:");
    return broker.setDefault("listeners", onAll, broker.originOf("advertised.listeners"));
  }
  broker.setDefault("listeners", `PLAINTEXT://${host?.value ?? ""}:${port?.value ?? 9092}`, (host ?? port)?.name);
  const origin = (advertisedHost ?? advertisedPort)?.name;
  const ownPort = advertisedPort?.value ?? port?.value ?? listenersOf(broker)[0]?.port ?? 9092;
  if (origin !== undefined)
    broker.set("advertised.listeners", `PLAINTEXT://${(advertisedHost ?? host)?.value ?? ""}:${ownPort}`, origin);
}

/**
 * No client says which port it connected to, so a mapped port cannot be known. Where the host can reach the container's
 * own address, that works for every mapping.
 */
function hostAddress(variables: Variables, ownPort: number, { name, isAlone }: ListenerOptions): Address {
  const { address, isRoutedFromHost } = variables.machine;
  const [host, port] = [variables.take("ODRADEK_HOST_NAME")?.value, variables.port("ODRADEK_HOST_PORT")];
  const isStated = (host ?? port) !== undefined;
  // Two brokers must not both claim localhost:9092.
  const isDirect = !isStated && (isRoutedFromHost || !isAlone);
  const result = { host: isDirect ? address : (host ?? "localhost"), port: port ?? ownPort };
  const advice = isStated ? "" : ". If they cannot connect there, set ODRADEK_HOST_PORT to the published port";
  variables.notices.push(
    `Other containers are directed to ${formatAddress({ host: name, port: ownPort })}, ` +
      `and clients on the host to ${formatAddress(result)}${advice}`,
  );
  return result;
}

function format(endpoints: readonly Endpoint[]): string {
  return endpoints.map((endpoint) => `${endpoint.listenerName}://${formatAddress(endpoint)}`).join(",");
}
