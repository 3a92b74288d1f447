import { MIN_ISR } from "../../kafka/config/replication-defaults.ts";
import type { Host } from "../../host/host.ts";
import { isKerberosUnavailable } from "../../host/kerberos/errors.ts";
import { PRESSURE_CONFIG } from "../../host/memory-pressure.ts";
import { NoResponse } from "../../host/no-response.ts";
import { SATURATION_CONFIG } from "../../host/saturation.ts";
import { ClusterAdmin, type ConfigResult, type DescribedConfig } from "../../kafka/client/admin/cluster-admin.ts";
import { brokerError, KafkaClient, type ClusterMetadata } from "../../kafka/client/kafka-client.ts";
import { directoriesOn, readFullDirectories } from "../../kafka/client/admin/log-dirs.ts";
import { isOtherClusterError, isSecurityError, type ClientSecurity } from "../../kafka/client/connection/security.ts";
import { decodeClosed, isByRestore } from "../../kafka/marks/closed.ts";
import { ABSENT_RACKS_CONFIG, parseAbsentRacks } from "../../kafka/protocol/absent-racks.ts";
import {
  AWAITED_REPLICAS_CONFIG,
  CREATABLE_TOPICS_CONFIG,
  LOST_LOGS_CONFIG,
  ONE_PER_RACK_KEY,
  RECENT_LOSSES_CONFIG,
} from "../../kafka/protocol/extensions.ts";
import { describeClientQuotas } from "../../kafka/protocol/messages/describe-client-quotas.ts";
import { describeQuorum } from "../../kafka/protocol/messages/kraft-admin.ts";
import type { PartitionSet } from "../../kafka/znodes/partition-set.ts";
import { STANDBY_CONFIG } from "../../kafka/marks/standby.ts";
import { isRetentionSuspended, SUSPENDABLE_KEYS } from "../../kafka/marks/suspended-retention.ts";
import { formatAddress, sameAddress, type Address } from "../../lib/network/address.ts";
import { BUILD_CONFIG } from "../../lib/build.ts";
import { errorCode, ignoreOperational, isOperational } from "../../lib/error.ts";
import { fullReplicasIn } from "../partition-extents.ts";
import { describeTopicKeys, ownTopicConfigs } from "../retention/topic-configs.ts";
import {
  REPLICATION_KEYS,
  type BrokerFacts,
  type ClusterFacts,
  type PortFacts,
  type ReplicationSettings,
  type TopicFacts,
} from "./facts.ts";
import { gapOf, type GapSubject, type SurveyGap } from "./gaps.ts";
import { readMinIsrs } from "./min-isr.ts";
import { isUnderReplicated } from "./predicates.ts";
import { QUORUM_REQUEST, quorumOf } from "./quorum.ts";
import { takeSnapshot, type ClusterSnapshot } from "./snapshot.ts";
import { findMisplacedGroups } from "./survey-misplaced.ts";
import { unservedPartitions } from "./survey-unserved.ts";
import { closedByRestores } from "./unfinished-restores.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";

/** Opens a connection and closes it again. Never rejects. */
export async function probePort(host: Host, at: Address, timeoutMs: number): Promise<PortFacts> {
  const address = { host: at.host, port: at.port };
  try {
    const connection = await host.net.connect({ ...address, timeoutMs });
    connection.start({ data: () => undefined, close: () => undefined });
    connection.destroy();
    return { address, error: undefined };
  } catch (error) {
    return { address, error: errorCode(error) ?? "EIO" };
  }
}

interface MarkedTopics {
  readonly retentionSuspended: string[] | undefined;
  readonly closedByRestore: string[] | undefined;
}

export interface BrokerResponse extends PortFacts {
  /** Without topics. */
  readonly metadata: ClusterMetadata | undefined;
}

/** A broker that lets the timeout pass gets this many times as long, before it is taken to hang. */
const BUSY_TIMEOUTS = 2;

/** All that a survey reads of a broker's configs. */
const BROKER_KEYS = [
  ...REPLICATION_KEYS,
  "inter.broker.protocol.version",
  "process.roles",
  "zookeeper.connect",
  "zookeeper.ssl.client.enable",
  ABSENT_RACKS_CONFIG,
  AWAITED_REPLICAS_CONFIG,
  BUILD_CONFIG,
  CREATABLE_TOPICS_CONFIG,
  LOST_LOGS_CONFIG,
  ONE_PER_RACK_KEY,
  PRESSURE_CONFIG,
  RECENT_LOSSES_CONFIG,
  SATURATION_CONFIG,
];

