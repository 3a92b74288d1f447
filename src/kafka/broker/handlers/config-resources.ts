import { WAITING_ITEMS_MAX, type Pace } from "../../../host/scheduler/pace.ts";
import { onCluster, onGroup, onTopic, type Action } from "../../network/authorizer.ts";
import { missingFeatureMessage } from "../../network/missing-features.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";

/** The resource types of config requests. Source: clients/…/common/config/ConfigResource.java. */
export const ResourceType = { topic: 2, broker: 4, brokerLogger: 8, clientMetrics: 16, group: 32 } as const;

export interface ResourceName {
  readonly resourceType: number;
  readonly resourceName: string;
}

export interface ResourceProblem {
  readonly errorCode: ErrorCode;
  readonly errorMessage: string | null;
}

/** Answers each resource of a request that alters configs. Only distinct topics are changed at the same time. */
export async function alterEach<T extends ResourceName, R>(
  resources: readonly T[],
  pace: Pace,
  alter: (resource: T) => Promise<R>,
): Promise<R[]> {
  const topics = new Set<string>();
  await pace.forEach(resources, ({ resourceType, resourceName }) => {
    if (resourceType === ResourceType.topic) topics.add(resourceName);
  });
  return pace.map(resources, alter, topics.size === resources.length ? WAITING_ITEMS_MAX : 1);
}

export function badResource(errorMessage: string): ResourceProblem {
  return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage };
}

export function unsupportedResource(resourceType: number): ResourceProblem {
  if (resourceType === ResourceType.clientMetrics) return badResource(missingFeatureMessage("clientMetrics"));
  return badResource(`resource type ${resourceType} is not supported by this request`);
}

/** A group's config is a znode with its name. The group need not exist. */
export function badGroupName(name: string): ResourceProblem | undefined {
  return /^\.{0,2}$/.test(name) ? badResource(`"${name}" is not a group id that can have configs`) : undefined;
}

/** Only a broker itself can describe or alter its config. Source: AdminManager.getBrokerId, resourceNameToBrokerId. */
export function notThisBroker(name: string, brokerId: number): ResourceProblem | undefined {
  if (!/^[+-]?\d+$/.test(name)) return badResource(`"${name}" is not a broker id`);
  return Number(name) === brokerId
    ? undefined
    : badResource(`this is broker ${brokerId}: send the request to broker ${name}`);
}

/** Topic and group configs are authorized on that resource, broker and logger configs on the cluster. */
export function configAction(
  operation: "DescribeConfigs" | "AlterConfigs",
  { resourceType, resourceName }: ResourceName,
): Action {
  if (resourceType === ResourceType.group) return onGroup(operation, resourceName);
  return resourceType === ResourceType.topic ? onTopic(operation, resourceName) : onCluster(operation);
}
