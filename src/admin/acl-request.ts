import { WILDCARD, type Acl, type AclFilter } from "../kafka/protocol/acls.ts";
import { UsageError } from "../lib/error.ts";
import { aclsOf, CLUSTER_RESOURCE, parseOperation, planEntries, type NamedResource } from "./acl-plan.ts";
import { principalOf } from "./principals.ts";

/** ACLs as `acls add` and the file of `apply` describe them. */
export interface AclRequest {
  readonly topic?: readonly string[] | undefined;
  readonly group?: readonly string[] | undefined;
  readonly transactionalId?: readonly string[] | undefined;
  readonly delegationToken?: readonly string[] | undefined;
  readonly cluster?: boolean | undefined;
  readonly prefix?: boolean | undefined;
  readonly principal?: readonly string[] | undefined;
  readonly host?: readonly string[] | undefined;
  readonly operation?: readonly string[] | undefined;
  readonly deny?: boolean | undefined;
  readonly producer?: boolean | undefined;
  readonly consumer?: boolean | undefined;
  readonly idempotent?: boolean | undefined;
}

function flagOf(field: string): string {
  return `--${field.replace("Id", "-id")}`;
}

export function hasRole({ producer, consumer, idempotent }: AclRequest): boolean {
  return producer === true || consumer === true || idempotent === true;
}

/** Names and addresses stay as they are written. `spell` gives the name under which the user knows a field. Throws ERR_USAGE. */
export function aclsFor(options: AclRequest, spell: (field: string) => string = flagOf): Acl[] {
  const { principal, host = [WILDCARD], operation, producer = false, consumer = false, deny = false } = options;
  const resources = resourcesOf(options);
  if (principal === undefined) throw new UsageError(`give ${spell("principal")}`);
  if (resources.length === 0)
    throw new UsageError(
      `give a resource: ${spell("topic")}, ${spell("group")}, ${spell("transactionalId")} or ${spell("cluster")}`,
    );
  if (hasRole(options) === (operation !== undefined))
    throw new UsageError(`give either ${spell("operation")}, or ${spell("producer")} or ${spell("consumer")}`);
  if (options.idempotent === true && !producer)
    throw new UsageError(`${spell("idempotent")} requires ${spell("producer")}`);
  if (hasRole(options) && deny) throw new UsageError(`${spell("deny")} requires ${spell("operation")}`);
  if (hasRole(options) && options.topic === undefined)
    throw new UsageError(`${spell("producer")} and ${spell("consumer")} require ${spell("topic")}`);
  if (hasRole(options) && options.cluster === true)
    throw new UsageError(`${spell("cluster")} requires ${spell("operation")}`);
  if (hasRole(options) && consumer !== (options.group !== undefined))
    throw new UsageError(`${spell("consumer")} and ${spell("group")} go together`);
  if (consumer && !producer && options.transactionalId !== undefined)
    throw new UsageError(`${spell("transactionalId")} requires ${spell("producer")}`);
  const grantees = { principals: principal.map(principalOf), hosts: host };
  const idempotent = options.idempotent === true;
  const access = { operations: (operation ?? []).map(parseOperation), producer, consumer, idempotent };
  return planEntries(resources, [{ ...grantees, permission: deny ? "Deny" : "Allow" }], access).flatMap(aclsOf);
}

export function resourcesOf(
  options: AclRequest,
  patternType: AclFilter["patternType"] = options.prefix === true ? "Prefixed" : "Literal",
): NamedResource[] {
  const named = (resourceType: NamedResource["resourceType"], names: readonly string[] = []): NamedResource[] =>
    names.map((name) => ({ resourceType, name, patternType }));
  return [
    ...named("Topic", options.topic),
    ...named("Group", options.group),
    ...named("TransactionalId", options.transactionalId),
    ...named("DelegationToken", options.delegationToken),
    ...(options.cluster === true ? [CLUSTER_RESOURCE] : []),
  ];
}
