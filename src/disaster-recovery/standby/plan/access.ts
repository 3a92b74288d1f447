import { aclKey, quotaEntityText, without } from "../../backup/access-keys.ts";
import type { Manifest, MetadataVersion } from "../../backup/format/manifest.ts";
import { merge, mergeLists, type Values } from "../../rules/merge.ts";
import { offeredAcls, POLICIES } from "../../rules/policies.ts";
import type { Acl } from "../../../kafka/protocol/acls.ts";
import type { QuotaEntity } from "../../../kafka/protocol/quotas.ts";
import { lineIf, someOf } from "../../../lib/text/wording.ts";

/** Applies the standby's policy to its users, ACLs and quotas. Its own users and its operators are exempt. */

const PRECEDENCE = POLICIES.standby.access;

export interface SourceAccess {
  readonly wanted: MetadataVersion;
  /** The versions of which the standby may have got something, including the wanted one. */
  readonly history: readonly MetadataVersion[];
  /** Those whose contents may be removed from the standby. After a loss at the source, that is only the wanted one. */
  readonly removable: readonly MetadataVersion[];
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
  const followed = [...present.keys()].filter((name) => !isOwn(name));
  const { removed } = mergeLists(
    PRECEDENCE,
    { present: followed, copied: [...names], history: removable.map(({ users }) => users.map(({ name }) => name)) },
    String,
  );
  const offered = wanted.credentials.filter(({ name }) => !isOwn(name));
  const { taken } = merge<Values>(PRECEDENCE, {
    present: Object.fromEntries(present),
    copied: Object.fromEntries(offered.map(({ name, credentials }) => [name, credentials])),
  });
  const changes = new Map<string, Values>();
  for (const name of removed) changes.set(name, {});
  for (const { name, credentials } of offered) if (Object.hasOwn(taken, name)) changes.set(name, credentials);
  const absent = [...present.keys()].filter((name) => !names.has(name));
  const kept = new Set(absent.filter((name) => !isOwn(name) && !changes.has(name)));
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
  const copied = offeredAcls("standby", wanted.acls);
  const history = removable.map(({ acls }) => acls);
  const { all, taken, removed } = mergeLists(PRECEDENCE, { present, copied, history }, aclKey);
  const isOfOperator = (acl: Acl, permission: Acl["permission"]): boolean =>
    acl.permission === permission && operators.includes(acl.principal);
  const own = without(all, copied).filter((acl) => !isOfOperator(acl, "Allow"));
  const owners = new Set(own.map(({ principal }) => principal));
  return {
    additions: taken.filter((acl) => !isOfOperator(acl, "Deny")),
    removals: removed.filter((acl) => !isOfOperator(acl, "Allow")),
    notices: lineIf(owners.size > 0, `The standby has ACLs that the source lacks, for ${someOf([...owners])}.`),
  };
}

/** A value of null removes that quota. */
export function planQuotas(
  { wanted, removable }: SourceAccess,
  present: Manifest["quotas"],
): { entity: QuotaEntity; changes: Map<string, number | null> }[] {
  const byEntity = (quotas: Manifest["quotas"]) => Map.groupBy(quotas, ({ entity }) => quotaEntityText(entity));
  const [ofStandby, ofSource] = [byEntity(present), byEntity(wanted.quotas)];
  return [...byEntity(removable.flatMap(({ quotas }) => quotas))].flatMap(([name, versions]) => {
    const before: Values<number> = ofStandby.get(name)?.[0]?.values ?? {};
    const { values: after } = merge<number>(PRECEDENCE, {
      present: before,
      copied: ofSource.get(name)?.[0]?.values ?? {},
      history: versions.map(({ values }) => values),
    });
    const keys = Object.keys({ ...before, ...after }).filter((key) => before[key] !== after[key]);
    if (keys.length === 0 || versions[0] === undefined) return [];
    return { entity: versions[0].entity, changes: new Map(keys.map((key) => [key, after[key] ?? null])) };
  });
}
