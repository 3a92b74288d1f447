import { isWildcardAddress } from "../../../host/net.ts";
import {
  compareApiVersions,
  isLaterApiVersion,
  latestApiVersion,
  parseApiVersion,
} from "../../../kafka/config/api-version.ts";
import { brokerKeys } from "../../../kafka/config/broker-keys.ts";
import { MIN_ISR, replicationDefaults } from "../../../kafka/config/replication-defaults.ts";
import { usesSasl } from "../../../kafka/protocol/security-protocol.ts";
import type { ConfigTable } from "../../../lib/config/key.ts";
import { systemProperty } from "../../../lib/java/java-options.ts";
import type { Properties } from "../../../lib/java/properties.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { memberKeys } from "../../../zookeeper/config/member-keys.ts";
import { deciderOf } from "../cluster-file/check-settings.ts";
import type { AdoptedService } from "../cluster-file/spec.ts";
import { PROTOCOL } from "../kraft/settings.ts";
import { isOlderLine } from "../kraft/versions.ts";
import { listenersOf } from "../node-files/settings.ts";
import type { Release } from "../survey/facts.ts";
import type { Launch } from "../survey/launch.ts";
import { withoutFormerJars } from "./class-path.ts";
import { valuesOf, type Original } from "./original.ts";

/** A service whose files deploy has not written. */
export interface ServiceByHand {
  readonly service: AdoptedService;
  readonly properties: Properties;
  readonly launch: Launch | undefined;
  readonly release: Release | undefined;
  readonly myId: number | undefined;
}

interface Position {
  readonly address: string;
  readonly kafkaPort: number;
  readonly hostCount: number;
}

/** Deploy sets these itself, where the engine needs them. */
const OWN_VARIABLES = ["ODRADEK_DETAILED_EXIT_CODES", "ODRADEK_ALLOW_SYNC_FILE_RANGE", "LOG_DIR"];
const REPLICATION_KEYS = Object.keys(replicationDefaults(1, new Map())).toSpliced(1, 0, MIN_ISR);

/** All that deploy has to carry over for the service to behave as it does. */
export function originalOf(found: ServiceByHand, { address, kafkaPort, hostCount }: Position): Original {
  const { properties, launch } = found;
  // With such a default, the cluster could never create the topic.
  const exceedsHosts = (key: string, value: string): boolean =>
    REPLICATION_KEYS.includes(key) && Number(value) > hostCount;
  const implied = [...impliedSettings(found)].filter(([key, value]) => !exceedsHosts(key, value));
  const settings = new Map([...valuesOf(properties), ...implied].filter(([key, value]) => comesAlong(key, value)));
  const protocol = hostCount > 1 && found.service === "kafka" ? oldProtocolOf(found.release) : undefined;
  if (protocol !== undefined && !settings.has(PROTOCOL)) settings.set(PROTOCOL, protocol);
  const generatedListener = `PLAINTEXT://${formatAddress({ host: address, port: kafkaPort })}`;
  if (settings.get("listeners")?.trim() === generatedListener) settings.delete("listeners");
  return {
    settings,
    variables: withoutFormerJars([...(launch?.variables ?? [])].filter(([name]) => !OWN_VARIABLES.includes(name))),
    environmentFiles: launch?.environmentFiles ?? [],
  };
}

/** What an Apache Kafka before 2.7 speaks by default. Odradek's brokers can't share a cluster with it. */
export function oldProtocolOf(release: Release | undefined): string | undefined {
  const protocol = release?.engine === "apache" ? /^\d+\.\d+/.exec(release.version)?.[0] : undefined;
  return protocol !== undefined && comesAlong(PROTOCOL, protocol) ? protocol : undefined;
}

function comesAlong(key: string, value: string): boolean {
  if (key === "broker.rack") return true;
  if (key === "reconfigEnabled") return false;
  if (key === "log.message.format.version") return !isLaterApiVersion(value.trim());
  if (key !== PROTOCOL) return deciderOf(key) === undefined;
  // The protocol follows from the engine. One below 2.7 stays, so that preflight refuses to mix the engines.
  const version = parseApiVersion(value.trim());
  return version !== undefined && compareApiVersions(version, latestApiVersion) < 0;
}

/** What the service relies on without a line of its own, and deploy or Odradek would replace with their defaults. */
export function impliedSettings(found: ServiceByHand): Map<string, string> {
  const defaults = found.service === "kafka" ? brokerDefaults(found) : memberDefaults(found);
  const implied = new Map([...defaults].filter(([key]) => !found.properties.has(key)));
  const clientHost = clientHostInServerLine(found);
  return clientHost === undefined ? implied : implied.set("clientPortAddress", clientHost);
}

/** A member binds the address after the semicolon of its own server.N line. Deploy writes these lines without one. */
function clientHostInServerLine({ properties, myId }: ServiceByHand): string | undefined {
  const line = properties.get(`server.${myId}`)?.value.trim() ?? "";
  const [, host] = /;\[?(.+?)\]?:\d+$/.exec(line) ?? [];
  return host === undefined || isWildcardAddress(host) ? undefined : host;
}

function defaultsIn(table: ConfigTable, keys: readonly string[]): Map<string, string> {
  return new Map(keys.map((key) => [key, table[key]?.default?.text ?? ""]));
}

function brokerDefaults({ properties, release }: ServiceByHand): Map<string, string> {
  const value = (key: string): string | undefined => properties.get(key)?.value.trim();
  const isApache = release?.engine === "apache";
  const followsHosts = !isApache && value("odradek.replication.auto")?.toLowerCase() === "true";
  const defaults = defaultsIn(brokerKeys, followsHosts ? [] : REPLICATION_KEYS);
  // Without these keys, Odradek gives a topic up to three replicas and a minimum that suits them, as deploy does.
  if (!isApache) for (const key of ["default.replication.factor", MIN_ISR]) defaults.delete(key);

  const port = value("port");
  defaults.set(
    "listeners",
    `PLAINTEXT://${formatAddress({ host: value("host.name") ?? "", port: Number(port ?? 9092) })}`,
  );
  if (port !== undefined && properties.has("advertised.host.name")) defaults.set("advertised.port", port);
  if (!isApache) return defaults;

  defaults.set("zookeeper.session.timeout.ms", "18000");
  defaults.set("queued.max.request.bytes", "-1");
  if (!isOlderLine(release.version, "3.7")) defaults.set("group.coordinator.rebalance.protocols", "classic");
  const hasSasl = listenersOf(properties).some(({ securityProtocol }) => usesSasl(securityProtocol));
  if (hasSasl && !isOlderLine(release.version, "2.8")) defaults.set("sasl.server.max.receive.size", "524288");
  return defaults;
}

function memberDefaults({ properties, release, launch }: ServiceByHand): Map<string, string> {
  const defaults = defaultsIn(memberKeys, ["tickTime", "maxClientCnxns", "autopurge.purgeInterval"]);
  const runsAdminServer = release?.engine === "apache" || properties.has("admin.serverPort");
  const option = systemProperty(launch?.environment ?? {}, "zookeeper.admin.enableServer");
  if (runsAdminServer) defaults.set("admin.enableServer", option?.value ?? "true");
  // Deploy writes the member's address in place of 0.0.0.0, and behind NAT the member can't bind that.
  const bindsAll = [...properties.values()].some(
    ({ key, value }) => key.startsWith("server.") && value.startsWith("0.0.0.0:"),
  );
  if (bindsAll) defaults.set("quorumListenOnAllIPs", "true");
  return defaults;
}
