import { PLACEHOLDER_PRINCIPAL, unfinishedBy } from "../../../kafka/marks/marks.ts";
import type { Acl } from "../../../kafka/protocol/acls.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import { aclKey, isPlaceholder, quotaEntityText } from "../../backup/access-keys.ts";
import type { GroupConfig, Manifest, UserCredentials } from "../../backup/format/manifest.ts";
import type { Findings } from "../../backup/transfer.ts";
import { merge, mergeLists, type Values } from "../../rules/merge.ts";
import { POLICIES } from "../../rules/policies.ts";
import { wantedAccess, type SelectedAccess, type SelectedTopic } from "../select/selection.ts";
import type { AccessChanges, Planning } from "./actions.ts";
import { describeLeftOutAcls } from "./left-out-acls.ts";
import type { FoundAccess, Reading } from "./survey.ts";

/** Decides which group configs, users, quotas and ACLs the cluster gets. */

/** What the rules read, and where they report. */
type Merging = Pick<Planning, "way"> & { readonly plan: Findings };

export function planAccess(planning: Planning): void {
  const { plan, survey, topics, options } = planning;
  // Whoever has removed a right to a topic that still exists has meant that.
  const isCreated = ({ name, restoreId }: SelectedTopic): boolean => {
    const found = survey.topics.get(name);
    return found === undefined || unfinishedBy(restoreId, found.overrides) === "created";
  };
  const wanted = wantedAccess({
    ...planning,
    topics: options.metadataOnly === true ? topics : topics.filter(isCreated),
  });
  plan.access = missingAccess(planning, wanted, survey.access);
  const { users, quotas, acls } = plan.access;
  Object.assign(plan.forecast.counts, { users: users.length, quotas: quotas.length, acls: acls.length });
  const present = Array.isArray(survey.access.acls) ? survey.access.acls : [];
  if (survey.access.acls !== "unsupported") pushAll(plan.advice, describeLeftOutAcls(planning, [...present, ...acls]));
  // Only the operator knows whether resources that are newer than the backup still need them.
  if (wanted.acls.length > 0 && [...present, ...acls].some(isPlaceholder))
    plan.advice.push(
      `The ACLs of ${PLACEHOLDER_PRINCIPAL} still close the resources that have no others. Check your ACLs with ` +
        `odradek acls list, and then run odradek acls remove --principal ${PLACEHOLDER_PRINCIPAL} --allow-open --yes`,
    );
}

/** The part of `wanted` that the cluster lacks, and can get. */
export function missingAccess(merging: Merging, wanted: SelectedAccess, found: FoundAccess): AccessChanges {
  const wasRead = <T>(what: string, reading: Reading<T>): reading is T => {
    if (reading instanceof Error) merging.plan.problems.push(accessProblem(what, reading));
    return !(reading instanceof Error);
  };
  const { groupConfigs, users, quotas, acls, acceptsPasswords } = found;
  return {
    groupConfigs: wasRead("group configs", groupConfigs) ? missingGroupConfigs(merging, wanted, groupConfigs) : [],
    users: wasRead("users", users) ? missingUsers(merging, wanted, users, acceptsPasswords) : [],
    quotas: wasRead("quotas", quotas) ? missingQuotas(merging, wanted, quotas) : [],
    acls: wanted.acls.length > 0 && wasRead("ACLs", acls) ? missingAcls(merging, wanted, acls) : [],
  };
}

export function accessProblem(what: string, { message }: Error): string {
  return `The ${what} were not all restored: ${message}.`;
}

function leaveOut({ plan, way }: Merging, line: string): [] {
  plan[POLICIES[way].omissions].push(line);
  return [];
}

/** Undefined if the cluster gets none of the values. `describe` names one to the user. */
function valuesToAdd<T extends string | number>(
  { plan, way }: Merging,
  present: Values<T>,
  copied: Values<T>,
  describe: (key: string) => string,
): Values<T> | undefined {
  const { taken, overruled } = merge(POLICIES[way].access, { present, copied });
  for (const key of overruled) plan.notices.push(`${describe(key)} stays ${present[key]}, not ${copied[key]}.`);
  return Object.keys(taken).length > 0 ? taken : undefined;
}

function missingGroupConfigs(
  merging: Merging,
  { groupConfigs }: SelectedAccess,
  found: Exclude<FoundAccess["groupConfigs"], Error>,
): GroupConfig[] {
  if (found === "unsupported") {
    const names = someOf(groupConfigs.map(({ group }) => group));
    return leaveOut(merging, `This cluster has no group configs, so those of ${names} are left out.`);
  }
  return groupConfigs.flatMap(({ group, configs: copied }) => {
    const present = found.get(group) ?? {};
    if (present instanceof Error) {
      merging.plan.problems.push(`The configs of group ${group} were not restored: ${present.message}.`);
      return [];
    }
    const configs = valuesToAdd(merging, present, copied, (key) => `The config ${key} of group ${group}`);
    return configs === undefined ? [] : { group, configs };
  });
}

/** A user's passwords count as one value, so that a second mechanism does not bring back an old password. */
function missingUsers(
  merging: Merging,
  wanted: SelectedAccess,
  present: readonly string[],
  acceptsPasswords: boolean,
): UserCredentials[] {
  const { plan, way } = merging;
  const names = wanted.users.map(({ name }) => name);
  const missing = new Set(mergeLists(POLICIES[way].access, { present, copied: names }, String).taken);
  const credentials = new Map(wanted.credentials.map((user) => [user.name, user]));
  const added: UserCredentials[] = [];
  const [kept, unknown, refused]: [string[], string[], string[]] = [[], [], []];
  for (const { name, copied } of wanted.users) {
    const user = copied ? credentials.get(name) : undefined;
    if (!missing.has(name)) kept.push(name);
    else if (user === undefined) unknown.push(name);
    else if (acceptsPasswords) added.push(user);
    else refused.push(name);
  }
  if (kept.length > 0) plan.notices.push(`These users exist already, and keep their passwords: ${kept.join(", ")}.`);
  for (const [users, text] of [
    [unknown, "The backup has no passwords for these users, so create them with odradek users create"],
    [refused, "Passwords can only be restored through ZooKeeper. Add --zookeeper, or create these users again"],
  ] as const)
    if (users.length > 0) leaveOut(merging, `${text}: ${users.join(", ")}.`);
  return added;
}

function missingQuotas(merging: Merging, { quotas }: SelectedAccess, found: Manifest["quotas"]): Manifest["quotas"] {
  const present = new Map(found.map(({ entity, values }) => [quotaEntityText(entity), values]));
  return quotas.flatMap(({ entity, values: copied }) => {
    const name = quotaEntityText(entity);
    const values = valuesToAdd(merging, present.get(name) ?? {}, copied, (key) => `The quota ${key} of ${name}`);
    return values === undefined ? [] : { entity, values };
  });
}

function missingAcls(merging: Merging, { acls }: SelectedAccess, present: readonly Acl[] | "unsupported"): Acl[] {
  if (present !== "unsupported")
    return mergeLists(POLICIES[merging.way].access, { present, copied: acls }, aclKey).taken;
  return leaveOut(
    merging,
    `This cluster has no authorizer, so it is open to everyone: ${counted(acls.length, "ACL")} left out.`,
  );
}
