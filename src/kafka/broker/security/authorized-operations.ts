import {
  CLUSTER,
  isAuthorized,
  onCluster,
  OPERATION_CODES,
  type AuthorizationContext,
  type Operation,
  type Resource,
} from "../../network/authorizer.ts";

/** The value of an authorized-operations field that the request did not ask for. */
export const NOT_REQUESTED = -2147483648;

/** Source: AclEntry.supportedOperations. */
const SUPPORTED: Readonly<Record<Resource["type"], readonly Operation[]>> = {
  Topic: ["Read", "Write", "Create", "Describe", "Delete", "Alter", "DescribeConfigs", "AlterConfigs"],
  Group: ["Read", "Describe", "Delete"],
  Cluster: ["Create", "ClusterAction", "DescribeConfigs", "AlterConfigs", "IdempotentWrite", "Alter", "Describe"],
  TransactionalId: ["Describe", "Write"],
};

/** A bit field of what the client may do to the resource: bit i stands for the operation with code i (KIP-430). */
export function authorizedOperations(context: AuthorizationContext, resource: Resource): number {
  return SUPPORTED[resource.type]
    .filter((operation) => isAuthorized(context, { operation, resource }))
    .reduce((field, operation) => field | (1 << OPERATION_CODES[operation]), 0);
}

/** Empty for a client that may not describe the cluster. Source: KafkaApis.handleTopicMetadataRequest. */
export function authorizedClusterOperations(context: AuthorizationContext): number {
  return isAuthorized(context, onCluster("Describe")) ? authorizedOperations(context, CLUSTER) : 0;
}
