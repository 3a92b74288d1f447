import { onCluster } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { listConfigResources } from "../../protocol/messages/list-config-resources.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import { ResourceType } from "./config-resources.ts";

export interface ListConfigResourcesServices {
  readonly metadata: Pick<MetadataCache, "brokers" | "topics">;
  /** The groups that have configs of their own. */
  configuredGroups(): Iterable<string>;
}

/**
 * ListConfigResources, versions 0 to 1 (KIP-1142). Version 0 lists only subscriptions to client metrics, of which there
 * are none. Source: KafkaApis.handleListConfigResources (4.3).
 */
export function listConfigResourcesRoute(services: ListConfigResourcesServices): Route {
  return route(
    listConfigResources,
    () => [onCluster("DescribeConfigs")],
    async ({ resourceTypes }, { apiVersion, listenerName, pace }) => {
      const { metadata } = services;
      const brokers = (): string[] =>
        metadata.brokers.filter(({ endpoints }) => endpoints.has(listenerName)).map(({ id }) => String(id));
      const namesByType = new Map<number, () => Iterable<string>>([
        [ResourceType.group, () => [...services.configuredGroups()]],
        [ResourceType.clientMetrics, () => []],
        [ResourceType.brokerLogger, brokers],
        [ResourceType.broker, brokers],
        [ResourceType.topic, () => metadata.topics],
      ]);
      if (resourceTypes.some((type) => !namesByType.has(type)))
        return { errorCode: ErrorCode.UNSUPPORTED_VERSION, configResources: [] };
      const configResources: { resourceName: string; resourceType: number }[] = [];
      for (const [resourceType, names] of apiVersion === 0 ? [] : namesByType)
        if (resourceTypes.length === 0 || resourceTypes.includes(resourceType))
          await pace.map(names(), (resourceName) => configResources.push({ resourceName, resourceType }));
      return { errorCode: ErrorCode.NONE, configResources };
    },
  );
}
