import { MAP_ENTRY_BYTES, stringBytes } from "../../../lib/bytes/heap-bytes.ts";
import type { Steps } from "../../../lib/async/steps.ts";
import {
  ANY_PRINCIPAL,
  matchesEntry,
  matchesPattern,
  namesOf,
  OPERATION_CODES,
  patternKey,
  RESOURCE_TYPE_CODES,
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
const PATTERN_BYTES = 268;
const ENTRY_BYTES = 64;
/** So few entries are searched one by one, which saves the memory of an index. */
const FEW_ENTRIES = 32;

export interface PatternAcls {
  readonly pattern: AclPattern;
  readonly entries: readonly AclEntry[];
}

/** It has no entries if they could not be read. Since they may deny, it then denies everything. */
interface Indexed extends PatternAcls {
  readonly byPrincipal: ReadonlyMap<string, AclEntry | readonly AclEntry[]> | undefined;
  /** Patterns are listed in the order in which they were added. */
  readonly rank: number;
}

/** All ACLs, arranged so that a decision does not depend on their number. Source: AclAuthorizer.authorizeAction. */
export class AclIndex {
  readonly #patterns = new Map<string, Indexed>();
  /** How many prefixed patterns have a name of each length. */
  readonly #prefixLengths = new Map<number, number>();

  #bytes = 0;
  #nextRank = 0;

  get bytes(): number {
    return this.#bytes;
  }

  get patterns(): AclPattern[] {
    return Array.from(this.#patterns.values(), ({ pattern }) => pattern);
  }

  set(pattern: AclPattern, entries: readonly AclEntry[] | "unreadable"): void {
    const key = patternKey(pattern);
    const before = this.#patterns.size;
    const rank = this.#patterns.get(key)?.rank ?? this.#nextRank++;
    this.#bytes -= bytesOf(this.#patterns.get(key));
    if (entries === "unreadable") this.#patterns.set(key, { pattern, entries: [], byPrincipal: undefined, rank });
    else if (entries.length === 0) this.#patterns.delete(key);
    else this.#patterns.set(key, { pattern, entries, byPrincipal: indexByPrincipal(entries), rank });
    this.#bytes += bytesOf(this.#patterns.get(key));
    if (pattern.patternType !== "Prefixed") return;
    const { length } = pattern.name;
    const count = (this.#prefixLengths.get(length) ?? 0) + this.#patterns.size - before;
    if (count === 0) this.#prefixLengths.delete(length);
    else this.#prefixLengths.set(length, count);
  }

  get(pattern: AclPattern): PatternAcls | undefined {
    return this.#patterns.get(patternKey(pattern));
  }

  has(acl: Acl): boolean {
    const entries = entriesOf(this.#patterns.get(patternKey(acl)), acl.principal);
    return entries.some(
      (one) => one.host === acl.host && one.operation === acl.operation && one.permission === acl.permission,
    );
  }

  /** The matching ACLs of each pattern that has some, as they were at the first step. */
  *find(filter: AclFilter): Steps<PatternAcls[]> {
    const found: PatternAcls[] = [];
    for (const indexed of this.#candidatesFor(filter)) {
      const { pattern } = indexed;
      const entries = matchesPattern(filter, pattern) ? indexed.entries : [];
      const matching = entries.filter((entry) => matchesEntry(filter, entry));
      if (matching.length > 0)
        found.push(matching.length === entries.length ? indexed : { pattern, entries: matching });
      yield 1 + entries.length;
    }
    return found;
  }

  /** The patterns with an ACL that a filter matches. One whose ACLs could not be read may have such an ACL. */
  *patternsWithMatches(filters: readonly AclFilter[]): Steps<AclPattern[]> {
    const found: AclPattern[] = [];
    for (const { pattern, entries } of this.#patterns.values()) {
      const isUnreadable = entries.length === 0;
      const covering = filters.filter((filter) => matchesPattern(filter, pattern));
      if (covering.some((filter) => isUnreadable || entries.some((entry) => matchesEntry(filter, entry))))
        found.push(pattern);
      yield 1 + entries.length;
    }
    return found;
  }

  #candidatesFor({ name }: AclFilter): Indexed[] {
    if (name === undefined) return Array.from(this.#patterns.values());
    const applying = new Set(namesOf(RESOURCE_TYPE_CODES).flatMap((type) => this.#applyingTo(type, name)));
    return [...applying].toSorted((a, b) => a.rank - b.rank);
  }

  /** What the principal may do to the resource from the host. Undefined if no ACL of anyone applies to the resource. */
  allowed(principal: string, host: string, resourceType: ResourceType, name: string): Operations | undefined {
    const applying = this.#applyingTo(resourceType, name);
    if (applying.length === 0) return undefined;
    let [allowed, denied] = [0, 0];
    for (const indexed of applying) {
      if (indexed.entries.length === 0) return 0;
      for (const who of [principal, ANY_PRINCIPAL]) {
        for (const { host: from, operation, permission } of entriesOf(indexed, who)) {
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
    for (const indexed of this.#patterns.values()) {
      const { pattern } = indexed;
      if (
        pattern.resourceType === resourceType &&
        [principal, ANY_PRINCIPAL].some((who) => entriesOf(indexed, who).length > 0)
      )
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

function bytesOf(indexed: Indexed | undefined): number {
  if (indexed === undefined) return 0;
  const { pattern, entries, byPrincipal } = indexed;
  const bytes = entries.reduce((sum, entry) => sum + entryBytes(entry), patternBytes(pattern));
  return bytes + (byPrincipal === undefined ? 0 : entries.length * MAP_ENTRY_BYTES);
}

/** An estimate of the memory of ACLs whose patterns are new too. */
export function aclBytes(acls: readonly Acl[]): number {
  const patterns = new Map(acls.map((acl) => [patternKey(acl), acl]));
  let bytes = acls.reduce((sum, acl) => sum + entryBytes(acl), 0);
  for (const pattern of patterns.values()) bytes += patternBytes(pattern);
  return bytes;
}

function patternBytes({ name }: AclPattern): number {
  return PATTERN_BYTES + 2 * stringBytes(name);
}

function entryBytes({ principal, host }: AclEntry): number {
  return ENTRY_BYTES + stringBytes(principal) + stringBytes(host);
}

function entriesOf(indexed: Indexed | undefined, principal: string): readonly AclEntry[] {
  if (indexed?.byPrincipal === undefined) return indexed?.entries.filter((one) => one.principal === principal) ?? [];
  const found = indexed.byPrincipal.get(principal) ?? [];
  return "principal" in found ? [found] : found;
}

function indexByPrincipal(entries: readonly AclEntry[]): Indexed["byPrincipal"] {
  if (entries.length <= FEW_ENTRIES) return undefined;
  const index = new Map<string, AclEntry | AclEntry[]>();
  for (const entry of entries) {
    const known = index.get(entry.principal);
    if (Array.isArray(known)) known.push(entry);
    else index.set(entry.principal, known === undefined ? entry : [known, entry]);
  }
  // A list that has grown has spare room, and its copy has none.
  for (const [principal, known] of index) if (Array.isArray(known)) index.set(principal, known.slice());
  return index;
}
