import { normalize } from "node:path";
import type { ConfigValues } from "../../lib/config/key.ts";
import { isProviderKey, unusableProviders } from "../../lib/config/providers.ts";
import { ConfigReading, type ConfigNote } from "../../lib/config/read.ts";
import { must } from "../../lib/assert.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import type { Properties } from "../../lib/java/properties.ts";
import { repeated } from "../../lib/repeated.ts";
import type { Endpoint } from "../protocol/endpoint.ts";
import type { ApiVersion } from "./api-version.ts";
import { compareApiVersions, latestApiVersion, parseApiVersion, recordVersion } from "./api-version.ts";
import { isAuthorizerKey, readAuthorizerConfig, type AuthorizerConfig } from "./authorizer-config.ts";
import { followsBrokers, MIN_ISR, type FollowsBrokers } from "./replication-defaults.ts";
import { brokerKeys } from "./broker-keys.ts";
import { checkGroupKeys } from "./group-config.ts";
import { whyKeyIsIgnored } from "./keys/ignored.ts";
import { LEADER_SELECTOR, RACK_AWARE_SELECTOR } from "./keys/log.ts";
import { ownKeys } from "./keys/own.ts";
import { withoutUnusableLaterKeys } from "./later-keys.ts";
import {
  listenerConnectionsMax,
  parseListenerKey,
  readListenerOverrides,
  type ListenerOverride,
} from "./listener-keys.ts";
import type { SecurityProtocol } from "./listeners.ts";
import { parseEndpoints, parseProtocolMap, securityProtocols, splitList } from "./listeners.ts";
import { checkSasl } from "./sasl-checks.ts";
import { checkSslConfigs } from "./ssl-config.ts";
import { topicOnlyDefaults, type TopicConfig } from "./topic-config.ts";

type Values = ConfigValues<typeof brokerKeys>;

/** Values derived from several keys, in the form in which the broker uses them. */
interface Derived {
  readonly listeners: readonly Endpoint[];
  readonly advertisedListeners: readonly Endpoint[];
  readonly interBrokerListenerName: string;
  readonly interBrokerSecurityProtocol: SecurityProtocol;
  readonly controlPlaneListenerName: string | undefined;
  /** Read them through `listenerConfig`. */
  readonly listenerOverrides: readonly ListenerOverride[];
  /** Per-listener connection limits, by listener name. */
  readonly listenerConnectionsMax: ReadonlyMap<string, number>;
  readonly maxConnectionsPerIpOverrides: ReadonlyMap<string, number>;
  /** Infinity if there is no limit. */
  readonly queuedMaxRequestBytes: number;
  readonly zookeeperConnectionTimeoutMs: number;
  readonly logDirs: readonly string[];
  readonly interBrokerProtocolVersion: ApiVersion;
  /** Undefined if every client may do everything. */
  readonly authorizer: AuthorizerConfig | undefined;
  /** The config of a topic without overrides. */
  readonly topicDefaults: TopicConfig;
  /** Where /metrics and /ready are served; undefined if disabled. */
  readonly metricsAddress:
    | { readonly host: string | undefined; readonly port: number; readonly alsoOnLoopback: boolean }
    | undefined;
  readonly metricsGroupOffsetsMax: number;
  readonly metricsCompact: boolean;
  readonly fastFailoverEnable: boolean;
  readonly oneReplicaPerRack: boolean;
  readonly topicProtectionEnable: boolean;
  readonly followsBrokers: FollowsBrokers;
  readonly offsetsTopicPreferredReplicas: number;
  readonly transactionStateLogPreferredReplicas: number;
  /** False if replica.lag.time.max.ms is set, and gives a follower longer than its demotion takes. */
  readonly evictsDemoted: boolean;
  /** Undefined if it is disabled. */
  readonly scrubber: { readonly periodMs: number; readonly bytesPerSecond: number } | undefined;
  readonly repairs: { readonly bytesPerSecond: number; readonly recoveryWaitMs: number };
  readonly odradekSendfileEnable: boolean;
  readonly odradekSyncIntervalMs: number;
  readonly odradekWritebackMaxBytesPerSecond: number;
  readonly setAsideBytesMax: number | undefined;
  readonly diskReserveBytes: number | undefined;
  readonly odradekProducerIdMinIdleMs: number;
  readonly odradekSslAllowWeakCertificates: boolean;
}

