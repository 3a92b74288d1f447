import type { Input } from "../../../codec/schema.ts";
import { alterBrokerConfigs, alterGroupConfigs, alterTopicConfigs } from "../../config/alter.ts";
import { onCluster, permits } from "../../network/authorizer.ts";
import { eachItem, route, type Route } from "../../network/request.ts";
import { alterConfigs, type alterConfigsResponse } from "../../protocol/messages/alter-configs.ts";
import type { ConfigAdmin, ConfigRules } from "../settings/config-admin.ts";
import { alterEach, configAction } from "./config-resources.ts";

type Result = Input<typeof alterConfigsResponse>["responses"][number];

/**
 * AlterConfigs, versions 0 to 2, on any broker. Replaces the whole config of a topic, of this broker or of the cluster
 * default; keys that are not given revert to their defaults. If a resource appears twice, the last entry wins.
 * Source: KafkaApis.handleAlterConfigsRequest, AdminManager.alterConfigs.
 */
export function alterConfigsRoute(admin: ConfigAdmin): Route {
  return route(
    alterConfigs,
    eachItem(alterConfigs, {
      items: "resources",
      results: "responses",
      actionOf: (resource) => configAction("AlterConfigs", resource),
    }),
    async ({ resources, validateOnly }, context) => {
      const alter = async ({ resourceType, resourceName, configs }: (typeof resources)[number]): Promise<Result> => {
        const rules: ConfigRules = {
          replaces: true,
          changer: context,
          mayMark: () => permits(context, alterConfigs, onCluster("ClusterAction")),
          topic: (current) => alterTopicConfigs(configs, current),
          group: (_, broker) => alterGroupConfigs(configs, broker),
          broker: (target: Parameters<typeof alterBrokerConfigs>[1]) => alterBrokerConfigs(configs, target),
        };
        const outcome = await admin.change({ resourceType, resourceName }, rules, validateOnly);
        return { ...outcome, resourceType, resourceName };
      };
      return { throttleTimeMs: 0, responses: await alterEach(resources, context.pace, alter) };
    },
  );
}
