import { isDeepStrictEqual } from "node:util";
import { aclText, quotaEntityText } from "./access-keys.ts";
import type { MetadataVersion } from "./format/manifest.ts";

/** Says how two versions of the metadata differ. It shows nothing of a password, and brokers give out no secret configs. */

type Values = Readonly<Record<string, string | number | undefined>>;

export function changesBetween(before: MetadataVersion, after: MetadataVersion): string[] {
  const [earlier, later] = [subjectsOf(before), subjectsOf(after)];
  const removed = [...earlier.keys()].filter((subject) => !later.has(subject)).map((subject) => `${subject}: removed`);
  const others = [...later].flatMap(([subject, values]) => {
    const old = earlier.get(subject);
    if (old === undefined) return `${subject}: added`;
    const changes = differences(old, values);
    return changes.length === 0 ? [] : `${subject}: ${changes.join(", ")}`;
  });
  return [...removed, ...newCopies(before, after), ...newPasswords(before, after), ...others];
}

function subjectsOf({
  topics,
  users,
  acls,
  quotas,
  groupConfigs,
  clusterDefaults,
}: MetadataVersion): Map<string, Values> {
  const subjects = new Map<string, Values>([["cluster defaults", clusterDefaults?.configs ?? {}]]);
  for (const { name, partitions, replicationFactor, inherited, configs } of topics)
    subjects.set(`topic ${name}`, { partitions, "replication factor": replicationFactor, ...inherited, ...configs });
  for (const { group, configs } of groupConfigs) subjects.set(`configs of group ${group}`, configs);
  for (const { name } of users) subjects.set(`user ${name}`, {});
  for (const { entity, values } of quotas) subjects.set(`quota of ${quotaEntityText(entity)}`, values);
  for (const acl of acls) subjects.set(`ACL ${aclText(acl)}`, {});
  return subjects;
}

function differences(before: Values, after: Values): string[] {
  return Object.keys({ ...before, ...after })
    .filter((key) => before[key] !== after[key])
    .map((key) => `${key} ${before[key] ?? "(unset)"} -> ${after[key] ?? "(unset)"}`);
}

function newCopies(before: MetadataVersion, after: MetadataVersion): string[] {
  const numbers = new Map(before.topics.map(({ name, number }) => [name, number]));
  return after.topics
    .filter(({ name, number }) => (numbers.get(name) ?? number) !== number)
    .map(({ name, number }) => `topic ${name}: recreated or truncated, now copy ${number}`);
}

function newPasswords(before: MetadataVersion, after: MetadataVersion): string[] {
  const earlier = new Map(before.credentials.map(({ name, credentials }) => [name, credentials]));
  const known = new Set(before.users.map(({ name }) => name));
  return after.credentials
    .filter(({ name, credentials }) => known.has(name) && !isDeepStrictEqual(earlier.get(name), credentials))
    .map(({ name }) => `user ${name}: password ${earlier.has(name) ? "changed" : "copied"}`);
}
