import { aclsFor } from "../../admin/acl-request.ts";
import { principalOf } from "../../admin/principals.ts";
import { quotaValue } from "../../admin/quotas.ts";
import { beginsSubject } from "../../admin/rules/subjects.ts";
import { isTopicKey, topicKeys } from "../../kafka/config/topic-config.ts";
import { namesOf, OPERATION_CODES, parseName, type Acl } from "../../kafka/protocol/acls.ts";
import { PROTECTED_CONFIG } from "../../kafka/protocol/extensions.ts";
import {
  canonicalIp,
  checkQuotaChanges,
  ENTITY_PARTS,
  QUOTA_KEYS,
  type Quota,
  type QuotaEntity,
} from "../../kafka/protocol/quotas.ts";
import { lookalikeIn } from "../../lib/config/mistakes.ts";
import { nearest } from "../../lib/config/read.ts";
import { UsageError } from "../../lib/error.ts";
import { parsePrintedDuration } from "../../lib/text/duration.ts";
import { parseSize } from "../../lib/text/size.ts";
import { isToolConfig } from "../topic-configs.ts";
import type { AclEntry, QuotaEntry } from "./schema.ts";

/** What the file's entries mean. A mistake throws an operational error, to which the caller adds the line. */

const SUBJECT_PARTS_MAX = 20;

export const DEFAULT_KEYS = { user: "defaultUser", clientId: "defaultClientId", ip: "defaultIp" } as const;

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

export function aclsOfEntry(entry: AclEntry): Acl[] {
  checkValues(entry);
  const unknown = entry.operation?.find((name) => parseName(OPERATION_CODES, name) === undefined);
  if (unknown !== undefined)
    throw new UsageError(`the operation "${unknown}" is not one of ${namesOf(OPERATION_CODES).join(", ")}`);
  return aclsFor(entry, (field) => field);
}

/** YAML reads [User:CN=ann,O=shop] as two principals. Returns the whole for each. */
export function splitSubjectsOf({ principal = [] }: AclEntry): Map<string, string> {
  const subjects: string[][] = [];
  for (const text of principal) {
    const last = subjects.at(-1);
    const beginsAnother = text.startsWith("CN=") && last?.some((part) => /^(?:User:)?CN=/.test(part)) === true;
    if (last !== undefined && beginsSubject(text) && !beginsAnother && last.length < SUBJECT_PARTS_MAX) last.push(text);
    else subjects.push([text]);
  }
  return new Map(
    subjects
      .filter((parts) => parts.length > 1)
      .flatMap((parts) => parts.map((part) => [principalOf(part), principalOf(parts.join(","))] as const)),
  );
}

export function quotaOfEntry(entry: QuotaEntry): Quota {
  checkValues(entry);
  const parts = ENTITY_PARTS.flatMap((part): [string, string | null][] => {
    const [name, isDefault] = [entry[part], entry[DEFAULT_KEYS[part]] === true];
    if (name === undefined) return isDefault ? [[part, null]] : [];
    if (isDefault) throw new UsageError(`give either ${part} or ${DEFAULT_KEYS[part]}`);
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