/** Keys that are superseded by a derived value. */
type Replaced =
  | keyof Derived
  | "port"
  | "hostName"
  | "advertisedHostName"
  | "advertisedPort"
  | "listenerSecurityProtocolMap"
  | "securityInterBrokerProtocol"
  | "logDir"
  | "logRollMs"
  | "logRollHours"
  | "logRollJitterMs"
  | "logRollJitterHours"
  | "logRetentionMs"
  | "logRetentionMinutes"
  | "logRetentionHours"
  | "logFlushIntervalMs"
  | "logMessageFormatVersion";

/**
 * A broker's configs by camel-case name. With some two hundred fields, the object is slow to read from, so hot paths
 * should copy out what they need once.
 */
export type BrokerConfig = Omit<Values, Replaced> & Derived;

export interface BrokerReading {
  readonly config: BrokerConfig;
  /** Warnings for the operator, such as unknown keys and keys that have no effect. */
  readonly warnings: readonly string[];
  /** The same warnings, with their keys and tags. */
  readonly notes: readonly ConfigNote[];
}

/**
 * Runs the checks of Kafka 2.7.1 (KafkaConfig.scala, validateValues) and throws a ConfigError that lists every problem.
 * `origin` names the configuration in messages, and is usually the file's path.
 */
export function readBrokerConfig(properties: Properties, origin: string): BrokerReading {
  const reading = new ConfigReading(brokerKeys, properties, {
    origin,
    accepts: (key) =>
      parseListenerKey(key) !== undefined || Object.hasOwn(ownKeys, key) || isProviderKey(key) || isAuthorizerKey(key),
    whyIgnored: whyKeyIsIgnored,
    paths: ["log.dirs", "log.dir"],
  });
  const own = new ConfigReading(ownKeys, properties, { origin, accepts: () => true });
  pushAll(reading.problems, own.problems);
  const { values } = reading;
  const endpoints = readListeners(reading);
  const interBrokerProtocolVersion = must(
    parseApiVersion(values.interBrokerProtocolVersion),
    "inter.broker.protocol.version",
  );
  if (recordVersion(parseApiVersion(values.logMessageFormatVersion) ?? latestApiVersion) < 2)
    reading.warn(
      properties.get("log.message.format.version"),
      "records are stored in format 2 regardless, and converted for old consumers. Raise this before a swap to Apache Kafka",
    );
  if (compareApiVersions(interBrokerProtocolVersion, latestApiVersion) < 0) {
    reading.warn(
      properties.get("inter.broker.protocol.version"),
      `this broker always uses protocol ${latestApiVersion}: it can't share a cluster with brokers older than Kafka 2.7`,
    );
  }
  const topicDefaults = readTopicDefaults(reading, properties, interBrokerProtocolVersion);
  const maxConnectionsPerIpOverrides = readPerIpOverrides(reading);
  const logDirs = splitList(values.logDirs ?? values.logDir);
  const authorizer = readAuthorizerConfig(reading, properties, origin);
  const listenerOverrides = readListenerOverrides(properties, reading);
  checkSasl(reading, properties, endpoints, listenerOverrides);
  checkNumbers(reading);
  checkGroupKeys(reading);
  checkSslConfigs(properties, endpoints, reading);
  reading.expect(logDirs.length > 0, ["log.dirs", "log.dir"], "at least one log directory is required");
  reading.expect(
    repeated(logDirs.map((directory) => normalize(`${directory}/`))).size === 0,
    [reading.has("log.dirs") ? "log.dirs" : "log.dir"],
    "a directory is listed more than once: remove the duplicate",
  );
  checkZooKeeper(reading, properties);
  if (![null, RACK_AWARE_SELECTOR, LEADER_SELECTOR].includes(values.replicaSelectorClass ?? null))
    reading.warn(
      properties.get("replica.selector.class"),
      `Java classes can't be loaded, so consumers read from the leader. Use ${RACK_AWARE_SELECTOR}`,
      ["needs-java"],
    );
  for (const { property, message, needsJava } of unusableProviders(properties))
    reading.warn(property, message, needsJava ? ["needs-java"] : []);
  const usable = withoutUnusableLaterKeys(properties, reading.problems);
  if (usable !== undefined) {
    const again = readBrokerConfig(usable.properties, origin);
    return withNotes(again.config, [...usable.warnings, ...again.notes]);
  }
  reading.throwIfInvalid();
  const config: BrokerConfig = {
    ...values,
    ...endpoints,
    listenerOverrides,
    listenerConnectionsMax: listenerConnectionsMax(listenerOverrides),
    maxConnectionsPerIpOverrides,
    queuedMaxRequestBytes:
      values.queuedMaxRequestBytes <= 0
        ? Infinity
        : Math.max(values.queuedMaxRequestBytes, values.socketRequestMaxBytes),
    zookeeperConnectionTimeoutMs: values.zookeeperConnectionTimeoutMs ?? values.zookeeperSessionTimeoutMs,
    logDirs,
    interBrokerProtocolVersion,
    authorizer,
    topicDefaults,
    metricsAddress:
      own.values.odradekMetricsPort === undefined
        ? undefined
        : {
            host: own.values.odradekMetricsHost,
            port: own.values.odradekMetricsPort,
            alsoOnLoopback: own.values.odradekMetricsLoopback,
          },
    metricsCompact: own.values.odradekMetricsCompact,
    metricsGroupOffsetsMax: own.values.odradekMetricsGroupOffsetsMax,
    followsBrokers: followsBrokers(properties),
    offsetsTopicPreferredReplicas: own.values.odradekOffsetsTopicPreferredReplicas,
    transactionStateLogPreferredReplicas: own.values.odradekTransactionStateLogPreferredReplicas,
    oneReplicaPerRack: own.values.odradekOneReplicaPerRack,
    topicProtectionEnable: own.values.odradekTopicProtectionEnable,
    fastFailoverEnable: own.values.odradekFastFailoverEnable,
    evictsDemoted:
      !reading.has("replica.lag.time.max.ms") || values.replicaLagTimeMaxMs <= values.zookeeperSessionTimeoutMs,
    scrubber: own.values.odradekScrubberEnable
      ? { periodMs: own.values.odradekScrubberPeriodMs, bytesPerSecond: own.values.odradekScrubberIoMaxBytesPerSecond }
      : undefined,
    repairs: {
      bytesPerSecond: own.values.odradekRepairIoMaxBytesPerSecond,
      recoveryWaitMs: own.values.odradekRecoveryWaitMs,
    },
    odradekSendfileEnable: own.values.odradekSendfileEnable,
    odradekSyncIntervalMs: own.values.odradekSyncIntervalMs,
    odradekWritebackMaxBytesPerSecond: own.values.odradekWritebackMaxBytesPerSecond,
    diskReserveBytes: own.values.odradekDiskReserveBytes ?? undefined,
    setAsideBytesMax: own.values.odradekSetAsideMaxBytes ?? undefined,
    odradekProducerIdMinIdleMs: own.values.odradekProducerIdMinIdleMs,
    odradekSslAllowWeakCertificates: own.values.odradekSslAllowWeakCertificates,
  };
  // Both readings warn about the file's encoding.
  const byMessage = new Map([...reading.warnings, ...own.warnings].map((note) => [note.message, note]));
  return withNotes(config, [...byMessage.values()]);
}

