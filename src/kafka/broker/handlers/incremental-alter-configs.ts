import type { Decoded, Input } from "../../../codec/schema.ts";
import { changeBrokerConfigs, changeTopicConfigs } from "../../config/alter.ts";
import { eachItem, route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import {
  incrementalAlterConfigs,
  type incrementalAlterConfigsRequest,
  type incrementalAlterConfigsResponse,
} from "../../protocol/messages/incremental-alter-configs.ts";
import type { ConfigAdmin } from "../settings/config-admin.ts";
import { configAction, badResource, notThisBroker, ResourceType, type ResourceProblem } from "./config-resources.ts";

type Requested = Decoded<typeof incrementalAlterConfigsRequest>["resources"][number];
type Result = Input<typeof incrementalAlterConfigsResponse>["responses"][number];

/**
 * IncrementalAlterConfigs, versions 0 to 1 (KIP-339). Sets, deletes, appends to or subtracts from individual keys of a
 * topic, this broker or the cluster default, and keeps the other keys. There are no loggers to configure.
 * Source: KafkaApis.handleIncrementalAlterConfigsRequest, AdminManager.incrementalAlterConfigs.
 */
export function incrementalAlterConfigsRoute(admin: ConfigAdmin): Route {
  return route(
    incrementalAlterConfigs,
    eachItem(incrementalAlterConfigs, {
      items: "resources",
      results: "responses",
      actionOf: (resource) => configAction("AlterConfigs", resource),
    }),
    async ({ resources, validateOnly }, { pace }) => {
      const alter = async (resource: Requested): Promise<Result> => {
        const { resourceType, resourceName } = resource;
        const outcome =
          resourceType === ResourceType.brokerLogger
            ? changeLoggers(resource, admin.brokerId)
            : await change(admin, resource, validateOnly);
        return { ...outcome, resourceType, resourceName };
      };
      return { throttleTimeMs: 0, responses: await pace.map(resources, alter, 1) };
    },
  );
}

function change(
  admin: ConfigAdmin,
  { resourceType, resourceName, configs }: Requested,
  validateOnly: boolean,
): Promise<ResourceProblem> {
  const rules = {
    replaces: false,
    topic: (current: ReadonlyMap<string, string>) => changeTopicConfigs(current, configs),
    broker: (target: Parameters<typeof changeBrokerConfigs>[1]) => changeBrokerConfigs(configs, target),
  };
  return admin.change({ resourceType, resourceName }, rules, validateOnly);
}

function changeLoggers({ resourceName, configs }: Requested, brokerId: number): ResourceProblem {
  const problem = notThisBroker(resourceName, brokerId);
  if (problem !== undefined) return problem;
  const [first] = configs;
  return first === undefined
    ? { errorCode: ErrorCode.NONE, errorMessage: null }
    : badResource(`logger ${first.name} does not exist`);
}
