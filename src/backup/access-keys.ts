import { entryKey, patternKey, type Acl } from "../kafka/protocol/acls.ts";
import { ENTITY_PARTS, type QuotaEntity } from "../kafka/protocol/quotas.ts";

/** What identifies an ACL or a quota when two lists of them are compared. */

export function aclKey(acl: Acl): string {
  return `${patternKey(acl)}\0${entryKey(acl)}`;
}

export function quotaEntityText(entity: QuotaEntity): string {
  const parts = ENTITY_PARTS.filter((part) => entity[part] !== undefined);
  return parts.map((part) => `${part} ${entity[part] === null ? "default" : JSON.stringify(entity[part])}`).join(", ");
}

/** `odradek recover` closes resources with ACLs for this principal, until the operator has added the real ones. */
export const PLACEHOLDER_PRINCIPAL = "User:odradek-recover";

export function isPlaceholder({ principal }: Acl): boolean {
  return principal === PLACEHOLDER_PRINCIPAL;
}
