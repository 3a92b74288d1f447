import { ZERO_UUID } from "../../../codec/model.ts";
import type { Decoded, Input } from "../../../codec/schema.ts";
import { must } from "../../../lib/assert.ts";
import type { Api } from "../../protocol/api.ts";
import { ErrorCode, errorName } from "../../protocol/error-codes.ts";
import type { TopicCondition } from "../../protocol/extensions.ts";
import { toBrokerId } from "../../protocol/ids.ts";
import { growthRefusal } from "../../protocol/internal-topics.ts";
import { createPartitions } from "../../protocol/messages/create-partitions.ts";
import { createTopics } from "../../protocol/messages/create-topics.ts";
import { deleteTopics } from "../../protocol/messages/delete-topics.ts";
import { describeConfigs } from "../../protocol/messages/describe-configs.ts";
import { incrementalAlterConfigs } from "../../protocol/messages/incremental-alter-configs.ts";
import { listConfigResources } from "../../protocol/messages/list-config-resources.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import type { VersionBounds } from "../connection/api-negotiation.ts";
import { brokerError, retryCause, type ClusterMetadata, type KafkaClient } from "../kafka-client.ts";
import { partitionOffsets, type OffsetOptions, type OffsetSpec, type OffsetResult } from "../partition-offsets.ts";
import { movesInProgress, type Reassignment } from "./reassignments.ts";

export interface ClusterDescription {
  /** Null if the broker does not report one. */
  readonly clusterId: string | null;
  /** -1 if there is no controller. */
  readonly controllerId: number;
  readonly brokers: readonly {
    readonly id: number;
    readonly host: string;
    readonly port: number;
    readonly rack: string | null;
  }[];
}

export interface PartitionDescription {
  readonly index: number;
  /** -1 if there is no leader. */
  readonly leader: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  /** Replicas being added and removed by a reassignment in progress. */
  readonly adding: readonly number[];
  readonly removing: readonly number[];
}

export interface TopicDescription {
  readonly name: string;
  /** All zeros if the broker reports no topic ID. */
  readonly id: string;
  readonly internal: boolean;
  /** Sorted by index. */
  readonly partitions: readonly PartitionDescription[];
}

export interface NewTopic {
  readonly name: string;
  /** Defaults to the broker's setting. */
  readonly partitions?: number | undefined;
  readonly replicationFactor?: number | undefined;
  /** The replicas of partition 0, 1, … Overrides `partitions` and `replicationFactor`. */
  readonly assignment?: readonly (readonly number[])[] | undefined;
  readonly configs?: ReadonlyMap<string, string>;
}

export interface NewPartitions {
  readonly topic: string;
  /** The new total, including existing partitions. */
  readonly count: number;
  /** The replicas of each new partition. */
  readonly assignment?: readonly (readonly number[])[] | undefined;
}

/** `message` is the broker's error message, if any. */
export interface AdminOutcome {
  readonly code: number;
  readonly message: string | null;
}

export type ConfigResourceType = "topic" | "broker" | "broker-logger" | "group";

export interface ConfigResource {
  readonly type: ConfigResourceType;
  /** A topic name, group ID or broker ID; "" means the cluster-wide broker defaults. */
  readonly name: string;
}

export interface ConfigValue {
  readonly name: string;
  readonly value: string | null;
  readonly source: ConfigSourceName;
}

export interface DescribedConfig extends ConfigValue {
  readonly readOnly: boolean;
  readonly sensitive: boolean;
  /** In order of precedence, from the effective value to the default. */
  readonly synonyms: readonly ConfigValue[];
}

export interface ConfigResult extends AdminOutcome {
  readonly resource: ConfigResource;
  /** In response order. */
  readonly entries: readonly DescribedConfig[];
}

interface DescribeOptions {
  readonly synonyms: boolean;
  readonly keys?: readonly string[];
  readonly from?: number | undefined;
  readonly retryTimeoutMs?: number;
}

export type ConfigChange =
  | { readonly kind: "set" | "append" | "subtract"; readonly name: string; readonly value: string }
  | { readonly kind: "delete"; readonly name: string };

/** clients/…/common/requests/DescribeConfigsResponse.java, ConfigSource. */
const SOURCES = [
  "UNKNOWN",
  "DYNAMIC_TOPIC_CONFIG",
  "DYNAMIC_BROKER_CONFIG",
  "DYNAMIC_DEFAULT_BROKER_CONFIG",
  "STATIC_BROKER_CONFIG",
  "DEFAULT_CONFIG",
  "DYNAMIC_BROKER_LOGGER_CONFIG",
  "DYNAMIC_CLIENT_METRICS_CONFIG",
  "DYNAMIC_GROUP_CONFIG",
] as const;
export type ConfigSourceName = (typeof SOURCES)[number];

