import { isWildcardAddress } from "../host/net.ts";
import { brokerKeys } from "../kafka/config/broker-keys.ts";
import { replicationDefaults } from "../kafka/config/replication-defaults.ts";
import { formatAddress } from "../lib/address.ts";
import type { Given, Roles } from "./given.ts";
import { hasPlaintextPort } from "./member-security.ts";
import type { Settings } from "./settings.ts";

/** Keeps a node's own broker apart from any other that is pointed at its member. */
const CHROOT = "/odradek";

export function setMemberDefaults(member: Settings, { isPrivate }: { readonly isPrivate: boolean }): void {
  const lines = [...member.properties.values()].filter(({ key }) => key.startsWith("server."));
  if (hasPlaintextPort(member) && !lines.some(({ value }) => /;.*\d/.test(value)))
    member.setDefault("clientPort", 2181);
  for (const port of isPrivate ? ["clientPort", "secureClientPort"] : [])
    if (member.has(port)) member.setDefault(`${port}Address`, "127.0.0.1");
  const defaults = {
    tickTime: 2000,
    initLimit: 10,
    syncLimit: 2,
    maxClientCnxns: 0,
    "autopurge.purgeInterval": 24,
    "4lw.commands.whitelist": "srvr,stat,ruok,mntr,isro",
  };
  for (const [key, value] of Object.entries(defaults)) member.setDefault(key, value);
}

/** Points the broker at its own member, or at the listed ones. */
export function setZooKeeperConnect({ broker, member }: Given, { hasMember, servers }: Roles): void {
  if (!hasMember && servers.length === 0) return;
  const isSecure = broker.get("zookeeper.ssl.client.enable")?.toLowerCase() === "true";
  const port = Number(member.get(isSecure ? "secureClientPort" : "clientPort") ?? 2181);
  const addresses = servers.map(({ host, clientAddress }) => ({
    host: isWildcardAddress(host) ? "127.0.0.1" : host,
    port: (isSecure ? undefined : clientAddress?.port) ?? port,
  }));
  const all = addresses.length > 0 ? addresses : [{ host: isSecure ? "localhost" : "127.0.0.1", port }];
  broker.setDefault("zookeeper.connect", all.map(formatAddress).join(",") + CHROOT);
}

/**
 * The images disagree on the internal topics' replication factor: 3 in cp-kafka, 1 in Bitnami's and wurstmeister's.
 * `brokers` is undefined if the settings do not tell the cluster's size.
 */
export function setReplicationDefaults(
  { variables, broker }: Given,
  brokers: number | undefined,
  isOwn: boolean,
): void {
  if (broker.has("odradek.replication.auto")) return;
  const stated = broker.get("offsets.topic.replication.factor") ?? broker.get("default.replication.factor");
  const size = /^\d+$/.test(stated ?? "") && !isOwn ? Number(stated) : brokers;
  if (size === undefined)
    variables.warnings.push(
      "Consumer offsets and transactions are stored on one broker: in a cluster of three or more, " +
        "set KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=3 before its first start",
    );
  for (const [key, value] of Object.entries(replicationDefaults(size ?? 1, broker.properties)))
    if (isOwn || /^(offsets|transaction)\./.test(key)) broker.setDefault(key, value);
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
