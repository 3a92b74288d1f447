import { OperationalError } from "../../lib/error.ts";
import { aclHost, isIpAddress } from "./acls.ts";

/**
 * Client quotas as brokers and tools see them (KIP-546, KIP-612). Invalid input throws an error whose code is the name
 * of a protocol error.
 */

export const CLIENT_QUOTA_KEYS = [
  "producer_byte_rate",
  "consumer_byte_rate",
  "request_percentage",
  "controller_mutation_rate",
] as const;
export const IP_QUOTA_KEY = "connection_creation_rate";
export const QUOTA_KEYS = [...CLIENT_QUOTA_KEYS, IP_QUOTA_KEY] as const;

export type ClientQuotaKey = (typeof CLIENT_QUOTA_KEYS)[number];
export type QuotaKey = (typeof QUOTA_KEYS)[number];
export type QuotaValues = { readonly [Key in QuotaKey]?: number };

/** A user, a client id, both, or an IP address. Null is the default of its type. */
export interface QuotaEntity {
  readonly user?: string | null;
  readonly clientId?: string | null;
  readonly ip?: string | null;
}

export interface Quota {
  readonly entity: QuotaEntity;
  readonly values: QuotaValues;
}

/** The value for each key to set, and null for each to remove. */
export type QuotaChanges = ReadonlyMap<string, number | null>;

/** Matches every name and the default. */
export const ANY_NAME = Symbol("any name");

export type QuotaFilter = { readonly [Part in keyof QuotaEntity]?: string | null | typeof ANY_NAME } & {
  /** Leaves out entities that have a part which the filter lacks. */
  readonly strict?: boolean;
};

export const ENTITY_TYPES = { user: "user", clientId: "client-id", ip: "ip" } as const;
export const ENTITY_PARTS = ["user", "clientId", "ip"] as const;
export type EntityPart = (typeof ENTITY_PARTS)[number];

const NAME_BYTES_MAX = 1024;

/** Brokers parse these keys as Java's long or int. */
const INTEGER_MAX: QuotaValues = {
  producer_byte_rate: 2 ** 63,
  consumer_byte_rate: 2 ** 63,
  connection_creation_rate: 2 ** 31 - 1,
};

export function isQuotaKey(key: string): key is QuotaKey {
  return (QUOTA_KEYS as readonly string[]).includes(key);
}

export function isIntegerQuota(key: string): boolean {
  return Object.hasOwn(INTEGER_MAX, key);
}

export function quotaKeysOf(entity: QuotaEntity): readonly QuotaKey[] {
  return entity.ip === undefined ? CLIENT_QUOTA_KEYS : [IP_QUOTA_KEY];
}

/** Whether a broker can enforce the value. Only an address can be shut out with 0. */
export function isEnforceable(key: QuotaKey, value: number): boolean {
  return Number.isFinite(value) && (value > 0 || (value === 0 && key === IP_QUOTA_KEY));
}

/** An address in Java's form, so that all its spellings are one entity. Any other text is returned as it is. */
export function canonicalIp(text: string): string {
  return isIpAddress(text) ? aclHost(text) : text;
}

export function checkQuotaChanges(entity: QuotaEntity, changes: QuotaChanges): void {
  checkEntity(entity);
  const keys = quotaKeysOf(entity);
  for (const [name, value] of changes) {
    const key = keys.find((known) => known === name);
    // The name is not quoted: after a missing bracket on a command line it may be part of a password.
    if (key === undefined)
      throw invalidQuota(
        `unknown quota; those of ${entity.ip === undefined ? "users and clients" : "addresses"} are ${keys.join(", ")}`,
      );
    if (value === null) continue;
    const max = INTEGER_MAX[key];
    if (!isEnforceable(key, value) || (max !== undefined && (!Number.isInteger(value) || value > max))) {
      const range = key === IP_QUOTA_KEY ? `from 0 to ${max}` : `above 0${max === undefined ? "" : " and below 2^63"}`;
      throw invalidQuota(`${key}=${value}: expected ${max === undefined ? "a number" : "an integer"} ${range}`);
    }
  }
}

export function checkEntity(entity: QuotaEntity): void {
  if (ENTITY_PARTS.every((part) => entity[part] === undefined))
    throw invalidQuota("a quota needs a user, a client id or an IP address");
  checkCombination(entity);
  if (typeof entity.ip === "string" && !isIpAddress(entity.ip))
    throw invalidQuota(`"${entity.ip.slice(0, 100)}" is not an IP address`);
  for (const part of ENTITY_PARTS) {
    const name = entity[part];
    if (typeof name === "string" && (/^\.{0,2}$/.test(name) || Buffer.byteLength(name) > NAME_BYTES_MAX))
      throw invalidQuota(`a ${ENTITY_TYPES[part]} must have 1 to ${NAME_BYTES_MAX} bytes, and can't be . or ..`);
  }
}

export function checkCombination({ user, clientId, ip }: QuotaFilter): void {
  if (ip !== undefined && (user !== undefined || clientId !== undefined))
    throw invalidQuota("an IP address can't be combined with a user or a client id");
}

export function matchesQuota(filter: QuotaFilter, entity: QuotaEntity): boolean {
  return ENTITY_PARTS.every((part) => {
    const [wanted, name] = [filter[part], entity[part]];
    if (wanted === undefined) return name === undefined || filter.strict !== true;
    if (wanted === ANY_NAME) return name !== undefined;
    return name === (part === "ip" && typeof wanted === "string" ? canonicalIp(wanted) : wanted);
  });
}

export function invalidQuota(problem: string): OperationalError {
  return new OperationalError("INVALID_REQUEST", problem);
}
