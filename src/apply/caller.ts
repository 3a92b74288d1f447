import type { Admin } from "../admin/admin.ts";
import { OPEN_KEY, readOpenSetting, type OpenSetting } from "../admin/rules/openings.ts";
import { superUsers } from "../admin/users.ts";
import { ANY_PRINCIPAL, matchesPattern, type Acl, type AclOperation } from "../kafka/protocol/acls.ts";

/** Keeps `apply` from locking out whoever runs it. No request tells a client its principal, so some of this is inferred. */

export interface Caller {
  readonly user: string | undefined;
  /** Undefined if the brokers do not tell. */
  readonly superUsers: readonly string[] | undefined;
  readonly openSetting: OpenSetting;
}

const FOR_RECORDS: readonly AclOperation[] = ["Read", "Write", "IdempotentWrite"];

export async function surveyCaller(admin: Admin): Promise<Caller> {
  const openSetting = await readOpenSetting(admin);
  return { user: admin.client.user, superUsers: await superUsers(admin), openSetting };
}

export class CallerGuard {
  readonly #caller: Caller;
  readonly #present: readonly Acl[];
  /** Those that the caller may have. */
  readonly #principals: ReadonlySet<string>;
  readonly #isSuperUser: boolean;
  /** Whether there is a sign that a resource without ACLs is open to everybody. Its first ACL then closes it. */
  readonly #mayBeOpen: boolean;

  constructor(caller: Caller, present: readonly Acl[], declared: readonly Acl[]) {
    const { user, superUsers: known, openSetting } = caller;
    this.#mayBeOpen = openSetting === "on" || openSetting === "hidden";
    this.#caller = caller;
    this.#present = present;
    // Whoever changes ACLs is a super user, or may alter the cluster.
    const admins = [...present, ...declared].filter(allowsAdministration).map(({ principal }) => principal);
    this.#principals = new Set(user === undefined ? admins : [`User:${user}`]);
    const isClusterOpen = this.#mayBeOpen && !present.some(({ resourceType }) => resourceType === "Cluster");
    const isGranted = present.some((acl) => allowsAdministration(acl) && this.appliesToCaller(acl));
    this.#isSuperUser = user !== undefined && known !== undefined ? known.includes(user) : !isClusterOpen && !isGranted;
  }

  appliesToCaller({ principal }: Acl): boolean {
    return principal === ANY_PRINCIPAL || this.#principals.has(principal);
  }

  /** The brokers may log in to each other as a super user. */
  needsUser(name: string): boolean {
    return name === this.#caller.user || this.#caller.superUsers?.includes(name) === true;
  }

  needsAcl(acl: Acl): boolean {
    return acl.permission === "Allow" && this.#concernsCaller(acl);
  }

  /** Why adding the ACL would take access from the caller, if it would. `all` are the ACLs afterwards. */
  lockOut(acl: Acl, all: readonly Acl[]): string | undefined {
    if (acl.permission === "Deny" && this.#concernsCaller(acl))
      return "it may deny this login its own access: apply it as a super user, or add it with odradek acls add";
    const { resourceType, name } = acl;
    if (this.#isSuperUser || !this.#mayBeOpen) return undefined;
    if (resourceType !== "Topic" && resourceType !== "Cluster") return undefined;
    const covers = (other: Acl): boolean => matchesPattern({ resourceType, name, patternType: "Match" }, other);
    const keepsAccess = (other: Acl): boolean =>
      other.permission === "Allow" && other.operation === "All" && this.appliesToCaller(other) && covers(other);
    if (this.#present.some(covers) || all.some(keepsAccess)) return undefined;
    const resource = resourceType === "Topic" ? "topic" : "cluster";
    const login = this.#caller.user ?? "this login";
    return `with ${OPEN_KEY}, the ${resource}'s first ACL would lock ${login} out: allow ${login} the operation All on it`;
  }

  /** Whether everybody may read and write records is not the caller's own access. */
  #concernsCaller(acl: Acl): boolean {
    if (this.#isSuperUser) return false;
    if (acl.principal !== ANY_PRINCIPAL) return this.#principals.has(acl.principal);
    return !FOR_RECORDS.includes(acl.operation);
  }
}

function allowsAdministration({ resourceType, permission, operation }: Acl): boolean {
  return resourceType === "Cluster" && permission === "Allow" && (operation === "Alter" || operation === "All");
}