/** clients/…/common/config/ConfigResource.java, Type. */
export const RESOURCE_TYPES: Readonly<Record<ConfigResourceType, number>> = {
  topic: 2,
  broker: 4,
  "broker-logger": 8,
  group: 32,
};
/** clients/…/admin/AlterConfigOp.java, OpType. */
const CHANGES: Readonly<Record<ConfigChange["kind"], number>> = { set: 0, delete: 1, append: 2, subtract: 3 };

/** The first CreateTopics version that accepts -1 for the broker's defaults (KIP-464). */
const DEFAULTS_FROM = 4;
/** The first DeleteTopics version that accepts topic names or IDs. */
const TOPIC_STATES_FROM = 6;
/** The first DescribeConfigs version that returns sources and synonyms. */
const SOURCES_FROM = 1;
/** The first ListConfigResources version that lists more than client metrics. */
const RESOURCE_TYPES_FROM = 1;
const BROKERS_DEFAULT = -1;
/** Added to the operation's timeout to get the request timeout. */
const GRACE_MS = 5000;

export interface ClusterAdminOptions {
  /** How long the cluster may take for one operation. */
  readonly timeoutMs?: number;
}

/**
 * Admin operations on topics and configs. Per-topic and per-resource error codes are returned as values. Methods reject
 * on an operational failure, or with the name of a top-level error code. A request whose response was lost is retried,
 * so a topic created by the first attempt is reported as already existing, as with Apache's client.
 */
export class ClusterAdmin {
  readonly #client: KafkaClient;
  readonly #timeoutMs: number;

  constructor(client: KafkaClient, { timeoutMs = 30_000 }: ClusterAdminOptions = {}) {
    this.#client = client;
    this.#timeoutMs = timeoutMs;
  }

  async cluster(): Promise<ClusterDescription> {
    const { clusterId, controllerId, brokers } = await this.#client.metadata([]);
    return {
      clusterId,
      controllerId,
      brokers: brokers
        .map(({ nodeId: id, host, port, rack }) => ({ id, host, port, rack }))
        .toSorted((a, b) => a.id - b.id),
    };
  }

