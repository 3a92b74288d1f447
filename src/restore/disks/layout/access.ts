import { quotaEntityText } from "../../../backup/access-keys.ts";
import type { Contents } from "../../../backup/check.ts";
import { byPattern, patternKey, type Acl } from "../../../kafka/protocol/acls.ts";
import { isScram } from "../../../kafka/security/sasl/mechanism.ts";
import { aclPath, encodeAcls } from "../../../kafka/znodes/acl.ts";
import { encodeConfig, type ConfigEntity } from "../../../kafka/znodes/config.ts";
import { sanitizeName } from "../../../kafka/znodes/names.ts";
import { paths } from "../../../kafka/znodes/paths.ts";
import { configEntityOf, withQuotaChanges } from "../../../kafka/znodes/quotas.ts";
import { userEntity } from "../../../kafka/znodes/users.ts";
import { counted } from "../../../lib/text/wording.ts";
import { grouped } from "../../../recover/elections.ts";
import type { NewZnode } from "../../../recover/orders.ts";
import { without } from "../../../recover/plan/acls.ts";
import { groupConfigsIn } from "../../../recover/plan/group-configs.ts";
import { lineIf, listing } from "../../../recover/plan/text.ts";
import type { StoredAccess } from "../../../recover/report.ts";
import type { Selection } from "../selection.ts";
import type { TargetCluster } from "../cluster.ts";

/** Adds the group configs, users, quotas and ACLs that the cluster lacks, as a restore into a running cluster does. */

interface AccessPlan extends Pick<Contents, "users" | "quotas" | "acls"> {
  readonly znodes: readonly NewZnode[];
  readonly warnings: readonly string[];
}

const NOTHING: AccessPlan = { users: 0, quotas: 0, acls: 0, znodes: [], warnings: [] };

export function planAccess({ metadata, model }: TargetCluster, selection: Selection): AccessPlan {
  const stored = metadata.access;
  if (stored === undefined) {
    const warning =
      "The cluster's group configs, users, ACLs and quotas are too many to compare, or unreadable, so none is added. " +
      "Restore them afterwards with --metadata-only.";
    return { ...NOTHING, warnings: [warning] };
  }
  const entities = selection.options.topics === undefined ? planEntities(stored, selection) : NOTHING;
  const missing = without(selectedAcls(selection), stored.acls);
  if (model.settings.authorizer === undefined) {
    const warning = `This cluster has no authorizer, so it is open to everyone: ${counted(missing.length, "ACL")} left out.`;
    return { ...entities, warnings: [...entities.warnings, ...lineIf(missing.length > 0, warning)] };
  }
  const merged = grouped([...stored.acls, ...missing], patternKey);
  const znodes = byPattern(missing).map(({ pattern }) => ({
    path: aclPath(pattern),
    data: encodeAcls(merged.get(patternKey(pattern)) ?? []).toString(),
  }));
  return { ...entities, acls: missing.length, znodes: [...entities.znodes, ...znodes] };
}

export function planGroupConfigs(
  { metadata }: TargetCluster,
  { access }: Selection,
): Pick<AccessPlan, "znodes" | "warnings"> {
  // `planAccess` warns of this.
  if (metadata.access === undefined) return NOTHING;
  const allStored = groupConfigsIn(metadata);
  const znodes: NewZnode[] = [];
  const differing: string[] = [];
  for (const { group, configs } of access.manifest.groupConfigs ?? []) {
    const name = sanitizeName(group);
    const merged = { ...configs, ...allStored.get(name) };
    znodes.push({ path: paths.config("groups", name), data: encodeConfig(new Map(Object.entries(merged))).toString() });
    if (Object.keys(configs).some((key) => merged[key] !== configs[key])) differing.push(group);
  }
  return { znodes, warnings: listing("Group configs that exist already keep their values", "group", differing) };
}

function selectedAcls({ access, options: { topics } }: Selection): Acl[] {
  if (topics === undefined) return access.manifest.acls;
  return access.manifest.acls
    .filter(({ resourceType, patternType }) => resourceType === "Topic" && patternType === "Literal")
    .filter(({ name }) => topics.includes(name));
}

/** A user's passwords and quotas share one znode. */
function planEntities({ entities }: StoredAccess, { access }: Selection): AccessPlan {
  const pathOf = ({ type, name }: ConfigEntity): string => paths.config(type, name);
  const storedKeys = new Map(entities.map((entity) => [pathOf(entity), Object.keys(entity.config)]));
  const added = new Map<string, Map<string, string>>();
  const credentials = new Map(access.credentials.map((user) => [user.name, user.credentials]));
  const existingUsers: string[] = [];
  const withoutPassword: string[] = [];
  for (const { name, copied } of access.manifest.users) {
    const path = pathOf(userEntity(name));
    const own = copied ? credentials.get(name) : undefined;
    if (storedKeys.get(path)?.some(isScram) === true) existingUsers.push(name);
    else if (own === undefined) withoutPassword.push(name);
    else added.set(path, new Map(Object.entries(own)));
  }
  const users = added.size;

  let quotas = 0;
  const existingQuotas: string[] = [];
  for (const { entity, values } of access.manifest.quotas) {
    const path = pathOf(configEntityOf(entity));
    const missing = new Map(Object.entries(values).filter(([key]) => storedKeys.get(path)?.includes(key) !== true));
    if (missing.size < Object.keys(values).length) existingQuotas.push(quotaEntityText(entity));
    if (missing.size === 0) continue;
    added.set(path, new Map(withQuotaChanges(added.get(path) ?? new Map(), missing)));
    quotas++;
  }
  return {
    users,
    quotas,
    acls: 0,
    znodes: Array.from(added, ([path, config]) => ({
      path,
      data: encodeConfig(config).toString(),
      keptKeys: storedKeys.get(path) ?? [],
    })),
    warnings: [
      ...listing("Users that exist already keep their passwords", "user", existingUsers),
      ...listing("Quotas that exist already keep their values", "quota", existingQuotas),
      ...listing(
        "Create these again with odradek users create, because the backup lacks their passwords",
        "user",
        withoutPassword,
      ),
    ],
  };
}
