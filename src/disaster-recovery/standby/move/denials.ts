import { ANY_PRINCIPAL, byPattern, SUPPORTED_OPERATIONS, WILDCARD, type Acl } from "../../../kafka/protocol/acls.ts";
import { AclIndex, EVERY_OPERATION, operationBit } from "../../../kafka/security/acl/acl-index.ts";
import { appliesTo, type MovedResource } from "./access.ts";

/** Decides, without I/O, where the target of a move allows what an ACL of the source denies. */

export interface TargetRules {
  readonly acls: readonly Acl[];
  /** Also true for a cluster without an authorizer. */
  readonly allowsWithoutAcls: boolean;
}

export interface LostDenial {
  readonly denial: Acl;
  /** The names of the topics or groups. */
  readonly allowedOn: readonly string[];
}

export function lostDenials(
  denials: readonly Acl[],
  resources: readonly MovedResource[],
  { acls, allowsWithoutAcls }: TargetRules,
): LostDenial[] {
  const index = new AclIndex();
  for (const { pattern, entries } of byPattern(acls)) index.set(pattern, entries);
  const allows = (denial: Acl, resource: MovedResource): boolean => {
    const { resourceType, name } = resource;
    const denied = denial.operation === "All" ? SUPPORTED_OPERATIONS[resourceType] : [denial.operation];
    // A wildcard also stands for each principal or host that the target names.
    return [denial, ...acls.filter((acl) => appliesTo(acl, resource))].some((named) => {
      const principal = denial.principal === ANY_PRINCIPAL ? named.principal : denial.principal;
      const host = denial.host === WILDCARD ? named.host : denial.host;
      const allowed = index.allowed(principal, host, resourceType, name) ?? (allowsWithoutAcls ? EVERY_OPERATION : 0);
      return denied.some((operation) => (allowed & operationBit(operation)) !== 0);
    });
  };
  return denials.flatMap((denial) => {
    const allowed = resources.filter((resource) => appliesTo(denial, resource) && allows(denial, resource));
    return allowed.length === 0 ? [] : { denial, allowedOn: allowed.map(({ name }) => name) };
  });
}
