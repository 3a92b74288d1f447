import type { Input } from "../../../codec/schema.ts";
import { isAuthorized, onCluster, onTopic, permits, type Action } from "../../network/authorizer.ts";
import { eachItem, route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { createTopics, type createTopicsResponse } from "../../protocol/messages/create-topics.ts";
import { describeTopic } from "../../config/describe.ts";
import type { BrokerSettings } from "../settings/broker-settings.ts";
import { replicationFactorOf, type TopicAdmin, type TopicOutcome } from "../topics/topic-admin.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";

export interface CreateTopicsServices {
  readonly topics: TopicAdmin;
  readonly topicIds: TopicIds;
  readonly settings: Pick<BrokerSettings, "layers" | "config">;
  isController(): boolean;
}

type Result = Input<typeof createTopicsResponse>["topics"][number];
type Configs = ReturnType<typeof describeTopic>;

const CONFIGS_FROM = 5;
const TOPIC_IDS_FROM = 7;
/** The cost of describing a topic's configs. */
const DESCRIBED_TOPIC_ITEMS = 20;

/**
 * CreateTopics, versions 0 to 7, on the controller. Responds once every partition has a leader in this broker's
 * metadata, or with REQUEST_TIMED_OUT after timeout_ms, while the creation continues.
 * Source: KafkaApis.handleCreateTopicsRequest, AdminManager.createTopics.
 */
export function createTopicsRoute(services: CreateTopicsServices): Route {
  const requires = eachItem(createTopics, {
    items: "topics",
    results: "topics",
    actionOf: ({ name }) => createTopicAction(name),
    errorFirst: () => (services.isController() ? undefined : ErrorCode.NOT_CONTROLLER),
  });
  return route(createTopics, requires, async (request, context) => {
    const { meter, pace, repeated } = context;
    if (!services.isController())
      return {
        topics: await pace.map(request.topics, ({ name }) => ({
          name,
          errorCode: ErrorCode.NOT_CONTROLLER,
          errorMessage: null,
        })),
      };
    const outcomes = await services.topics.create(request.topics, {
      validateOnly: request.validateOnly,
      meter,
      client: context,
      pace,
      repeated,
      mayMark: () => permits(context, createTopics, onCluster("ClusterAction")),
    });

    const waits = !request.validateOnly && request.timeoutMs > 0;
    const led = await pace.map(outcomes, (outcome) => {
      if (!waits || outcome.kind === "failed") return false;
      pace.spend(outcome.plan.replicas.length);
      return services.topics.whenLed(outcome.plan.name, outcome.plan.replicas.length, request.timeoutMs);
    });
    if (led.includes(true)) await services.topics.whenPropagated(request.timeoutMs);

    const configsOf = configDescriber(services);
    const describe = async (outcome: TopicOutcome, index: number): Promise<Result> => {
      if (outcome.kind === "failed")
        return { name: outcome.name, errorCode: outcome.errorCode, errorMessage: outcome.message, configs: null };
      const { plan } = outcome;
      pace.spend(DESCRIBED_TOPIC_ITEMS);
      if (!request.validateOnly && led[index] !== true)
        return { name: plan.name, errorCode: ErrorCode.REQUEST_TIMED_OUT, errorMessage: null, configs: null };
      const id =
        context.apiVersion >= TOPIC_IDS_FROM && !request.validateOnly
          ? await services.topicIds.idOf(plan.name)
          : undefined;
      const created = {
        name: plan.name,
        ...(id === undefined ? {} : { topicId: id }),
        errorCode: ErrorCode.NONE,
        errorMessage: null,
      };
      if (context.apiVersion >= CONFIGS_FROM && !isAuthorized(context, onTopic("DescribeConfigs", plan.name)))
        return { ...created, topicConfigErrorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, configs: [] };
      return {
        ...created,
        numPartitions: plan.replicas.length,
        replicationFactor: replicationFactorOf(plan),
        configs: context.apiVersion < CONFIGS_FROM ? [] : configsOf(plan.config, replicationFactorOf(plan)),
      };
    };

    return { topics: await pace.map(outcomes, describe) };
  });
}

/** The topics of one request mostly have the same config, and describing it costs as much as creating a topic. */
function configDescriber({
  settings,
}: CreateTopicsServices): (config: ReadonlyMap<string, string>, replicas: number) => Configs {
  const described = new Map<string, Configs>();
  const options = { keys: null, synonyms: false, documentation: false };
  return (config, replicas) => {
    const key = JSON.stringify([replicas, ...config]);
    return described.getOrInsertComputed(key, () =>
      describeTopic(settings.layers, settings.config.topicDefaults, config, replicas, options),
    );
  };
}

/** Create on the cluster allows creating any topic. */
export function createTopicAction(topic: string): Action {
  return { ...onTopic("Create", topic), impliedBy: onCluster("Create") };
}