function withNotes(config: BrokerConfig, notes: readonly ConfigNote[]): BrokerReading {
  return { config, warnings: notes.map(({ message }) => message), notes };
}

type Reading = ConfigReading<typeof brokerKeys>;

const KRAFT_KEYS = [
  "process.roles",
  "controller.quorum.voters",
  "controller.quorum.bootstrap.servers",
  "controller.listener.names",
  "node.id",
];

function checkZooKeeper(reading: Reading, properties: Properties): void {
  const connect = properties.get("zookeeper.connect");
  const kraft = KRAFT_KEYS.map((key) => properties.get(key)).find((found) => found !== undefined);
  if (connect === undefined && kraft !== undefined)
    reading.addProblem(
      kraft,
      "this file is for KRaft mode, but this broker uses ZooKeeper: set zookeeper.connect and broker.id, and remove " +
        "process.roles, node.id, the controller.* keys and the controller's listener",
    );
  if (connect !== undefined && /^[^/]*\/.*,/.test(connect.value))
    reading.warn(
      connect,
      "all that follows the first / is one chroot path, so the hosts after it are not used: write the chroot once, " +
        "after the last host (a cluster that has run keeps its data under the path as it is now)",
    );
}

type Listeners = Pick<
  Derived,
  | "listeners"
  | "advertisedListeners"
  | "interBrokerListenerName"
  | "interBrokerSecurityProtocol"
  | "controlPlaneListenerName"
