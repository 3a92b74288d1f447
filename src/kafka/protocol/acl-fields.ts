import { OperationalError } from "../../lib/error.ts";
import {
  ANY_CODE,
  namesOf,
  OPERATION_CODES,
  PATTERN_FILTER_CODES,
  PATTERN_TYPE_CODES,
  PERMISSION_CODES,
  RESOURCE_TYPE_CODES,
  type Acl,
  type AclFilter,
} from "./acls.ts";

/** Converts ACLs and filters to and from the fields of the ACL messages. An unknown code throws ERR_ACL. */

export interface AclFields {
  readonly resourceType: number;
  readonly resourceName: string;
  readonly patternType: number;
  readonly principal: string;
  readonly host: string;
  readonly operation: number;
  readonly permissionType: number;
}

export interface FilterFields {
  readonly resourceTypeFilter: number;
  readonly resourceNameFilter: string | null;
  readonly patternTypeFilter: number;
  readonly principalFilter: string | null;
  readonly hostFilter: string | null;
  readonly operation: number;
  readonly permissionType: number;
}

export function aclToFields(acl: Acl): AclFields {
  return {
    resourceType: RESOURCE_TYPE_CODES[acl.resourceType],
    resourceName: acl.name,
    patternType: PATTERN_TYPE_CODES[acl.patternType],
    principal: acl.principal,
    host: acl.host,
    operation: OPERATION_CODES[acl.operation],
    permissionType: PERMISSION_CODES[acl.permission],
  };
}

export function aclFromFields(fields: AclFields): Acl {
  return {
    resourceType: nameOf(RESOURCE_TYPE_CODES, fields.resourceType, "resource type"),
    name: fields.resourceName,
    patternType: nameOf(PATTERN_TYPE_CODES, fields.patternType, "pattern type"),
    principal: fields.principal,
    host: fields.host,
    operation: nameOf(OPERATION_CODES, fields.operation, "operation"),
    permission: nameOf(PERMISSION_CODES, fields.permissionType, "permission type"),
  };
}

/** False for what later versions of Kafka have added, such as the operation TwoPhaseCommit or a user as the resource. */
export function hasKnownCodes({ resourceType, patternType, operation }: AclFields): boolean {
  const has = (codes: object, code: number): boolean => Object.values(codes).includes(code);
  return (
    has(RESOURCE_TYPE_CODES, resourceType) && has(PATTERN_TYPE_CODES, patternType) && has(OPERATION_CODES, operation)
  );
}

export function filterToFields(filter: AclFilter): FilterFields {
  const code = <Name extends string>(codes: Readonly<Record<Name, number>>, name: Name | undefined): number =>
    name === undefined ? ANY_CODE : codes[name];
  return {
    resourceTypeFilter: code(RESOURCE_TYPE_CODES, filter.resourceType),
    resourceNameFilter: filter.name ?? null,
    patternTypeFilter: code(PATTERN_FILTER_CODES, filter.patternType),
    principalFilter: filter.principal ?? null,
    hostFilter: filter.host ?? null,
    operation: code(OPERATION_CODES, filter.operation),
    permissionType: code(PERMISSION_CODES, filter.permission),
  };
}

export function filterFromFields(fields: FilterFields): AclFilter {
  const name = <Name extends string>(
    codes: Readonly<Record<Name, number>>,
    code: number,
    what: string,
  ): Name | undefined => (code === ANY_CODE ? undefined : nameOf(codes, code, what));
  return {
    resourceType: name(RESOURCE_TYPE_CODES, fields.resourceTypeFilter, "resource type"),
    name: fields.resourceNameFilter ?? undefined,
    patternType: name(PATTERN_FILTER_CODES, fields.patternTypeFilter, "pattern type"),
    principal: fields.principalFilter ?? undefined,
    host: fields.hostFilter ?? undefined,
    operation: name(OPERATION_CODES, fields.operation, "operation"),
    permission: name(PERMISSION_CODES, fields.permissionType, "permission type"),
  };
}

function nameOf<Name extends string>(codes: Readonly<Record<Name, number>>, code: number, what: string): Name {
  const found = namesOf(codes).find((name) => codes[name] === code);
  if (found !== undefined) return found;
  const known = namesOf(codes).map((name) => `${codes[name]} (${name})`);
  throw new OperationalError("ERR_ACL", `${what} ${code} is not valid here; use ${known.join(", ")}`);
}
