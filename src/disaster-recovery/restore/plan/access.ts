import { aclKey, isPlaceholder, quotaEntityText } from "../../backup/access-keys.ts";
import type { Acl } from "../../../kafka/protocol/acls.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import { PLACEHOLDER_PRINCIPAL } from "../../../kafka/marks/marks.ts";
import { merge, mergeLists, type Values } from "../../rules/merge.ts";
import { POLICIES } from "../../rules/policies.ts";
import { wantedAccess, type SelectedAccess } from "../select/selection.ts";
import { stepsOf, type Planning, type PlanStep, type RestorePlan } from "./actions.ts";
import type { FoundAccess, Reading } from "./survey.ts";

/** Decides which group configs, users, quotas and ACLs the cluster gets. */

export function planAccess(planning: Planning): void {
  const { plan, survey } = planning;
  if (survey.access === undefined) {
    leaveOut(
      planning,
      "The cluster's group configs, users, ACLs and quotas are too many to compare, or unreadable, so none is added. " +
        "Restore them afterwards with --metadata-only.",
    );
    return;
  }
  const wasRead = <T>(what: string, reading: Reading<T>): reading is T => {
    if (reading instanceof Error) plan.problems.push(accessProblem(what, reading));
    return !(reading instanceof Error);
  };
  const wanted = wantedAccess(planning);
  const { groupConfigs, users, quotas, acls, acceptsPasswords } = survey.access;
  if (wasRead("group configs", groupConfigs)) planGroupConfigs(planning, wanted, groupConfigs);
  if (wasRead("users", users)) planUsers(planning, wanted, users, acceptsPasswords);
  if (wasRead("quotas", quotas)) planQuotas(planning, wanted, quotas);
  if (wasRead("ACLs", acls)) planAcls(planning, wanted, acls);
}

const ACCESS_STEPS: ReadonlySet<PlanStep["kind"]> = new Set(["add-group-configs", "add-user", "add-quota", "add-acl"]);

export function isAccessStep({ kind }: PlanStep): boolean {
  return ACCESS_STEPS.has(kind);
}

/** The plan with its access steps made anew for what the cluster has now. It has only the findings that are new. */
export function replanAccess(planning: Planning, access: FoundAccess): RestorePlan {
  const earlier = planning.plan;
  const steps = earlier.steps.filter((step) => !isAccessStep(step));
  const plan: RestorePlan = { ...earlier, steps, notices: [], problems: [], advice: [] };
  planAccess({ ...planning, plan, survey: { ...planning.survey, access } });
  const known = new Set([...earlier.notices, ...earlier.problems]);
  const isNew = (line: string): boolean => !known.has(line);
  return { ...plan, notices: plan.notices.filter(isNew), problems: plan.problems.filter(isNew) };
}

export function accessProblem(what: string, { message }: Error): string {
  return `The ${what} were not all restored: ${message}.`;
}

function leaveOut({ plan, way }: Planning, line: string): void {
  plan[POLICIES[way].omissions].push(line);
}

/** Undefined if the cluster gets none of the values. `describe` names one to the user. */
function valuesToAdd<T extends string | number>(
  { plan, way }: Planning,
  present: Values<T>,
  copied: Values<T>,
  describe: (key: string) => string,
): Values<T> | undefined {
  const { taken, overruled } = merge(POLICIES[way].access, { present, copied });
  for (const key of overruled) plan.notices.push(`${describe(key)} stays ${present[key]}, not ${copied[key]}.`);
  return Object.keys(taken).length > 0 ? taken : undefined;
}

function planGroupConfigs(
  planning: Planning,
  { groupConfigs }: SelectedAccess,
  found: Exclude<FoundAccess["groupConfigs"], Error>,
): void {
  if (found === "unsupported") {
    const names = someOf(groupConfigs.map(({ group }) => group));
    return leaveOut(planning, `This cluster has no group configs, so those of ${names} are left out.`);
  }
  for (const { group, configs: copied } of groupConfigs) {
    const present = found.get(group) ?? {};
    if (present instanceof Error) {
      planning.plan.problems.push(`The configs of group ${group} were not restored: ${present.message}.`);
      continue;
    }
    const configs = valuesToAdd(planning, present, copied, (key) => `The config ${key} of group ${group}`);
    if (configs !== undefined) planning.plan.steps.push({ kind: "add-group-configs", group, configs });
  }
}

/** A user's passwords count as one value, so that a second mechanism does not bring back an old password. */
function planUsers(
  planning: Planning,
  wanted: SelectedAccess,
  present: readonly string[],
  acceptsPasswords: boolean,
): void {
  const { plan, way } = planning;
  const names = wanted.users.map(({ name }) => name);
  const missing = new Set(mergeLists(POLICIES[way].access, { present, copied: names }, String).taken);
  const credentials = new Map(wanted.credentials.map((user) => [user.name, user]));
  const [kept, unknown, refused]: [string[], string[], string[]] = [[], [], []];
  for (const { name, copied } of wanted.users) {
    const user = copied ? credentials.get(name) : undefined;
    if (!missing.has(name)) kept.push(name);
    else if (user === undefined) unknown.push(name);
    else if (acceptsPasswords) plan.steps.push({ kind: "add-user", user });
    else refused.push(name);
  }
  plan.forecast.counts.users = stepsOf(plan, "add-user").length;
  if (kept.length > 0) plan.notices.push(`These users exist already, and keep their passwords: ${kept.join(", ")}.`);
  for (const [users, text] of [
    [unknown, "The backup has no passwords for these users, so create them with odradek users create"],
    [refused, "Passwords can only be restored through ZooKeeper. Add --zookeeper, or create these users again"],
  ] as const)
    if (users.length > 0) leaveOut(planning, `${text}: ${users.join(", ")}.`);
}

function planQuotas(planning: Planning, { quotas }: SelectedAccess, found: SelectedAccess["quotas"]): void {
  const { plan } = planning;
  const present = new Map(found.map(({ entity, values }) => [quotaEntityText(entity), values]));
  for (const { entity, values: copied } of quotas) {
    const name = quotaEntityText(entity);
    const values = valuesToAdd(planning, present.get(name) ?? {}, copied, (key) => `The quota ${key} of ${name}`);
    if (values !== undefined) plan.steps.push({ kind: "add-quota", entity, values });
  }
  plan.forecast.counts.quotas = stepsOf(plan, "add-quota").length;
}

function planAcls(planning: Planning, { acls }: SelectedAccess, present: readonly Acl[] | "unsupported"): void {
  const { plan, way } = planning;
  if (acls.length === 0) return;
  if (present === "unsupported")
    return leaveOut(
      planning,
      `This cluster has no authorizer, so it is open to everyone: ${counted(acls.length, "ACL")} left out.`,
    );
  const { all, taken } = mergeLists(POLICIES[way].access, { present, copied: acls }, aclKey);
  for (const acl of taken) plan.steps.push({ kind: "add-acl", acl });
  plan.forecast.counts.acls = taken.length;
  // Only the operator knows whether resources that are newer than the backup still need them.
  if (all.some(isPlaceholder))
    plan.advice.push(
      `The ACLs of ${PLACEHOLDER_PRINCIPAL} still close the resources that have no others. Check your ACLs with ` +
        `odradek acls list, and then run odradek acls remove --principal ${PLACEHOLDER_PRINCIPAL} --yes`,
    );
}
