import { isDeepStrictEqual } from "node:util";
import { stringify } from "yaml";
import { aclText, quotaEntityText } from "../../disaster-recovery/backup/access-keys.ts";
import { aclOf, patternKey, WILDCARD, type Acl } from "../../kafka/protocol/acls.ts";
import { ENTITY_PARTS, type Quota } from "../../kafka/protocol/quotas.ts";
import { scramMechanisms } from "../../kafka/security/sasl/mechanism.ts";
import { ITERATIONS_MIN } from "../../kafka/security/sasl/scram-credential.ts";
import { OperationalError } from "../../lib/error.ts";
import { isStreamsTopic } from "../../kafka/protocol/streams-topics.ts";
import type { PresentTopic, PresentUser, Survey } from "../survey.ts";
import { chosenConfigs, hidesChosenConfigs } from "../topic-configs.ts";
import { aclsOfEntry, configValue, DEFAULT_KEYS, quotaOfEntry } from "./entries.ts";
import type { AclEntry } from "./schema.ts";

const DURATION_UNITS = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000 };
const SIZE_UNITS = { GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10 };
const RESOURCE_KEYS = {
  Topic: "topic",
  Group: "group",
  TransactionalId: "transactionalId",
  DelegationToken: "delegationToken",
} as const;

export interface Exported {
  readonly text: string;
  /** What the file lacks, and why. */
  readonly omissions: readonly string[];
}

/** Leaves out what the file's reader would refuse, so that the result can always be applied. */
export function formatSurvey(survey: Survey, format: "yaml" | "json"): Exported {
  const omissions: string[] = [];
  const isReadable = (what: string, read: () => unknown): boolean => {
    try {
      read();
      return true;
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      omissions.push(`${what}: ${error.message}`);
      return false;
    }
  };
  const topics = survey.topics.flatMap((topic) => {
    if (topic.isOwn || isStreamsTopic(topic.name)) return [];
    const problem = topic.problem?.message ?? (hidesChosenConfigs(topic.own) ? "its configs are temporary" : undefined);
    if (problem !== undefined) omissions.push(`topic ${topic.name}: ${problem}`);
    const configs = Object.entries(chosenConfigs(topic.own)).filter(([key, value]) =>
      isReadable(`${key} of topic ${topic.name}`, () => configValue(key, value)),
    );
    return problem === undefined ? [[topic.name, topicEntry(topic, configs)] as const] : [];
  });
  const variables = new Set<string>();
  const users = survey.users.map((user) => [user.name, userEntry(user, variables)] as const);
  const acls = survey.acls.filter((acl) => isReadable(`the ACL "${aclText(acl)}"`, () => checkAcl(acl)));
  const quotas = survey.quotas.filter((quota) =>
    isReadable(`the quotas of ${quotaEntityText(quota.entity)}`, () => quotaOfEntry(quotaEntry(quota, String))),
  );
  const content = {
    topics: Object.fromEntries(topics),
    users: Object.fromEntries(users),
    acls: aclEntries(acls),
    quotas: quotas.map((quota) =>
      quotaEntry(quota, (value, key) => (key.endsWith("_byte_rate") ? withUnit(value, SIZE_UNITS) : value)),
    ),
  };
  const text = format === "json" ? JSON.stringify(content) : stringify(content, { lineWidth: 0 }).trimEnd();
  return { text, omissions };
}

function topicEntry(topic: PresentTopic, configs: [string, string][]): object {
  const { partitions, replicationFactor, replicaCounts, isProtected } = topic;
  // Applying one partition's number would take replicas from those that have more.
  const isUneven = replicaCounts.length > 1;
  const config = configs.toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([key, text]) => [key, writtenValue(key, text)]);
  return {
    partitions,
    ...(!isUneven && { replicationFactor }),
    protected: isProtected,
    ...(config.length > 0 && { config: Object.fromEntries(config) as object }),
  };
}

function writtenValue(key: string, text: string): unknown {
  // An empty value would count as not set.
  if (text === "") return [];
  if (text === "true" || text === "false") return text === "true";
  if (String(Number(text)) !== text) return text;
  return withUnit(Number(text), key.endsWith(".ms") ? DURATION_UNITS : key.endsWith(".bytes") ? SIZE_UNITS : {});
}

function withUnit(value: number, units: Readonly<Record<string, number>>): string | number {
  const exact = Object.entries(units).find(
    ([, size]) => value > 0 && Number.isSafeInteger(value) && value % size === 0,
  );
  return exact === undefined ? value : `${value / exact[1]}${exact[0]}`;
}

/** Two users must not share a variable, and with it a password. */
function userEntry({ name, mechanisms, iterations }: PresentUser, taken: Set<string>): object {
  const base = `KAFKA_PASSWORD_${name.toUpperCase().replace(/[^A-Z\d]/g, "_")}`;
  let passwordVariable = base;
  for (let number = 2; taken.has(passwordVariable); number++) passwordVariable = `${base}_${number}`;
  taken.add(passwordVariable);
  return {
    passwordVariable,
    ...(mechanisms.length < scramMechanisms.length && { mechanisms }),
    ...(iterations > ITERATIONS_MIN && { iterations }),
  };
}

function aclEntry(
  { principal, resourceType, name, patternType, host, permission }: Acl,
  operation: string[],
): AclEntry {
  return {
    principal: [principal],
    operation,
    ...(resourceType === "Cluster" ? { cluster: true } : { [RESOURCE_KEYS[resourceType]]: [name] }),
    ...(patternType === "Prefixed" && { prefix: true }),
    ...(host !== WILDCARD && { host: [host] }),
    ...(permission === "Deny" && { deny: true }),
  };
}

function checkAcl(acl: Acl): void {
  if (!isDeepStrictEqual(aclsOfEntry(aclEntry(acl, [acl.operation])), [aclOf(acl, acl)]))
    throw new OperationalError("ERR_CONFIG", "the file has no way to write it");
}

/** One entry has all operations that a principal has on a resource. */
function aclEntries(acls: readonly Acl[]): object[] {
  const entries = new Map<string, AclEntry>();
  for (const acl of acls) {
    const key = JSON.stringify([patternKey(acl), acl.principal, acl.host, acl.permission]);
    entries.set(key, aclEntry(acl, [...(entries.get(key)?.operation ?? []), acl.operation]));
  }
  return [...entries.values()].map((entry) =>
    Object.fromEntries(
      Object.entries(entry).map(([key, value]) => [key, Array.isArray(value) && value.length === 1 ? value[0] : value]),
    ),
  );
}

function quotaEntry<Value>(
  { entity, values }: Quota,
  write: (value: number, key: string) => Value,
): Record<string, Value | string | boolean> {
  const entry: Record<string, Value | string | boolean> = {};
  for (const part of ENTITY_PARTS) {
    const name = entity[part];
    if (name !== undefined) entry[name === null ? DEFAULT_KEYS[part] : part] = name ?? true;
  }
  for (const [key, value] of Object.entries(values)) entry[key] = write(value, key);
  return entry;
}
