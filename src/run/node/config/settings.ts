import { defaultMinIsr, MIN_ISR, replicationDefaults } from "../../../kafka/config/replication-defaults.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { formatProperties, mergeProperties, type Properties } from "../../../lib/java/properties.ts";
import { PROMETHEUS_PROVIDER } from "../../../zookeeper/config/member-keys.ts";
import { SECURE_LISTENER, secureBrokerSettings, secureMemberSettings } from "../security/settings.ts";
import { DEFAULTS, FILE_STYLES, type Server, type Value } from "./kinds.ts";
import type { NodeKind, NodeSpec } from "./spec.ts";

type Values = Readonly<Record<string, Value>>;

/** The content of a node's server.properties or zookeeper.properties. */
export function nodeSettings(spec: NodeSpec, server: Server): Properties {
  const values = server === "broker" ? brokerValues(spec) : memberValues(spec);
  return mergeProperties(derivedSettings(spec.source, values), spec[server]?.settings ?? new Map());
}

export function derivedSettings(source: NodeSpec["source"], values: Values): Properties {
  return new Map(
    Object.entries(values)
      .filter(([, value]) => value !== undefined)
      .map(([key, value]) => [key, { key, value: String(value), ...source }]),
  );
}

export function settingsText(kind: NodeKind, settings: Properties): string {
  const { header, escaped, comments = {} } = FILE_STYLES[kind];
  const lines = [...settings.values()].map(
    ({ key, value }) =>
      (Object.hasOwn(comments, key) ? `\n# ${comments[key]}\n` : "") + formatProperties([[key, value]], escaped),
  );
  return `# ${header}\n${lines.join("")}`;
}

function brokerValues(spec: NodeSpec): Values {
  const { security, broker = {} } = spec;
  const { listener, advertised, zookeeper, replication, metrics, settings = new Map() } = broker;
  const protocol = security === undefined ? "PLAINTEXT" : SECURE_LISTENER;
  // Written out, because Apache ignores odradek.replication.auto.
  const factors =
    replication === undefined ? {} : replicationDefaults(replication.brokers, settings, replication.replicas);
  const factor = (key: string): number => Number(settings.get(key)?.value ?? factors[key]);
  const narrowest = Math.min(factor("default.replication.factor"), factor("offsets.topic.replication.factor"));
  return {
    "broker.id": broker.id,
    "broker.rack": broker.rack,
    "odradek.one.replica.per.rack": broker.oneReplicaPerRack === true ? "true" : undefined,
    listeners: listener && `${protocol}://${formatAddress(listener)}`,
    "advertised.listeners": advertised && `${protocol}://${formatAddress(advertised)}`,
    "log.dirs": broker.logDirs?.join(","),
    "zookeeper.connect": zookeeper && zookeeper.servers.map(formatAddress).join(",") + zookeeper.chroot,
    [MIN_ISR]: broker.statesMinIsr === true ? defaultMinIsr(narrowest) : undefined,
    ...Object.fromEntries(
      Object.entries(factors).filter(([key]) => !replication?.isInternalOnly || /^(offsets|transaction)\./.test(key)),
    ),
    ...defaultsOf(spec, "broker"),
    "odradek.metrics.port": metrics?.port,
    "odradek.metrics.host": metrics?.host,
    ...(security && Object.fromEntries(secureBrokerSettings(security))),
  };
}

function memberValues(spec: NodeSpec): Values {
  const { security, member = {} } = spec;
  const { client, ensemble = [], metricsPort } = member;
  const port = security === undefined ? "clientPort" : "secureClientPort";
  const servers = ensemble.map(({ id, host, quorumPort, electionPort }): [string, string] => [
    `server.${id}`,
    `${formatAddress({ host, port: quorumPort })}:${electionPort}`,
  ]);
  return {
    dataDir: member.dataDir,
    dataLogDir: member.dataLogDir,
    [port]: client?.port,
    [`${port}Address`]: client?.host,
    ...defaultsOf(spec, "member"),
    "metricsProvider.className": metricsPort === undefined ? undefined : PROMETHEUS_PROVIDER,
    "metricsProvider.httpPort": metricsPort,
    ...(security && Object.fromEntries(secureMemberSettings(security))),
    // With only its own server line, a member warns that it runs standalone.
    ...(servers.length > 1 && Object.fromEntries(servers)),
  };
}

function defaultsOf(spec: NodeSpec, server: Server): Values {
  return Object.fromEntries(
    Object.entries(DEFAULTS[server]).map(([key, row]) => {
      const cell = spec.kind in row ? row[spec.kind] : row.all;
      return [key, typeof cell === "function" ? cell(spec) : cell];
    }),
  );
}