>;

function readListeners(reading: Reading): Listeners {
  const { values } = reading;
  const protocols = parseProtocolMap(values.listenerSecurityProtocolMap);
  for (const problem of protocols.problems) reading.expect(false, ["listener.security.protocol.map"], problem);

  const listeners = parseEndpoints(
    values.listeners ?? `PLAINTEXT://${values.hostName}:${values.port}`,
    protocols.value,
    { distinctPorts: true },
  );
  const listenersKeys = reading.has("listeners") ? (["listeners"] as const) : (["host.name", "port"] as const);
  reading.expect(listeners.problems.length === 0, listenersKeys, listeners.problems.join("; "));
  reading.expect(
    listeners.value.length > 0,
    listenersKeys,
    "at least one listener is required, such as PLAINTEXT://:9092",
  );

  const old = values.advertisedHostName !== undefined || values.advertisedPort !== undefined;
  const oldText = `PLAINTEXT://${values.advertisedHostName ?? values.hostName}:${values.advertisedPort ?? values.port}`;
  const advertised =
    values.advertisedListeners === undefined && !old
      ? listeners
      : parseEndpoints(values.advertisedListeners ?? oldText, protocols.value, { distinctPorts: false });
  const advertisedKeys = reading.has("advertised.listeners")
    ? (["advertised.listeners"] as const)
    : (["advertised.host.name", "advertised.port"] as const);
  const names = listeners.value.map((endpoint) => endpoint.listenerName);
  const advertisedNames = advertised.value.map((endpoint) => endpoint.listenerName);
  if (advertised !== listeners)
    reading.expect(advertised.problems.length === 0, advertisedKeys, advertised.problems.join("; "));
  if (listeners.problems.length === 0) {
    const unknownNames = advertisedNames.filter((name) => !names.includes(name));
    reading.expect(
      unknownNames.length === 0,
      advertisedKeys,
      `the broker has no listener ${unknownNames.join(", ")}, only ${names.join(", ")}`,
    );
  }
  const wildcard = advertised.value.some((endpoint) => endpoint.host === "0.0.0.0");
  const wildcardKeys = advertised === listeners ? listenersKeys : advertisedKeys;
  reading.expect(
    !wildcard,
    wildcardKeys,
    "clients can't connect to 0.0.0.0: set advertised.listeners to an address that clients and other brokers can reach",
  );

  const both = reading.has("inter.broker.listener.name") && reading.has("security.inter.broker.protocol");
  reading.expect(
    !both,
    ["inter.broker.listener.name", "security.inter.broker.protocol"],
    "only one of the two may be set",
  );
  const protocol = securityProtocols.find((known) => known === values.securityInterBrokerProtocol.toUpperCase());
  reading.expect(
    protocol !== undefined,
    ["security.inter.broker.protocol"],
    `expected one of ${securityProtocols.join(", ")}`,
  );
  const interBrokerListenerName = values.interBrokerListenerName?.toUpperCase() ?? protocol ?? "PLAINTEXT";
  const interBrokerKeys = reading.has("inter.broker.listener.name")
    ? (["inter.broker.listener.name"] as const)
    : (["security.inter.broker.protocol"] as const);
  const valid = listeners.problems.length === 0 && listeners.value.length > 0 && advertised.problems.length === 0;
  const reachable = !valid || advertisedNames.includes(interBrokerListenerName);
  reading.expect(
    reachable,
    interBrokerKeys,
    `the inter-broker listener ${interBrokerListenerName} must be one of the advertised listeners: ${advertisedNames.join(", ")}`,
  );

  const controlPlaneListenerName = values.controlPlaneListenerName?.toUpperCase();
  if (controlPlaneListenerName !== undefined && valid) {
    reading.expect(
      advertisedNames.includes(controlPlaneListenerName),
      ["control.plane.listener.name"],
      `must be one of the advertised listeners: ${advertisedNames.join(", ")}`,
    );
    reading.expect(
      controlPlaneListenerName !== interBrokerListenerName,
      ["control.plane.listener.name"],
      "must differ from the inter-broker listener",
    );
  }
  return {
    listeners: listeners.value,
    advertisedListeners: advertised.value,
    interBrokerListenerName,
    interBrokerSecurityProtocol: protocols.value.get(interBrokerListenerName) ?? protocol ?? "PLAINTEXT",
    controlPlaneListenerName,
  };
}

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;

