/** ACLs and their filters. The names are those in znodes. Source: org.apache.kafka.common.acl and .resource. */

export const OPERATION_CODES = {
  All: 2,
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
export const RESOURCE_TYPE_CODES = { Topic: 2, Group: 3, Cluster: 4, TransactionalId: 5, DelegationToken: 6 } as const;
export const PATTERN_TYPE_CODES = { Literal: 3, Prefixed: 4 } as const;
export const PERMISSION_CODES = { Deny: 2, Allow: 3 } as const;
/** In a filter, the code that matches every value of a field. */
export const ANY_CODE = 1;
export const PATTERN_FILTER_CODES = { Match: 2, ...PATTERN_TYPE_CODES } as const;

export type AclOperation = keyof typeof OPERATION_CODES;
export type Operation = Exclude<AclOperation, "All">;
export type ResourceType = keyof typeof RESOURCE_TYPE_CODES;
export type PatternType = keyof typeof PATTERN_TYPE_CODES;
export type Permission = keyof typeof PERMISSION_CODES;

export const CLUSTER_NAME = "kafka-cluster";
/** As a host or the name of a literal pattern, it matches all. */
export const WILDCARD = "*";
export const ANY_PRINCIPAL = "User:*";

/** Source: AclEntry.supportedOperations. */
export const SUPPORTED_OPERATIONS: Readonly<Record<ResourceType, readonly Operation[]>> = {
  Topic: ["Read", "Write", "Create", "Describe", "Delete", "Alter", "DescribeConfigs", "AlterConfigs"],
  Group: ["Read", "Describe", "Delete", "DescribeConfigs", "AlterConfigs"],
  Cluster: ["Create", "ClusterAction", "DescribeConfigs", "AlterConfigs", "IdempotentWrite", "Alter", "Describe"],
  TransactionalId: ["Describe", "Write"],
  DelegationToken: ["Describe"],
};

export interface AclPattern {
  readonly resourceType: ResourceType;
  readonly name: string;
  readonly patternType: PatternType;
}

export interface AclEntry {
  /** `User:alice` */
  readonly principal: string;
  readonly host: string;
  readonly operation: AclOperation;
  readonly permission: Permission;
}

export interface Acl extends AclPattern, AclEntry {}

/** A missing field matches every value. */
export interface AclFilter {
  readonly resourceType?: ResourceType | undefined;
  readonly name?: string | undefined;
  /** Match selects every pattern that applies to the resource `name`. */
  readonly patternType?: PatternType | "Match" | undefined;
  readonly principal?: string | undefined;
  readonly host?: string | undefined;
  readonly operation?: AclOperation | undefined;
  readonly permission?: Permission | undefined;
}

export function namesOf<Name extends string>(codes: Readonly<Record<Name, number>>): Name[] {
  return Object.keys(codes) as Name[];
}

/** The name of Java's constant: `TransactionalId` is `TRANSACTIONAL_ID`. */
export function constantName(name: string): string {
  return name.replace(/(?<=.)(?=[A-Z])/g, "_").toUpperCase();
}

/** Accepts a name or its constant, in any case. */
export function parseName<Name extends string>(codes: Readonly<Record<Name, number>>, text: string): Name | undefined {
  const plain = text.replaceAll("_", "").toLowerCase();
  return namesOf(codes).find((name) => name.toLowerCase() === plain);
}

export function patternKey({ resourceType, patternType, name }: AclPattern): string {
  return `${resourceType}:${patternType}:${name}`;
}

export function entryKey({ principal, host, operation, permission }: AclEntry): string {
  return JSON.stringify([principal, host, operation, permission]);
}

export function aclOf({ resourceType, name, patternType }: AclPattern, entry: AclEntry): Acl {
  const { principal, host, operation, permission } = entry;
  return { resourceType, name, patternType, principal, host, operation, permission };
}

/** In the order of first appearance. */
export function byPattern(acls: readonly Acl[]): { readonly pattern: AclPattern; readonly entries: Acl[] }[] {
  const groups = new Map<string, { pattern: AclPattern; entries: Acl[] }>();
  for (const acl of acls) {
    const group = groups.get(patternKey(acl)) ?? { pattern: acl, entries: [] };
    groups.set(patternKey(acl), group);
    group.entries.push(acl);
  }
  return [...groups.values()];
}

export function matchesPattern(filter: AclFilter, pattern: AclPattern): boolean {
  const { name } = filter;
  if (!admits(filter.resourceType, pattern.resourceType)) return false;
  if (filter.patternType !== "Match")
    return admits(filter.patternType, pattern.patternType) && admits(name, pattern.name);
  if (name === undefined) return true;
  return pattern.patternType === "Prefixed"
    ? name.startsWith(pattern.name)
    : pattern.name === name || pattern.name === WILDCARD;
}

export function matchesEntry(filter: AclFilter, entry: AclEntry): boolean {
  return (
    admits(filter.principal, entry.principal) &&
    admits(filter.host, entry.host) &&
    admits(filter.operation, entry.operation) &&
    admits(filter.permission, entry.permission)
  );
}

function admits(wanted: string | undefined, value: string): boolean {
  return wanted === undefined || wanted === value;
}

export function isIpAddress(text: string): boolean {
  if (text.includes(":")) return /^[\da-f:.]+$/i.test(text) && URL.canParse(`http://[${text}]`);
  const octets = text.split(".");
  return octets.length === 4 && octets.every((octet) => /^(?:0|[1-9]\d{0,2})$/.test(octet) && Number(octet) < 256);
}

/** An IP address as ACLs spell it, which is Java's way: IPv6 with all eight groups and no leading zeros. */
export function aclHost(address: string): string {
  if (!address.includes(":")) return address;
  const [bare = "", zone] = address.split("%");
  const [before = [], after] = bare.split("::").map((half) => half.split(":").flatMap(groupsOf));
  const zeros = after === undefined ? 0 : Math.max(0, 8 - before.length - after.length);
  const groups = [...before, ...Array.from({ length: zeros }, () => 0), ...(after ?? [])];
  return groups.map((group) => group.toString(16)).join(":") + (zone === undefined ? "" : `%${zone}`);
}

function groupsOf(text: string): number[] {
  if (!text.includes(".")) return text === "" ? [] : [Number.parseInt(text, 16)];
  const [a = 0, b = 0, c = 0, d = 0] = text.split(".").map(Number);
  return [a * 256 + b, c * 256 + d];
}
