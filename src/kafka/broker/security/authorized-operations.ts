import {
  CLUSTER,
  isAuthorized,
  onCluster,
  type AuthorizationContext,
  type Resource,
} from "../../network/authorizer.ts";
import { OPERATION_CODES, SUPPORTED_OPERATIONS } from "../../protocol/acls.ts";

/** The value of an authorized-operations field that the request did not ask for. */
export const NOT_REQUESTED = -2147483648;

/** A bit field of what the client may do to the resource: bit i stands for the operation with code i (KIP-430). */
export function authorizedOperations(context: AuthorizationContext, resource: Resource): number {
  return SUPPORTED_OPERATIONS[resource.type]
    .filter((operation) => isAuthorized(context, { operation, resource }))
    .reduce((field, operation) => field | (1 << OPERATION_CODES[operation]), 0);
}

/** Empty for a client that may not describe the cluster. Source: KafkaApis.handleTopicMetadataRequest. */
export function authorizedClusterOperations(context: AuthorizationContext): number {
  return isAuthorized(context, onCluster("Describe")) ? authorizedOperations(context, CLUSTER) : 0;
}