  /** All topics, sorted by name. */
  async topics({ internal }: { readonly internal: boolean }): Promise<TopicDescription[]> {
    const [metadata, moves] = await Promise.all([this.#client.metadata(null), movesInProgress(this.#client)]);
    return describedTopics(metadata, moves ?? []).filter((topic) => internal || !topic.internal);
  }

  async createTopic(topic: NewTopic, options: { readonly validateOnly?: boolean } = {}): Promise<AdminOutcome> {
    return must((await this.createTopics([topic], options)).get(topic.name), `the result for topic ${topic.name}`);
  }

  /** One request, whose timeout is for all topics together. Returns the results keyed by topic name. */
  async createTopics(
    wanted: readonly NewTopic[],
    { validateOnly = false }: { readonly validateOnly?: boolean } = {},
  ): Promise<ReadonlyMap<string, AdminOutcome>> {
    const outcomes = new Map<string, AdminOutcome>();
    let left = wanted.map(creatableOf);
    const usesDefaults = left.some(
      (one) => one.assignments.length === 0 && [one.numPartitions, one.replicationFactor].includes(BROKERS_DEFAULT),
    );
    await this.#sendToController(
      createTopics,
      () => ({ topics: left, timeoutMs: this.#timeoutMs, validateOnly }),
      ({ topics }) => {
        for (const result of topics) outcomes.set(result.name, outcomeOf(result));
        left = left.filter(({ name }) => isRetried(outcomes.get(name)?.code ?? ErrorCode.NONE));
        return topics;
      },
      usesDefaults ? { first: DEFAULTS_FROM } : {},
    );
    return outcomes;
  }

  /** Returns the results keyed by topic name. */
  async deleteTopics(names: readonly string[]): Promise<ReadonlyMap<string, AdminOutcome>> {
    const outcomes = new Map<string, AdminOutcome>();
    let left = names;
    await this.#sendToController(
      deleteTopics,
      (version) => ({
        ...(version >= TOPIC_STATES_FROM
          ? { topics: left.map((name) => ({ name, topicId: ZERO_UUID })) }
          : { topics: [], topicNames: [...left] }),
        timeoutMs: this.#timeoutMs,
      }),
      ({ responses }) => {
        for (const result of responses) outcomes.set(result.name ?? "", outcomeOf(result));
        left = responses.filter((one) => isRetried(one.errorCode)).map(({ name }) => name ?? "");
        return responses;
      },
    );
    return outcomes;
  }

  /** Refuses a coordinator's topic by itself, because Apache Kafka's brokers would add the partitions. */
  async createPartitions(
    { topic, count, assignment }: NewPartitions,
    { validateOnly = false }: { readonly validateOnly?: boolean } = {},
  ): Promise<AdminOutcome> {
    const refusal = growthRefusal(topic);
    if (refusal !== undefined) return { code: ErrorCode.INVALID_TOPIC_EXCEPTION, message: refusal };
    const assignments = assignment?.map((brokerIds) => ({ brokerIds: brokerIds.map(toBrokerId) })) ?? null;
    const [result] = await this.#sendToController(
      createPartitions,
      () => ({ topics: [{ name: topic, count, assignments }], timeoutMs: this.#timeoutMs, validateOnly }),
      ({ results }) => results,
    );
    return outcomeOf(must(result, `the result for topic ${topic}`));
  }

  /** Returns results in the order of `resources`. A broker's config is requested from that broker, others from `from` or any. */
  async describeConfigs(
    resources: readonly ConfigResource[],
    { synonyms, keys, from, retryTimeoutMs }: DescribeOptions,
  ): Promise<ConfigResult[]> {
    const perBroker = new Map<number | "any", ConfigResource[]>();
    for (const resource of resources) {
      const owner = brokerFor(resource);
      const to = owner === "any" ? (from ?? owner) : owner;
      const requested = perBroker.get(to) ?? [];
      perBroker.set(to, requested);
      requested.push(resource);
    }
    const described = new Map<ConfigResource, ConfigResult>();
    await Promise.all(
      [...perBroker].map(async ([to, requested]) => {
        const wanted = requested.map(({ type, name }) => ({
          resourceType: RESOURCE_TYPES[type],
          resourceName: name,
          configurationKeys: keys ?? null,
        }));
        const { response } = await this.#client.retry({ again: () => false, retryTimeoutMs }, () =>
          this.#client.send(
            to,
            describeConfigs,
            () => ({ resources: wanted, includeSynonyms: synonyms, includeDocumentation: false }),
            { versions: { first: SOURCES_FROM } },
          ),
        );
        const results = new Map(response.results.map((one) => [`${one.resourceType} ${one.resourceName}`, one]));
        for (const resource of requested) {
          const result = must(
            results.get(`${RESOURCE_TYPES[resource.type]} ${resource.name}`),
            `the config of ${resource.type} ${resource.name}`,
          );
          const entries = result.configs.map((entry): DescribedConfig => ({
            name: entry.name,
            value: entry.value,
            source: sourceName(entry.configSource),
            readOnly: entry.readOnly,
            sensitive: entry.isSensitive,
            synonyms: entry.synonyms.map(({ name, value, source }) => ({ name, value, source: sourceName(source) })),
          }));
          described.set(resource, { resource, ...outcomeOf(result), entries });
        }
      }),
    );
    return resources.map((resource) =>
      must(described.get(resource), `the config of ${resource.type} ${resource.name}`),
    );
  }

  /** Of each live broker, or only of the controller. Each attempt asks who they are, so one that leaves is not waited for. */
  describeBrokers(
    options: Pick<DescribeOptions, "synonyms" | "keys">,
    which: "all" | "controller" = "all",
  ): Promise<ConfigResult[]> {
    return this.#client.retry({ again: () => false }, async () => {
      const { brokers, controllerId } = await this.cluster();
      const ids = which === "all" ? brokers.map(({ id }) => id) : [controllerId];
      const resources = ids.map((id) => ({ type: "broker" as const, name: String(id) }));
      return this.describeConfigs(resources, { ...options, retryTimeoutMs: 0 });
    });
  }

  /** The groups that have configs of their own, sorted. Rejects with ERR_UNSUPPORTED_VERSION before Kafka 4.1. */
  async configuredGroups(): Promise<string[]> {
    const { response } = await this.#client.retry({ again: () => false }, () =>
      this.#client.send("any", listConfigResources, () => ({ resourceTypes: [RESOURCE_TYPES.group] }), {
        versions: { first: RESOURCE_TYPES_FROM },
      }),
    );
    if (response.errorCode !== ErrorCode.NONE) throw brokerError("failed to list group configs", response.errorCode);
    return response.configResources.map(({ resourceName }) => resourceName).toSorted();
  }

  /** Applies all of the changes or none. The code is INVALID_UPDATE_VERSION if a topic does not meet `onlyIf`. */
  async alterConfigs(
    resource: ConfigResource,
    changes: readonly ConfigChange[],
    {
      validateOnly = false,
      onlyIf,
    }: { readonly validateOnly?: boolean; readonly onlyIf?: TopicCondition | undefined } = {},
  ): Promise<AdminOutcome> {
    const expected = { expectedTopicId: onlyIf?.topicId ?? "", expectedMark: onlyIf?.mark ?? "" };
    const configs = changes.map((change) => ({
      name: change.name,
      configOperation: CHANGES[change.kind],
      value: change.kind === "delete" ? null : change.value,
    }));
    const { response } = await this.#client.retry({ again: () => false }, () =>
      this.#client.send(brokerFor(resource), incrementalAlterConfigs, () => ({
        resources: [{ resourceType: RESOURCE_TYPES[resource.type], resourceName: resource.name, configs }],
        ...expected,
        validateOnly,
      })),
    );
    return outcomeOf(must(response.responses[0], `the result for ${resource.type} ${resource.name}`));
  }

  /** Returns results in the order of `partitions`. */
  offsets(partitions: readonly TopicPartition[], at: OffsetSpec, options: OffsetOptions = {}): Promise<OffsetResult[]> {
    return partitionOffsets(
      this.#client,
      partitions.map(({ topic, partition }) => ({ topic, partition, at })),
      options,
    );
  }

  /** Sends a request to the controller, and retries after a former controller or a mutation quota refused a topic. */
  async #sendToController<A extends Api, R extends { readonly errorCode: number }>(
    api: A,
    request: (version: number) => Input<A["request"]>,
    resultsOf: (response: Decoded<A["response"]>) => readonly R[],
    versions: VersionBounds = {},
  ): Promise<readonly R[]> {
    const client = this.#client;
    return client.retry(
      {
        again: (results) =>
          retryCause(
            `${api.name} failed`,
            results.map((one) => one.errorCode),
            isRetried,
          ),
        onAgain: () => client.forgetController(),
      },
      async () => {
        const { response } = await client.send("controller", api, request, {
          versions,
          timeoutMs: this.#timeoutMs + GRACE_MS,
        });
        return resultsOf(response);
      },
    );
  }
}

