import type { Steps } from "../../../lib/steps.ts";
import {
  aclOf,
  ANY_PRINCIPAL,
  matchesEntry,
  matchesPattern,
  OPERATION_CODES,
  patternKey,
  WILDCARD,
  type Acl,
  type AclEntry,
  type AclFilter,
  type AclOperation,
  type AclPattern,
  type Operation,
  type ResourceType,
} from "../../protocol/acls.ts";

/** A set of operations: bit i stands for the operation with code i. */
export type Operations = number;

export const EVERY_OPERATION: Operations = -1;

export function operationBit(operation: AclOperation): Operations {
  return operation === "All" ? EVERY_OPERATION : 1 << OPERATION_CODES[operation];
}

/** Allowing one of these operations allows another too. Denying it does not deny the other. */
const IMPLIED: Readonly<Partial<Record<AclOperation, Operation>>> = {
  Read: "Describe",
  Write: "Describe",
  Delete: "Describe",
  Alter: "Describe",
  AlterConfigs: "DescribeConfigs",
};

/** Estimates of the memory, without the names. */
const PATTERN_BYTES = 500;
const ENTRY_BYTES = 350;

interface Indexed {
  readonly bytes: number;
  readonly pattern: AclPattern;
  /** Undefined if the pattern's ACLs could not be read. Since they may deny, it then denies everything. */
  readonly byPrincipal: ReadonlyMap<string, readonly AclEntry[]> | undefined;
}

/** All ACLs, arranged so that a decision does not depend on their number. Source: AclAuthorizer.authorizeAction. */
export class AclIndex {
  readonly #patterns = new Map<string, Indexed>();
  /** How many prefixed patterns have a name of each length. */
  readonly #prefixLengths = new Map<number, number>();

  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  get patterns(): AclPattern[] {
    return Array.from(this.#patterns.values(), ({ pattern }) => pattern);
  }

  set(pattern: AclPattern, entries: readonly AclEntry[] | "unreadable"): void {
    const key = patternKey(pattern);
    const before = this.#patterns.size;
    this.#bytes -= this.#patterns.get(key)?.bytes ?? 0;
    const bytes = PATTERN_BYTES + 2 * key.length;
    if (entries === "unreadable") this.#patterns.set(key, { pattern, bytes, byPrincipal: undefined });
    else if (entries.length === 0) this.#patterns.delete(key);
    else
      this.#patterns.set(key, { pattern, bytes: bytes + bytesOf(entries), byPrincipal: groupedByPrincipal(entries) });
    this.#bytes += this.#patterns.get(key)?.bytes ?? 0;
    if (pattern.patternType !== "Prefixed") return;
    const { length } = pattern.name;
    const count = (this.#prefixLengths.get(length) ?? 0) + this.#patterns.size - before;
    if (count === 0) this.#prefixLengths.delete(length);
    else this.#prefixLengths.set(length, count);
  }

  has(acl: Acl): boolean {
    const entries = this.#patterns.get(patternKey(acl))?.byPrincipal?.get(acl.principal) ?? [];
    return entries.some(
      (one) => one.host === acl.host && one.operation === acl.operation && one.permission === acl.permission,
    );
  }

  /** The matching ACLs of each pattern that has some, as they were at the first step. */
  *find(filter: AclFilter): Steps<Acl[][]> {
    const found: Acl[][] = [];
    for (const { pattern, byPrincipal } of Array.from(this.#patterns.values())) {
      const entries = matchesPattern(filter, pattern) ? [...(byPrincipal?.values() ?? [])].flat() : [];
      const acls = entries.filter((entry) => matchesEntry(filter, entry)).map((entry) => aclOf(pattern, entry));
      if (acls.length > 0) found.push(acls);
      yield 1 + entries.length;
    }
    return found;
  }

  /** What the principal may do to the resource from the host. Undefined if no ACL of anyone applies to the resource. */
  allowed(principal: string, host: string, resourceType: ResourceType, name: string): Operations | undefined {
    const applying = this.#applyingTo(resourceType, name);
    if (applying.length === 0) return undefined;
    let [allowed, denied] = [0, 0];
    for (const { byPrincipal } of applying) {
      if (byPrincipal === undefined) return 0;
      for (const who of [principal, ANY_PRINCIPAL]) {
        for (const { host: from, operation, permission } of byPrincipal.get(who) ?? []) {
          if (from !== host && from !== WILDCARD) continue;
          if (permission === "Deny") denied |= operationBit(operation);
          else allowed |= operationBit(operation) | operationBit(IMPLIED[operation] ?? operation);
        }
      }
    }
    return allowed & ~denied;
  }

  /** Names of resources such that, if the principal may do something to any resource of the type, one is among them. */
  samples(principal: string, resourceType: ResourceType): string[] {
    // No pattern's name contains this character.
    const other = "\0";
    const names = [other];
    for (const { pattern, byPrincipal } of this.#patterns.values()) {
      if (pattern.resourceType === resourceType && [principal, ANY_PRINCIPAL].some((who) => byPrincipal?.has(who)))
        names.push(pattern.patternType === "Literal" ? pattern.name : pattern.name + other);
    }
    return names;
  }

  #applyingTo(resourceType: ResourceType, name: string): Indexed[] {
    const candidates: AclPattern[] = [
      { resourceType, name, patternType: "Literal" },
      { resourceType, name: WILDCARD, patternType: "Literal" },
    ];
    for (const length of this.#prefixLengths.keys())
      if (length <= name.length)
        candidates.push({ resourceType, name: name.slice(0, length), patternType: "Prefixed" });
    return candidates.flatMap((pattern) => this.#patterns.get(patternKey(pattern)) ?? []);
  }
}

function bytesOf(entries: readonly AclEntry[]): number {
  return entries.reduce((sum, { principal, host }) => sum + ENTRY_BYTES + principal.length + host.length, 0);
}

function groupedByPrincipal(entries: readonly AclEntry[]): Map<string, AclEntry[]> {
  const groups = new Map<string, AclEntry[]>();
  for (const entry of entries) {
    const group = groups.get(entry.principal) ?? [];
    groups.set(entry.principal, group);
    group.push(entry);
  }
  return groups;
}
