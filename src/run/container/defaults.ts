import { isWildcardAddress } from "../../host/net.ts";
import { brokerKeys } from "../../kafka/config/broker-keys.ts";
import type { BrokerSpec, MemberSpec } from "../node/config/spec.ts";
import type { Given, Roles } from "./given.ts";
import { hasPlaintextPort } from "./member-security.ts";
import type { Settings } from "./settings.ts";

/** Keeps a node's own broker apart from any other that is pointed at its member. */
const CHROOT = "/odradek";

/** `isSecure`: whether ODRADEK_TLS_DIR is set. */
export function clientPortOf(member: Settings, isSecure: boolean): MemberSpec["client"] {
  const lines = [...member.properties.values()].filter(({ key }) => key.startsWith("server."));
  const isNeeded = isSecure || (hasPlaintextPort(member) && !lines.some(({ value }) => /;.*\d/.test(value)));
  return isNeeded ? { port: 2181 } : undefined;
}

/** The container's own member, or the listed ones. */
export function zookeeperOf(
  { broker, member, security }: Given,
  { hasMember, servers }: Roles,
): BrokerSpec["zookeeper"] {
  if (!hasMember && servers.length === 0) return undefined;
  const isSecure =
    (broker.get("zookeeper.ssl.client.enable") ?? String(security !== undefined)).toLowerCase() === "true";
  const port = Number(member.get(isSecure ? "secureClientPort" : "clientPort") ?? 2181);
  const addresses = servers.map(({ host, clientAddress }) => ({
    host: isWildcardAddress(host) ? "127.0.0.1" : host,
    port: (isSecure ? undefined : clientAddress?.port) ?? port,
  }));
  const all = addresses.length > 0 ? addresses : [{ host: isSecure ? "localhost" : "127.0.0.1", port }];
  return { servers: all, chroot: CHROOT };
}

/**
 * The images disagree on the internal topics' replication factor: 3 in cp-kafka, 1 in Bitnami's and wurstmeister's.
 * `brokers` is undefined if the settings do not tell the cluster's size.
 */
export function replicationOf(
  { variables, broker }: Given,
  brokers: number | undefined,
  isOwn: boolean,
): BrokerSpec["replication"] {
  if (broker.has("odradek.replication.auto")) return undefined;
  const stated = broker.get("offsets.topic.replication.factor") ?? broker.get("default.replication.factor");
  const size = /^\d+$/.test(stated ?? "") && !isOwn ? Number(stated) : brokers;
  // Files for one broker and for three use cp-kafka's volume, and nothing in a broker's settings tells them apart.
  if (size === undefined && variables.machine.mountPoints.has("/var/lib/kafka/data")) {
    for (const topic of ["offsets.topic", "transaction.state.log"])
      if (!broker.has(`${topic}.replication.factor`)) broker.setDefault(`odradek.${topic}.preferred.replicas`, 3);
    variables.notices.push(
      "Consumer offsets and transactions get a replica on each broker that runs at their first use, up to three: " +
        "set KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR for a fixed number",
    );
  } else if (size === undefined)
    variables.warnings.push(
      "Consumer offsets and transactions are stored on one broker: in a cluster of three or more, " +
        "set KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=3 before its first start",
    );
  return { brokers: size ?? 1, isInternalOnly: !isOwn };
}

/** The share of the container's memory that each buffer may take. Node.js sizes its heaps by the limit itself. */
const SHARES = {
  "queued.max.request.bytes": 1 / 4,
  "socket.request.max.bytes": 1 / 4,
  "fetch.max.bytes": 1 / 16,
  "log.cleaner.dedupe.buffer.size": 1 / 8,
} as const;

export function setMemoryDefaults(broker: Settings, memoryBytes: number): void {
  // The first must stay at least as large as the second.
  const isBudgetStated = broker.has("queued.max.request.bytes") || broker.has("socket.request.max.bytes");
  for (const [key, share] of Object.entries(SHARES)) {
    const bytes = Math.floor(memoryBytes * share);
    if (
      bytes < Number(brokerKeys[key as keyof typeof SHARES].default?.value) &&
      !(isBudgetStated && key.includes("request"))
    )
      broker.setDefault(key, bytes, "the container's memory limit");
  }
}
