import { isDeepStrictEqual } from "node:util";
import { aclKey, quotaEntityText, without } from "../../backup/access-keys.ts";
import type { Manifest, MetadataVersion } from "../../backup/format/manifest.ts";
import { withKeys, type Values } from "../../rules/merge.ts";
import type { Acl } from "../../../kafka/protocol/acls.ts";
import type { QuotaEntity } from "../../../kafka/protocol/quotas.ts";
import { grouped } from "../../../lib/collections/lists.ts";
import { lineIf, someOf } from "../../../lib/text/wording.ts";

/**
 * Decides the standby's users, ACLs and quotas. The source wins. Something is removed only if a version of the source's
 * metadata had it, so whatever was made for the standby itself stays.
 */

export interface SourceAccess {
  readonly wanted: MetadataVersion;
  /** The versions of which the standby may have got something, including the wanted one. */
  readonly history: readonly MetadataVersion[];
  /** Those whose contents may be removed from the standby. After a loss at the source, that is only the wanted one. */
  readonly removable: readonly MetadataVersion[];
}

export function followValues<T>(present: Values<T>, wanted: Values<T>, earlier: readonly Values<T>[]): Values<T> {
  const isOwn = (key: string): boolean => !earlier.some((values) => values[key] === present[key]);
  return { ...withKeys(present, isOwn), ...wanted };
}

/**
 * Returns the new credentials by user, which are empty for a removal. Credentials are salted, so only copied ones equal
 * the source's. The standby's administrator and brokers thus keep their passwords, although the source has their names.
 * `kept` are the users that vanished in a loss at the source. They follow again once the source has them.
 */
export function planUsers(
  { wanted, history, removable }: SourceAccess,
  present: ReadonlyMap<string, Values>,
  keptBefore: ReadonlySet<string>,
): { changes: Map<string, Values>; kept: Set<string>; notices: string[] } {
  const copied = new Set(history.flatMap((one) => one.credentials.flatMap((user) => Object.values(user.credentials))));
  const isOwn = (name: string): boolean =>
    !keptBefore.has(name) && Object.values(present.get(name) ?? {}).some((one) => !copied.has(one));
  const names = new Set(wanted.users.map(({ name }) => name));
  const changes = new Map<string, Values>();
  const kept = new Set<string>();
  const removableNames = new Set(removable.flatMap(({ users }) => users.map(({ name }) => name)));
  const absent = [...present.keys()].filter((name) => !names.has(name));
  for (const name of absent.filter((one) => !isOwn(one)))
    if (removableNames.has(name)) changes.set(name, {});
    else kept.add(name);
  for (const { name, credentials } of wanted.credentials)
    if (!isOwn(name) && !isDeepStrictEqual(present.get(name), credentials)) changes.set(name, credentials);
  const own = [...names].filter(isOwn);
  const surplus = absent.filter((name) => !changes.has(name));
  const missing = [...names].filter((name) => !present.has(name) && !changes.has(name));
  return {
    changes,
    kept,
    notices: [
      ...lineIf(own.length > 0, `These users keep the passwords that they already had on the standby: ${someOf(own)}.`),
      ...lineIf(surplus.length > 0, `Only the standby has these users: ${someOf(surplus)}.`),
      ...lineIf(
        missing.length > 0,
        "The standby lacks these users. Copy them from the source's ZooKeeper (--from-zookeeper), " +
          `or create them with odradek users create: ${someOf(missing)}.`,
      ),
    ],
  };
}

/** The principals that may act as brokers. The follower is one of them, unless it is a super user. */
export function operatorsIn(acls: readonly Acl[]): string[] {
  const onCluster = acls.filter(({ resourceType, permission }) => resourceType === "Cluster" && permission === "Allow");
  const asBroker = onCluster.filter(({ operation }) => operation === "ClusterAction" || operation === "All");
  return [...new Set(asBroker.map(({ principal }) => principal))];
}

/** The `operators` lose no right. */
export function planAcls(
  { wanted, removable }: SourceAccess,
  present: readonly Acl[],
  operators: readonly string[],
): { additions: Acl[]; removals: Acl[]; notices: string[] } {
  const copied = new Set(removable.flatMap(({ acls }) => acls.map(aclKey)));
  const isOfOperator = (acl: Acl, permission: Acl["permission"]): boolean =>
    acl.permission === permission && operators.includes(acl.principal);
  const surplus = without(present, wanted.acls).filter((acl) => !isOfOperator(acl, "Allow"));
  const owners = new Set(surplus.filter((acl) => !copied.has(aclKey(acl))).map(({ principal }) => principal));
  return {
    additions: without(wanted.acls, present).filter((acl) => !isOfOperator(acl, "Deny")),
    removals: surplus.filter((acl) => copied.has(aclKey(acl))),
    notices: lineIf(owners.size > 0, `The standby has ACLs that the source lacks, for ${someOf([...owners])}.`),
  };
}

/** A value of null removes that quota. */
export function planQuotas(
  { wanted, removable }: SourceAccess,
  present: Manifest["quotas"],
): { entity: QuotaEntity; changes: Map<string, number | null> }[] {
  const byEntity = (quotas: Manifest["quotas"]) => grouped(quotas, ({ entity }) => quotaEntityText(entity));
  const [ofStandby, ofSource] = [byEntity(present), byEntity(wanted.quotas)];
  return [...byEntity(removable.flatMap(({ quotas }) => quotas))].flatMap(([name, versions]) => {
    const before: Values<number> = ofStandby.get(name)?.[0]?.values ?? {};
    const earlier = versions.map(({ values }) => values);
    const after = followValues<number>(before, ofSource.get(name)?.[0]?.values ?? {}, earlier);
    const keys = Object.keys({ ...before, ...after }).filter((key) => before[key] !== after[key]);
    if (keys.length === 0 || versions[0] === undefined) return [];
    return { entity: versions[0].entity, changes: new Map(keys.map((key) => [key, after[key] ?? null])) };
  });
}
