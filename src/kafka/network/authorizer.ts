import { CLUSTER_NAME, type Operation, type ResourceType } from "../protocol/acls.ts";
import type { Api } from "../protocol/api.ts";
import { ErrorCode } from "../protocol/error-codes.ts";

/** An authenticated identity, written `User:alice`. Source: KafkaPrincipal.java. */
export interface Principal {
  readonly type: string;
  readonly name: string;
}

/** The principal of a connection that has not authenticated. */
export const ANONYMOUS: Principal = Object.freeze({ type: "User", name: "ANONYMOUS" });

export function principalText({ type, name }: Principal): string {
  return `${type}:${name}`;
}

export interface Resource {
  readonly type: Exclude<ResourceType, "DelegationToken">;
  readonly name: string;
}

export const CLUSTER: Resource = { type: "Cluster", name: CLUSTER_NAME };

/** An operation is allowed on this object if it is allowed on at least one topic, which need not exist. */
export const ANY_TOPIC: Resource = { type: "Topic", name: "*" };

export interface Action {
  readonly operation: Operation;
  readonly resource: Resource;
  /** A broader action that is checked first and, if allowed, grants this one too. */
  readonly impliedBy?: Action;
}

export interface Requester {
  readonly principal: Principal;
  readonly clientHost: string;
}

/** Synchronous, so that a check never separates a request from its append or reorders pipelined requests. */
export interface Authorizer {
  /** Changes whenever a decision may have changed. Without it, callers must not keep decisions. */
  readonly version?: number;
  /** True if the principal may do everything. Its requests then skip listing their actions, which keeps them fast. */
  isSuperUser(principal: Principal): boolean;
  authorize(requester: Requester, operation: Operation, resource: Resource): boolean;
  reportDenial?(requester: Requester, api: string, action: Action): void;
}

export const allowAll: Authorizer = { isSuperUser: () => true, authorize: () => true };

export interface AuthorizationContext extends Requester {
  readonly authorizer: Authorizer;
}

export function onCluster(operation: Operation): Action {
  return { operation, resource: CLUSTER };
}

export function onTopic(operation: Operation, name: string): Action {
  return { operation, resource: { type: "Topic", name } };
}

export function onGroup(operation: Operation, name: string): Action {
  return { operation, resource: { type: "Group", name } };
}

export function onTransactionalId(operation: Operation, name: string): Action {
  return { operation, resource: { type: "TransactionalId", name } };
}

/** For what both clients and brokers request: a broker needs nothing but ClusterAction. */
export function orAsBroker({ operation, resource }: Action): Action {
  return { operation, resource, impliedBy: onCluster("ClusterAction") };
}

/** Does not log a denial, so it suits filtering what the client did not name. */
export function isAuthorized(context: AuthorizationContext, { operation, resource, impliedBy }: Action): boolean {
  const { authorizer } = context;
  return (
    authorizer.isSuperUser(context.principal) ||
    (impliedBy !== undefined && isAuthorized(context, impliedBy)) ||
    authorizer.authorize(context, operation, resource)
  );
}

/** Like `isAuthorized`, for an action that a request asks for. A denial is logged. */
export function permits(context: AuthorizationContext, api: Api, action: Action): boolean {
  if (isAuthorized(context, action)) return true;
  context.authorizer.reportDenial?.(context, api.name, action);
  return false;
}

const DENIAL_CODES: Readonly<Record<Resource["type"], ErrorCode>> = {
  Topic: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  Group: ErrorCode.GROUP_AUTHORIZATION_FAILED,
  Cluster: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  TransactionalId: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
};

export function denialCode({ resource }: Action): ErrorCode {
  return DENIAL_CODES[resource.type];
}
