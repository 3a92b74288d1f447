import { entryKey, patternKey, WILDCARD, type Acl } from "../../kafka/protocol/acls.ts";
import { ENTITY_PARTS, type QuotaEntity } from "../../kafka/protocol/quotas.ts";
import { PLACEHOLDER_PRINCIPAL } from "../../kafka/marks/marks.ts";

/** What identifies an ACL or a quota when two lists of them are compared. */

export function aclKey(acl: Acl): string {
  return `${patternKey(acl)}\0${entryKey(acl)}`;
}

export function aclText({ permission, principal, host, operation, resourceType, name, patternType }: Acl): string {
  const from = host === WILDCARD ? "" : ` from ${host}`;
  const prefix = patternType === "Prefixed" ? "prefix " : "";
  return `${permission} ${principal}${from} ${operation} on ${resourceType} ${prefix}${name}`;
}

export function quotaEntityText(entity: QuotaEntity): string {
  const parts = ENTITY_PARTS.filter((part) => entity[part] !== undefined);
  return parts.map((part) => `${part} ${entity[part] === null ? "default" : JSON.stringify(entity[part])}`).join(", ");
}

export function isPlaceholder({ principal }: Acl): boolean {
  return principal === PLACEHOLDER_PRINCIPAL;
}

export function without(acls: readonly Acl[], others: readonly Acl[]): Acl[] {
  const excluded = new Set(others.map(aclKey));
  return acls.filter((acl) => !excluded.has(aclKey(acl)));
}
