import { brokerKeys } from "../../kafka/config/broker-keys.ts";
import { parseEndpoints, parseProtocolMap } from "../../kafka/config/listeners.ts";
import { replicationDefaults } from "../../kafka/config/replication-defaults.ts";
import type { Endpoint } from "../../kafka/protocol/endpoint.ts";
import { formatAddress } from "../../lib/address.ts";
import { escapeNonAscii, mergeProperties, type Properties } from "../../lib/properties.ts";
import * as secure from "../../node/security/settings.ts";
import { PROMETHEUS_PROVIDER } from "../../zookeeper/config/member-keys.ts";
import { separatorOf } from "../cluster-file/setting-lists.ts";
import type { ClusterSpec, MemberSpec, NodeSpec } from "../cluster-file/spec.ts";
import { securityDirectory } from "../layout.ts";
import { brokerAtStage, isDue, memberAtStage } from "./securing.ts";

/** The content of a node's two properties files. */

type Values = Readonly<Record<string, string | number | undefined>>;

export function derived(spec: ClusterSpec, node: NodeSpec, values: Values): Properties {
  return new Map(
    Object.entries(values)
      .filter(([, value]) => value !== undefined)
      .map(([key, value]) => [key, { key, value: String(value), origin: spec.file, line: node.line }]),
  );
}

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

export function zookeeperConnect(spec: ClusterSpec, members: readonly MemberSpec[]): string {
  return (
    members.map(({ address }) => formatAddress({ host: address, port: spec.ports.zookeeper })).join(",") +
    spec.paths.chroot
  );
}

function securitySettings(spec: ClusterSpec, all: readonly secure.Setting[]): ReadonlyMap<string, string> {
  return new Map(all.filter(([key]) => spec.security && isDue(spec, key)));
}

export function brokerSettings(spec: ClusterSpec, node: NodeSpec, members: readonly MemberSpec[]): Properties {
  const security = securitySettings(spec, secure.brokerSettings(securityDirectory(spec, "kafka"), spec.logins));
  const values = {
    "broker.id": node.id,
    "broker.rack": node.rack,
    listeners: `${spec.security ? secure.SECURE_LISTENER : "PLAINTEXT"}://${formatAddress({ host: node.address, port: spec.ports.kafka })}`,
    "log.dirs": spec.paths.logDirs.join(","),
    "zookeeper.connect": zookeeperConnect(spec, members),
    // Written out, because Apache ignores odradek.replication.auto.
    ...replicationDefaults(spec.nodes.length, node.settings),
    ...(spec.engine === "apache"
      ? // Keeps the way back open if the tarball is a later release.
        { "inter.broker.protocol.version": "2.7" }
      : { "odradek.metrics.port": spec.ports.metrics }),
    ...Object.fromEntries(security),
  };
  const own = new Map(node.settings);
  if (spec.logins?.hasOldEncoderSecret === true) own.delete("password.encoder.old.secret");
  for (const key of ADDITIVE_SETTINGS) {
    const separator = separatorOf(key);
    const [generated, property] = [security.get(key), own.get(key)];
    if (generated === undefined || property === undefined) continue;
    const items = [generated, property.value].flatMap((list) => list.split(separator)).map((item) => item.trim());
    own.set(key, { ...property, value: [...new Set(items.filter(Boolean))].join(separator) });
  }
  return brokerAtStage(spec, node, mergeProperties(derived(spec, node, values), own));
}

export function memberSettings(spec: ClusterSpec, node: NodeSpec, members: readonly MemberSpec[]): Properties {
  const { paths, ports } = spec;
  const servers = members.map(({ id, address }): [string, string] => [
    `server.${id}`,
    `${formatAddress({ host: address, port: ports.quorum })}:${ports.election}`,
  ]);
  const values = {
    dataDir: paths.zookeeperData,
    dataLogDir: paths.zookeeperLog,
    [spec.security ? "secureClientPort" : "clientPort"]: ports.zookeeper,
    maxClientCnxns: 0,
    "admin.enableServer": "false",
    tickTime: 2000,
    initLimit: 10,
    syncLimit: spec.engine === "odradek" ? 2 : 5,
    "autopurge.purgeInterval": 24,
    ...(spec.engine === "odradek" &&
      ports.zookeeperMetrics !== undefined && {
        "metricsProvider.className": PROMETHEUS_PROVIDER,
        "metricsProvider.httpPort": ports.zookeeperMetrics,
      }),
    ...Object.fromEntries(securitySettings(spec, secure.memberSettings(securityDirectory(spec, "zookeeper")))),
    ...(members.length > 1 && Object.fromEntries(servers)),
  };
  return memberAtStage(spec, node, mergeProperties(derived(spec, node, values), node.zookeeperSettings));
}

/** Escapes only what must be, so that the file reads like one that a person wrote. */
export function propertiesText(properties: Properties): string {
  const lines = [...properties.values()].map(
    ({ key, value }) => `${key}=${escapeNonAscii(value.replaceAll("\\", "\\\\")).replace(/^ /, "\\ ")}\n`,
  );
  return `# Written by odradek deploy. Its next run undoes any change that is not also made in the cluster file.\n${lines.join("")}`;
}
