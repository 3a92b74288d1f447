import { openingRefusal, openingText, uncoveredPatterns } from "../admin/rules/openings.ts";
import { aclKey, aclText, isPlaceholder, quotaEntityText } from "../disaster-recovery/backup/access-keys.ts";
import { merge, mergeLists, type Precedence } from "../disaster-recovery/rules/merge.ts";
import { POLICIES } from "../disaster-recovery/rules/policies.ts";
import type { Acl } from "../kafka/protocol/acls.ts";
import { CallerGuard, type Caller } from "./caller.ts";
import { isOwned, ownsAcl, type Declared } from "./declared.ts";
import { changesBetween, type Plan } from "./steps.ts";
import type { Survey } from "./survey.ts";

export interface AccessRules {
  readonly prune: boolean;
  readonly caller: Caller;
  readonly allowOpen: boolean;
  readonly dryRun: boolean;
}

function precedenceOf(prunes: boolean): Precedence {
  return POLICIES[prunes ? "apply-prune" : "apply"].access;
}

export function planAccess(plan: Plan, declared: Declared, survey: Survey, rules: AccessRules): void {
  const { prune, caller } = rules;
  const acls = declared.acls.map(({ acl }) => acl);
  const guard = new CallerGuard(caller, survey.acls, acls);
  if (!survey.refused.has("users")) planUsers(plan, declared, survey, guard, prune);
  if (!survey.refused.has("quotas")) planQuotas(plan, declared, survey, prune);
  if (!survey.refused.has("acls")) planAcls(plan, declared, survey, guard, prune);
  checkOpenings(plan, survey, rules);
}

function planUsers(plan: Plan, declared: Declared, survey: Survey, guard: CallerGuard, prune: boolean): void {
  const present = new Map(survey.users.map((user) => [user.name, user]));
  for (const user of declared.users) {
    const { name, place, mechanisms } = user;
    const existing = present.get(name);
    const differs =
      existing?.mechanisms.join() !== mechanisms.join() ||
      (user.iterations !== undefined && user.iterations !== existing.iterations);
    if (existing === undefined) plan.steps.push({ kind: "create-user", user, place });
    else if (differs && !guard.needsUser(name)) plan.steps.push({ kind: "change-user", user, place });
    else if (differs)
      plan.obstacles.push({
        text: `${place}: ${name} is this login or a super user: change its credentials with odradek users set-password`,
      });
  }
  const owned = [...present.keys()].filter((name) => isOwned(declared, name));
  const versions = { present: owned, copied: declared.users.map(({ name }) => name) };
  for (const name of mergeLists(precedenceOf(prune), versions, String).removed) {
    if (guard.needsUser(name)) plan.notes.push(`user ${name} stays, because it is this login or a super user`);
    else plan.steps.push({ kind: "delete-user", name });
  }
}

function planQuotas(plan: Plan, declared: Declared, survey: Survey, prune: boolean): void {
  const present = new Map(survey.quotas.map((quota) => [quotaEntityText(quota.entity), quota]));
  const wanted = new Map(declared.quotas.map((quota) => [quotaEntityText(quota.entity), quota]));
  for (const [key, { entity }] of new Map([...present, ...wanted])) {
    const versions = { present: present.get(key)?.values ?? {}, copied: wanted.get(key)?.values ?? {} };
    const prunes = prune && isOwned(declared, entity.user ?? entity.clientId);
    const changes = changesBetween<number>(versions.present, merge<number>(precedenceOf(prunes), versions).values);
    if (changes.length > 0) plan.steps.push({ kind: "set-quotas", entity, changes, place: wanted.get(key)?.place });
  }
}

function planAcls(plan: Plan, declared: Declared, survey: Survey, guard: CallerGuard, prune: boolean): void {
  const places = new Map(declared.acls.map(({ acl, place }) => [aclKey(acl), place]));
  const copied = declared.acls.map(({ acl }) => acl).filter((acl) => !isPlaceholder(acl));
  const { all, taken } = mergeLists(precedenceOf(false), { present: survey.acls, copied }, aclKey);
  // If a run is interrupted, the caller has its access, and nobody has what a missing denial would have refused.
  const rankOf = (acl: Acl): number => (acl.permission === "Deny" ? 1 : guard.needsAcl(acl) ? 0 : 2);
  for (const acl of taken.toSorted((a, b) => rankOf(a) - rankOf(b))) {
    const place = places.get(aclKey(acl));
    const lockOut = guard.lockOut(acl, all);
    if (lockOut !== undefined) plan.obstacles.push({ text: `${place}: ${lockOut}` });
    if (declared.owns.length > 0 && acl.resourceType !== "Cluster" && !ownsAcl(declared, acl))
      plan.notes.push(`${place}: the file does not own ${acl.name}, so its owner's --prune would remove this ACL`);
    plan.steps.push({ kind: "add-acl", acl, place });
  }
  const present = survey.acls.filter((acl) => ownsAcl(declared, acl));
  const { removed } = mergeLists(precedenceOf(prune), { present, copied }, aclKey);
  for (const acl of removed.toSorted((a, b) => rankOf(b) - rankOf(a))) {
    if (guard.needsAcl(acl)) plan.notes.push(`this login may need the ACL "${aclText(acl)}", so it stays`);
    else plan.steps.push({ kind: "remove-acl", acl });
  }
}

function checkOpenings(plan: Plan, survey: Survey, { caller, allowOpen, dryRun }: AccessRules): void {
  const setting = caller.openSetting;
  if (setting === "off") return;
  const aclsOf = (kind: "add-acl" | "remove-acl"): Acl[] =>
    plan.steps.flatMap((step) => (step.kind === kind ? [step.acl] : []));
  const removed = aclsOf("remove-acl");
  const gone = new Set(removed.map(aclKey));
  const left = [...survey.acls.filter((acl) => !gone.has(aclKey(acl))), ...aclsOf("add-acl")];
  const deleted = new Set(plan.steps.flatMap((step) => (step.kind === "delete-topic" ? [step.name] : [])));
  const goesWithTopic = ({ resourceType, patternType, name }: Acl): boolean =>
    resourceType === "Topic" && patternType === "Literal" && deleted.has(name);
  const patterns = uncoveredPatterns(
    removed.filter((acl) => !goesWithTopic(acl)),
    left,
  );
  if (patterns.length === 0) return;
  const opening = { patterns, setting };
  if (allowOpen) plan.notes.push(openingText(opening));
  // The real run may have a login with more rights.
  else if (dryRun && setting === "denied")
    plan.notes.push(`${openingText(opening)}. A real run needs that right, or --allow-open`);
  else plan.obstacles.push({ text: openingRefusal(opening, "--allow-open").message });
}
