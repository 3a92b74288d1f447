import { isDeepStrictEqual } from "node:util";
import { aclsThroughBrokers, listAcls } from "../../../admin/acls.ts";
import { throwIfFailed } from "../../../admin/admin.ts";
import { alterQuotas, listQuotas } from "../../../admin/quotas.ts";
import { quotaEntityText } from "../../backup/access-keys.ts";
import { readGroupSettings } from "../../backup/cluster-reads.ts";
import { merge, type Values } from "../../rules/merge.ts";
import { POLICIES } from "../../rules/policies.ts";
import { outcomeText } from "../../../kafka/client/admin/cluster-admin.ts";
import type { Acl } from "../../../kafka/protocol/acls.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { isScram } from "../../../kafka/security/sasl/mechanism.ts";
import { readAllConfigs } from "../../../kafka/znodes/entity-configs.ts";
import { desanitizeName } from "../../../kafka/znodes/names.ts";
import { userEntity } from "../../../kafka/znodes/users.ts";
import { batchesOf, pushAll } from "../../../lib/collections/lists.ts";
import { errorCode, ignoreCodes, toError } from "../../../lib/error.ts";
import { changesBetween } from "../../restore/plan/configs.ts";
import { readKeptUsers, saveKeptUsers } from "../journal.ts";
import { planAcls, planQuotas, planUsers, type SourceAccess } from "../plan/access.ts";
import type { Source } from "../site.ts";
import { replaceConfigKeys } from "./config-znodes.ts";
import { attempt, type Applying } from "./context.ts";

const ACLS_PER_REQUEST = 500;

/** Gives the standby the source's users, ACLs, quotas and group configs. */
export async function applyAccess(
  applying: Applying,
  source: SourceAccess,
  operators: readonly string[],
): Promise<void> {
  const { outcome } = applying;
  await attempt(outcome, "set the ACLs", () => applyAcls(applying, source, operators));
  await attempt(outcome, "set the users", () => applyUsers(applying, source));
  await attempt(outcome, "set the quotas", () => applyQuotas(applying, source));
  await attempt(outcome, "set the groups' configs", () => applyGroupConfigs(applying, source));
}

/** Undefined if the standby has no authorizer. */
export function readAcls({ admin }: Source): Promise<Acl[] | undefined> {
  return listAcls(aclsThroughBrokers(admin.client), [{}]).catch(ignoreCodes("SECURITY_DISABLED"));
}

async function applyAcls(
  { standby, outcome }: Applying,
  source: SourceAccess,
  operators: readonly string[],
): Promise<void> {
  if (source.history.every(({ acls }) => acls.length === 0)) return;
  const present = await readAcls(standby);
  if (present === undefined)
    return void outcome.notices.push(
      "The source has ACLs, but the standby has no authorizer, so it is open to everyone.",
    );
  const { additions, removals, notices } = planAcls(source, present, operators);
  pushAll(outcome.notices, notices);
  const acls = aclsThroughBrokers(standby.admin.client);
  for (const some of batchesOf(additions, ACLS_PER_REQUEST)) await acls.add(some);
  for (const some of batchesOf(removals, ACLS_PER_REQUEST)) await acls.remove(some);
}

async function applyUsers(
  { host, directory, standby: { zookeeper }, outcome }: Applying,
  source: SourceAccess,
): Promise<void> {
  const keptBefore = await readKeptUsers(host.disk, directory);
  if (keptBefore.size === 0 && source.history.every(({ users }) => users.length === 0)) return;
  const present = new Map<string, Values>();
  for (const [name, config] of (await zookeeper.run(readAllConfigs("users"))).configs) {
    const credentials = [...config].filter(([key]) => isScram(key));
    if (credentials.length > 0) present.set(desanitizeName(name), Object.fromEntries(credentials));
  }
  const { changes, kept, notices } = planUsers(source, present, keptBefore);
  pushAll(outcome.notices, notices);
  for (const [name, credentials] of changes)
    await zookeeper.run(replaceConfigKeys(userEntity(name), isScram, credentials));
  if (!isDeepStrictEqual(kept, keptBefore)) await saveKeptUsers(host.disk, directory, kept);
}

async function applyQuotas({ standby, outcome }: Applying, source: SourceAccess): Promise<void> {
  if (source.history.every(({ quotas }) => quotas.length === 0)) return;
  const { client } = standby.admin;
  for (const { entity, changes } of planQuotas(source, await listQuotas(client)))
    await alterQuotas(client, entity, changes).catch((error: unknown) => {
      if (errorCode(error) !== "INVALID_REQUEST") throw error;
      outcome.notices.push(`The standby refuses the quota of ${quotaEntityText(entity)}: ${toError(error).message}.`);
    });
}

async function applyGroupConfigs({ standby: { admin }, outcome }: Applying, source: SourceAccess): Promise<void> {
  const versions = Map.groupBy(
    source.removable.flatMap(({ groupConfigs }) => groupConfigs),
    ({ group }) => group,
  );
  const wanted = new Map(source.wanted.groupConfigs.map(({ group, configs }) => [group, configs]));
  for (const [name, { code, overrides }] of await readGroupSettings(admin, [...versions.keys()])) {
    throwIfFailed({ code, message: null });
    const { values } = merge(POLICIES.standby.access, {
      present: overrides,
      copied: wanted.get(name) ?? {},
      history: versions.get(name)?.map(({ configs }) => configs) ?? [],
    });
    const changes = changesBetween(overrides, values);
    const resource = { type: "group", name } as const;
    if (changes.length === 0 || (await admin.cluster.alterConfigs(resource, changes)).code === ErrorCode.NONE) continue;
    // A timing outside this cluster's bounds must not cost a queue its isolation level.
    for (const change of changes) {
      const result = await admin.cluster.alterConfigs(resource, [change]);
      const isRefused = result.code === ErrorCode.INVALID_CONFIG || result.code === ErrorCode.INVALID_REQUEST;
      if (isRefused)
        outcome.notices.push(`The standby refuses ${change.name} of group ${name}: ${outcomeText(result)}.`);
      else throwIfFailed(result);
    }
  }
}
