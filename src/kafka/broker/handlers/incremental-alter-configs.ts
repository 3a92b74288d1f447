import type { Decoded, Input } from "../../../codec/schema.ts";
import type { Logger } from "../../../host/log.ts";
import { changeBrokerConfigs, changeGroupConfigs, changeTopicConfigs } from "../../config/alter.ts";
import { onCluster, permits } from "../../network/authorizer.ts";
import { eachItem, route, type RequestContext, type Route } from "../../network/request.ts";
import {
  incrementalAlterConfigs,
  type incrementalAlterConfigsRequest,
  type incrementalAlterConfigsResponse,
} from "../../protocol/messages/incremental-alter-configs.ts";
import type { ConfigAdmin, ConfigRules } from "../settings/config-admin.ts";
import { changeLoggers } from "../settings/loggers.ts";
import { alterEach, configAction, notThisBroker, ResourceType, type ResourceProblem } from "./config-resources.ts";

type Requested = Decoded<typeof incrementalAlterConfigsRequest>["resources"][number];
type Result = Input<typeof incrementalAlterConfigsResponse>["responses"][number];

/**
 * IncrementalAlterConfigs, versions 0 to 1 (KIP-339). Sets, deletes, appends to or subtracts from individual keys of a
 * topic, this broker or the cluster default, and keeps the other keys. Also sets this broker's log levels.
 * Source: KafkaApis.handleIncrementalAlterConfigsRequest, AdminManager.incrementalAlterConfigs.
 */
export function incrementalAlterConfigsRoute(admin: ConfigAdmin, log: Logger): Route {
  return route(
    incrementalAlterConfigs,
    eachItem(incrementalAlterConfigs, {
      items: "resources",
      results: "responses",
      actionOf: (resource) => configAction("AlterConfigs", resource),
    }),
    async ({ resources, validateOnly, expectedTopicId: topicId, expectedMark: mark }, context) => {
      const onlyIf = topicId === "" && mark === "" ? undefined : { ...(topicId !== "" && { topicId }), mark };
      const alter = async (resource: Requested): Promise<Result> => {
        const { resourceType, resourceName } = resource;
        if (resourceType === ResourceType.clientMetrics)
          context.missingFeatures?.report("clientMetrics", context, { request: incrementalAlterConfigs.name });
        const outcome =
          resourceType === ResourceType.brokerLogger
            ? (notThisBroker(resourceName, admin.brokerId) ?? changeLoggers(log, resource.configs, validateOnly))
            : await change(admin, context, resource, { validateOnly, onlyIf });
        return { ...outcome, resourceType, resourceName };
      };
      return { throttleTimeMs: 0, responses: await alterEach(resources, context.pace, alter) };
    },
  );
}

function change(
  admin: ConfigAdmin,
  context: RequestContext,
  { resourceType, resourceName, configs }: Requested,
  { validateOnly, onlyIf }: Pick<ConfigRules, "onlyIf"> & { readonly validateOnly: boolean },
): Promise<ResourceProblem> {
  const rules: ConfigRules = {
    replaces: false,
    onlyIf,
    changer: context,
    mayMark: () => permits(context, incrementalAlterConfigs, onCluster("ClusterAction")),
    topic: (current: ReadonlyMap<string, string>) => changeTopicConfigs(current, configs),
    group: (current, broker) => changeGroupConfigs(current, configs, broker),
    broker: (target: Parameters<typeof changeBrokerConfigs>[1]) => changeBrokerConfigs(configs, target),
  };
  return admin.change({ resourceType, resourceName }, rules, validateOnly);
}
