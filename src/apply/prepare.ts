import type { Admin } from "../admin/admin.ts";
import { protectionSupport } from "../admin/protection.ts";
import { connectionLines, surveyConnections } from "../admin/user-connections.ts";
import { planFor, readLayout } from "../admin/rebalance/survey.ts";
import { alterReassignments } from "../kafka/client/admin/reassignments.ts";
import { MIN_ISR } from "../kafka/config/replication-defaults.ts";
import { outcomeText, type AdminOutcome } from "../kafka/client/admin/cluster-admin.ts";
import { ErrorCode, errorName } from "../kafka/protocol/error-codes.ts";
import { PROTECTED_CONFIG } from "../kafka/protocol/extensions.ts";
import { forEach } from "../lib/async/for-each.ts";
import { maxOf } from "../lib/collections/lists.ts";
import { errorCode, isOperational, toError } from "../lib/error.ts";
import { surveyCaller } from "./caller.ts";
import { isOwned, type Declared } from "./declared.ts";
import { AT_ONCE, goalOf, sendStep } from "./execute.ts";
import type { BrokerDefaults } from "./plan-replicas.ts";
import type { TopicRules } from "./plan-topics.ts";
import { planApply } from "./plan.ts";
import { stepText, type Plan, type Step } from "./steps.ts";
import { SECTIONS, surveyCluster, type Survey } from "./survey.ts";

const DENIALS: readonly number[] = [ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.CLUSTER_AUTHORIZATION_FAILED];

const REQUEST_MS_MAX = 30_000;

export interface ApplyChoices {
  readonly prune?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
  readonly allowOpen?: boolean | undefined;
  readonly deleteTopic?: readonly string[] | undefined;
  readonly ignoreRacks?: boolean | undefined;
}

/** Reads the cluster, plans, and has the brokers validate the steps. Changes nothing. */
export async function prepareApply(admin: Admin, declared: Declared, choices: ApplyChoices): Promise<Plan> {
  const { prune = false, dryRun = false, allowOpen = false, deleteTopic = [] } = choices;
  const names = new Set(declared.topics.map(({ name }) => name));
  const survey = await surveyCluster(admin, {
    hasTopic: (name) => names.has(name) || (prune && isOwned(declared, name)),
    sections: SECTIONS.filter((section) => prune || declared[section].length > 0),
  });
  const [caller, protection] = await Promise.all([surveyCaller(admin), protectionOf(admin, declared, survey)]);
  const brokers = { ...(await readDefaults(admin)), capsMinIsr: protection !== "unsupported" };
  const deletable = new Set(deleteTopic);
  const plan = planApply(declared, survey, { prune, dryRun, allowOpen, deletable, caller, protection, brokers });
  await checkMoves(admin, plan, choices);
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

async function readDefaults({ cluster }: Admin): Promise<Omit<BrokerDefaults, "capsMinIsr">> {
  const results = await cluster.describeBrokers({ synonyms: false, keys: ["default.replication.factor", MIN_ISR] });
  const highest = (key: string): number | undefined => {
    const entries = results.flatMap((result) => result.entries.filter(({ name }) => name === key));
    const values = entries.filter(({ source }) => key !== MIN_ISR || source !== "DEFAULT_CONFIG");
    return values.length === 0 ? undefined : maxOf(values.map(({ value }) => Number(value)));
  };
  return { count: results.length, replicationFactor: highest("default.replication.factor"), minIsr: highest(MIN_ISR) };
}

/** Plans the moves from the metadata alone, so that a dry run needs no right on the cluster. */
async function checkMoves({ client }: Admin, plan: Plan, { dryRun, ignoreRacks = false }: ApplyChoices): Promise<void> {
  const goals = plan.steps.flatMap((step) => {
    const goal = goalOf(step);
    return goal === undefined ? [] : [{ step, goal }];
  });
  if (goals.length === 0) return;
  const layout = await readLayout(client);
  const byTopic = Map.groupBy(layout.partitions, ({ topic }) => topic);
  let authorized: Promise<unknown> | undefined;
  for (const { step, goal } of goals) {
    try {
      planFor({ ...layout, partitions: byTopic.get(goal.topic) ?? [], moving: [] }, goal, { ignoreRacks });
      // Brokers can't validate a move, but they authorize an empty request.
      if (dryRun !== true) await (authorized ??= alterReassignments(client, [], REQUEST_MS_MAX));
    } catch (error) {
      if (!isOperational(error)) throw error;
      const text = `${step.place}: cannot ${stepText(step)}: ${toError(error).message}`;
      // The throttle may be that of somebody else's rebalance, which must not stop the rest of the file.
      const isOnlyThrottled = "from" in step && step.from === step.to;
      if (isOnlyThrottled) {
        plan.steps.splice(plan.steps.indexOf(step), 1);
        plan.notes.push(`${text}. Its replicas match, but a move has left its throttle`);
      } else plan.obstacles.push({ text, code: errorCode(error) });
    }
  }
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
