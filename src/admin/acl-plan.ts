import {
  aclOf,
  CLUSTER_NAME,
  namesOf,
  OPERATION_CODES,
  parseName,
  type Acl,
  type AclEntry,
  type AclFilter,
  type AclOperation,
  type Permission,
  type ResourceType,
} from "../kafka/protocol/acls.ts";
import { UsageError } from "../lib/error.ts";
import { sumOf } from "../lib/collections/lists.ts";

/** Turns what a command line says into ACLs and filters. Mistakes throw ERR_USAGE. Source: AclCommand.scala. */

export interface NamedResource extends Pick<AclFilter, "patternType"> {
  readonly resourceType: ResourceType;
  readonly name: string;
}

export const CLUSTER_RESOURCE: NamedResource = { resourceType: "Cluster", name: CLUSTER_NAME, patternType: "Literal" };

export interface Grantees {
  readonly permission: Permission;
  readonly principals: readonly string[];
  readonly hosts: readonly string[];
}

/** With a role, the operations follow from the resource's type. */
export interface Access {
  readonly operations: readonly AclOperation[];
  readonly producer: boolean;
  readonly consumer: boolean;
  readonly idempotent: boolean;
}

export interface ResourceEntries {
  readonly resource: NamedResource;
  readonly entries: readonly AclEntry[];
}

type Role = Readonly<Partial<Record<ResourceType, readonly AclOperation[]>>>;

const PRODUCER: Role = { Topic: ["Write", "Describe", "Create"], TransactionalId: ["Write", "Describe"] };
const CONSUMER: Role = { Topic: ["Read", "Describe"], Group: ["Read"] };
const IDEMPOTENT: Role = { Cluster: ["IdempotentWrite"] };

/** The most ACLs that a command or a file may stand for. */
export const ACLS_MAX = 100_000;

/** A resource that the roles do not use is left out. */
export function planEntries(
  named: readonly NamedResource[],
  grantees: readonly Grantees[],
  access: Access,
): ResourceEntries[] {
  const roles = [access.producer && PRODUCER, access.consumer && CONSUMER, access.idempotent && IDEMPOTENT].filter(
    (role) => role !== false,
  );
  const all = access.idempotent ? [...named, CLUSTER_RESOURCE] : named;
  const resources = new Map(all.map((resource) => [`${resource.resourceType}:${resource.name}`, resource]));
  const distinct = grantees.map(({ permission, principals, hosts }) => ({
    permission,
    principals: [...new Set(principals)],
    hosts: [...new Set(hosts)],
  }));
  const chosen = [...new Set(access.operations)];
  const planned = [...resources.values()].flatMap((resource) => {
    const operations =
      roles.length === 0 ? chosen : [...new Set(roles.flatMap((role) => role[resource.resourceType] ?? []))];
    return operations.length === 0 ? [] : [{ resource, operations }];
  });
  const count =
    sumOf(planned, ({ operations }) => operations.length) *
    sumOf(distinct, ({ principals, hosts }) => principals.length * hosts.length);
  if (count > ACLS_MAX)
    throw new UsageError(`this stands for ${count} ACLs, and the limit is ${ACLS_MAX}: use prefixes for the names`);
  return planned.map(({ resource, operations }) => ({
    resource,
    entries: distinct.flatMap(({ permission, principals, hosts }) =>
      principals.flatMap((principal) =>
        operations.flatMap((operation) => hosts.map((host) => ({ principal, host, operation, permission }))),
      ),
    ),
  }));
}

export function aclsOf({ resource, entries }: ResourceEntries): Acl[] {
  const { patternType } = resource;
  if (patternType === undefined || patternType === "Match")
    throw new UsageError("an ACL's pattern type is literal or prefixed; any and match only select ACLs");
  return entries.map((entry) => aclOf({ ...resource, patternType }, entry));
}

/** Without entries, the one filter matches all ACLs of the resource. */
export function filtersOf({ resource, entries }: ResourceEntries): AclFilter[] {
  return entries.length === 0 ? [resource] : entries.map((entry) => ({ ...resource, ...entry }));
}

export function parseOperation(text: string): AclOperation {
  const operation = parseName(OPERATION_CODES, text.trim());
  if (operation === undefined)
    throw new UsageError(`--operation: "${text}" is not one of ${namesOf(OPERATION_CODES).join(", ")}`);
  return operation;
}
