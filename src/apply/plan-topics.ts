import type { ProtectionSupport } from "../admin/protection.ts";
import { merge } from "../disaster-recovery/rules/merge.ts";
import { POLICIES } from "../disaster-recovery/rules/policies.ts";
import { MIN_ISR } from "../kafka/config/replication-defaults.ts";
import { errorCode } from "../lib/error.ts";
import { counted, someOf } from "../lib/text/wording.ts";
import { isStreamsTopic } from "../kafka/protocol/streams-topics.ts";
import { isOwned, type Declared, type DeclaredTopic } from "./declared.ts";
import { checkTolerance, type BrokerDefaults, type PlannedTopic } from "./plan-replicas.ts";
import { changesBetween, type Plan, type Step } from "./steps.ts";
import type { PresentTopic } from "./survey.ts";
import { chosenConfigs, isSameValue, markOf } from "./topic-configs.ts";

export interface TopicRules {
  readonly prune: boolean;
  readonly protection: Exclude<ProtectionSupport, "unknown">;
  readonly brokers: BrokerDefaults;
  /** The topics that a prune may delete although they may hold an application's state. */
  readonly deletable: ReadonlySet<string>;
}

export function planTopics(plan: Plan, declared: Declared, present: readonly PresentTopic[], rules: TopicRules): void {
  const unlisted = new Map(present.map((topic) => [topic.name, topic]));
  const unprotected: string[] = [];
  const planned: PlannedTopic[] = [];
  for (const topic of declared.topics) {
    const { name, place } = topic;
    const existing = unlisted.get(name);
    unlisted.delete(name);
    const isWanted = topic.isProtected ?? existing?.isProtected ?? true;
    if (isWanted && rules.protection !== "enforced") unprotected.push(name);
    const isProtected = rules.protection === "unsupported" ? existing?.isProtected === true : isWanted;
    if (existing === undefined) {
      plan.steps.push({ kind: "create-topic", topic: { ...topic, isProtected }, place });
      planned.push({ name, place, replicas: topic.replicationFactor, configs: topic.configs, isChanged: true });
    } else {
      const changed = planChange(plan, { ...topic, isProtected }, existing, rules.prune && isOwned(declared, name));
      if (changed !== undefined) planned.push(changed);
    }
  }
  checkTolerance(plan, planned, rules.brokers);
  if (unprotected.length > 0)
    plan.notes.push(`these brokers do not enforce protection, so clients can still delete ${someOf(unprotected)}`);
  checkCollisions(plan, declared.topics);
  if (rules.prune)
    planPrune(
      plan,
      [...unlisted.values()].filter(({ name }) => isOwned(declared, name)),
      rules,
    );
}

/** Returns undefined if the topic is left alone. */
function planChange(
  plan: Plan,
  topic: DeclaredTopic,
  existing: PresentTopic,
  prunes: boolean,
): PlannedTopic | undefined {
  const { name, place, partitions = existing.partitions, replicationFactor = existing.replicationFactor } = topic;
  const refuse = (problem: string, code?: string): undefined =>
    void plan.obstacles.push({ text: `${place}: ${problem}`, code });
  if (existing.problem !== undefined) return refuse(existing.problem.message, errorCode(existing.problem));
  if (existing.isOwn) return refuse(`a schema registry keeps its state in topic ${name}: remove it from the file`);
  const present = chosenConfigs(existing.own);
  const { topicConfigs } = POLICIES[prunes ? "apply-prune" : "apply"];
  const configs = merge(topicConfigs, { present, copied: topic.configs }).values;
  const changes = changesBetween(present, configs).filter(({ key, from, to }) => !isSameValue(key, from, to));
  const steps: Step[] = replicaSteps(topic, existing);
  const isChanged =
    steps.some((step) => "from" in step && step.from !== step.to) || changes.some(({ key }) => key === MIN_ISR);
  if (existing.isProtected && topic.isProtected === false) steps.push({ kind: "unprotect-topic", name, place });
  if (changes.length > 0) steps.push({ kind: "configure-topic", name, changes, place });
  if (partitions > existing.partitions)
    steps.push({ kind: "add-partitions", name, from: existing.partitions, to: partitions, place });
  if (!existing.isProtected && topic.isProtected === true) steps.push({ kind: "protect-topic", name, place });

  const mark = markOf(existing.own);
  if (mark !== undefined) {
    if (steps.length > 0 || partitions !== existing.partitions)
      plan.skipped.push(`${place}: topic ${name} differs, but is left alone: ${mark}`);
    return undefined;
  }
  if (partitions < existing.partitions)
    refuse(
      `topic ${name} has ${counted(existing.partitions, "partition")}, and Kafka cannot remove one: ` +
        `write partitions: ${existing.partitions}, or move to a new topic`,
    );
  for (const step of steps) plan.steps.push(step);
  return { name, place, replicas: replicationFactor, configs, isChanged };
}

function replicaSteps({ name, place, replicationFactor: to }: DeclaredTopic, existing: PresentTopic): Step[] {
  if (to === undefined) return [];
  const { replicaCounts } = existing;
  // A removal needs consent, so it names the step even if other partitions gain replicas.
  const from = replicaCounts.find((count) => count > to) ?? replicaCounts.find((count) => count < to) ?? to;
  if (from === to && !existing.hasIdleThrottle) return [];
  return [{ kind: from < to ? "add-replicas" : "remove-replicas", name, from, to, place }];
}

/** Kafka Connect and others keep their state in compacted topics, whose names are configurable. */
function planPrune(plan: Plan, unlisted: readonly PresentTopic[], rules: TopicRules): void {
  const compacted: string[] = [];
  for (const topic of unlisted) {
    const { name } = topic;
    const isNamed = rules.deletable.has(name);
    if (topic.isOwn && isNamed)
      plan.obstacles.push({ text: `a schema registry keeps its state in topic ${name}, so a prune never deletes it` });
    if (topic.isOwn || (isStreamsTopic(name) && !isNamed)) continue;
    if (topic.isCompacted && !isNamed) compacted.push(name);
    else planDeletion(plan, topic, rules);
  }
  if (compacted.length > 0)
    plan.notes.push(
      `these topics are not in the file, but stay, because they are compacted and may hold the state of Kafka Connect or ` +
        `another application: ${someOf(compacted)}. To delete one, add --delete-topic NAME`,
    );
}

function planDeletion(plan: Plan, topic: PresentTopic, { protection }: TopicRules): void {
  const { name, own, mayBeOwn, isProtected, problem } = topic;
  const reason = markOf(own) ?? (mayBeOwn ? "it is unreadable for now, and may be a schema registry's" : undefined);
  if (problem !== undefined) plan.obstacles.push({ text: problem.message, code: errorCode(problem) });
  else if (reason !== undefined) plan.skipped.push(`topic ${name} is not in the file, but is left alone: ${reason}`);
  else if (isProtected && protection !== "ignored")
    plan.obstacles.push({
      text: `topic ${name} is not in the file, but is protected: to delete it, first apply it with protected: false`,
    });
  else plan.steps.push({ kind: "delete-topic", name });
}

/** The brokers validate each new topic alone, so they would refuse the second only after creating the first. */
function checkCollisions(plan: Plan, topics: readonly DeclaredTopic[]): void {
  const seen = new Map<string, string>();
  for (const { name, place } of topics) {
    const other = seen.get(name.replaceAll(".", "_"));
    if (other !== undefined)
      plan.obstacles.push({ text: `${place}: Kafka cannot have both ${other} and ${name}: rename one of them` });
    seen.set(name.replaceAll(".", "_"), name);
  }
}