function readTopicDefaults(
  reading: Reading,
  properties: Properties,
  interBrokerProtocolVersion: ApiVersion,
): TopicConfig {
  const { values } = reading;
  const segmentMs = values.logRollMs ?? values.logRollHours * hourMs;
  const segmentJitterMs = values.logRollJitterMs ?? values.logRollJitterHours * hourMs;
  const retentionMs =
    values.logRetentionMs ??
    (values.logRetentionMinutes === undefined
      ? values.logRetentionHours * hourMs
      : values.logRetentionMinutes * minuteMs);
  reading.expect(segmentMs >= 1, ["log.roll.ms"], "expected at least 1");
  reading.expect(segmentJitterMs >= 0, ["log.roll.jitter.ms"], "expected at least 0");
  reading.expect(
    retentionMs !== 0,
    ["log.retention.ms", "log.retention.minutes", "log.retention.hours"],
    "expected at least 1, or -1 to keep records forever",
  );
  const messageFormatVersion = must(parseApiVersion(values.logMessageFormatVersion), "log.message.format.version");
  reading.expect(
    recordVersion(messageFormatVersion) <= recordVersion(interBrokerProtocolVersion),
    ["log.message.format.version", "inter.broker.protocol.version"],
    "the message format is too new for this inter-broker protocol version",
  );
  return {
    segmentBytes: values.logSegmentBytes,
    segmentMs,
    segmentJitterMs,
    segmentIndexBytes: values.logIndexSizeMaxBytes,
    flushMessages: values.logFlushIntervalMessages,
    flushMs: values.logFlushIntervalMs ?? values.logFlushSchedulerIntervalMs,
    retentionBytes: values.logRetentionBytes,
    retentionMs: retentionMs < 0 ? -1 : retentionMs,
    maxMessageBytes: values.messageMaxBytes,
    indexIntervalBytes: values.logIndexIntervalBytes,
    deleteRetentionMs: values.logCleanerDeleteRetentionMs,
    minCompactionLagMs: values.logCleanerMinCompactionLagMs,
    maxCompactionLagMs: values.logCleanerMaxCompactionLagMs,
    fileDeleteDelayMs: values.logSegmentDeleteDelayMs,
    minCleanableDirtyRatio: values.logCleanerMinCleanableRatio,
    cleanupPolicy: values.logCleanupPolicy,
    uncleanLeaderElectionEnable: values.uncleanLeaderElectionEnable,
    minInsyncReplicas: properties.has(MIN_ISR) ? values.minInsyncReplicas : undefined,
    compressionType: values.compressionType,
    preallocate: values.logPreallocate,
    messageFormatVersion,
    messageTimestampType: values.logMessageTimestampType,
    messageTimestampDifferenceMaxMs: values.logMessageTimestampDifferenceMaxMs,
    leaderReplicationThrottledReplicas: [],
    followerReplicationThrottledReplicas: [],
    messageDownconversionEnable: values.logMessageDownconversionEnable,
    messageTimestampBeforeMaxMs: values.logMessageTimestampBeforeMaxMs,
    messageTimestampAfterMaxMs: values.logMessageTimestampAfterMaxMs,
    compressionGzipLevel: values.compressionGzipLevel,
    compressionLz4Level: values.compressionLz4Level,
    compressionZstdLevel: values.compressionZstdLevel,
    maxDecompressedMessageBytes: values.maxDecompressedMessageBytes,
    ...topicOnlyDefaults,
  };
}

