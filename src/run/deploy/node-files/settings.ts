import { brokerKeys } from "../../../kafka/config/broker-keys.ts";
import { parseEndpoints, parseProtocolMap } from "../../../kafka/config/listeners.ts";
import type { Endpoint } from "../../../kafka/protocol/endpoint.ts";
import type { Properties } from "../../../lib/java/properties.ts";
import { nodeSettings } from "../../node/config/settings.ts";
import type { NodeSpec } from "../../node/config/spec.ts";
import { secureBrokerSettings, securityIn } from "../../node/security/settings.ts";
import { brokerHosts, rackOf } from "../cluster-file/brokers.ts";
import { hasTwoRoomReplicas } from "../cluster-file/racks.ts";
import { separatorOf } from "../cluster-file/setting-lists.ts";
import {
  membersOf,
  myIdOf,
  type ClusterSpec,
  type HostSpec,
  type MemberSpec,
  type Service,
} from "../cluster-file/spec.ts";
import { securityDirectory } from "../layout.ts";
import { withListeners } from "../listeners/settings.ts";
import { brokerOnOwnAddress, memberOnOwnAddress } from "./listen-addresses.ts";
import { brokerAtStage, isDue, memberAtStage } from "./securing.ts";

/** The content of a node's two properties files. */

/** The lists of `security: true` that the cluster file may add to. */
export const ADDITIVE_SETTINGS: ReadonlySet<string> = new Set([
  "super.users",
  "config.providers",
  "sasl.enabled.mechanisms",
]);

export function listenersOf(all: Properties, key = "listeners"): readonly Endpoint[] {
  const map = "listener.security.protocol.map";
  const protocols = parseProtocolMap(all.get(map)?.value ?? brokerKeys[map].default?.text ?? "");
  return parseEndpoints(all.get(key)?.value ?? "", protocols.value, { distinctPorts: false }).value;
}

/** What the cluster file says of both servers of a host. Each has its own keys. */
function commonSpec(spec: ClusterSpec, node: HostSpec, service: Service): NodeSpec {
  return {
    kind: spec.engine === "apache" ? "apache" : "deployed",
    source: { origin: spec.file, line: node.line },
    security: spec.security
      ? { ...securityIn(securityDirectory(spec, service)), logins: spec.logins, isDue: (key) => isDue(spec, key) }
      : undefined,
  };
}

/** Whether a port for the other nodes binds the host's `address`. Behind NAT none does, because the host lacks it. */
export function bindsOwnAddress(spec: ClusterSpec, node: HostSpec): boolean {
  const listensOnAll = node.zookeeperSettings.get("quorumListenOnAllIPs")?.value.trim().toLowerCase() === "true";
  if (node.isMember && !listensOnAll && membersOf(spec).length > 1) return true;
  if (node.brokers === 0) return node.isController;
  return listenersOf(baseBrokerSettings(spec, node, [])).some(({ host }) => host === node.address);
}

export function brokerSettings(spec: ClusterSpec, node: HostSpec, members: readonly MemberSpec[]): Properties {
  const settings = baseBrokerSettings(spec, node, members);
  const hasMetrics = spec.engine === "odradek" && settings.has("odradek.metrics.port");
  return hasMetrics && bindsOwnAddress(spec, node) ? brokerOnOwnAddress(spec, node, settings) : settings;
}

function baseBrokerSettings(spec: ClusterSpec, node: HostSpec, members: readonly MemberSpec[]): Properties {
  const { paths, ports } = spec;
  const common = commonSpec(spec, node, "kafka");
  const broker = {
    id: node.id,
    rack: rackOf(spec, node),
    oneReplicaPerRack: spec.sharesHosts === true && spec.engine === "odradek" && !hasTwoRoomReplicas(spec),
    listener: { host: node.address, port: ports.kafka },
    logDirs: paths.logDirs,
    zookeeper: {
      servers: members.map(({ address }) => ({ host: address, port: ports.zookeeper })),
      chroot: paths.chroot,
    },
    replication: { brokers: brokerHosts(spec).length, replicas: spec.replicas },
    statesMinIsr: spec.engine === "apache",
    metrics: spec.engine === "odradek" && ports.metrics !== undefined ? { port: ports.metrics } : undefined,
    settings: ownSettings(spec, node, new Map(common.security && secureBrokerSettings(common.security))),
  };
  return withListeners(spec, node, brokerAtStage(spec, node, nodeSettings({ ...common, broker }, "broker")));
}

/** The cluster file's broker settings, with its lists added to the generated ones. */
function ownSettings(spec: ClusterSpec, node: HostSpec, security: ReadonlyMap<string, string>): Properties {
  const own = new Map(node.settings);
  if (spec.logins?.hasOldEncoderSecret === true) own.delete("password.encoder.old.secret");
  for (const key of ADDITIVE_SETTINGS) {
    const separator = separatorOf(key);
    const [generated, property] = [security.get(key), own.get(key)];
    if (generated === undefined || property === undefined) continue;
    const items = [generated, property.value].flatMap((list) => list.split(separator)).map((item) => item.trim());
    own.set(key, { ...property, value: [...new Set(items.filter(Boolean))].join(separator) });
  }
  return own;
}

export function memberSettings(spec: ClusterSpec, node: HostSpec, members: readonly MemberSpec[]): Properties {
  const { paths, ports } = spec;
  const peerPorts = { quorumPort: ports.quorum, electionPort: ports.election };
  const member = {
    dataDir: paths.zookeeperData,
    dataLogDir: paths.zookeeperLog,
    client: { port: ports.zookeeper },
    ensemble: members.map(({ id, address }) => ({ id: myIdOf(spec, id), host: address, ...peerPorts })),
    metricsPort: spec.engine === "odradek" ? ports.zookeeperMetrics : undefined,
    settings: node.zookeeperSettings,
  };
  const settings = nodeSettings({ ...commonSpec(spec, node, "zookeeper"), member }, "member");
  return memberAtStage(spec, node, bindsOwnAddress(spec, node) ? memberOnOwnAddress(spec, node, settings) : settings);
}