/** Sorted by name. */
export function describedTopics({ topics }: ClusterMetadata, moves: readonly Reassignment[]): TopicDescription[] {
  const moving = new Map(moves.map((move) => [`${move.topic}-${move.partition}`, move]));
  const described = topics.flatMap(({ name, topicId: id, isInternal: internal, partitions: listed }) => {
    if (name === null) return [];
    const partitions = listed.map(
      ({ partitionIndex: index, leaderId: leader, replicaNodes: replicas, isrNodes: isr }) => {
        const { adding = [], removing = [] } = moving.get(`${name}-${index}`) ?? {};
        return { index, leader, replicas, isr, adding, removing };
      },
    );
    return { name, id, internal, partitions: partitions.toSorted((a, b) => a.index - b.index) };
  });
  return described.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

function creatableOf(topic: NewTopic): Input<typeof createTopics.request>["topics"][number] {
  const { name, partitions = BROKERS_DEFAULT, replicationFactor = BROKERS_DEFAULT, assignment } = topic;
  return {
    name,
    numPartitions: assignment === undefined ? partitions : BROKERS_DEFAULT,
    replicationFactor: assignment === undefined ? replicationFactor : BROKERS_DEFAULT,
    assignments: (assignment ?? []).map((brokerIds, partitionIndex) => ({
      partitionIndex,
      brokerIds: brokerIds.map(toBrokerId),
    })),
    configs: [...(topic.configs ?? [])].map(([key, value]) => ({ name: key, value })),
  };
}

function isRetried(code: number): boolean {
  return code === ErrorCode.NOT_CONTROLLER || code === ErrorCode.THROTTLING_QUOTA_EXCEEDED;
}

/** The broker to send to: a broker's own config is known only to that broker. */
function brokerFor({ type, name }: ConfigResource): number | "any" {
  const isOfBroker = type === "broker" || type === "broker-logger";
  return isOfBroker && name !== "" ? Number(name) : "any";
}

function sourceName(source: number): ConfigSourceName {
  return SOURCES[source] ?? "UNKNOWN";
}

export function outcomeOf({
  errorCode: code,
  errorMessage: message = null,
}: {
  readonly errorCode: number;
  readonly errorMessage?: string | null;
}): AdminOutcome {
  return { code, message: message === "" ? null : message };
}

/** The broker's error message, or else the name of the error code. */
export function outcomeText({ code, message }: AdminOutcome): string {
  return message ?? errorName(code);
}