function readPerIpOverrides(reading: Reading): ReadonlyMap<string, number> {
  const { values } = reading;
  const overrides = new Map<string, number>();
  for (const pair of splitList(values.maxConnectionsPerIpOverrides)) {
    const match = /^\s*([0-9a-zA-Z\-%._:]+)\s*:\s*\+?([0-9]+)$/.exec(pair);
    reading.expect(match !== null, ["max.connections.per.ip.overrides"], `${pair} is not address:number`);
    if (match !== null) overrides.set(match[1] ?? "", Number(match[2]));
  }
  reading.expect(
    values.maxConnectionsPerIp > 0 || overrides.size > 0,
    ["max.connections.per.ip"],
    "can only be 0 if max.connections.per.ip.overrides allows some address",
  );
  return overrides;
}

function checkNumbers(reading: Reading): void {
  const { values } = reading;
  reading.expect(
    values.brokerIdGenerationEnable ? values.brokerId >= -1 : values.brokerId >= 0,
    ["broker.id", "broker.id.generation.enable"],
    `expected at least ${values.brokerIdGenerationEnable ? -1 : 0}`,
  );
  reading.expect(
    !values.brokerIdGenerationEnable || values.brokerId <= values.reservedBrokerMaxId,
    ["broker.id", "reserved.broker.max.id"],
    `expected at most reserved.broker.max.id (${values.reservedBrokerMaxId}): larger ids are reserved for generated broker ids`,
  );
  reading.expect(
    values.logCleanerDedupeBufferSize / values.logCleanerThreads > 1_048_576,
    ["log.cleaner.dedupe.buffer.size", "log.cleaner.threads"],
    "expected more than 1 MiB for each thread",
  );
  reading.expect(
    values.replicaFetchWaitMaxMs <= values.replicaSocketTimeoutMs,
    ["replica.fetch.wait.max.ms", "replica.socket.timeout.ms"],
    "replica.fetch.wait.max.ms must not exceed replica.socket.timeout.ms, or fetches would time out",
  );
  reading.expect(
    values.replicaFetchWaitMaxMs <= values.replicaLagTimeMaxMs,
    ["replica.fetch.wait.max.ms", "replica.lag.time.max.ms"],
    "replica.fetch.wait.max.ms must not exceed replica.lag.time.max.ms, or followers would drop out of the ISR",
  );
  reading.expect(
    values.offsetsCommitRequiredAcks >= -1 && values.offsetsCommitRequiredAcks <= 1,
    ["offsets.commit.required.acks"],
    "expected -1, 0 or 1: with any other number every commit would fail",
  );
  reading.expect(
    !reading.has("queued.max.request.bytes") ||
      values.queuedMaxRequestBytes <= 0 ||
      values.queuedMaxRequestBytes >= values.socketRequestMaxBytes,
    ["queued.max.request.bytes", "socket.request.max.bytes"],
    "queued.max.request.bytes must be at least socket.request.max.bytes, so that the largest request fits",
  );
  reading.expect(
    values.connectionsMaxIdleMs < 0 || values.connectionFailedAuthenticationDelayMs < values.connectionsMaxIdleMs,
    ["connection.failed.authentication.delay.ms", "connections.max.idle.ms"],
    "the failed authentication delay must be shorter than the idle timeout",
  );
}
