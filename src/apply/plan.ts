import { errorCode } from "../lib/error.ts";
import type { Declared } from "./declared.ts";
import { planAccess, type AccessRules } from "./plan-access.ts";
import { checkSlips } from "./plan-slips.ts";
import { planTopics, type TopicRules } from "./plan-topics.ts";
import type { Plan, Step } from "./steps.ts";
import { isUnsupported, type Survey } from "./survey.ts";

/**
 * Topics exist before anybody may use them, and keep their ACLs until they are deleted. A topic has enough replicas for its
 * min.insync.replicas throughout.
 */
export const ORDER: readonly Step["kind"][] = [
  "create-topic",
  "unprotect-topic",
  "add-replicas",
  "configure-topic",
  "remove-replicas",
  "add-partitions",
  "protect-topic",
  "create-user",
  "change-user",
  "set-quotas",
  "add-acl",
  "delete-user",
  "delete-topic",
  "remove-acl",
];

export function planApply(declared: Declared, survey: Survey, rules: TopicRules & AccessRules): Plan {
  const plan: Plan = { steps: [], obstacles: [], skipped: [], notes: [] };
  for (const [section, error] of survey.refused) {
    const [first] = declared[section];
    if (first !== undefined) plan.obstacles.push({ text: `${first.place}: ${error.message}`, code: errorCode(error) });
    else if (!isUnsupported(error)) plan.notes.push(`no ${section} are pruned, because this login may not list them`);
  }
  planTopics(plan, declared, survey.topics, rules);
  planAccess(plan, checkSlips(plan, declared, survey), survey, rules);
  return {
    steps: plan.steps.toSorted((a, b) => ORDER.indexOf(a.kind) - ORDER.indexOf(b.kind)),
    // An entry of the file may stand for several ACLs.
    obstacles: [...new Map(plan.obstacles.map((obstacle) => [obstacle.text, obstacle])).values()],
    skipped: plan.skipped,
    notes: [...new Set(plan.notes)],
  };
}
