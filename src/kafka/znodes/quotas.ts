import { javaDouble } from "../../lib/config/key.ts";
import { errorCode } from "../../lib/error.ts";
import {
  canonicalIp,
  isIntegerQuota,
  matchesQuota,
  quotaKeysOf,
  type Quota,
  type QuotaChanges,
  type QuotaEntity,
  type QuotaFilter,
  type QuotaValues,
} from "../protocol/quotas.ts";
import type { ConfigEntity, EntityConfig } from "./config.ts";
import { readAllConfigs } from "./entity-configs.ts";
import { defaultEntity, desanitizeName, sanitizeName } from "./names.ts";
import { changeConfig, type ChangeObserver } from "./operations.ts";
import type { Step } from "./requests.ts";

/** Quotas under /config/users, /config/clients and /config/ips. Source: ZkAdminManager.scala of Kafka 3.8.0. */

const LONG_MAX = 2n ** 63n - 1n;

export function configEntityOf({ user, clientId, ip }: QuotaEntity): ConfigEntity {
  if (ip !== undefined) return { type: "ips", name: znodeName(ip === null ? null : canonicalIp(ip)) };
  if (user === undefined) return { type: "clients", name: znodeName(clientId ?? null) };
  return { type: "users", name: znodeName(user) + (clientId === undefined ? "" : `/clients/${znodeName(clientId)}`) };
}

function znodeName(name: string | null): string {
  return name === null ? defaultEntity : sanitizeName(name);
}

/** Undefined if no tool can have written a znode of this name. */
export function quotaEntityOf({ type, name }: ConfigEntity): QuotaEntity | undefined {
  try {
    const [first = null, ...rest] = name.split("/").map((one) => (one === defaultEntity ? null : desanitizeName(one)));
    if (rest.length > 0)
      return type === "users" && rest.length === 2 ? { user: first, clientId: rest[1] ?? null } : undefined;
    if (type === "ips") return { ip: first === null ? null : canonicalIp(first) };
    return type === "users" ? { user: first } : { clientId: first };
  } catch (error) {
    if (errorCode(error) === "ERR_ZNODE_NAME") return undefined;
    throw error;
  }
}

/** A value that is not a number is NaN. */
export function quotaValuesOf(entity: QuotaEntity, config: EntityConfig): QuotaValues {
  return Object.fromEntries(
    quotaKeysOf(entity).flatMap((key) => {
      const text = config.get(key);
      return text === undefined ? [] : [[key, text.trim() === "" ? NaN : Number(text)]];
    }),
  );
}

export interface FoundConfigs {
  /** Whole configs, SCRAM credentials included. Empty ones are left out. */
  readonly found: { readonly entity: QuotaEntity; readonly config: EntityConfig }[];
  /** One for each malformed znode. */
  readonly errors: Error[];
}

export function* findEntityConfigs(filter: QuotaFilter): Step<FoundConfigs> {
  const { found, errors }: FoundConfigs = { found: [], errors: [] };
  for (const type of typesOf(filter)) {
    const all = yield* readAllConfigs(type);
    for (const error of all.errors) errors.push(error);
    for (const [name, config] of all.configs) {
      const entity = quotaEntityOf({ type, name });
      if (config.size > 0 && entity !== undefined && matchesQuota(filter, entity)) found.push({ entity, config });
    }
  }
  return { found, errors };
}

function typesOf({ user, clientId, ip }: QuotaFilter): readonly ("users" | "clients" | "ips")[] {
  if (ip !== undefined) return ["ips"];
  if (user !== undefined) return ["users"];
  return clientId === undefined ? ["users", "clients", "ips"] : ["users", "clients"];
}

export function* findQuotas(filter: QuotaFilter): Step<Quota[]> {
  return (yield* findEntityConfigs(filter)).found
    .map(({ entity, config }) => ({ entity, values: quotaValuesOf(entity, config) }))
    .filter(({ values }) => Object.keys(values).length > 0);
}

/** The changes must have passed `checkQuotaChanges`. */
export function withQuotaChanges(config: EntityConfig, changes: QuotaChanges): Map<string, string> {
  const next = new Map(config);
  for (const [key, value] of changes)
    if (value === null) next.delete(key);
    else if (isIntegerQuota(key)) next.set(key, String(value > LONG_MAX ? LONG_MAX : BigInt(value)));
    else next.set(key, javaDouble(value));
  return next;
}

/** Keeps the entity's other configs, and notifies the brokers. */
export function changeQuotas(entity: QuotaEntity, changes: QuotaChanges, log?: ChangeObserver): Step<void> {
  return changeConfig(
    configEntityOf(entity),
    (current) => {
      const before = current();
      const next = withQuotaChanges(before, changes);
      return before.size === 0 && next.size === 0 ? undefined : next;
    },
    log,
  );
}