const TOPIC_KEYS = [
  "min.insync.replicas",
  "cleanup.policy",
  "delete.retention.ms",
  STANDBY_CONFIG,
  ...SUSPENDABLE_KEYS,
];

export interface ProbeOptions {
  /** Asks a silent broker once more, to tell a busy one from one that hangs. */
  readonly waitsForBusy?: boolean | undefined;
}

/** Asks particular addresses, each once, where a KafkaClient would ask any broker. Only a bug makes a method reject. */
export class BrokerProbes {
  readonly security: ClientSecurity | undefined;
  /** What could not be read so far. */
  readonly gaps: SurveyGap[] = [];
  readonly #host: Host;
  readonly #timeoutMs: number;
  readonly #waitsForBusy: boolean;
  /** The addresses that have let the timeout pass. */
  readonly #slow = new Set<string>();
  readonly #responses = new Map<string, Promise<BrokerResponse>>();
  readonly #configs = new Map<number, Promise<readonly DescribedConfig[]>>();

  constructor(host: Host, timeoutMs: number, security?: ClientSecurity, options: ProbeOptions = {}) {
    this.#waitsForBusy = options.waitsForBusy === true;
    this.security = security;
    this.#host = host;
    this.#timeoutMs = timeoutMs;
  }

  ask(at: Address): Promise<BrokerResponse> {
    const response = this.#responses.get(formatAddress(at)) ?? this.#ask(at);
    this.#responses.set(formatAddress(at), response);
    return response;
  }

  configs(at: Address, id: number): Promise<readonly DescribedConfig[]> {
    const configs = this.#configs.get(id) ?? this.#readConfigs(at, id);
    this.#configs.set(id, configs);
    return configs;
  }

