import { granteeOf } from "../../admin/acl-plan.ts";
import { aclsFor } from "../../admin/acl-request.ts";
import { quotaValue } from "../../admin/quotas.ts";
import { isTopicKey, topicKeys } from "../../kafka/config/topic-config.ts";
import { namesOf, OPERATION_CODES, parseName, WILDCARD, type Acl } from "../../kafka/protocol/acls.ts";
import { PROTECTED_CONFIG } from "../../kafka/protocol/extensions.ts";
import {
  canonicalIp,
  checkQuotaChanges,
  ENTITY_PARTS,
  QUOTA_KEYS,
  type Quota,
  type QuotaEntity,
} from "../../kafka/protocol/quotas.ts";
import { topicNameProblem } from "../../kafka/protocol/topic-name.ts";
import { lookalikeIn } from "../../lib/config/mistakes.ts";
import { nearest } from "../../lib/config/read.ts";
import { UsageError } from "../../lib/error.ts";
import { parsePrintedDuration } from "../../lib/text/duration.ts";
import { parseSize } from "../../lib/text/size.ts";
import { isToolConfig } from "../topic-configs.ts";
import type { AclEntry, QuotaEntry } from "./schema.ts";

/** What the file's entries mean. A mistake throws an operational error, to which the caller adds the line. */

export const DEFAULT_KEYS = { user: "defaultUser", clientId: "defaultClientId", ip: "defaultIp" } as const;

/** A name that was copied from a web page would silently match nothing. */
export function checkName(name: string): void {
  const problem = lookalikeIn(name) ?? (name === name.trim() ? undefined : "it begins or ends with a blank");
  if (problem !== undefined) throw new UsageError(`"${name}": ${problem}`);
}

/** Without units. A key that resembles none of ours is left to the brokers, which may be newer. */
export function configValue(key: string, written: string): string {
  if (key === PROTECTED_CONFIG) throw new UsageError("write protected: true or false, beside config");
  if (isToolConfig(key)) throw new UsageError("a tool sets this config: remove the line");
  const [parse, example] = key.endsWith(".ms")
    ? [parsePrintedDuration, ", or a duration such as 7d"]
    : key.endsWith(".bytes")
      ? [parseSize, ", or a size such as 10GiB"]
      : [undefined, ""];
  const text = /[a-z]$/i.test(written) ? String(parse?.(written) ?? written) : written;
  if (!isTopicKey(key)) {
    const near = nearest(key, Object.keys(topicKeys));
    if (near !== undefined) throw new UsageError(`unknown config: did you mean ${near}?`);
    return text;
  }
  const setting = topicKeys[key].parse(text);
  if (setting !== undefined) return setting.text;
  // Later brokers know later formats.
  if (key === "message.format.version") return text;
  throw new UsageError(lookalikeIn(written) ?? `expected ${topicKeys[key].allowed}${example}`);
}

/** Without its value, a key such as `host` or `deny` would silently widen the entry. */
function checkValues(entry: AclEntry | QuotaEntry): void {
  const [key] = Object.entries(entry).find(([, value]) => value === undefined) ?? [];
  if (key !== undefined) throw new UsageError(`${key} has no value: give one, or remove the key`);
}

/** Logins and quotas have the bare name, unlike ACLs. */
export function checkUserName(name: string): void {
  checkName(name);
  const bare = /^User:(.+)$/.exec(name)?.[1];
  if (bare !== undefined) throw new UsageError(`the user "${name}" would match nobody: write ${bare}`);
}

export function aclsOfEntry(entry: AclEntry): Acl[] {
  checkValues(entry);
  const { principal, operation = [], topic = [], group = [], transactionalId = [] } = entry;
  for (const name of [principal ?? [], topic, group, transactionalId].flat()) checkName(name);
  const unknown = operation.find((name) => parseName(OPERATION_CODES, name) === undefined);
  if (unknown !== undefined)
    throw new UsageError(`the operation "${unknown}" is not one of ${namesOf(OPERATION_CODES).join(", ")}`);
  const isWildcard = (name: string): boolean => name === WILDCARD && entry.prefix !== true;
  const pattern = [...topic, ...group, ...transactionalId].find((name) => name.endsWith(WILDCARD) && !isWildcard(name));
  if (pattern !== undefined)
    throw new UsageError(
      `"${pattern}": a * means all only by itself, and not as a prefix. For a prefix, leave out the * and add prefix: true`,
    );
  for (const name of topic) {
    const problem = isWildcard(name) ? undefined : topicNameProblem(name);
    if (problem !== undefined) throw new UsageError(`"${name}": ${problem}`);
  }
  return aclsFor({ ...entry, principal: principal?.map(granteeOf) }, (field) => field);
}

export function quotaOfEntry(entry: QuotaEntry): Quota {
  checkValues(entry);
  const parts = ENTITY_PARTS.flatMap((part): [string, string | null][] => {
    const [name, isDefault] = [entry[part], entry[DEFAULT_KEYS[part]] === true];
    if (name === undefined) return isDefault ? [[part, null]] : [];
    if (isDefault) throw new UsageError(`give either ${part} or ${DEFAULT_KEYS[part]}`);
    if (name === WILDCARD) throw new UsageError(`a quota has no wildcard: write ${DEFAULT_KEYS[part]}: true`);
    (part === "user" ? checkUserName : checkName)(name);
    return [[part, part === "ip" ? canonicalIp(name) : name]];
  });
  const entity: QuotaEntity = Object.fromEntries(parts);
  const values = QUOTA_KEYS.flatMap((key) => {
    const text = entry[key];
    if (text !== undefined && /^[1-9]\d{0,2}\.000$/.test(text))
      throw new UsageError(`${key}: ${text} is ambiguous: write the number without the dot and its zeros, or in full`);
    return text === undefined ? [] : [[key, quotaValue(key, text)] as const];
  });
  if (values.length === 0) throw new UsageError(`give one of ${QUOTA_KEYS.join(", ")}`);
  checkQuotaChanges(entity, new Map(values));
  return { entity, values: Object.fromEntries(values) };
}
