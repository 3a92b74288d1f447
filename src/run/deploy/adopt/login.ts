import type { Host } from "../../../host/host.ts";
import { clientSecurityOf } from "../../../kafka/client/connection/security-properties.ts";
import { parseListenerKey } from "../../../kafka/config/listener-keys.ts";
import type { Endpoint } from "../../../kafka/protocol/endpoint.ts";
import { usesSasl } from "../../../kafka/protocol/security-protocol.ts";
import { loginModuleOf, serverSection } from "../../../kafka/security/sasl/login-modules.ts";
import { isMechanism } from "../../../kafka/security/sasl/mechanism.ts";
import { resolveVariables } from "../../../lib/config/providers.ts";
import { ignoreOperational, isOperational, OperationalError, toError } from "../../../lib/error.ts";
import { jaasPathIn, loadJaasFile, type JaasFile } from "../../../lib/java/jaas-file.ts";
import { formatLoginModule } from "../../../lib/java/jaas.ts";
import type { Environment } from "../../../lib/java/java-options.ts";
import { decodeProperties, type Properties } from "../../../lib/java/properties.ts";
import { loadZooKeeperSecurity } from "../../../zookeeper/client/security.ts";
import type { HostSpec } from "../cluster-file/spec.ts";
import { listenersOf } from "../node-files/settings.ts";
import { variablesOf } from "../node-files/units.ts";
import { placeText, type Fleet } from "../remote/fleet.ts";
import type { Visit } from "../survey/facts.ts";
import { readAs, readLaunch, type Launch } from "../survey/launch.ts";
import type { Access, Reach } from "../survey/reach.ts";
import { borrowBrokerLogin, borrowEnsembleLogin } from "./kerberos.ts";

/** Where a cluster has security of its own, the deployer logs in as a broker does. It holds the password only in memory. */

interface Servers extends Reach {
  readonly fleet: Fleet;
}

interface BrokerSetup {
  readonly node: HostSpec;
  readonly user: string;
  readonly properties: Properties;
  readonly environment: Environment;
}

/** It reads from the servers what `visits` lacks. Throws ERR_DEPLOY if a login is needed and no server provides one. */
export async function withBrokerLogin<Site extends Servers>(site: Site, visits?: readonly Visit[]): Promise<Site> {
  const { spec } = site;
  if (spec.security || spec.kraft !== undefined) return site;
  const failures: string[] = [];
  for await (const broker of brokerSetups(site, visits)) {
    try {
      return { ...site, access: await accessOf(site, broker) };
    } catch (error) {
      if (!isOperational(error)) throw error;
      failures.push(`${placeText(broker.node)}: ${toError(error).message}`);
    }
  }
  if (failures.length === 0) return site;
  throw new OperationalError(
    "ERR_DEPLOY",
    `port ${spec.ports.kafka} needs a login, and the brokers' own can't be used: ${failures[0]}`,
  );
}

/** The brokers as they are installed, or as they will be if none is. */
async function* brokerSetups(
  { spec, fleet }: Servers,
  visits: readonly Visit[] | undefined,
): AsyncGenerator<BrokerSetup> {
  const launchOn = async (node: HostSpec, index: number): Promise<Launch | undefined> => {
    const facts = visits?.[index]?.facts;
    if (facts?.launches !== undefined) return facts.launches.kafka;
    const mayHaveUnit = visits === undefined || facts?.units.kafka.isLoaded === true;
    return mayHaveUnit ? readLaunch(await fleet.login(node), spec, "kafka") : undefined;
  };
  const installedOn = async (node: HostSpec, index: number): Promise<BrokerSetup | undefined> => {
    const launch = await launchOn(node, index);
    if (launch?.settings === undefined) return undefined;
    const { user, environment, settings } = launch;
    return { node, user, environment, properties: decodeProperties(settings.bytes, settings.path) };
  };
  let isInstalled = false;
  for (const [index, node] of spec.nodes.entries()) {
    // The command itself reports a server that can't be read.
    const broker = await installedOn(node, index).catch(ignoreOperational);
    if (broker === undefined) continue;
    isInstalled = true;
    yield broker;
  }
  if (isInstalled) return;
  for (const node of spec.nodes.filter(({ brokers }, index) => brokers > 0 && visits?.[index]?.facts !== undefined))
    yield {
      node,
      user: spec.user,
      properties: node.settings,
      environment: Object.fromEntries(variablesOf(spec, node, "kafka")),
    };
}

