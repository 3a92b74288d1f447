/** An authenticated identity, written `User:alice`. Source: KafkaPrincipal.java. */
export interface Principal {
  readonly type: string;
  readonly name: string;
}

/** The principal of a connection that has not authenticated. */
export const ANONYMOUS: Principal = Object.freeze({ type: "User", name: "ANONYMOUS" });

/** The wire code of each operation. Source: AclOperation.java. */
export const OPERATION_CODES = {
  Read: 3,
  Write: 4,
  Create: 5,
  Delete: 6,
  Alter: 7,
  Describe: 8,
  ClusterAction: 9,
  DescribeConfigs: 10,
  AlterConfigs: 11,
  IdempotentWrite: 12,
} as const;

export type Operation = keyof typeof OPERATION_CODES;

export interface Resource {
  readonly type: "Topic" | "Group" | "Cluster" | "TransactionalId";
  readonly name: string;
}

export const CLUSTER: Resource = { type: "Cluster", name: "kafka-cluster" };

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
  /** True if the principal may do everything. Its requests then skip listing their actions, which keeps them fast. */
  isSuperUser(principal: Principal): boolean;
  authorize(requester: Requester, operation: Operation, resource: Resource): boolean;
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

export function isAuthorized(context: AuthorizationContext, { operation, resource, impliedBy }: Action): boolean {
  const { authorizer } = context;
  return (
    authorizer.isSuperUser(context.principal) ||
    (impliedBy !== undefined && isAuthorized(context, impliedBy)) ||
    authorizer.authorize(context, operation, resource)
  );
}

/** Carries every denied action, from which a response with an error code for each resource can be built. */
export class AuthorizationError extends Error {
  readonly denied: readonly Action[];

  constructor(denied: readonly Action[]) {
    super("the request is not authorized");
    this.denied = denied;
  }
}

/**
 * Throws AuthorizationError unless every action is allowed; the server then closes the connection. The server calls
 * this with each route's declaration. A handler calls it for resources that the request does not name, such as a topic
 * given by id, before it acts on them.
 */
export function requireAuthorized(context: AuthorizationContext, actions: () => readonly Action[]): void {
  if (context.authorizer.isSuperUser(context.principal)) return;
  const denied = actions().filter((action) => !isAuthorized(context, action));
  if (denied.length > 0) throw new AuthorizationError(denied);
}
