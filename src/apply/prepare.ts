import type { Admin } from "../admin/admin.ts";
import { protectionSupport } from "../admin/protection.ts";
import { connectionLines, surveyConnections } from "../admin/user-connections.ts";
import { outcomeText, type AdminOutcome } from "../kafka/client/admin/cluster-admin.ts";
import { ErrorCode, errorName } from "../kafka/protocol/error-codes.ts";
import { PROTECTED_CONFIG } from "../kafka/protocol/extensions.ts";
import { forEach } from "../lib/async/for-each.ts";
import { surveyCaller } from "./caller.ts";
import { isOwned, type Declared } from "./declared.ts";
import { AT_ONCE, sendStep } from "./execute.ts";
import type { TopicRules } from "./plan-topics.ts";
import { planApply } from "./plan.ts";
import { stepText, type Plan, type Step } from "./steps.ts";
import { SECTIONS, surveyCluster, type Survey } from "./survey.ts";

const DENIALS: readonly number[] = [ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.CLUSTER_AUTHORIZATION_FAILED];

/** Reads the cluster, plans, and has the brokers validate the steps. Changes nothing. */
export async function prepareApply(
  admin: Admin,
  declared: Declared,
  { prune = false, dryRun = false }: { readonly prune?: boolean | undefined; readonly dryRun?: boolean | undefined },
): Promise<Plan> {
  const names = new Set(declared.topics.map(({ name }) => name));
  const survey = await surveyCluster(admin, {
    hasTopic: (name) => names.has(name) || (prune && isOwned(declared, name)),
    sections: SECTIONS.filter((section) => prune || declared[section].length > 0),
  });
  const [caller, protection] = await Promise.all([surveyCaller(admin), protectionOf(admin, declared, survey)]);
  const plan = planApply(declared, survey, { prune, caller, protection });
  const outcomes = new Map<Step, AdminOutcome | undefined>();
  await forEach(plan.steps, AT_ONCE, async (step) => void outcomes.set(step, await sendStep(admin, step, "validate")));
  for (const step of plan.steps) {
    const outcome = outcomes.get(step);
    if (outcome === undefined || outcome.code === ErrorCode.NONE) continue;
    // A login that looks for drift may have no right to change anything.
    if (dryRun && DENIALS.includes(outcome.code)) continue;
    const reason = DENIALS.includes(outcome.code) ? errorName(outcome.code) : outcomeText(outcome);
    const isGuarded =
      outcome.code === ErrorCode.POLICY_VIOLATION && step.kind === "configure-topic" && protection === "enforced";
    const advice = isGuarded ? ". Or first apply the file with protected: false as the topic's only change" : "";
    const text = [step.place ?? [], `cannot ${stepText(step)}`, reason + advice].flat().join(": ");
    plan.obstacles.push({ text, code: errorName(outcome.code) });
  }
  for (const line of connectionLines(await surveyConnections(admin.client, plan.steps.flatMap(lockedOutBy))))
    plan.notes.push(line);
  return plan;
}

function lockedOutBy(step: Step): string[] {
  if (step.kind === "change-user") return [step.user.name];
  return step.kind === "delete-user" ? [step.name] : [];
}

/** A login that may not read the brokers' configs finds out by trying. */
async function protectionOf(admin: Admin, declared: Declared, survey: Survey): Promise<TopicRules["protection"]> {
  const support = await protectionSupport(admin.cluster);
  if (support !== "unknown") return support;
  const name = survey.topics[0]?.name ?? declared.topics[0]?.name;
  if (name === undefined) return "enforced";
  const trial = { name, partitions: 1, configs: new Map([[PROTECTED_CONFIG, "true"]]) };
  const outcome =
    survey.topics.length > 0
      ? await sendStep(admin, { kind: "protect-topic", name }, "validate")
      : await admin.cluster.createTopic(trial, { validateOnly: true });
  return outcome?.code === ErrorCode.INVALID_CONFIG ? "unsupported" : "enforced";
}