async function accessOf({ spec, fleet, host: local }: Servers, broker: BrokerSetup): Promise<Access | undefined> {
  const { node, user, environment } = broker;
  const readFile = async (path: string): Promise<Buffer> => {
    const found = await readAs(await fleet.login(node), user, path);
    if (found === "missing") throw new OperationalError("ENOENT", `${path} does not exist`);
    if (found === "denied") throw new OperationalError("EACCES", `${user} can't read ${path}`);
    return found;
  };
  const host: Host = { ...local, disk: { ...local.disk, readFile } };
  const listener = listenersOf(broker.properties).find(({ port }) => port === spec.ports.kafka);
  const needsLogin = listener !== undefined && usesSasl(listener.securityProtocol);
  if (!needsLogin && jaasPathIn(environment) === undefined) return undefined;
  // Health checks need no login to ZooKeeper, and a command that does is refused by ZooKeeper.
  const ensemble = await loadZooKeeperSecurity(host, new Map(), environment).catch(ignoreOperational);
  const member = spec.nodes.find(({ isMember }) => isMember) ?? node;
  const zookeeper = {
    sasl: await borrowEnsembleLogin(host.kerberos, ensemble ?? {}, member.address, readFile).catch(ignoreOperational),
  };
  if (!needsLogin) return { kafka: {}, zookeeper };
  const properties = await resolveVariables(broker.properties, "The broker's settings", { readFile, environment });
  const client = loginProperties(properties, listener, await loadJaasFile(environment, readFile));
  const jaas = client.get("sasl.jaas.config");
  if (client.get("sasl.mechanism") === "GSSAPI" && jaas !== undefined)
    client.set("sasl.jaas.config", await borrowBrokerLogin(host.kerberos, jaas, readFile));
  return { kafka: await clientSecurityOf(host, client), zookeeper };
}

/**
 * The client properties with which a broker connects to the others. They are picked from the text, because an Apache
 * broker's file may have settings that Odradek's reader refuses.
 */
export function loginProperties(
  broker: Properties,
  listener: Endpoint,
  jaasFile: JaasFile | undefined,
): Map<string, string> {
  const value = (key: string): string | undefined => broker.get(key)?.value.trim();
  const mechanism = value("sasl.mechanism.inter.broker.protocol") ?? "GSSAPI";
  const interBroker = value("inter.broker.listener.name")?.toUpperCase() ?? listener.listenerName;
  const isForClients = (key: string): boolean => /^ssl\.|^sasl\.(?:jaas|oauthbearer|kerberos)\./.test(key);
  const client = new Map([
    ["security.protocol", listener.securityProtocol],
    ["sasl.mechanism", mechanism],
  ]);
  for (const { key, value: text } of broker.values()) if (isForClients(key)) client.set(key, text.trim());
  // A broker ignores this key unless it has a listener's prefix.
  client.delete("sasl.jaas.config");

  const section = serverSection(jaasFile, interBroker);
  const module = section !== undefined && isMechanism(mechanism) ? loginModuleOf(section, mechanism) : undefined;
  if (module !== undefined) client.set("sasl.jaas.config", formatLoginModule(module));
  for (const { key, value: text } of broker.values()) {
    const prefixed = parseListenerKey(key);
    if (prefixed?.listenerName !== interBroker) continue;
    const fitsMechanism = (prefixed.mechanism ?? mechanism).toUpperCase() === mechanism;
    if (fitsMechanism && isForClients(prefixed.key)) client.set(prefixed.key, text.trim());
  }
  return client;
}