  /** The racks of brokers that are down, as far as the configs that were asked for so far name them. */
  async absentRacks(): Promise<Map<number, string>> {
    const configs = (await Promise.all(this.#configs.values())).flat();
    const absent = configs.flatMap(({ name, value }) => (name === ABSENT_RACKS_CONFIG ? parseAbsentRacks(value) : []));
    return new Map(absent.map(({ id, rack }) => [id, rack]));
  }

  /** The min.insync.replicas of those topics that are under-replicated, as far as it can be read. */
  minIsrs(
    at: Address,
    topics: readonly Pick<TopicFacts, "name" | "partitions">[],
  ): Promise<Map<string, number> | undefined> {
    const names = topics.filter(({ partitions }) => partitions.some(isUnderReplicated)).map(({ name }) => name);
    return this.#with(at, (client) => readMinIsrs(client, names));
  }

  async fullDirectories(at: Address, id: number): Promise<string[]> {
    return (await this.#read({ part: "log-dirs", broker: id }, at, (client) => readFullDirectories(client, id))) ?? [];
  }

  /** The broker's replicas in its full log directories. Undefined without such a directory, and all if they can't be listed. */
  async fullReplicas(at: Address, id: number, directories: readonly string[] = []): Promise<PartitionSet | undefined> {
    if (directories.length === 0) return undefined;
    const listed = await this.#with(at, (client) => directoriesOn(client, id));
    return listed === undefined ? "all" : fullReplicasIn(listed);
  }

  /** A broker reads quotas from ZooKeeper for each request, which needs the same right as reading its configs. */
  async reachesZooKeeper(at: Address): Promise<boolean> {
    const request = { components: [{ entityType: "user", matchType: 0, match: "odradek" }], strict: true };
    const reply = await this.#with(at, (client) => client.send("any", describeClientQuotas, () => request));
    return reply?.response.errorCode === ErrorCode.NONE;
  }

  topics(
    at: Address,
    { thorough, asksLeaders = thorough }: { readonly thorough: boolean; readonly asksLeaders?: boolean },
  ): Promise<TopicFacts[] | undefined> {
    return this.#read({ part: "topics" }, at, async (client) => {
      const snapshot = await takeSnapshot(client);
      const { topics } = snapshot;
      const unserved = asksLeaders ? await this.unserved(client, snapshot) : undefined;
      // A user who may not describe configs still gets the partitions, with an unknown minimum ISR.
      const configs = thorough ? await this.#topicConfigs(client, topics, TOPIC_KEYS) : undefined;
      return topics.map(({ name, partitions }, index) => {
        const entries = configs?.[index]?.entries ?? [];
        return {
          name,
          minInsyncReplicas: replicationSettings(entries)["min.insync.replicas"],
          partitions,
          unserved: unserved?.get(name) ?? [],
          ...marksOf(entries),
          tombstonesMs: tombstonesMsOf(entries),
        };
      });
    });
  }

  /** By topic, for a snapshot that `client` has just taken. A silent broker is not waited for again. */
  async unserved(
    client: KafkaClient,
    { brokers, topics }: ClusterSnapshot,
  ): Promise<Map<string, number[]> | undefined> {
    const responses = await Promise.all(brokers.map((broker) => this.ask(broker)));
    const leaders = brokers.filter((_, at) => responses[at]?.error === undefined).map(({ nodeId }) => nodeId);
    return this.#noting({ part: "leaders" }, unservedPartitions(client, topics, new Set(leaders)));
  }

  misplacedGroups(
    at: Address,
    topics: readonly TopicFacts[],
    leaders: ReadonlySet<number>,
  ): Promise<ClusterFacts["misplacedGroups"]> {
    return this.#read({ part: "group-offsets" }, at, (client) => findMisplacedGroups(client, topics, leaders));
  }

  /** The topics whose retention is suspended, and those that a restore has closed. A list is undefined if it has none. */
  async markedTopics(at: Address, topics: readonly { readonly name: string }[]): Promise<MarkedTopics> {
    const keys = [...SUSPENDABLE_KEYS, STANDBY_CONFIG];
    const results = await this.#with(at, (client) => this.#topicConfigs(client, topics, keys));
    const marked = topics.map(({ name }, index) => ({ name, ...marksOf(results?.[index]?.entries ?? []) }));
    const suspended = marked.filter((topic) => topic.isRetentionSuspended).map(({ name }) => name);
    return {
      retentionSuspended: suspended.length === 0 ? undefined : suspended,
      closedByRestore: closedByRestores(marked),
    };
  }

  /** Only a KRaft broker serves the request. It passes it on to the leading controller, and waits if there is none. */
  kraft(at: Address): Promise<ClusterFacts["kraft"]> {
    return this.#read({ part: "kraft" }, at, async (client) => {
      const { brokers } = await client.metadata([]);
      const { nodeId } = brokers.find((broker) => sameAddress(broker, at)) ?? brokers[0] ?? {};
      if (nodeId === undefined) return undefined;
      const configs = await this.configs(at, nodeId);
      if (!configs.some(({ name, value }) => name === "process.roles" && value?.includes("broker"))) return undefined;
      return client
        .send(nodeId, describeQuorum, () => QUORUM_REQUEST)
        .then(
          ({ response }) =>
            response.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED ? undefined : { quorum: quorumOf(response) },
          // Before Kafka 3.9 the response lacks what is needed.
          (error: unknown) => (errorCode(error) === "ERR_UNSUPPORTED_VERSION" ? undefined : { quorum: undefined }),
        );
    });
  }

  async #readConfigs(at: Address, id: number): Promise<readonly DescribedConfig[]> {
    const subject = { part: "broker-configs", broker: id } as const;
    const results = await this.#read(subject, at, (client) =>
      new ClusterAdmin(client).describeConfigs([{ type: "broker", name: String(id) }], {
        synonyms: false,
        keys: BROKER_KEYS,
      }),
    );
    this.#noteFailure(subject, results);
    return results?.[0]?.entries ?? [];
  }

  async #topicConfigs(
    client: KafkaClient,
    topics: readonly { readonly name: string }[],
    keys: readonly string[],
  ): Promise<ConfigResult[] | undefined> {
    const subject = { part: "topic-configs" } as const;
    const results = await this.#noting(subject, describeTopicKeys(new ClusterAdmin(client), topics, keys));
    this.#noteFailure(subject, results);
    return results;
  }

  #noteFailure(subject: GapSubject, results: readonly ConfigResult[] | undefined): void {
    // A topic may have been deleted meanwhile.
    const failed = results?.find(
      ({ code }) => code !== ErrorCode.NONE && code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    );
    if (failed === undefined) return;
    const { type, name } = failed.resource;
    this.gaps.push(gapOf(subject, brokerError(`DescribeConfigs failed for ${type} ${name}`, failed.code)));
  }

  /** Like `#with`, but a failure leaves a gap. */
  #read<T>(subject: GapSubject, at: Address, work: (client: KafkaClient) => Promise<T>): Promise<T | undefined> {
    return this.#with(at, (client) => this.#noting(subject, work(client)));
  }

  async #noting<T>(subject: GapSubject, work: Promise<T>): Promise<T | undefined> {
    try {
      return await work;
    } catch (error) {
      if (!isOperational(error)) throw error;
      this.gaps.push(gapOf(subject, error));
      return undefined;
    }
  }

  async #ask(at: Address): Promise<BrokerResponse> {
    const first = await this.#askOnce(at);
    if (first.isHung !== true || !this.#waitsForBusy) return first;
    this.#slow.add(formatAddress(at));
    const second = await this.#askOnce(at);
    return second.error === undefined ? { ...second, isBusy: true } : second;
  }

  async #askOnce(at: Address): Promise<BrokerResponse> {
    const port = await probePort(this.#host, at, this.#timeoutMs);
    if (port.error !== undefined) return { ...port, metadata: undefined };
    let error = "ERR_NOT_A_BROKER";
    let isHung = false;
    const metadata = await this.#with(at, (client) =>
      client.metadata([]).catch((thrown: unknown) => {
        if (isSecurityError(thrown) || isKerberosUnavailable(thrown) || isOtherClusterError(thrown))
          error = errorCode(thrown) ?? error;
        else isHung = thrown instanceof NoResponse;
        return undefined;
      }),
    );
    return { ...port, metadata, error: metadata === undefined ? error : undefined, isHung };
  }

  async #with<T>(at: Address, work: (client: KafkaClient) => Promise<T>): Promise<T | undefined> {
    const timeoutMs = this.#timeoutMs * (this.#slow.has(formatAddress(at)) ? BUSY_TIMEOUTS : 1);
    await using client = new KafkaClient({
      host: this.#host,
      bootstrap: [at],
      security: this.security,
      clientId: "odradek",
      requestTimeoutMs: timeoutMs,
      retryTimeoutMs: timeoutMs,
      keepsBroker: true,
      random: this.#host.random,
    });
    try {
      return await work(client);
    } catch (error) {
      return ignoreOperational(error);
    }
  }
}

