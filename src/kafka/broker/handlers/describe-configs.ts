import { minOf } from "../../../lib/collections/lists.ts";
import { STRING_BYTES_MAX } from "../../../codec/reader.ts";
import type { Input } from "../../../codec/schema.ts";
import type { Logger } from "../../../host/log.ts";
import { WAITING_ITEMS_MAX } from "../../../host/scheduler/pace.ts";
import { errorCode, toError } from "../../../lib/error.ts";
import {
  describeBroker,
  describeClusterDefaults,
  describeGroup,
  describeTopic,
  withDefaultMinIsr,
  type ConfigEntry,
  type Strain,
} from "../../config/describe.ts";
import { describedGroupKeys } from "../../config/group-config.ts";
import { defaultMinIsr, MIN_ISR, REPLICAS_MAX } from "../../config/replication-defaults.ts";
import { eachItem, route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { describeConfigs, type describeConfigsResponse } from "../../protocol/messages/describe-configs.ts";
import { topicNameProblem } from "../../protocol/topic-name.ts";
import { sanitizeName } from "../../znodes/names.ts";
import { readAssignments, readConfig } from "../../znodes/operations.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { BrokerSettings } from "../settings/broker-settings.ts";
import { describeLoggers } from "../settings/loggers.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import { transactionMinIsr } from "../topics/coordinator-topic.ts";
import {
  configAction,
  badGroupName,
  badResource,
  notThisBroker,
  ResourceType,
  unsupportedResource,
  type ResourceName,
  type ResourceProblem,
} from "./config-resources.ts";

export interface DescribeConfigsServices {
  readonly brokerId: number;
  readonly metadata: MetadataCache;
  readonly settings: Pick<BrokerSettings, "layers" | "config">;
  readonly zookeeper: ZooKeeperSession;
  readonly log: Logger;
  strain?(): Strain;
  /** The replicas of a new topic that follows the cluster's size. Without it, the configured factors are described. */
  factorFrom?(factorMin: number): number;
}

type Result = Input<typeof describeConfigsResponse>["results"][number];

/**
 * DescribeConfigs, versions 0 to 4. Any broker describes the cluster default and a topic's config, which it reads from
 * ZooKeeper for each request. A broker's own config is described only by that broker. So are its loggers.
 * Source: KafkaApis.handleDescribeConfigsRequest, AdminManager.describeConfigs.
 */
export function describeConfigsRoute(services: DescribeConfigsServices): Route {
  return route(
    describeConfigs,
    eachItem(describeConfigs, {
      items: "resources",
      results: "results",
      actionOf: (resource) => configAction("DescribeConfigs", resource),
    }),
    async (request, { apiVersion, pace }) => {
      const failed = ({ resourceType, resourceName }: ResourceName, problem: ResourceProblem): Result => ({
        ...problem,
        resourceType,
        resourceName,
        configs: [],
      });

      const shared: Shared = new Map();
      const one = async (resource: (typeof request.resources)[number]): Promise<Result> => {
        const options = {
          keys: resource.configurationKeys,
          synonyms: request.includeSynonyms,
          documentation: request.includeDocumentation,
        };
        const configs = await entriesOf(services, resource, options, shared);
        if ("errorCode" in configs) return failed(resource, configs);
        pace.spend(configs.length + (resource.configurationKeys?.length ?? 0));
        const tooLong = describeConfigs.response.isFlexible(apiVersion) ? undefined : configs.find(isTooLong);
        return tooLong !== undefined
          ? failed(resource, {
              errorCode: ErrorCode.UNSUPPORTED_VERSION,
              errorMessage: `${tooLong.name} is longer than the ${STRING_BYTES_MAX} bytes that this version of DescribeConfigs can return`,
            })
          : {
              errorCode: ErrorCode.NONE,
              // Groups follow Kafka 4.4.
              errorMessage: resource.resourceType === ResourceType.group ? "" : null,
              resourceType: resource.resourceType,
              resourceName: resource.resourceName,
              configs,
            };
      };

      return { throttleTimeMs: 0, results: await pace.map(request.resources, one, WAITING_ITEMS_MAX) };
    },
  );
}

/** Tools that write to ZooKeeper can store such a value. It must not fail the other resources. */
function isTooLong({ value }: ConfigEntry): boolean {
  return value !== null && 3 * value.length > STRING_BYTES_MAX && Buffer.byteLength(value) > STRING_BYTES_MAX;
}

/** Most topics have no config of their own, and one request describes them with the same entries, by their default minimum ISR. */
type Shared = Map<number, ConfigEntry[]>;

/** Of the topic's narrowest partition. As for its leader, the replicas that a reassignment is adding do not count. */
async function replicasOf({ metadata, zookeeper }: DescribeConfigsServices, topic: string): Promise<number> {
  const partitions = metadata.partitions(topic);
  const listed = minOf(partitions.map(({ replicas }) => replicas.length));
  // The metadata does not say which replicas are being added, but a move ends when they are all in sync.
  const mayBeMoving = partitions.some(({ replicas, isr }) => isr.length < replicas.length);
  if (listed < REPLICAS_MAX || !mayBeMoving) return listed;
  const assignments = (await zookeeper.run(readAssignments([topic]))).get(topic)?.values() ?? [];
  return minOf(
    Array.from(assignments, ({ replicas, adding }) => replicas.length - adding.length),
    listed,
  );
}

async function groupEntries(
  { settings, zookeeper }: DescribeConfigsServices,
  groupId: string,
  options: Parameters<typeof describeBroker>[1],
): Promise<ConfigEntry[] | ResourceProblem> {
  try {
    const config = await zookeeper.run(readConfig({ type: "groups", name: sanitizeName(groupId) }));
    const keys = describedGroupKeys(settings.config, (name) => config.has(name) || settings.layers.static.has(name));
    return describeGroup(settings.layers, keys, config, options);
  } catch (error) {
    if (errorCode(error) !== "ERR_ZNODE") throw error;
    return { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage: toError(error).message };
  }
}

async function entriesOf(
  services: DescribeConfigsServices,
  { resourceType, resourceName }: ResourceName,
  options: Parameters<typeof describeBroker>[1],
  shared: Shared,
): Promise<ConfigEntry[] | ResourceProblem> {
  const { brokerId, metadata, settings, zookeeper } = services;
  if (resourceType === ResourceType.topic) {
    const nameProblem = topicNameProblem(resourceName);
    if (nameProblem !== undefined) return { errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION, errorMessage: nameProblem };
    if (!metadata.hasTopic(resourceName))
      return { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, errorMessage: null };
    try {
      const config = await zookeeper.run(readConfig({ type: "topics", name: resourceName }));
      const { topicDefaults } = settings.config;
      const isAll = (options.keys?.length ?? 0) === 0;
      const isAsked = isAll || options.keys?.includes(MIN_ISR) === true;
      const replicas = isAsked ? await replicasOf(services, resourceName) : 1;
      const describe = (): ConfigEntry[] => describeTopic(settings.layers, topicDefaults, config, replicas, options);
      return config.size === 0 && isAll ? shared.getOrInsertComputed(defaultMinIsr(replicas), describe) : describe();
    } catch (error) {
      if (errorCode(error) !== "ERR_ZNODE") throw error;
      return { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage: toError(error).message };
    }
  }
  if (resourceType === ResourceType.group)
    return badGroupName(resourceName) ?? groupEntries(services, resourceName, options);
  if (resourceType !== ResourceType.broker && resourceType !== ResourceType.brokerLogger)
    return unsupportedResource(resourceType);
  if (resourceType === ResourceType.broker && resourceName === "")
    return describeClusterDefaults(settings.layers, options);
  if (resourceName === "") return badResource("the broker id is missing");
  const problem = notThisBroker(resourceName, brokerId);
  if (problem !== undefined) return problem;
  if (resourceType !== ResourceType.broker) return describeLoggers(services.log, options.keys);
  return withPresentDefaults(services, describeBroker(settings.layers, options, services.strain?.()));
}

/** Describes the settings that follow the cluster's size with the values that a new topic would get now. */
function withPresentDefaults(services: DescribeConfigsServices, entries: readonly ConfigEntry[]): ConfigEntry[] {
  const { config } = services.settings;
  const follows = config.followsBrokers;
  const factor = (isFollowing: boolean, configured: number): number =>
    isFollowing ? (services.factorFrom?.(configured) ?? configured) : configured;
  const topics = factor(follows.topics, config.defaultReplicationFactor);
  const transactions = factor(follows.transactions, config.transactionStateLogReplicationFactor);
  const values = new Map([
    ["default.replication.factor", topics],
    ["offsets.topic.replication.factor", factor(follows.offsets, config.offsetsTopicReplicationFactor)],
    ["transaction.state.log.replication.factor", transactions],
    ["transaction.state.log.min.isr", transactionMinIsr(config, transactions)],
  ]);
  return entries.map((entry) =>
    values.has(entry.name) ? { ...entry, value: String(values.get(entry.name)) } : withDefaultMinIsr(entry, topics),
  );
}
