import { brokerKeys } from "../../../kafka/config/broker-keys.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { mergeProperties, type Properties, type Property } from "../../../lib/java/properties.ts";
import type { Value } from "../../node/config/kinds.ts";
import { derivedSettings } from "../../node/config/settings.ts";
import { SECURE_LISTENER } from "../../node/security/settings.ts";
import { defaultReplicas } from "../cluster-file/brokers.ts";
import {
  CONTROLLER,
  controllersOf,
  membersOf,
  type ClusterSpec,
  type HostSpec,
  type MemberSpec,
} from "../cluster-file/spec.ts";
import { securityDirectory } from "../layout.ts";
import { brokerSettings } from "../node-files/settings.ts";
import { shareStateSettings } from "./groups/state-topic.ts";
import { BRIDGE } from "./versions.ts";

/** The properties files of a KRaft cluster, which are derived from those that it would have with ZooKeeper. */

export const CONTROLLER_LISTENER = "CONTROLLER";
export const PROTOCOL = "inter.broker.protocol.version";
export const MIGRATES = "zookeeper.metadata.migration.enable";
export const BOOTSTRAP = "controller.quorum.bootstrap.servers";
const PROTOCOL_MAP = "listener.security.protocol.map";
const AUTHORIZER = "authorizer.class.name";

/** Brokers and controllers share one space of ids, and a host's id is at most 254. */
const CONTROLLER_IDS_FROM = 1000;

export function controllerId(hostId: number): number {
  return CONTROLLER_IDS_FROM + hostId;
}

/** For the node.id of a broker or a controller. */
export function hostIdOf(nodeId: number): number {
  return nodeId >= CONTROLLER_IDS_FROM ? nodeId - CONTROLLER_IDS_FROM : nodeId;
}

/** The cluster with a ZooKeeper member beside each controller, as it is until the migration ends. */
export function withMembers(spec: ClusterSpec): ClusterSpec {
  return { ...spec, nodes: spec.nodes.map((node) => ({ ...node, isMember: node.isMember || node.isController })) };
}

export function controllerAddress({ ports }: ClusterSpec, { address }: MemberSpec): string {
  return formatAddress({ host: address, port: ports.controller });
}

const FOR_ZOOKEEPER = /^(?:zookeeper|password\.encoder)\./;
const FOR_ZOOKEEPER_BROKER =
  /^(?:broker\.id(?:\.generation\.enable)?|reserved\.broker\.max\.id|inter\.broker\.protocol\.version)$/;
/** A controller lacks the files of the clients' listeners. */
const LISTENER_STORES = /^listener\.name\.\w+\.ssl\.(?:key|trust)store\./;
const FOR_BROKER = /^(?:broker\.rack|advertised\.listeners|early\.start\.listeners|cordoned\.log\.dirs)$/;

function derived(spec: ClusterSpec, node: HostSpec, values: Readonly<Record<string, Value>>): Properties {
  return derivedSettings({ origin: spec.file, line: node.line }, values);
}

function without(properties: Properties, ...patterns: readonly RegExp[]): Properties {
  return new Map([...properties].filter(([key]) => !patterns.some((pattern) => pattern.test(key))));
}

/** What brokers and controllers need to reach the controllers, with the login that brokers use among themselves. */
function withQuorum(spec: ClusterSpec, node: HostSpec, base: Properties): Properties {
  const protocols = base.get(PROTOCOL_MAP)?.value ?? brokerKeys[PROTOCOL_MAP].default?.text;
  const listener = `listener.name.${CONTROLLER_LISTENER.toLowerCase()}`;
  const values = {
    [BOOTSTRAP]: controllersOf(spec)
      .map((controller) => controllerAddress(spec, controller))
      .join(","),
    "controller.listener.names": CONTROLLER_LISTENER,
    [PROTOCOL_MAP]: `${protocols},${CONTROLLER_LISTENER}:${spec.security ? SECURE_LISTENER : "PLAINTEXT"}`,
    ...(spec.security && {
      "sasl.mechanism.controller.protocol": "PLAIN",
      [`${listener}.sasl.enabled.mechanisms`]: "PLAIN",
      [`${listener}.plain.sasl.jaas.config`]: base.get("listener.name.sasl_ssl.plain.sasl.jaas.config")?.value,
    }),
  };
  return mergeProperties(base, derived(spec, node, values));
}

function isZooKeeperAuthorizer(name: string | undefined): boolean {
  return name?.trim() === "kafka.security.authorizer.AclAuthorizer";
}

/** Why a setting can't stand beside `kraft: true`. */
export function kraftConflict(
  { kraft }: ClusterSpec,
  { key }: Property,
  refusesAnonymous: boolean,
): string | undefined {
  if (kraft === undefined) return undefined;
  if (key === "control.plane.listener.name")
    return "KRaft has no such listener: remove it in a deploy without kraft: true";
  return key === AUTHORIZER && refusesAnonymous
    ? "the controllers' port is plaintext without security: true, so the authorizer would refuse the brokers there: " +
        "use security: true, or add User:ANONYMOUS to super.users and close the plaintext ports to other machines"
    : undefined;
}

function inRole(spec: ClusterSpec, node: HostSpec, base: Properties, role: "broker" | "controller"): Properties {
  const values = {
    "process.roles": role,
    "node.id": role === "broker" ? node.id : controllerId(node.id),
    ...(role === "broker" && shareStateSettings(defaultReplicas(spec), base)),
    ...(isZooKeeperAuthorizer(base.get(AUTHORIZER)?.value) && {
      [AUTHORIZER]: "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    }),
  };
  return mergeProperties(without(withQuorum(spec, node, base), FOR_ZOOKEEPER_BROKER), derived(spec, node, values));
}

export function kraftBrokerSettings(spec: ClusterSpec, node: HostSpec): Properties {
  const base = brokerSettings(spec, node, membersOf(spec));
  const stage = spec.kraft?.migration;
  if (stage !== "controllers" && stage !== "copy") return without(inRole(spec, node, base, "broker"), FOR_ZOOKEEPER);
  // The cluster file may have lost the line, since KRaft has no use for it.
  const raised = mergeProperties(
    base,
    derived(spec, node, { [PROTOCOL]: base.get(PROTOCOL)?.value.startsWith(BRIDGE) ? undefined : BRIDGE }),
  );
  if (stage === "controllers") return raised;
  return mergeProperties(withQuorum(spec, node, raised), derived(spec, node, { [MIGRATES]: "true" }));
}

/** A controller has its host's broker settings too, because it creates the topics and checks the ACLs. */
export function controllerSettings(spec: ClusterSpec, node: HostSpec): Properties {
  const [theirs, own] = [securityDirectory(spec, "kafka"), securityDirectory(spec, CONTROLLER)];
  const base = new Map(
    [...brokerSettings(spec, node, membersOf(spec))].map(([key, property]) => [
      key,
      { ...property, value: property.value.replaceAll(`${theirs}/`, `${own}/`) },
    ]),
  );
  const migrates = spec.kraft?.migration !== undefined && spec.kraft.migration !== "finish";
  return mergeProperties(
    without(inRole(spec, node, base, "controller"), FOR_BROKER, LISTENER_STORES, ...(migrates ? [] : [FOR_ZOOKEEPER])),
    derived(spec, node, {
      listeners: `${CONTROLLER_LISTENER}://${controllerAddress(spec, node)}`,
      "log.dirs": spec.paths.controllerData,
      [MIGRATES]: migrates ? "true" : undefined,
    }),
  );
}