function marksOf(configs: readonly DescribedConfig[]): { isRetentionSuspended: boolean; isBeingRestored: boolean } {
  const own = ownTopicConfigs(configs);
  return {
    isRetentionSuspended: isRetentionSuspended(own),
    isBeingRestored: isByRestore(decodeClosed(own[STANDBY_CONFIG])),
  };
}

function tombstonesMsOf(configs: readonly DescribedConfig[]): number | undefined {
  const valueOf = (key: string): string | undefined => configs.find(({ name }) => name === key)?.value ?? undefined;
  const retention = valueOf("delete.retention.ms");
  if (retention === undefined || valueOf("cleanup.policy")?.includes("compact") !== true) return undefined;
  return Math.max(Number(retention), Number(valueOf("min.compaction.lag.ms") ?? 0));
}

export function replicationSettings(configs: readonly DescribedConfig[]): ReplicationSettings {
  return Object.fromEntries(
    configs
      .filter(({ name, value }) => value !== null && REPLICATION_KEYS.some((key) => key === name))
      .map(({ name, value }) => [name, Number(value)]),
  );
}

/** The configs that decide where a new topic's replicas can go. */
export function placementOf(
  configs: readonly DescribedConfig[],
): Pick<BrokerFacts, "settings" | "oneReplicaPerRack" | "creatableTopics"> {
  const oneReplicaPerRack = configs.some(
    ({ name, value }) => name === ONE_PER_RACK_KEY && value?.trim().toLowerCase() === "true",
  );
  // Apache's default is 1 for every topic. A higher one is ours, and depends on each topic's replicas.
  const fixed = configs.filter(
    ({ name, source, value }) => name !== MIN_ISR || source !== "DEFAULT_CONFIG" || value === "1",
  );
  const creatableTopics = configs.find(({ name }) => name === CREATABLE_TOPICS_CONFIG)?.value?.split(",");
  return { settings: replicationSettings(fixed), oneReplicaPerRack, creatableTopics };
}
